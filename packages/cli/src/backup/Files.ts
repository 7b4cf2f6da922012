/**
 * File access for backups.
 *
 * All calls are synchronous, so an interruption never overlaps a write. They throw `CliFailure`, which ends the command.
 */
import * as fs from "node:fs"
import { dirname } from "node:path"
import { CliFailure } from "../CliFailure.ts"

/** A backup holds every record of its topics, so only the owner may read it. */
export const FILE_MODE = 0o600
export const DIRECTORY_MODE = 0o700

export function attempt<A>(action: "read" | "write", path: string, call: () => A): A {
  try {
    return call()
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const advice = code === "ENOSPC" || code === "EDQUOT" ? " Free some space on that disk." : ""
    throw new CliFailure(`Cannot ${action} ${path}: ${message}.${advice}`, undefined, { cause: error })
  }
}

export const damaged = (path: string, reason: string): CliFailure =>
  new CliFailure(`The backup is damaged: ${path} ${reason}. Use another copy of the backup.`)

/** Makes the file names in a directory durable. Does nothing on Windows, which cannot open a directory. */
export function syncDirectory(directory: string): void {
  if (process.platform === "win32") return
  attempt("write", directory, () => {
    const fd = fs.openSync(directory, "r")
    try {
      fs.fsyncSync(fd)
    } finally {
      fs.closeSync(fd)
    }
  })
}

/** Replaces a file atomically: after a crash it has either its old or its new content. */
export function replaceFile(path: string, text: string): void {
  attempt("write", path, () => {
    fs.writeFileSync(`${path}.tmp`, text, { mode: FILE_MODE, flush: true })
    fs.renameSync(`${path}.tmp`, path)
  })
  syncDirectory(dirname(path))
}
