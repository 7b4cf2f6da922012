/** Reads the users and ACLs that the file of `serve --apply` lists now, and that the next start would therefore apply. */
import { statSync } from "node:fs"
import { dirname, resolve } from "node:path"
import { aclKey } from "@chronik-effect/core/security/Acl.ts"
import { readInputs } from "@chronik-effect/plans/apply/Inputs.ts"
import { type FileSource, parseStateFile, type StateFile } from "@chronik-effect/plans/apply/StateFile.ts"
import { readBytes } from "@chronik-effect/platform/input/InputFiles.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { StartGate, StartupEntries } from "@chronik-effect/server/config/NodeSettings.ts"

function entriesOf({ sources, declared: { users = new Map(), acls = [] } }: StateFile): StartupEntries {
  const placeOf = (number: number): string => {
    const { path, line } = sources.placeOf(number)
    return `${path}:${line}`
  }
  return {
    users: new Map(Array.from(users, ([user, { line, value }]) => [user, { place: placeOf(line), password: value }])),
    acls: new Map(acls.map(({ line, value }) => [aclKey(value), placeOf(line)]))
  }
}

/** A second read of a pipe returns nothing, or blocks the node. */
function isPipe(path: string): boolean {
  try {
    return statSync(path).isFIFO()
  } catch (error) {
    // The reader of the file reports this error.
    if (!(error instanceof Error && "code" in error)) throw error
    return false
  }
}

/** A password from a pipe counts as unknown. */
function locate(name: string, from: string): string {
  const path = resolve(dirname(from), name)
  return isPipe(path) ? "" : path
}

function passwordIn(path: string): string | undefined {
  try {
    return isPipe(path) ? undefined : readBytes(path, "password file").toString("base64")
  } catch (error) {
    // The parser takes this password for unknown.
    if (!(error instanceof CliFailure)) throw error
    return undefined
  }
}

interface Parsed {
  readonly key: string
  /** The contents of the password files, by path. */
  readonly passwords: ReadonlyMap<string, string | undefined>
  readonly all: ReadonlyArray<StartupEntries>
}

const hasChanged = (passwords: Parsed["passwords"]): boolean =>
  passwords.entries().some(([path, password]) => passwordIn(path) !== password)

/** The entries of `atStart` still count while the node applies them, and if the file cannot be read. */
export function entriesReader(
  source: FileSource,
  atStart: StateFile,
  isApplied: () => boolean
): StartGate["readEntries"] {
  const started = entriesOf(atStart)
  const unreadable = (cause: string): StartupEntries => ({
    ...started,
    outdated: `That is the file as of the last start. Correct it, and try again: ${cause}`
  })
  /** `apply` sends a request per user, and parsing a large file blocks the node. */
  let last: Parsed | undefined
  const read = (withPasswords: boolean): ReadonlyArray<StartupEntries> => {
    const inputs = readInputs(source.paths, undefined)
    const key = JSON.stringify(inputs.files)
    if (last?.key === key && !(withPasswords && hasChanged(last.passwords))) return last.all
    const passwords = new Map<string, string | undefined>()
    const noting = (name: string, from: string): string => {
      const path = locate(name, from)
      passwords.getOrInsertComputed(path, passwordIn)
      return path
    }
    const file = parseStateFile(inputs, { ...source, locate: noting, isDryRun: true })
    const ofMistakes = file.mistakes.slice(0, 1).map(({ line, message }) => unreadable(file.sources.at(line, message)))
    last = { key, passwords, all: [entriesOf(file), ...ofMistakes] }
    return last.all
  }
  return (withPasswords) => {
    if (!isApplied() || source.paths.some(isPipe))
      return [{ ...started, outdated: "Change the file, and restart that node first." }]
    try {
      return read(withPasswords)
    } catch (error) {
      if (!(error instanceof CliFailure)) throw error
      return [unreadable(error.message)]
    }
  }
}
