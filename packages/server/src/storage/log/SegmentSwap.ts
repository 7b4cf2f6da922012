/**
 * Replaces segment files with the cleaned file that was built from them, so that a crash leaves either the old files or
 * the new one.
 *
 * The steps, in the partition's directory (the new file holds the offsets [base, end)):
 * ```
 *   1  <base>.<end>.cleaned          write and sync; recovery deletes this file
 *   2  <base>.<end>.swap             rename, sync the directory; from here on, recovery completes the swap
 *   3  <old base>.log.<n>.deleted …  move the old files aside, remove their indexes, sync the directory
 *   4  <base>.log                    rename, write the indexes, sync the directory
 * ```
 * In memory, the new file replaces the old ones between steps 2 and 3, under its `.swap` name. The directory is synced
 * between the steps because a file system need not preserve the order of renames, and an old index must never sit next
 * to a new log.
 *
 * At startup, `completeSwaps` runs steps 3 and 4 for each `.swap` file, and can safely be repeated. Readers of an old
 * file keep it until they release it. If a shutdown interrupts a swap after step 2, `finishNow` completes it. Until
 * then, the swap is in the `unfinished` list of the partition's `Segments`.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Effect } from "effect"
import type { Disk, DiskError } from "../../io/Disk.ts"
import { attempt, syncDirectory } from "../flush/FlusherSync.ts"
import { DELETED_SUFFIX } from "./DirectoryName.ts"
import { INDEX_SUFFIX, LOG_SUFFIX, type SegmentFile, segmentName, TIME_INDEX_SUFFIX } from "./SegmentFile.ts"
import type { Segments } from "./Segments.ts"
import type { StorageError, StoreContext } from "./SegmentsContext.ts"

const CLEANED_SUFFIX = ".cleaned"
const SWAP_SUFFIX = ".swap"
const SWAP_NAME = /^(\d{20})\.(\d+)\.swap$/

export const cleanedPath = (segments: Segments, baseOffset: number, endOffset: number): string =>
  segments.context.disk.join(segments.directory, `${segmentName(baseOffset)}.${endOffset}${CLEANED_SUFFIX}`)

/** Returns whether this is the leftover of a compaction that never reached step 2. */
export const isUnfinishedName = (name: string): boolean => name.endsWith(CLEANED_SUFFIX)

/** Returns whether this is a swap that recovery has to complete. */
export const isSwapName = (name: string): boolean => SWAP_NAME.test(name)

/** A swap that has taken effect in memory. */
export interface Swap {
  readonly file: SegmentFile
  /** The old files that have not been renamed yet. */
  readonly old: Array<SegmentFile>
  /** Whether steps 3 and 4 are complete. */
  done: boolean
}

/** Returns whether the `old` files are still adjacent in the log, as they were when their compaction started. */
const isCurrent = (segments: Segments, old: ReadonlyArray<SegmentFile>, endOffset: number): boolean => {
  const at = segments.files.indexOf(old[0]!)
  return at >= 0 && old.at(-1)!.endOffset === endOffset && old.every((file, i) => segments.files[at + i] === file)
}

/**
 * Runs steps 2 to 4. Returns false, having done nothing, if the log has changed since the compaction started.
 *
 * **Errors** Before the swap takes effect in memory, the old files stay valid and the new file is removed. After that,
 * the new file is valid, and `finish` retries the remaining steps.
 */
export const swapIn = Effect.fnUntraced(function* (
  segments: Segments,
  old: ReadonlyArray<SegmentFile>,
  file: SegmentFile
): Effect.fn.Return<boolean, DiskError | StorageError> {
  const { context } = segments
  assert(segments.unfinished.length === 0, "a swap must not start before the previous swap is finished")
  assert(
    file.baseOffset === old[0]!.baseOffset && file.endOffset >= old.at(-1)!.endOffset,
    "a cleaned file must hold the offsets of the files that it replaces"
  )
  const from = file.logPath
  const swapPath = from.slice(0, -CLEANED_SUFFIX.length) + SWAP_SUFFIX
  if (!isCurrent(segments, old, file.endOffset)) return false
  yield* attempt(() => {
    context.handles.close(from)
    context.disk.rename(from, swapPath)
    file.movedTo(swapPath)
  })
  yield* syncDirectory(context.disk, segments.directory).pipe(Effect.onError(() => abandonSwap(segments, swapPath)))
  if (!isCurrent(segments, old, file.endOffset)) {
    yield* abandonSwap(segments, swapPath)
    return false
  }
  const swap: Swap = { file, old: [...old], done: false }
  segments.replace(old, file)
  segments.unfinished.push(swap)
  for (const one of old) context.indexes.forget(one)
  yield* finish(segments)
  return true
})

/**
 * Removes the file of an abandoned swap, so that a later startup cannot complete the swap over files that have changed
 * since.
 */
const abandonSwap = (segments: Segments, swapPath: string): Effect.Effect<void> =>
  Effect.sync(() => {
    segments.context.handles.close(swapPath)
    segments.removeOrDisableCleaning(swapPath)
  })

