/** The inputs from which settings are read: flags, environment variables and files. */

import { FILE_BYTES_MAX, tooLarge } from "@chronik-effect/platform/files/WholeFile.ts"
import { fileText } from "@chronik-effect/platform/input/FileText.ts"
import type { Env } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

export interface SourceInput {
  /** The command-line values by flag name. `set` holds the `name=value` pairs, and `config` the path of the file. */
  readonly flags: ReadonlyMap<string, ReadonlyArray<string>>
  readonly env: Env
  /** Returns a file's bytes or text. Throws the errors of node:fs. */
  readonly readFile: (path: string) => Uint8Array | string
  /** Whether the settings are for a test broker, which has no data to lose. */
  readonly isForTests?: boolean
}

/**
 * Returns a variable's value. An empty variable counts as unset, because Compose files and CI systems set one for each
 * missing value.
 */
export const nonEmptyEnv = (env: Env, name: string): string | undefined => {
  const text = env[name]
  return text === undefined || text.trim() === "" ? undefined : text
}

/**
 * Returns the variables that Kubernetes injects for each Service in the namespace, such as
 * `KAFKA_PORT=tcp://10.0.0.1:9092` for a Service named "kafka". If the container sets `KAFKA_PORT` itself, the value is
 * not such a URL, and the variable is not included.
 */
export function injectedNames(env: Env): ReadonlySet<string> {
  const injected = new Set<string>()
  for (const name of Object.keys(env)) {
    if (!/^(CHRONIK|KAFKA)/.test(name) || !name.endsWith("_SERVICE_HOST")) continue
    const service = name.slice(0, -"_SERVICE_HOST".length)
    for (const [other, text] of Object.entries(env)) {
      if (!other.startsWith(`${service}_`)) continue
      const rest = other.slice(service.length + 1)
      if (/^SERVICE_(HOST|PORT)/.test(rest) || /^PORT_\d+_(TCP|UDP|SCTP)/.test(rest)) injected.add(other)
      else if (rest === "PORT" && /^(tcp|udp|sctp):\/\//.test(text ?? "")) injected.add(other)
    }
  }
  return injected
}

/**
 * Expands `~` in a path such as `~/data`. A shell does not expand it after "=" or in a file, and a directory named "~"
 * is never intended.
 */
export const expandHome = (path: string, env: Env): string => {
  const home = env.HOME ?? env.USERPROFILE
  return home !== undefined && /^~(?=$|[/\\])/.test(path) ? home + path.slice(1) : path
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: "no such file",
  EACCES: "permission denied",
  EISDIR: "it is a directory",
  EFBIG: tooLarge(FILE_BYTES_MAX).message
}

export function readFile(path: string, input: SourceInput, what = "configuration"): string {
  let content: Uint8Array | string
  try {
    content = input.readFile(path)
  } catch (error) {
    const why = REASONS[(error as NodeJS.ErrnoException).code ?? ""] ?? String(error)
    throw usage(`Cannot read the ${what} file ${path}: ${why}.`)
  }
  return typeof content === "string" ? content : fileText(content, path)
}

/** Returns whether a file exists. An unreadable file counts as existing, so that reading it reports the reason. */
export function exists(path: string, input: SourceInput): boolean {
  try {
    input.readFile(path)
    return true
  } catch (error) {
    return !["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")
  }
}
