/**
 * A directory and those above it. Other users get no access to the directory itself: it holds records and credentials. The group
 * keeps what the umask allows, for backup agents and volumes that are shared by group id.
 *
 * Not Node's `recursive`: where the file system refuses a name although the directory above it is there (`/proc/x`), that one
 * tries for ever.
 */
import * as fs from "node:fs"
import { dirname } from "node:path"

export const makeDirectory = (path: string, mode = 0o770): void => {
  try {
    fs.mkdirSync(path, mode)
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    if (code === "EEXIST" && fs.statSync(path).isDirectory()) return
    const above = dirname(path)
    if (code !== "ENOENT" || above === path || fs.existsSync(above)) throw cause
    makeDirectory(above, 0o777)
    fs.mkdirSync(path, mode)
  }
}
