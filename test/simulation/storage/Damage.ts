/** Damage to the files of a stopped node, and its repair from a backup. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Disk } from "@chronik-effect/server/io/disk/Disk.ts"

type Files = Disk["Service"]

export interface Damage {
  readonly kind: "flipped bit" | "shortened" | "deleted" | "deleted directory"
  /** The damaged files. */
  readonly paths: ReadonlyArray<string>
  readonly detail: string
  /** Puts back the bytes that were destroyed, and keeps what has been written since. */
  readonly repair: (disk: Files) => void
}

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"))

export const contentOf = (disk: Files, path: string): Uint8Array => {
  const file = disk.open(path, "read")
  const bytes = new Uint8Array(file.size())
  file.read(bytes, 0, bytes.length, 0)
  return bytes
}

export const put = (disk: Files, path: string, bytes: Uint8Array, from: number, to: number): void => {
  const isNew = !disk.exists(path)
  disk.makeDirectory(parentOf(path))
  const file = disk.open(path, isNew ? "create" : "write")
  file.write(bytes, from, to - from, from)
  file.datasyncNow()
  if (isNew) for (const directory of [parentOf(path), parentOf(parentOf(path))]) disk.syncDirectory(directory)
}

const remove = (disk: Files, path: string): void => {
  disk.remove(path)
  disk.syncDirectory(parentOf(path))
}

/** Returns whether a deleted segment file exists again. It was garbage then, and its name was free for a new file. */
const isReused = (disk: Files, path: string): boolean => path.endsWith(".log") && disk.exists(path)

/** Damages one file. `mayLoseEnd` allows the file to be shortened or deleted. */
export const damageFile = (disk: Files, path: string, random: Prng, mayLoseEnd = true): Damage => {
  // Otherwise a power loss could bring back an older file of this name, which the repair would then corrupt.
  disk.syncDirectory(parentOf(path))
  const bytes = contentOf(disk, path)
  // The unused part of a WAL segment is not worth many draws.
  const used = path.endsWith(".wal") ? bytes.findLastIndex((byte) => byte !== 0) + 1 : bytes.length
  const at = random.below(Math.max(1, Math.min(used, random.pick([64, used, used]))))
  const kind = random.pick(
    mayLoseEnd ? (["flipped bit", "flipped bit", "shortened", "deleted"] as const) : (["flipped bit"] as const)
  )
  const damage = (detail: string, from: number, to: number): Damage => {
    const isNeeded = (later: Files) => (kind === "deleted" ? !isReused(later, path) : later.exists(path))
    const repair = (later: Files) => isNeeded(later) && put(later, path, bytes, from, to)
    return { kind, paths: [path], detail: `${path} ${detail}`, repair }
  }
  if (kind === "deleted") {
    remove(disk, path)
    return damage("is deleted", 0, bytes.length)
  }
  if (bytes.length === 0) return damage("is empty", 0, 0)
  if (kind === "flipped bit") {
    const bit = 1 << random.below(8)
    put(disk, path, bytes.with(at, bytes[at]! ^ bit), at, at + 1)
    return damage(`has bit ${bit} flipped at ${at}`, at, at + 1)
  }
  const length = random.chance(0.2) ? 0 : at
  const file = disk.open(path, "write")
  file.truncate(length)
  file.datasyncNow()
  return damage(`is shortened from ${bytes.length} to ${length} B`, length, bytes.length)
}

export const deleteDirectory = (disk: Files, directory: string): Damage => {
  const paths = disk.list(directory).map((name) => `${directory}/${name}`)
  const backup = paths.filter(isData).map((path) => ({ path, bytes: contentOf(disk, path) }))
  remove(disk, directory)
  const repair = (later: Files) => {
    for (const { path, bytes } of backup) if (!isReused(later, path)) put(later, path, bytes, 0, bytes.length)
  }
  return { kind: "deleted directory", paths, detail: `${directory} is deleted`, repair }
}

/** Returns whether a file in a partition's directory holds something that cannot be rebuilt. */
export const isData = (path: string): boolean => !path.endsWith("index") && !path.endsWith(".json")
