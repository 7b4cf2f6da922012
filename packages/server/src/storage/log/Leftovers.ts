/**
 * Clears away at startup what the manifest does not list in `topics/`. What the node has claimed is deleted, and each
 * deletion is logged. Anything else that has a broker's name is set aside.
 */
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { decide, FILE_CASES, sizeOf } from "@chronik-effect/core/log/RecoveryCases.ts"
import { copyTailAside, setAside, tryToClear, warnOfUnknown } from "../directory/Strays.ts"
import {
  baseOffsetIn,
  FAILURE_MARKER,
  isOwnDirectory,
  isOwnFile,
  LOG_SUFFIX,
  parentOf,
  segmentName,
  snapshotName,
  stemOf
} from "../segment/Names.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { StoreContext } from "./StoreContext.ts"

/** An old manifest's claim may be of a file that was new then, and has received acknowledged records since. */
const isClaimed = ({ claims }: StoreContext, path: string): boolean => claims.has(path) && !claims.isWalBehind

/** Returns the names that the manifest lists for a log, without the suffixes of segments. */
const listedStems = ({ manifest: { state } }: PartitionStore): ReadonlyArray<string> => [
  ...state.files.map(segmentName),
  ...(state.snapshot?.stored === undefined ? [] : [snapshotName(state.snapshot.stored.id)])
]

/** Claims the tail of a file that was open in a crash. It is a write that the crash kept from being recorded. */
export const claimUnfinished = ({ claims, wal }: StoreContext, file: SegmentFile): void => {
  const isUnfinished = !file.entry.isClosed && wal.recovered.hasCrashed
  if (!claims.isWalBehind && (isUnfinished || (claims.isUpgrade && file.entry.isClosed))) claims.addTail(file.logPath)
}

/** Clears the unlisted files of an open log. `names` are the entries of its folder. */
export const clearFiles = (store: PartitionStore, names: ReadonlyArray<string>): void => {
  const { context, segments } = store
  const { claims, garbage, disk } = context
  const { directory } = segments
  const listed = new Set(listedStems(store))
  claims.adopt(directory)
  for (const stem of listed) claims.adopt(disk.join(directory, stem))
  const unlisted = names.filter((name) => !listed.has(stemOf(name)) && name !== FAILURE_MARKER)
  const removed: Array<string> = []
  for (const name of unlisted.filter(isOwnFile)) {
    const path = disk.join(directory, name)
    // A directory from before claims may still have the files that retention and compaction had dropped.
    if (claims.isUpgrade && baseOffsetIn(name) < Math.max(segments.endOffset, store.logStartOffset)) claims.adopt(path)
    const facts = { isListed: false, size: "longer", hasFailed: store.failure !== undefined } as const
    const decision = decide(FILE_CASES, { ...facts, isClaimed: isClaimed(context, path) })
    if (decision === "setAside") tryToClear(context, path, () => setAside(context, directory, name))
    if (decision !== "remove") continue
    removed.push(name)
    garbage.remove(path)
  }
  if (removed.length > 0) context.inform(`Deleting the node's obsolete files in ${directory}: ${removed.join(", ")}`)
  // A failed replica's files stay exactly as they are, because an operator may be restoring them.
  const isIgnored = (name: string) =>
    !isOwnFile(name) || (store.failure !== undefined && !isClaimed(context, disk.join(directory, name)))
  warnOfUnknown(context, directory, unlisted.filter(isIgnored))
}

/** Clears the bytes beyond a file's listed size. */
export const clearTail = (store: PartitionStore, file: SegmentFile, size: number | undefined): void => {
  const { context, segments } = store
  const { logPath } = file
  const facts = { isListed: true, size: sizeOf(size, file.size), hasFailed: store.failure !== undefined }
  const decision = decide(FILE_CASES, { ...facts, isClaimed: context.claims.hasTail(logPath) })
  if (decision !== "trim" && decision !== "setAside") return
  const copy = () => copyTailAside(context, segments.directory, segmentName(file.entry) + LOG_SUFFIX, file.size)
  const mayTrim = decision === "trim" || tryToClear(context, logPath, copy)
  if (mayTrim) context.claims.addTail(logPath)
  // Close the file first, so that no batch overwrites the tail or is appended while it is being removed.
  if (file === segments.files.at(-1)) store.closeFile()
  if (mayTrim) context.garbage.trim(logPath, file.size)
  if (decision === "trim")
    context.inform(`Deleting an unfinished or truncated write after byte ${file.size} of ${logPath}`)
}

/**
 * Clears a folder that no log uses. Returns whether it is deleted. `mayReturn` means that a log may soon use the name
 * again, so that a later removal could delete new files.
 */
export const clearFolder = (context: StoreContext, name: string, mayReturn: boolean): boolean => {
  const { disk, directory, garbage } = context
  const path = disk.join(directory, name)
  if (!isOwnDirectory(name)) warnOfUnknown(context, directory, [name])
  else if (!isClaimed(context, path)) tryToClear(context, path, () => setAside(context, directory, name))
  else {
    context.inform(`Deleting ${path}, because its topic was deleted or its replica has left this node.`)
    if (mayReturn) tryToClear(context, path, () => garbage.removeFolderNow(name))
    else garbage.remove(path)
    return true
  }
  return false
}

/** Claims a folder and all files in it that have a broker's name. For the folders of a release without claims. */
export const adoptFolder = (context: StoreContext, name: string): void => {
  const { disk, directory, claims } = context
  const path = disk.join(directory, name)
  tryToClear(context, path, () => {
    for (const file of disk.list(path).filter(isOwnFile)) claims.adopt(disk.join(path, file))
    claims.adopt(path)
  })
}

/** Releases the claims that a crash has left after a deletion. Otherwise a restored file would pass for the node's own. */
export const releaseMissing = (context: StoreContext, stores: Iterable<PartitionStore>): void => {
  const { disk, claims, directory } = context
  const listed = new Set<string>()
  for (const store of stores) {
    listed.add(store.segments.directory)
    for (const stem of listedStems(store)) listed.add(disk.join(store.segments.directory, stem))
  }
  const missing = claims.missing((path) => listed.has(path))
  tryToClear(context, directory, () => {
    for (const parent of new Set(missing.map(parentOf))) if (disk.exists(parent)) disk.syncDirectory(parent)
    atOnce(claims.releasing(missing))
  })
}
