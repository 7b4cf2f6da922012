/**
 * Large batches, which are written once: into their partition's file at once, and the WAL has a frame that says so (`Placed`).
 *
 * The flight that has the frame is durable when the file is synced, too. Small batches that still lie in the ring before such a
 * one are written to the file with it. From then on all of it is in files like anything that was settled: `read`, retention and
 * the settler know no difference.
 *
 * **After a crash** the end of such a file cannot be trusted: what was written and not synced may be there in parts. So nothing is
 * placed before the WAL holds a frame that bounds the files of this partition (a cut at the log end, or an earlier `Placed`), and
 * that frame must be durable and stay until a newer one is. `PlacedRecovery` reads them back.
 *
 * A batch goes through the WAL as usual where this is not so, while the settler or the cleaner has the files in hand, and when the
 * files refuse it. So does one that has too much before it; the settler is then asked to move that, or under a steady load no later
 * batch would ever be placed.
 */
import { PLACED_FRAME_BYTES, writePlacedFrame } from "@chronik-effect/core/log/LogFrames.ts"
import {
  endOffset as endOffsetOf,
  HEADER_BYTES,
  setBaseOffset,
  setPartitionLeaderEpoch
} from "@chronik-effect/core/record/RecordBatch.ts"
import { DiskError } from "../../io/Disk.ts"
import { leavesRoom } from "../directory/Reserve.ts"
import type { AlsoSynced } from "../wal/Wal.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { rollsWith } from "./PartitionStoreSegments.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import { StorageError } from "./SegmentsContext.ts"
import { SegmentsWriter } from "./SegmentsWriter.ts"

/** From this size on a sync of its own costs a batch less than being written twice. */
export const PLACED_BYTES_MIN = 256 * 1024
/** What is taken along from the ring, in one turn of the loop. */
const TAKEN_BYTES_MAX = 32 * 1024 * 1024
const TAKEN_BATCHES_MAX = 256
/** A frame and its header. */
const FRAME_BYTES = PLACED_FRAME_BYTES + 16
const FRAMES_MAX = 8

/** Take the usual way. */
export const NOT_PLACED = -2

const NOTHING = new Uint8Array(0)

/** Frames of the WAL that say where the files of a partition end. */
export class PlacedBounds {
  /** Addresses: of one that is known to be durable, of one to follow it, and of the newest. */
  durable = -1
  next = -1
  newest = -1

  add(address: number): void {
    this.newest = address
    if (this.next < 0) this.next = address
  }

  /** Whether one is durable that lies at or beyond `from`. */
  holds(from: number, durableAddress: number): boolean {
    if (this.next >= 0 && this.next < durableAddress) {
      this.durable = this.next
      this.next = this.newest > this.next ? this.newest : -1
    }
    return this.durable >= from
  }
}

/** One `Placed` frame, to be written. */
interface Part {
  readonly file: SegmentFile
  readonly from: number
  /** Header of the last batch written there. */
  readonly header: Uint8Array
  /** The file is new, and so is its name. */
  readonly created: boolean
}

/**
 * Puts the batch `bytes[start, end)` into the files, its base offset and epoch patched where it lies. Answers the address of its
 * frame; -1 when there is no room, wait and try again; or `NOT_PLACED`, and nothing has happened.
 */
export const place = (
  store: PartitionStore,
  bytes: Uint8Array,
  start: number,
  end: number,
  baseOffset: number,
  epoch: number,
  news: number
): number => {
  const { wal, disk, directory } = store.context
  if (baseOffset !== store.logEndOffset || !isFree(store)) return NOT_PLACED
  const taken = takenBytes(store)
  if (taken < 0 && leavesRoom(disk, directory, TAKEN_BYTES_MAX)) store.context.onBacklog(store)
  if (!isBounded(store) || taken < 0) return NOT_PLACED
  const written = taken + end - start
  // The log has its place already, and a start needs some.
  if (!leavesRoom(disk, directory, written)) return NOT_PLACED
  if (!wal.mayPlace(written, FRAMES_MAX * FRAME_BYTES)) return -1
  setBaseOffset(bytes, start, baseOffset)
  setPartitionLeaderEpoch(bytes, start, epoch)
  const endOffset = endOffsetOf(bytes, start)
  const parts = writeAll(store, bytes, start, end)
  if (parts === undefined) return NOT_PLACED
  const names = namesToSync(store, parts)
  let address = -1
  for (const [i, { file, from, header }] of parts.entries()) {
    const isLast = i === parts.length - 1
    const also = isLast ? [syncOf(store, file), ...names] : [syncOf(store, file)]
    address = wal.place(store.stream, PLACED_FRAME_BYTES, isLast ? news : 0, isLast ? written : 0, also)
    writePlacedFrame(wal.chunkAt(address), wal.placeAt(address), file.baseOffset, from, header, 0)
  }
  store.placed(endOffset, address, epoch)
  store.bounds!.add(address)
  store.context.placedBytes += end - start
  return address
}

