/** Reads small files that may be replaced while the node is running. */

import { existsSync, statSync } from "node:fs"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { fileText } from "@chronik-effect/platform/input/FileText.ts"

/**
 * Returns a function that returns the file's content, and rereads the file only if it has changed. Errors are
 * passed on. `bytesOfFile` does the same for bytes.
 */
export const textOfFile = (path: string | URL): (() => string) =>
  cachedUntilChanged(path, () => fileText(readWholeFile(path), String(path)))
export const bytesOfFile = (path: string | URL): (() => Buffer) => cachedUntilChanged(path, () => readWholeFile(path))

const cachedUntilChanged = <A>(path: string | URL, read: () => A): (() => A) => {
  let seen: { readonly stamp: string; readonly content: A } | undefined
  return () => {
    const { mtimeMs, size, ino } = statSync(path)
    const stamp = `${mtimeMs} ${size} ${ino}`
    if (seen?.stamp !== stamp) seen = { stamp, content: read() }
    return seen.content
  }
}

const SMALL_BYTES_MAX = 4 * 1024 * 1024

/** Returns whether the path is a small regular file. Returns false if the path is not accessible. */
export const isSmallFile = (path: string): boolean => {
  const stats = existsSync(path) ? statSync(path) : undefined
  return stats?.isFile() === true && stats.size <= SMALL_BYTES_MAX
}
