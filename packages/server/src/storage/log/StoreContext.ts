/** What the logs of a node share, and the read-only view of one log that its helper modules work on. */
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { ReadonlyLogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import type { ProducerBudget, ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { Decompressor } from "@chronik-effect/core/record/Compression.ts"
import { Queue } from "effect"
import type { Skipped } from "../../actor/SkippedTime.ts"
import type { WallClock } from "../../actor/WallClock.ts"
import type { Claims } from "../manifest/Claims.ts"
import type { Garbage } from "../manifest/Garbage.ts"
import type { Journal } from "../manifest/Journal.ts"
import type { PartitionName } from "../segment/Names.ts"
import type { Segments, SegmentsContext } from "../segment/Segments.ts"
import type { Wal } from "../wal/Wal.ts"

/** The work that the logs leave to background fibers. The sets hold log ids. */
export interface PendingWork {
  /** The logs whose data in the WAL must be flushed before they can write large batches directly. */
  readonly backlogs: Set<number>
  /** The logs whose producer snapshot or indexes should be saved. */
  readonly unsaved: Set<number>
  readonly flusherWakeUps: Queue.Queue<void>
  /** The logs that the cleaner must check, because they have grown or a setting has changed. */
  readonly uncleaned: Set<number>
  /** Signaled when records are deleted. They must be erased from the WAL too (`flush/Eraser`). */
  readonly deletions: Queue.Queue<void>
}

export const askFlusher = (pending: PendingWork, work: "backlogs" | "unsaved", logId: number): void => {
  pending[work].add(logId)
  Queue.offerUnsafe(pending.flusherWakeUps, undefined)
}

export interface StoreContext extends SegmentsContext {
  readonly wal: Wal["Service"]
  readonly journal: Journal
  readonly claims: Claims
  readonly garbage: Garbage
  readonly pending: PendingWork
  readonly dataDirectory: string
  /** The size from which a batch is written directly to its partition's file (`DirectWrites`). */
  readonly directBytesMin: number
  /** Returns whether `bytes` may be written without using the space that is kept for startup. */
  readonly leavesSpace: (bytes: number) => boolean
  /** The size up to which a producer snapshot is part of the manifest instead of a file. */
  readonly inlineSnapshotBytesMax: number
  /** `log.verify.recent.reads`. */
  readonly verifiesRecent: boolean
  readonly skipped: Skipped
  readonly wallClock: WallClock["Service"]
  readonly decompress: Decompressor
  /** Shared by the producer states of all partitions. */
  readonly producerBudget: ProducerBudget
  /** Runs a callback after a delay. */
  readonly later: (delayMs: number, run: () => void) => void
  /** Logs an error about one partition's data on disk. */
  readonly report: (message: string) => void
  readonly inform: (message: string) => void
}

export interface PartitionIdentity extends PartitionName {
  readonly logId: number
  /** Read on each use, so that a config change takes effect immediately. */
  readonly settings: () => TopicSettings
}

export interface LogView {
  readonly identity: PartitionIdentity
  readonly context: StoreContext
  readonly manifest: ReadonlyLogManifest
  readonly segments: Segments
  readonly producers: ProducerState
  /** Whether new data is unlikely to be read soon, so that it need not stay in the page cache. */
  readonly isUnread: boolean
  /** Fails the replica if `error` shows that stored bytes are damaged. */
  readonly failIfDamaged: (error: unknown) => void
}
