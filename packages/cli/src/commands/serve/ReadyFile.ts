/**
 * `serve --ready-file`: a file with the broker's address that exists only while the broker is ready. It is for scripts
 * that can only wait for a file.
 */

import { writeFileSync } from "node:fs"
import { removeFile, renameFile } from "@chronik-effect/platform/files/BusyFiles.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

/** Removes the file. This also runs before startup, because a killed process may have left a stale file. */
export const removeReadyFile = (path: string | undefined): void => {
  if (path === "") throw usage("--ready-file is empty. Set it to a file, or omit it.")
  try {
    if (path !== undefined) removeFile(path)
  } catch (error) {
    throw new CliFailure(`Cannot remove the --ready-file ${path}: ${(error as Error).message}.`)
  }
}

/** Writes the file atomically, because a script may read it as soon as it appears. */
export function writeReadyFile(path: string | undefined, bootstrap: string): void {
  if (path === undefined) return
  try {
    writeFileSync(`${path}.tmp`, `${bootstrap}\n`)
    renameFile(`${path}.tmp`, path)
  } catch (error) {
    throw new CliFailure(`Cannot write the --ready-file ${path}: ${error instanceof Error ? error.message : error}.`)
  }
}