/** Bytes of the batches that lie in the ring only; -1 when they are too many, have left it, or their segment is being settled. */
const takenBytes = ({ index, context }: PartitionStore): number => {
  if (index.size > TAKEN_BATCHES_MAX) return -1
  let bytes = 0
  for (let i = 0; i < index.size; i++) {
    if (index.address(i) < context.settlingBelow) return -1
    if (context.wal.view(index.address(i), index.length(i)) === undefined) return -1
    bytes += index.length(i)
  }
  return bytes <= TAKEN_BYTES_MAX ? bytes : -1
}

const isFree = ({ segments, isSettling, identity }: PartitionStore): boolean =>
  !segments.isAbandoned &&
  !isSettling &&
  !segments.hasCuts &&
  segments.unfinished.length === 0 &&
  !identity.settings().compacts

const isBounded = (store: PartitionStore): boolean => {
  const { context } = store
  store.bounds ??= new PlacedBounds()
  if (store.bounds.holds(context.settlingBelow, context.wal.durableAddress())) return true
  if (store.bounds.next < context.settlingBelow) {
    const address = store.noteEnd()
    if (address >= 0) {
      store.bounds.next = -1
      store.bounds.add(address)
    }
  }
  return false
}

/** undefined: the files did not take it. */
const writeAll = (
  store: PartitionStore,
  bytes: Uint8Array,
  start: number,
  end: number
): ReadonlyArray<Part> | undefined => {
  const { index, segments, context } = store
  let writer: SegmentsWriter | undefined
  try {
    const rolls = rollsWith(store, bytes, start, end - start)
    if (rolls.segments.length > FRAMES_MAX) return undefined
    const settings = store.identity.settings()
    writer = new SegmentsWriter(segments, settings, (offset) => rolls.beginsAt(offset), NOTHING)
    const parts: Array<Part> = []
    for (let i = 0; i < index.size; i++) {
      const batch = context.wal.view(index.address(i), index.length(i))
      if (batch === undefined) {
        discard(store, writer)
        return undefined
      }
      put(writer, parts, batch, 0, batch.length)
    }
    put(writer, parts, bytes, start, end - start)
    writer.confirm(false)
    return parts
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof StorageError)) throw error
    // The settler will meet the same files and say what is wrong with them.
    if (writer !== undefined) discard(store, writer)
    return undefined
  } finally {
    store.rolls = undefined
  }
}

const put = (writer: SegmentsWriter, parts: Array<Part>, bytes: Uint8Array, pos: number, size: number): void => {
  writer.add(bytes, pos, size)
  const { file, position } = writer.end
  const last = parts.at(-1)
  const header = bytes.subarray(pos, pos + HEADER_BYTES)
  const from = position - size
  if (last?.file === file) parts[parts.length - 1] = { ...last, header }
  else parts.push({ file, from, header, created: from === 0 })
}

const discard = (store: PartitionStore, writer: SegmentsWriter): void => {
  try {
    writer.discard()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    store.context.report(`The files in ${store.segments.directory} could not be cut back. ${error.message}`)
  }
}

const syncOf = ({ context: { handles } }: PartitionStore, { logPath }: SegmentFile): AlsoSynced => {
  const handle = handles.pin(logPath)
  return { path: logPath, sync: (done) => handle.datasync(done), release: () => handles.unpin(logPath, handle) }
}

const namesToSync = ({ segments, context }: PartitionStore, parts: ReadonlyArray<Part>): ReadonlyArray<AlsoSynced> => {
  const { disk } = context
  const namesIn = (path: string): AlsoSynced => ({
    path,
    sync: (done) => disk.syncDirectoryLater(path, done),
    release: () => {}
  })
  if (segments.directoryExists && segments.namesRecovered && !parts.some(({ created }) => created)) return []
  const names = [namesIn(segments.directory)]
  if (!segments.directoryExists) names.push(namesIn(context.directory), namesIn(context.dataDirectory))
  segments.directoryExists = true
  segments.namesRecovered = true
  return names
}