/** Runs steps 3 and 4 for all unfinished swaps. */
export const finish = Effect.fnUntraced(function* (
  segments: Segments
): Effect.fn.Return<void, DiskError | StorageError> {
  const { disk } = segments.context
  for (let swap = segments.unfinished[0]; swap !== undefined; swap = segments.unfinished[0]) {
    const current = swap
    yield* attempt(() => moveOldAway(segments, current))
    yield* syncDirectory(disk, segments.directory)
    // The topic may have been deleted meanwhile, and its directory with it.
    if (segments.unfinished[0] !== current) return
    yield* attempt(() => renameIntoPlace(segments, current))
    yield* syncDirectory(disk, segments.directory)
    if (segments.unfinished[0] === current) segments.unfinished.shift()
  }
})

/** Like `finish`, but on the calling thread, at shutdown. Throws `DiskError`. */
export const finishNow = (segments: Segments): void => {
  const { disk } = segments.context
  for (const swap of segments.unfinished) {
    moveOldAway(segments, swap)
    disk.syncDirectory(segments.directory)
    renameIntoPlace(segments, swap)
    disk.syncDirectory(segments.directory)
  }
  segments.unfinished.length = 0
}

/** Step 3. Each moved file is removed from the list, so a retry continues where the first attempt failed. */
const moveOldAway = (segments: Segments, swap: Swap): void => {
  const { context } = segments
  for (let file = swap.old[0]; file !== undefined; file = swap.old[0]) {
    for (const path of file.indexPaths) {
      context.handles.close(path)
      context.disk.remove(path)
    }
    const deletedPath = `${file.logPath}.${context.nextNumber()}${DELETED_SUFFIX}`
    context.disk.rename(file.logPath, deletedPath)
    file.movedTo(deletedPath)
    swap.old.shift()
    file.whenNoReaders(() => segments.removeLater(deletedPath))
  }
}

/** Step 4. */
const renameIntoPlace = (segments: Segments, swap: Swap): void => {
  if (swap.done) return
  const { context } = segments
  const { file } = swap
  context.disk.rename(file.logPath, file.path + LOG_SUFFIX)
  file.movedTo(file.path + LOG_SUFFIX)
  file.saveIndexes()
  file.isBeingWritten = false
  swap.done = true
}

interface FoundSwap {
  readonly name: string
  readonly baseOffset: number
  readonly endOffset: number
}

const foundSwaps = (names: ReadonlyArray<string>): ReadonlyArray<FoundSwap> =>
  names
    .flatMap((name) => {
      const match = SWAP_NAME.exec(name)
      return match === null ? [] : [{ name, baseOffset: Number(match[1]), endOffset: Number(match[2]) }]
    })
    // Sort by size. If two swaps overlap, the later swap was built from the earlier one, so it is larger and must be
    // completed last.
    .sort((a, b) => a.endOffset - a.baseOffset - (b.endOffset - b.baseOffset))

/** Completes the swaps that a crash interrupted. Runs at startup, on the calling thread. Throws `DiskError`. */
export const completeSwaps = (segments: Segments): void => {
  const { context, directory } = segments
  const { disk } = context
  for (const swap of foundSwaps(disk.list(directory))) {
    for (const name of disk.list(directory)) {
      const base = name.endsWith(LOG_SUFFIX) ? Number(name.slice(0, -LOG_SUFFIX.length)) : Number.NaN
      if (!(base >= swap.baseOffset && base < swap.endOffset)) continue
      const path = disk.join(directory, segmentName(base))
      for (const suffix of [INDEX_SUFFIX, TIME_INDEX_SUFFIX]) disk.remove(path + suffix)
      moveAway(context, disk, path + LOG_SUFFIX)
    }
    removeIndexesOf(disk, directory, swap)
    disk.syncDirectory(directory)
    disk.rename(disk.join(directory, swap.name), disk.join(directory, segmentName(swap.baseOffset) + LOG_SUFFIX))
    disk.syncDirectory(directory)
  }
}

/** Removes the indexes in the swap's range, including those whose `.log` was already renamed before the crash. */
const removeIndexesOf = (disk: Disk["Service"], directory: string, swap: FoundSwap): void => {
  for (const name of disk.list(directory)) {
    const suffix = [INDEX_SUFFIX, TIME_INDEX_SUFFIX].find((one) => name.endsWith(one))
    const base = suffix === undefined ? Number.NaN : Number(name.slice(0, -suffix.length))
    if (base >= swap.baseOffset && base < swap.endOffset) disk.remove(disk.join(directory, name))
  }
}

const moveAway = (context: StoreContext, disk: Disk["Service"], path: string): void => {
  const deletedPath = `${path}.${context.nextNumber()}${DELETED_SUFFIX}`
  context.handles.close(path)
  disk.rename(path, deletedPath)
  context.removals.later(deletedPath, 0)
}
