/**
 * The storage context that all partitions of a node share: the WAL, the disk, open files, buffers, and the flusher's
 * list of which partitions have records in which WAL segment. `PartitionStores` creates one per node.
 */

import type { ProducerBudget } from "@chronik-effect/core/log/ProducerState.ts"
import { DROPPED_RECORD_BYTES, writeDroppedRecord } from "@chronik-effect/core/log/WalRecords.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Data, type Queue } from "effect"
import type { Skipped } from "../../actor/SkippedTime.ts"
import type { Disk } from "../../io/Disk.ts"
import type { Wal } from "../wal/Wal.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { Removals } from "./Removals.ts"
import type { SegmentFileBuffers } from "./SegmentFileBuffers.ts"
import type { SegmentFileHandles } from "./SegmentFileHandles.ts"
import type { SegmentFileIndexes } from "./SegmentFileIndexes.ts"

/** One partition's data cannot be read or written. Other partitions are not affected. */
export class StorageError extends Data.TaggedError("StorageError")<{
  readonly path: string
  readonly reason: string
  /**
   * Whether stored bytes are missing, unreadable or wrong. Not set for temporary errors, such as running out of
   * descriptors.
   */
  readonly isDamage?: boolean
}> {
  override get message() {
    return `The log at ${this.path} cannot be used: ${this.reason}`
  }
}

export interface StoreContext {
  readonly wal: Wal["Service"]
  /** The address below which WAL segments are already flushed or about to be recycled. */
  flushingBelow: number
  /** The size from which a batch is written directly to its partition's file (`DirectWrites`). */
  readonly directBytesMin: number
  /** The bytes written directly since startup. */
  directBytes: number
  /** Called after a direct write. */
  onDirectWrite: (store: PartitionStore) => void
  /**
   * Called when a direct write was not possible because too much unflushed data precedes it in the WAL. The flusher
   * sets this.
   */
  onBacklog: (store: PartitionStore) => void
  readonly disk: Disk["Service"]
  readonly dataDirectory: string
  /** Whether this node is in a cluster, where other nodes rely on its log start and end offsets. */
  readonly hasPeers: boolean
  /**
   * Whether this cluster node has not yet run `PartitionStores.sweep`, the last step of startup. Until then, the
   * metadata may still list a deleted topic whose files are gone. A replica failure therefore takes effect immediately,
   * but is reported only after the sweep.
   */
  isStarting: boolean
  /**
   * The directories of failed replicas that were moved aside and are kept until a healthy copy exists, by log id. `at`
   * is the end offset of the metadata entry that removed the replica.
   */
  readonly keptLogs: Map<number, { readonly path: string; readonly at: number }>
  /** `<data directory>/topics`. */
  readonly directory: string
  readonly handles: SegmentFileHandles
  readonly buffers: SegmentFileBuffers
  readonly nowMillis: () => number
  readonly skipped: Skipped
  readonly decompress: Decompressor
  readonly indexes: SegmentFileIndexes
  /**
   * The bytes flushed from the WAL to files since startup, across all partitions. Used to tell how recent a file's
   * bytes are.
   */
  flushedBytes: number
  /** Data is read through the thread pool once this many bytes have been flushed after it. */
  readonly warmBytes: number
  /**
   * Until this time, even recent data is read through the thread pool, because it turned out not to be in the page
   * cache.
   */
  poolUntilMicros: number
  readonly touched: (segment: number, store: PartitionStore) => void
  /** Called when a fully flushed partition gets its first batch in the WAL. */
  readonly beganInWal: (store: PartitionStore) => void
  /** Called when records were deleted from a log. They must be erased from the WAL too (`flush/Eraser`). */
  readonly dropped: (logId: number) => void
  /** The id of a log with deleted records that the WAL may still hold. `drops` is signaled on each deletion. */
  droppedLogId: number | undefined
  readonly drops: Queue.Queue<void>
  /**
   * Called when a control record (a WAL record that changes a log's state) is reserved. Its WAL segment may be recycled
   * only after a checkpoint covers the record. Pass 0 to require a checkpoint before any segment is recycled.
   */
  readonly controlWritten: (address: number) => void
  /** The files and directories to remove in the background. */
  readonly removals: Removals
  /**
   * The partitions that the cleaner must check, because the log has grown or a setting has changed. The cleaner removes
   * those that are clean.
   */
  readonly uncleaned: Set<PartitionStore>
  /** Shared by the producer states of all partitions. */
  readonly producerBudget: ProducerBudget
  /** Returns a number that is unique within this process, for file names. */
  readonly nextNumber: () => number
  /** Logs an error about one partition's data on disk. */
  readonly report: (message: string) => void
  readonly warn: (message: string) => void
}

/**
 * Records that a log was removed from this node by the metadata entry that ends at `at`. Returns false if there is no
 * space; wait and retry.
 */
export const noteDropped = (context: StoreContext, logId: number, at: number): boolean => {
  const { wal } = context
  const address = wal.reserve(WalRecordKind.Hosted, logId, DROPPED_RECORD_BYTES, 0)
  if (address < 0) return false
  writeDroppedRecord(wal.chunkAt(address), wal.positionAt(address), at)
  context.controlWritten(address)
  return true
}
