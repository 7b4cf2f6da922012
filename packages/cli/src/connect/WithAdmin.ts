/**
 * Runs a command with an admin client, and turns the client's errors into messages for the terminal.
 */

import type { AdminApi, AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import type { AdminError } from "@chronik-effect/admin/api/Guards.ts"
import type { TestingApi } from "@chronik-effect/admin/client/TestingClient.ts"
import { DEFAULT_ADDRESS, isAdminError, openClients } from "@chronik-effect/admin/NodeClient.ts"
import { localAdminAddress } from "@chronik-effect/admin/transport/LocalCluster.ts"
import { linesOf } from "@chronik-effect/core/base/Escapes.ts"
import { readPasswordFile, readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { tlsProblem } from "@chronik-effect/platform/net/NetClient.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { reportLostOutput, stdout, type Text, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../args/Command.ts"
import { isSet, warnIfOverridden } from "../args/Flags.ts"
import { promptPassword } from "../args/Prompt.ts"
import { readDuration } from "../args/Time.ts"
import type { AdminRoute } from "./AdminRoutes.ts"
import { type LoginFlag, loginFlagOf } from "./LoginFlags.ts"

export interface AdminTarget {
  readonly admin: AdminApi
  readonly testing: TestingApi
  readonly address: string
  /** Returns a client for a node that responds, if the command has found the cluster's admin ports. Otherwise `admin`. */
  readonly reconnect: () => Promise<AdminApi>
}

const textOf = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable counts as unset.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

const keyOf = (parsed: Parsed): string | undefined => {
  const file = textOf(parsed, "admin-key-file", "CHRONIK_ADMIN_KEY_FILE")
  return file === undefined ? undefined : readText(file, "admin key").trim()
}

const PRIVATE_ADDRESS = /^(https:\/\/|(http:\/\/)?(localhost|127(\.\d+){3}|\[::1\])([:/]|$))/

function authoritiesOf(parsed: Parsed): string | undefined {
  const file = textOf(parsed, "tls-ca", "CHRONIK_TLS_CA")
  if (file === undefined || file === "system") return undefined
  const authorities = readText(file, "CA file")
  const problem = tlsProblem({ authorities })
  if (problem !== undefined) throw usage(`${problem} Check ${file}.`)
  return authorities
}

/**
 * A login wins over the node's key. Its variable does not apply beside the flag for a key, or to the commands for a
 * test broker, which no user may run.
 */
function loginFor(parsed: Parsed): LoginFlag | undefined {
  const login = loginFlagOf(parsed, "")
  if (login?.kind !== "user" && parsed.flags.has("password-file")) throw usage("--password-file needs --user.")
  const needsKey = parsed.flags.has("admin-key-file") || parsed.path[0] === "testing"
  return login !== undefined && needsKey && !parsed.flags.has(login.kind) ? undefined : login
}

async function credentialsOf(parsed: Parsed, login: LoginFlag, address: string): Promise<AdminOptions> {
  if (parsed.flags.has("admin-key-file")) throw usage(`Pass either ${login.name} or --admin-key-file, not both.`)
  if (!PRIVATE_ADDRESS.test(address)) {
    const secret = login.kind === "user" ? "password" : "token"
    warn(
      `The ${secret} goes to ${address} in clear text. If the node has a certificate, use --admin https://HOST:PORT.`
    )
  }
  if (login.kind !== "user") return { key: await (await import("./TokenSources.ts")).oneToken(login) }
  const user = login.value
  const file = textOf(parsed, "password-file", "CHRONIK_PASSWORD_FILE")
  const password =
    file === undefined ? await promptPassword(`Password for ${user}`, "Use --password-file.") : readPasswordFile(file)
  return { user, password }
}

export interface AdminUse {
  /** The timeout of a call. */
  readonly timeoutMs?: number
  /**
   * Who is asked for the admin port if the command has a Kafka address. `named-node` is for a change to one node: it
   * takes only the flag -b with one address, because a variable names a cluster. Default: `cluster`.
   */
  readonly asks?: "cluster" | "named-node" | "nobody"
}

/** Uses the address of --admin, or else the default. */
async function directRoute(parsed: Parsed, login: LoginFlag | undefined): Promise<AdminRoute> {
  const given = textOf(parsed, "admin", "CHRONIK_ADMIN")
  const address = given ?? (await localAdminAddress(DEFAULT_ADDRESS)) ?? DEFAULT_ADDRESS
  if (!/^(https?:\/\/\S+|(\[[^\]\s]+\]|[^:\s]+):\d{1,5})$/.test(address)) {
    throw usage(`--admin must be HOST:PORT, such as 127.0.0.1:9094, but is "${address}".`)
  }
  const credentials = login === undefined ? { key: keyOf(parsed) } : await credentialsOf(parsed, login, address)
  const clients = openClients({ authorities: authoritiesOf(parsed), keepsDefaults: true })
  // If no address was given, pass none. The client then looks for a running dev cluster (`cluster dev`) itself. It
  // refuses to send the user's admin key to that cluster, because the key may be meant for a different broker.
  return { clients, address, options: { ...(given !== undefined && { address: given }), ...credentials } }
}

/** The flags that only the way through a Kafka port reads. */
const KAFKA_FLAGS = ["bootstrap-server", "command-config", "client-cert", "sasl-mechanisms"]

/** A flag wins over a variable, and CHRONIK_ADMIN over CHRONIK_BOOTSTRAP_SERVER. */
async function routeOf(parsed: Parsed, login: LoginFlag | undefined, asks: AdminUse["asks"]): Promise<AdminRoute> {
  const direct = () => directRoute(parsed, login)
  if (asks === "nobody") return direct()
  const flag = KAFKA_FLAGS.find((name) => parsed.flags.has(name))
  if (parsed.flags.has("admin")) {
    warnIfOverridden(parsed, { admin: KAFKA_FLAGS })
    return direct()
  }
  if (asks === "named-node" && flag !== undefined && parsed.flags.get("bootstrap-server")?.[0]?.includes(",") !== false)
    throw usage("This command changes one node. Pass -b with only that node's address, or --admin.")
  const hasVariable = Boolean(process.env.CHRONIK_BOOTSTRAP_SERVER || process.env.CHRONIK_COMMAND_CONFIG)
  const usesVariable = hasVariable && asks !== "named-node" && textOf(parsed, "admin", "CHRONIK_ADMIN") === undefined
  if (flag === undefined && !usesVariable) return direct()
  const { routeThroughKafka } = await import("./AdminThroughKafka.ts")
  return routeThroughKafka(parsed, {
    key: keyOf(parsed),
    hasLogin: login !== undefined && !parsed.flags.has("admin-key-file"),
    isOneNode: asks === "named-node" || isSet(parsed, "one-node"),
    fallback: flag === undefined ? direct : undefined
  })
}

export async function withAdmin(
  parsed: Parsed,
  run: (target: AdminTarget) => Promise<void>,
  { timeoutMs, asks = "cluster" }: AdminUse = {}
): Promise<number> {
  const login = loginFor(parsed)
  const { clients, address, ...route } = await routeOf(parsed, login, asks)
  // A command that follows a stream would otherwise never end, as in `events | head`.
  stdout.onError((error) => {
    reportLostOutput(error)
    process.exit()
  })
  try {
    const options = { ...route.options, timeoutMs }
    const admin = clients.connect(options)
    const reconnect = async (): Promise<AdminApi> => {
      const found = await route.findAgain?.()
      return found === undefined ? admin : clients.connect({ ...options, address: found })
    }
    await run({ admin, testing: clients.connectTesting(options), address, reconnect })
    return 0
  } catch (error) {
    throw isAdminError(error) ? new CliFailure(message(error, address, login), EXIT_FAILED, { cause: error }) : error
  } finally {
    await clients.close()
  }
}

const message = ({ _tag, message, reason }: AdminError, address: string, login: LoginFlag | undefined): Text => {
  // A wait of the test kit adds a report.
  if (String(_tag) === "TimedOut") return linesOf(message)
  if (reason?._tag === "kafka-port") return `${message} Pass that with --admin, or pass the Kafka port with -b.`
  if (_tag === "Unreachable") {
    return (
      `${message} Is the broker running? It prints its admin address at startup. If that is not ${address}, pass ` +
      "it with --admin, or pass a Kafka port with -b."
    )
  }
  if (login?.name.startsWith("CHRONIK_") && (_tag === "Forbidden" || _tag === "Unauthorized"))
    return `${message} To use the admin key instead, unset ${login.name}, or pass --admin-key-file.`
  return reason?._tag === "key-rejected" || reason?._tag === "login-not-offered"
    ? `${message} Pass the key file with --admin-key-file.`
    : message
}

/** Parses a duration flag such as `30s` or `5m` into milliseconds. */
export const timeOf = (parsed: Parsed, flag: string, maxMs = 10 ** 12): number | undefined => {
  const text = parsed.flags.get(flag)?.[0]
  return text === undefined ? undefined : readDuration(text, `--${flag}`, { unit: "milliseconds", minMs: 0, maxMs })
}

export const countOf = (text: string | undefined, flag: string): number | undefined =>
  text === undefined ? undefined : readInt(text, flag, 0, 10 ** 9, "a number")
