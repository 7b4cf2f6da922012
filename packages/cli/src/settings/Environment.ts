/** What the settings are read from: flags, environment variables and files. */
import { usage } from "../CliFailure.ts"
import { fileText } from "./FileText.ts"

export type Env = Readonly<Record<string, string | undefined>>

export interface SourceInput {
  /** By flag name, as the command line gave them; `set` holds the `name=value` pairs and `config` the file. */
  readonly flags: ReadonlyMap<string, ReadonlyArray<string>>
  readonly env: Env
  /** The file as it was saved, or its text; or an error of node:fs. */
  readonly readFile: (path: string) => Uint8Array | string
}

/** An empty variable counts as unset: compose files and CI systems set one for each value that was not given. */
export const given = (env: Env, name: string): string | undefined => {
  const text = env[name]
  return text === undefined || text.trim() === "" ? undefined : text
}

/**
 * The variables that Kubernetes makes for each Service of the namespace, such as `KAFKA_PORT=tcp://10.0.0.1:9092` for one that is
 * called "kafka". A variable of such a name that the container sets itself holds no such address, and counts.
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

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file",
  EACCES: "reading it is not permitted",
  EISDIR: "it is a directory"
}

export function readFile(path: string, input: SourceInput, what = "configuration"): string {
  let content: Uint8Array | string
  try {
    content = input.readFile(path)
  } catch (error) {
    const why = REASONS[(error as NodeJS.ErrnoException).code ?? ""] ?? String(error)
    throw usage(`The ${what} file ${path} cannot be read: ${why}.`)
  }
  return typeof content === "string" ? content : fileText(content, path)
}

/** A file that exists but cannot be read counts, so that reading it reports the reason. */
export function exists(path: string, input: SourceInput): boolean {
  try {
    input.readFile(path)
    return true
  } catch (error) {
    return !["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")
  }
}
