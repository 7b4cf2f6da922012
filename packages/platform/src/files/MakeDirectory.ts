/**
 * Creates a directory and its parents. Other users get no access to the directory itself, because it holds records and
 * credentials. The group keeps what the umask allows, for backup agents and for volumes that are shared by group id.
 *
 * Node's `recursive` option is not used, because it loops forever if the file system rejects a name whose parent exists
 * (`/proc/x`).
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
