// @isolated: a process remembers the first directory that it could not sync.

import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import * as os from "node:os"
import { Disk, type DiskError } from "@chronik-effect/server/io/disk/Disk.ts"
import { layer } from "@chronik-effect/server/io/disk/DiskNode.ts"
import { Effect } from "effect"
import { afterEach, describe, expect, it } from "vitest"
import { directoryWithoutSync } from "../../src/files/DirectorySync.ts"

const real = { fsync: fs.fsync, fsyncSync: fs.fsyncSync }
const disk = Effect.runSync(Disk.pipe(Effect.provide(layer)))

/** A file system on which syncing a directory fails with `code`. */
const reject = (code: string): void => {
  const rejection = Object.assign(new Error(code), { code })
  fs.fsyncSync = () => {
    throw rejection
  }
  const fsync = (_: number, done: fs.NoParamCallback) => void setImmediate(done, rejection)
  Object.assign(fs, { fsync })
  syncBuiltinESMExports()
}

afterEach(() => {
  Object.assign(fs, real)
  syncBuiltinESMExports()
})

const now = (): string => {
  try {
    disk.syncDirectory(os.tmpdir())
    return "synced"
  } catch (error) {
    return (error as DiskError).code
  }
}
const later = () =>
  new Promise<string>((resolve) => disk.syncDirectoryLater(os.tmpdir(), (error) => resolve(error?.code ?? "synced")))

describe("the sync of a directory", () => {
  it.each(["EIO", "ENOSPC", "EDQUOT"])("that fails with %s is a failure", async (code) => {
    reject(code)
    expect([now(), await later()]).toEqual([code, code])
    expect(directoryWithoutSync()).toBeUndefined()
  })

  it.each(["EINVAL", "ENOTSUP", "ENOSYS", "EBADF"])(
    "that the file system does not support (%s) does not prevent startup",
    async (code) => {
      reject(code)
      expect([now(), await later()]).toEqual(["synced", "synced"])
      expect(directoryWithoutSync()).toBe(os.tmpdir())
    }
  )
})
