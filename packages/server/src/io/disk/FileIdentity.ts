/** What a directory keeps when it is renamed, and loses when it is copied. */
import * as fs from "node:fs"
import { dirname } from "node:path"
import type { FileIdentity } from "./Disk.ts"

/** ext4, XFS, Btrfs, tmpfs, ZFS, F2FS, bcachefs, NFS and CephFS. Overlays, FUSE and SMB may renumber at each mount. */
const STABLE_INODES: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x2fc12fc1, 0xf2f52010, 0xca451a4e, 0x6969, 0x00c36400
])

type Stats = Pick<fs.BigIntStats, "dev" | "ino" | "birthtimeNs" | "ctimeNs">

/** Without creation times, Node reports 0 or the time of the last change. The parent changes at each start. */
export const identityFrom = (own: Stats, parent: Stats, fileSystem: number | undefined): FileIdentity => {
  const hasCreation = own.birthtimeNs > 0n && [own, parent].some((one) => one.birthtimeNs !== one.ctimeNs)
  return {
    device: String(own.dev),
    ...(STABLE_INODES.has(fileSystem ?? 0) && { inode: String(own.ino) }),
    ...(hasCreation && { createdMs: Number(own.birthtimeNs / 1_000_000n) })
  }
}

export const identifyDirectory = (path: string): FileIdentity =>
  identityFrom(
    fs.statSync(path, { bigint: true }),
    fs.statSync(dirname(path), { bigint: true }),
    process.platform === "linux" ? Number(fs.statfsSync(path).type) : undefined
  )
