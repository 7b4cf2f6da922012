/**
 * Directory fsync, which makes the directory's entries survive a power loss. Tolerates file systems that do not support
 * it.
 *
 * Windows cannot open a directory at all. SMB shares, shared folders of virtual machines and some container mounts open
 * it but reject the sync with one of the codes below. In that case there is nothing to wait for and nothing has failed,
 * so the sync counts as done and `directoryWithoutSync` records the directory for a warning. All other errors are
 * reported: a full or broken disk is never tolerated here, and neither is a failed file sync.
 */
import * as fs from "node:fs"
import { codeOf } from "../runtime/Thrown.ts"

/** Windows journals directory entries itself. */
const needsDirectorySync = process.platform !== "win32"

const UNSUPPORTED_CODES = new Set(["EINVAL", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EBADF"])

let firstUnsynced: string | undefined

/** Returns the first directory whose file system did not support syncing. One is enough for the warning. */
export const directoryWithoutSync = (): string | undefined => firstUnsynced

const isUnsupported = (at: string, cause: unknown): boolean => {
  if (!UNSUPPORTED_CODES.has(codeOf(cause) ?? "")) return false
  firstUnsynced ??= at
  return true
}

/** Syncs a directory on the calling thread. */
export const syncDirectory = (at: string): void => {
  if (!needsDirectorySync) return
  const descriptor = fs.openSync(at, "r")
  try {
    fs.fsyncSync(descriptor)
  } catch (cause) {
    if (!isUnsupported(at, cause)) throw cause
  } finally {
    fs.closeSync(descriptor)
  }
}

/** Syncs a directory in the thread pool, then calls `done` with the error or null. */
export const syncDirectoryLater = (at: string, done: (cause: unknown) => void): void => {
  if (!needsDirectorySync) return void setImmediate(done, null)
  fs.open(at, "r", (openCause, descriptor) => {
    if (openCause !== null) return done(openCause)
    fs.fsync(descriptor, (cause) =>
      fs.close(descriptor, (closeCause) => done(cause === null || isUnsupported(at, cause) ? closeCause : cause))
    )
  })
}
