/** Reads the users and ACLs that the file of `serve --apply` lists now, and that the next start would therefore apply. */
import { statSync } from "node:fs"
import { dirname, resolve } from "node:path"
import { aclKey } from "@chronik-effect/core/security/Acl.ts"
import { readInputs } from "@chronik-effect/plans/apply/Inputs.ts"
import { type FileSource, parseStateFile, type StateFile } from "@chronik-effect/plans/apply/StateFile.ts"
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
  /** A pruning sends a request per user, and parsing a large file blocks the node. */
  let last: { readonly key: string; readonly all: ReadonlyArray<StartupEntries> } | undefined
  const read = (withPasswords: boolean): ReadonlyArray<StartupEntries> => {
    const inputs = readInputs(source.paths, undefined)
    const key = JSON.stringify(inputs.files)
    if (last?.key === key && !withPasswords) return last.all
    const file = parseStateFile(inputs, { ...source, locate, isDryRun: true })
    const ofMistakes = file.mistakes.slice(0, 1).map(({ line, message }) => unreadable(file.sources.at(line, message)))
    last = { key, all: [entriesOf(file), ...ofMistakes] }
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
