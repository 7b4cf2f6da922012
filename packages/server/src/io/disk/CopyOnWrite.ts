/**
 * Turns off copy-on-write for a directory on Btrfs, as `chattr +C` does.
 *
 * With copy-on-write, an overwrite needs new blocks, so it can fail on a full disk. The attribute also turns off the
 * file system's compression and checksums. It is inherited by new files, and cannot be given to a file that has data.
 */
import * as fs from "node:fs"
import { fromCLibrary } from "@chronik-effect/platform/runtime/CLibrary.ts"

const BTRFS = 0x9123683e
const FS_IOC_GETFLAGS = 0x80086601n
const FS_IOC_SETFLAGS = 0x40086602n
const FS_COMPR_FL = 0x4
const FS_NOCOW_FL = 0x80_0000

const ioctl = fromCLibrary(
  (ffi) => ffi.dlopen(null, { ioctl: { arguments: ["i32", "u64", "buffer"], return: "i32" } }).functions.ioctl
)

/** If the attribute cannot be set, the directory works as before, and a full disk can stop its node. */
export const overwriteInPlace = (directory: string): void => {
  const call = process.platform === "linux" && fs.statfsSync(directory).type === BTRFS ? ioctl() : undefined
  if (call === undefined) return
  const descriptor = fs.openSync(directory, "r")
  try {
    const flags = Buffer.alloc(8)
    if (call(descriptor, FS_IOC_GETFLAGS, flags) !== 0 || (flags.readInt32LE() & FS_NOCOW_FL) !== 0) return
    // Btrfs rejects the two attributes together.
    flags.writeInt32LE((flags.readInt32LE() & ~FS_COMPR_FL) | FS_NOCOW_FL)
    call(descriptor, FS_IOC_SETFLAGS, flags)
  } finally {
    fs.closeSync(descriptor)
  }
}
