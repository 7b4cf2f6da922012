/**
 * Runs a command with the admin port of a node, and turns what it refuses into sentences for the terminal.
 */
import { readFileSync } from "node:fs"
import type { AdminApi, AdminError } from "../admin/AdminApi.ts"
import { connectAdmin } from "../admin/promises.ts"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED, usage } from "../CliFailure.ts"
import { plainAmount } from "../settings/Quantity.ts"
import { readInt } from "../settings/Setting.ts"
import { readText } from "./ClientAccess.ts"

export interface AdminTarget {
  readonly admin: AdminApi
  readonly address: string
  /** Another node of the same cluster, with the same key. */
  readonly at: (address: string) => AdminApi
}

const textOf = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable is none.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

const keyOf = (parsed: Parsed): string | undefined => {
  const file = textOf(parsed, "admin-key-file", "CHRONIK_ADMIN_KEY_FILE")
  if (file === undefined) return undefined
  try {
    return readFileSync(file, "utf8").trim()
  } catch (cause) {
    throw usage(`The admin key cannot be read: ${cause instanceof Error ? cause.message : cause}.`)
  }
}

/** `fetch` takes the authorities of the process. Before Node 24.5 they can only be given from outside. */
function trust(file: string | undefined): void {
  if (file === undefined || file === "system") return
  const { getCACertificates, setDefaultCACertificates } = process.getBuiltinModule("node:tls")
  if (setDefaultCACertificates === undefined) {
    throw usage(
      `This Node (${process.version}) takes authorities from the variable NODE_EXTRA_CA_CERTS only: set it to ${file}.`
    )
  }
  setDefaultCACertificates([...getCACertificates("default"), readText(file, "file of authorities")])
}

export async function withAdmin(parsed: Parsed, run: (target: AdminTarget) => Promise<void>): Promise<number> {
  const address = textOf(parsed, "admin", "CHRONIK_ADMIN") ?? "127.0.0.1:9094"
  if (!/^(https?:\/\/\S+|(\[[^\]\s]+\]|[^:\s]+):\d{1,5})$/.test(address)) {
    throw usage(`--admin is "${address}", but it is host:port: 127.0.0.1:9094.`)
  }
  const key = keyOf(parsed)
  trust(textOf(parsed, "tls-ca", "CHRONIK_TLS_CA"))
  // If the user asks for TLS, the key does not go to the other nodes in clear text either.
  const scheme = address.startsWith("https://") ? "https://" : ""
  const at = (other: string) => connectAdmin({ address: other.includes("://") ? other : scheme + other, key })
  // `events | head` ends in order.
  process.stdout.on("error", () => process.exit(0))
  try {
    await run({ admin: at(address), address, at })
    return 0
  } catch (error) {
    throw isAdminError(error) ? new CliFailure(sentence(error, address), EXIT_FAILED, { cause: error }) : error
  }
}

const isAdminError = (error: unknown): error is AdminError =>
  error instanceof Error && error.name.startsWith("AdminError")

const sentence = ({ _tag, message }: AdminError, address: string): string => {
  if (_tag === "Unreachable") {
    return `${message} A node says at its start where its admin port is; name it with --admin if it is not ${address}.`
  }
  return _tag === "Unauthorized" ? `${message} Name the file of the key with --admin-key-file.` : message
}

/** `30s`, `5m` in milliseconds. */
export const timeOf = (parsed: Parsed, flag: string): number | undefined => {
  const text = parsed.flags.get(flag)?.[0]
  return text === undefined
    ? undefined
    : readInt(plainAmount("time.ms", text), `--${flag}`, 0, 10 ** 12, "a time: 500ms, 30s, 5m")
}

export const countOf = (text: string | undefined, flag: string): number | undefined =>
  text === undefined ? undefined : readInt(text, flag, 0, 10 ** 9, "a number")
