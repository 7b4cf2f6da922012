/**
 * Runs a command with an admin client, and turns the client's errors into messages for the terminal.
 */

import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import type { AdminApi, AdminError } from "../admin/AdminApi.ts"
import { localAdminAddress } from "../admin/LocalCluster.ts"
import { DEFAULT_ADDRESS, isAdminError, openClients } from "../admin/NodeClient.ts"
import type { TestingApi } from "../admin/TestingClient.ts"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED, usage } from "../CliFailure.ts"
import { linesOf } from "../render/escaped.ts"
import { reportLostOutput, stdout, type Text } from "../render/Output.ts"
import { readInt } from "../settings/Setting.ts"
import { readText } from "./InputFiles.ts"

export interface AdminTarget {
  readonly admin: AdminApi
  readonly testing: TestingApi
  readonly address: string
}

const textOf = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable counts as unset.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

const keyOf = (parsed: Parsed): string | undefined => {
  const file = textOf(parsed, "admin-key-file", "CHRONIK_ADMIN_KEY_FILE")
  return file === undefined ? undefined : readText(file, "admin key").trim()
}

export async function withAdmin(parsed: Parsed, run: (target: AdminTarget) => Promise<void>): Promise<number> {
  const given = textOf(parsed, "admin", "CHRONIK_ADMIN")
  const address = given ?? (await localAdminAddress(DEFAULT_ADDRESS)) ?? DEFAULT_ADDRESS
  if (!/^(https?:\/\/\S+|(\[[^\]\s]+\]|[^:\s]+):\d{1,5})$/.test(address)) {
    throw usage(`--admin must be HOST:PORT, such as 127.0.0.1:9094, but is "${address}".`)
  }
  const key = keyOf(parsed)
  const caFile = textOf(parsed, "tls-ca", "CHRONIK_TLS_CA")
  const clients = openClients(caFile === undefined || caFile === "system" ? undefined : readText(caFile, "CA file"))
  // A command that follows a stream would otherwise never end, as in `events | head`.
  stdout.onError((error) => {
    reportLostOutput(error)
    process.exit()
  })
  try {
    // If no address was given, pass none. The client then looks for a running dev cluster (`cluster dev`) itself. It
    // refuses to send the user's admin key to that cluster, because the key may be meant for a different broker.
    const options = given === undefined ? { key } : { address: given, key }
    await run({ admin: clients.connect(options), testing: clients.connectTesting(options), address })
    return 0
  } catch (error) {
    throw isAdminError(error) ? new CliFailure(message(error, address), EXIT_FAILED, { cause: error }) : error
  } finally {
    await clients.close()
  }
}

const message = ({ _tag, message }: AdminError, address: string): Text => {
  // A wait of the test kit adds a report.
  if (String(_tag) === "TimedOut") return linesOf(message)
  if (_tag === "Unreachable") {
    return (
      `${message} Is the broker running? It prints its admin address at startup. If that is not ${address}, pass ` +
      "it with --admin."
    )
  }
  return _tag === "Unauthorized" && !message.includes("--admin-key-file")
    ? `${message} Pass the key file with --admin-key-file.`
    : message
}

/** Parses a duration flag such as `30s` or `5m` into milliseconds. */
export const timeOf = (parsed: Parsed, flag: string, msMax = 10 ** 12): number | undefined => {
  const text = parsed.flags.get(flag)?.[0]
  return text === undefined
    ? undefined
    : readInt(
        toConfigUnit("time.ms", text),
        `--${flag}`,
        0,
        msMax,
        "a duration such as 500ms, 30s or 5m, or a number of milliseconds"
      )
}

export const countOf = (text: string | undefined, flag: string): number | undefined =>
  text === undefined ? undefined : readInt(text, flag, 0, 10 ** 9, "a number")
