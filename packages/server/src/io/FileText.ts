/** What a small file holds that others may replace while the node runs. */
import { existsSync, readFileSync, statSync } from "node:fs"

/** Each reads the file again where it has changed since the last call, and throws what Node throws. */
export const textOfFile = (path: string | URL): (() => string) => watched(path, () => readFileSync(path, "utf8"))
export const bytesOfFile = (path: string | URL): (() => Buffer) => watched(path, () => readFileSync(path))

const watched = <A>(path: string | URL, read: () => A): (() => A) => {
  let seen: { readonly stamp: string; readonly content: A } | undefined
  return () => {
    const { mtimeMs, size, ino } = statSync(path)
    const stamp = `${mtimeMs} ${size} ${ino}`
    if (seen?.stamp !== stamp) seen = { stamp, content: read() }
    return seen.content
  }
}

const SMALL_BYTES_MAX = 4 * 1024 * 1024

/** False also if the path cannot be reached. */
export const isSmallFile = (path: string): boolean => {
  const stats = existsSync(path) ? statSync(path) : undefined
  return stats?.isFile() === true && stats.size <= SMALL_BYTES_MAX
}
