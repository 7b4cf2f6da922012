/**
 * What all partitions of a node share below `PartitionStore`: the WAL, the disk, open files, buffers, and the settler's
 * list of who has frames in which WAL segment. One object a node, made by `PartitionStores`.
 */

import { DROPPED_FRAME_BYTES, writeDroppedFrame } from "@chronik-effect/core/log/LogFrames.ts"
import type { ProducerBudget } from "@chronik-effect/core/log/ProducerState.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { FrameKind } from "@chronik-effect/core/wal/Block.ts"
import { Data, type Queue } from "effect"
import type { Disk } from "../../io/Disk.ts"
import type { Wal } from "../wal/Wal.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { Removals } from "./Removals.ts"
import type { SegmentFileBuffers } from "./SegmentFileBuffers.ts"
import type { SegmentFileHandles } from "./SegmentFileHandles.ts"
import type { SegmentFileIndexes } from "./SegmentFileIndexes.ts"

/** Data of one partition cannot be read or written; other partitions are not concerned. */
export class StorageError extends Data.TaggedError("StorageError")<{
  readonly path: string
  readonly reason: string
  /** Stored bytes are missing, unreadable or wrong. Not set for what may pass, such as a lack of descriptors. */
  readonly isDamage?: boolean
}> {
  override get message() {
    return `The log at ${this.path} cannot be used: ${this.reason}`
  }
}

export interface StoreContext {
  readonly wal: Wal["Service"]
  /** Segments of the WAL below this address are settled already, or will soon be gone. */
  settlingBelow: number
  /** From this size on a batch goes straight into its partition's file (`PlacedBatches`). */
  readonly placedBytesMin: number
  /** Bytes that were, since the start. */
  placedBytes: number
  /** A large batch was, just now. */
  onPlaced: (store: PartitionStore) => void
  /** A large batch could not, for all that lies before it in the WAL. The settler listens. */
  onBacklog: (store: PartitionStore) => void
  readonly disk: Disk["Service"]
  readonly dataDirectory: string
  /** Other nodes rely on where the logs here begin and end. */
  readonly hasPeers: boolean
  /**
   * With peers, until the sweep: the metadata may still list a topic whose files were deleted with it. So a failure takes effect at
   * once, but is announced only afterwards.
   */
  isStarting: boolean
  /** By stream: the files of a failed replica that was removed by the metadata entry that ends at `at`. */
  readonly keptLogs: Map<number, { readonly path: string; readonly at: number }>
  /** `<data directory>/topics`. */
  readonly directory: string
  readonly handles: SegmentFileHandles
  readonly buffers: SegmentFileBuffers
  readonly nowMillis: () => number
  readonly decompress: Decompressor
  readonly indexes: SegmentFileIndexes
  /** Bytes that went from the WAL into files since the start, of all partitions: how recent a file's bytes are. */
  settledBytes: number
  /** Data that was settled longer ago than this is read through the thread pool. */
  readonly warmBytes: number
  /** Until then even recent data is read through the thread pool: the page cache has been found not to hold it. */
  poolUntilMicros: number
  readonly touched: (segment: number, store: PartitionStore) => void
  /** The first batch since all of that partition was in files. */
  readonly beganInWal: (store: PartitionStore) => void
  /** Records of that stream are no part of its log any more: they must leave the WAL too (`settling/Eraser`). */
  readonly dropped: (stream: number) => void
  /** A stream that something was dropped of since the WAL was last rid of it, and a signal for each time. */
  droppedStream: number | undefined
  readonly drops: Queue.Queue<void>
  /** A frame that is no batch was reserved: its segment goes only after a checkpoint that covers it. */
  readonly controlWritten: (address: number) => void
  /** Files and directories that are to be removed in the background. */
  readonly removals: Removals
  /** Partitions that the cleaner has to look at: the log has grown, or a setting has changed. It takes out what is clean. */
  readonly uncleaned: Set<PartitionStore>
  /** Shared by the producer states of all partitions. */
  readonly producerBudget: ProducerBudget
  /** For names that must not come twice in the life of the process. */
  readonly nextNumber: () => number
  /** Something is wrong with data on disk that concerns one partition: goes into the log as an error. */
  readonly report: (sentence: string) => void
  readonly warn: (sentence: string) => void
}

/** The log of a stream has ended here by the metadata entry that ends at `at`. False: no room, wait and try again. */
export const noteDropped = (context: StoreContext, stream: number, at: number): boolean => {
  const { wal } = context
  const address = wal.reserve(FrameKind.Hosted, stream, DROPPED_FRAME_BYTES, 0)
  if (address < 0) return false
  writeDroppedFrame(wal.chunkAt(address), wal.placeAt(address), at)
  context.controlWritten(address)
  return true
}
