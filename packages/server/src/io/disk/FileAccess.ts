/** Checks who may read a directory. */
import { constants, existsSync, statSync } from "node:fs"
import { join } from "node:path"

const mayAllEnter = (path: string): boolean => existsSync(path) && (statSync(path).mode & constants.S_IXOTH) !== 0

/** Returns whether every user of the host may enter the directory, and the folder in it. Windows has no such modes. */
export const isOpenToAll = (directory: string, folder: string): boolean =>
  process.platform !== "win32" && mayAllEnter(directory) && mayAllEnter(join(directory, folder))
