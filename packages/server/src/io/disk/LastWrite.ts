/** Reads from the file system when a folder's files were last written. */
import { readdirSync, statSync } from "node:fs"
import { join } from "node:path"

/** Returns the newest modification time of the files in a folder, or undefined if there are none. */
export const lastWriteMillis = (folder: string): number | undefined => {
  try {
    const times = readdirSync(folder).map((name) => statSync(join(folder, name)).mtimeMs)
    return times.length === 0 ? undefined : Math.floor(Math.max(...times))
  } catch {
    // A new data directory has no such folder. Any other error is reported when the node opens these files.
    return undefined
  }
}
