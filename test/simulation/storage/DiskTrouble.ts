/** The ways in which a running disk rejects operations. At most one is in effect at a time, and it outlives a crash. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { DiskOperation } from "@chronik-effect/server/io/disk/Disk.ts"
import { START_BYTES } from "@chronik-effect/server/storage/directory/Reserve.ts"
import type { SimulatedDisk } from "../../durability/SimulatedDisk.ts"

export interface Trouble {
  readonly name: string
  readonly reject: (operation: DiskOperation, path: string) => string | undefined
  /** The size of a disk on which only a deletion frees space. */
  readonly capacityBytes?: number
  /** Whether the disk reports its free space. The WAL then leaves some for other files. */
  readonly reportsSpace?: boolean
}

const isSync = (operation: DiskOperation) => operation === "datasync" || operation === "syncDirectory"
const isOfWal = (path: string) => path.includes("/wal")
/** An open file keeps the name under which it was opened. */
export const isWalSegment = (path: string): boolean => path.endsWith(".wal") || path.endsWith(".free")
/** The free space that the WAL leaves, in proportion to its small segments. */
const LEFT_BYTES = 16 * 1024

/** Draws a trouble. `directory` is a prefix of the paths of one partition's files. */
export const drawTrouble = (random: Prng, disk: SimulatedDisk, directory: string): Trouble => {
  const share = random.pick([1, 1, 0.3])
  const rejecting = (name: string, code: string, applies: (operation: DiskOperation, path: string) => boolean) => {
    return {
      name,
      reject: (op: DiskOperation, path: string) => (applies(op, path) && random.chance(share) ? code : undefined)
    }
  }
  const draws: ReadonlyArray<() => Trouble> = [
    () =>
      // A block write needs no space, because its segment was allocated before.
      rejecting("no space", random.pick(["ENOSPC", "ESHORT"]), (operation, path) =>
        operation === "write" ? !isWalSegment(path) : operation === "allocate"
      ),
    () => rejecting("no space for names", "ENOSPC", (operation) => operation === "makeDirectory"),
    () => ({
      name: "full disk",
      reject: () => undefined,
      capacityBytes: disk.usedBytes + random.below(random.pick([100, 60_000])),
      reportsSpace: random.chance(0.5)
    }),
    () => rejecting("no descriptors", "EMFILE", (operation) => operation === "open" || operation === "syncDirectory"),
    () => rejecting("broken partition", "EIO", (_, path) => path.startsWith(directory)),
    () => {
      const only = random.pick(["write", "open", "read", "remove", "datasync", "syncDirectory"])
      return rejecting("broken operation", "EIO", (operation, path) => operation === only && path.startsWith(directory))
    },
    () => {
      const sparesWal = random.chance(0.8)
      let left = random.below(4)
      const isNext = (operation: DiskOperation, path: string) =>
        isSync(operation) && !(sparesWal && isOfWal(path)) && left-- === 0
      return { name: "failed sync", reject: (operation, path) => (isNext(operation, path) ? "EIO" : undefined) }
    }
  ]
  return draws[random.pick([0, 0, 1, 2, 2, 2, 3, 3, 4, 5, 5, 6, 6, 6])]!()
}

/** Makes `disk` suffer the current trouble, and tells `onRejected` of each operation that fails. */
export const afflict = (
  disk: SimulatedDisk,
  current: () => Trouble | undefined,
  onRejected: (trouble: Trouble, code: string, operation: DiskOperation, path: string) => void
): void => {
  disk.reject = (operation, path) => {
    const trouble = current()
    const code = trouble?.reject(operation, path)
    if (trouble !== undefined && code !== undefined) onRejected(trouble, code, operation, path)
    return code ?? (operation === "syncDirectory" && !disk.service.exists(path) ? "ENOENT" : undefined)
  }
  disk.mayGrow = (bytes) => {
    const trouble = current()
    if (trouble?.capacityBytes === undefined || disk.usedBytes + bytes <= trouble.capacityBytes) return true
    onRejected(trouble, "ENOSPC", "write", "")
    return false
  }
  disk.space = () => {
    const trouble = current()
    if (trouble?.capacityBytes === undefined || trouble.reportsSpace !== true) return undefined
    const usableBytes = trouble.capacityBytes - disk.usedBytes + START_BYTES - LEFT_BYTES
    return { totalBytes: trouble.capacityBytes + START_BYTES, usableBytes }
  }
}
