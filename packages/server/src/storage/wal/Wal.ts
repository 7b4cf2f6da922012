/**
 * The node's write-ahead log (WAL). Everything that must be durable goes through it, in a single order.
 *
 * A caller reserves a WAL record and immediately copies its payload into the commit ring, the in-memory buffer of the
 * newest records. When the batch proposer says so, the committer seals the reserved records into a block, writes the
 * block with one system call, syncs it in the thread pool, and then emits one notification. This is a group commit. At
 * most two blocks are in flight, and records reserved meanwhile join the next block.
 *
 * **Addresses** An address is one monotonic number: `segment sequence * segmentBytes + position`. A record's payload
 * lies entirely within one 16 MiB chunk of the ring, which mirrors the last 64 to 80 MiB of the WAL.
 *
 * **Failure** A failed write or sync is never retried. Everything in flight and everything later fails,
 * `WalEvents.failed` is called once, and the node must exit (rule 34).
 *
 * **Scope** The WAL knows nothing about partitions, offset order or leaders. It reads a batch only to check its CRC
 * during recovery.
 * @see ../../../core/src/wal/Block.ts for the on-disk format
 */
import type { DiskProblem } from "@chronik-effect/core/model/Registration.ts"
import type { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { Context, Data, type Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import type { Lease } from "../../io/net/Slabs.ts"
import { SALVAGE_ADVICE } from "../directory/SalvageAdvice.ts"

export type { Lease }

/** The WAL could not be written or synced. The node must stop serving, because its in-memory state is not on disk. */
export class WalFailed extends Data.TaggedError("WalFailed")<{ readonly reason: string }> {
  override get message() {
    return `The write-ahead log has failed and the node cannot continue: ${this.reason}`
  }
}

/**
 * Bytes that were once durable can no longer be read. This is not a torn tail: truncating here would drop acknowledged
 * data. The node must not take part in elections or lead with this directory, and has to rejoin with an empty one.
 */
export class WalCorrupt extends Data.TaggedError("WalCorrupt")<{
  readonly path: string
  readonly reason: string
  /** Whether another version may be able to read the WAL. */
  readonly isForeign?: true | undefined
}> {
  /** The description of the damage, without the advice. Undefined unless bytes are wrong or missing. */
  get damage(): string | undefined {
    return this.isForeign ? undefined : this.finding
  }

  get finding(): string {
    return `The write-ahead log is damaged at ${this.path}: ${this.reason}`
  }

  override get message() {
    return `${this.finding} Check the disk. ${SALVAGE_ADVICE}`
  }
}

type AddressRange = { readonly start: number; readonly end: number }

/**
 * Returns whether nothing in the damaged blocks is needed any more. `frames` visits the records of the given blocks, or
 * of the whole WAL.
 */
export type DamageCheck = (
  blocks: ReadonlyArray<AddressRange>,
  frames: (blocks: ReadonlyArray<AddressRange> | undefined, visit: WalRecordVisitor) => void
) => boolean

export type Durability = "durable" | "ephemeral" | "unsafe-no-fsync"

export interface WalOptions {
  /** The `wal` folder of the data directory. */
  readonly directory: string
  /** `ephemeral` writes but never syncs, so use it with `DiskMemory`. */
  readonly durability: Durability
  /**
   * The chunk size, a power of two. A record's payload is at most `chunkBytes - 4096`. Default 16 MiB; only tests
   * change it.
   */
  readonly chunkBytes?: number
  /** The number of chunks per segment. Default 4, so a segment is 64 MiB. */
  readonly segmentChunks?: number
  /** A block is sealed before it would exceed this size, unless it holds a single larger record. Default 4 MiB. */
  readonly blockBytesMax?: number
  /** The limit on bytes that are reserved but not yet durable. `reserve` fails beyond it. Default 32 MiB. */
  readonly pendingBytesMax?: number
  /** The limit on live segments. `reserve` fails if the flusher lags that far behind. Default 16. */
  readonly segmentsMax?: number
  /**
   * The space at the end of a segment that batches may not use while there is no next segment. Only Edit records may
   * ever use its last quarter. Default 1 MiB.
   */
  readonly metadataReserveBytes?: number
  /** `disk.stall.timeout.ms`. Default 10 s. */
  readonly stallMs?: number
  /**
   * The number of blocks that node startup writes. The next segments are prepared only after these blocks are on disk.
   * Default 1.
   */
  readonly startBlocks?: number
  /** Lets the WAL open despite damaged blocks. By default, any damage fails the startup. */
  readonly isObsolete?: DamageCheck
  /** The address that the WAL must reach, because the checkpoint proves that it was durable up to there. */
  readonly expectedEnd?: number | undefined
  /**
   * Returns why this process no longer owns the directory, or undefined. Checked before each block is reported as
   * durable.
   */
  readonly lockLost?: () => string | undefined
}

/**
 * The notification for one committed block. The object and its arrays are reused, so they are valid only during the
 * `committed` call.
 */
export interface BatchNotification {
  /** The block's number, which increases by 1 with each call. */
  readonly sequence: number
  /** The number of records in the block. `logIds` and `endOffsets` may be longer. */
  readonly count: number
  /** The log id of each record, in reservation order. */
  readonly logIds: ArrayLike<number>
  /** The log end offset after each record, as passed to `reserve`, or 0 if the caller passed none. */
  readonly endOffsets: ArrayLike<number>
  /** The address below which everything is durable. */
  readonly endAddress: number
  readonly writtenAtMicros: number
  readonly durableAtMicros: number
}

export interface WalSegment {
  readonly sequence: number
  /**
   * The address of the segment's first byte. The segment with the next sequence number starts at `startAddress +
   * segmentBytes`.
   */
  readonly startAddress: number
  /** The end of the segment's last block. For the open segment, the end of the reserved records. */
  readonly endAddress: number
  /** Whether the segment accepts no more blocks and all its content is durable. */
  readonly sealed: boolean
  /** The number of records written to it since startup. */
  readonly frames: number
}

/** A callback for each WAL record found at startup. `payload[at, at + length)` is valid only during the call. */
export type WalRecordVisitor = (
  kind: number,
  logId: number,
  address: number,
  payload: Uint8Array,
  at: number,
  length: number
) => void

/** Another file, or a directory, that must be synced together with a block. */
export interface ExtraSync {
  /** Each path is synced once per block, however many records request it. */
  readonly path: string
  /** Syncs in the thread pool, with `done` as in `DiskFile.datasync`. Never retried. */
  readonly sync: (done: (error: DiskError | undefined) => void) => void
  /** Called exactly once, when the file is no longer needed, whether or not it was synced. */
  readonly release: () => void
}

export interface WalStats {
  readonly blocks: number
  readonly frames: number
  readonly bytes: number
  /** The bytes that are reserved but not yet durable. */
  readonly pendingBytes: number
  readonly flights: number
  readonly segments: number
  readonly freeSegments: number
  /** The size of all live, spare and free segment files. */
  readonly fileBytes: number
  /** The ring chunks that slow readers still hold after the ring has replaced them. */
  readonly detachedChunks: number
  /** The time from write to durable for the last block, in microseconds. */
  readonly lastSyncMicros: number
  /** How long the oldest block has been waiting for the disk. Large while the disk is stalled. */
  readonly waitingMicros: number
  readonly full: boolean
}

export class Wal extends Context.Service<
  Wal,
  {
    /**
     * Reserves a record in the current block and returns the address of its payload. The caller must copy exactly
     * `length` payload bytes there before it returns to the event loop: `chunkAt(address)` is the array, and
     * `positionAt(address)` is the position in it.
     *
     * `endOffset` is the log end offset after this record (0 if none), and is returned in the notification.
     *
     * **Errors** Returns -1 if there is no space. If `full()` is true, respond with KAFKA_STORAGE_ERROR; otherwise wait
     * on `awaitSpace` and retry.
     * **Gotchas** The payload of a Batch record must be one whole v2 record batch with a valid CRC-32C. Recovery relies
     * on that, because the block's own CRC may exclude the batch's records. Asserts that 0 <= length <=
     * `recordBytesMax`.
     */
    readonly reserve: (kind: number, logId: number, length: number, endOffset: number) => number
    /**
     * Like `reserve`, for a batch that `reserve` has rejected and that can lead to free space. On a full disk, it gets
     * space from the disk reserve (`Reserve`). Such batches can draw a quarter of it, and metadata keeps the rest.
     */
    readonly reserveEssential: (logId: number, length: number, endOffset: number) => number
    /** Returns whether the WAL is out of space, but a batch is worth retrying with `reserveEssential`. */
    readonly admitsEssential: () => boolean
    readonly chunkAt: (address: number) => Uint8Array
    readonly positionAt: (address: number) => number
    /**
     * Like `reserve`, but for an old batch that the flusher relocates (rewrites at the head of the WAL). Backpressure
     * on producers does not apply to it.
     */
    readonly relocate: (logId: number, length: number) => number
    /** The time that the batches of producers and leaders leave to other work. */
    readonly budget: WorkBudget
    /**
     * Returns whether `reserveDirect` will succeed in this tick. `bytes` is the size of the data for other files, and
     * `length` is the total size of the WAL records, with their headers. If it returns false, wait on `awaitSpace`. The
     * call may evict the oldest data from the ring.
     */
    readonly canReserveDirect: (bytes: number, length: number) => boolean
    /**
     * Reserves the record for a direct write, in which `bytes` bytes went straight to segment files. The record's block
     * is reported as durable only when the files in `also` have been synced too. If such a sync fails, the WAL fails,
     * as it does for its own syncs.
     */
    readonly reserveDirect: (
      logId: number,
      length: number,
      endOffset: number,
      bytes: number,
      also: ReadonlyArray<ExtraSync>
    ) => number
    /** The largest payload: chunkBytes - 4096. */
    readonly recordBytesMax: number
    readonly segmentBytes: number
    /** The number of sealed segments that may wait for a quiet time to be flushed. */
    readonly deferredSegmentsMax: number
    /**
     * Whether the disk has no space for another segment. Produce requests get KAFKA_STORAGE_ERROR while this is true.
     * It clears automatically.
     */
    readonly full: () => boolean
    /** Returns the current disk problem; see `DiskWatch`. A change completes `awaitSpace` and `progress`. */
    readonly problem: () => DiskProblem | undefined
    /**
     * Requests space for the batch that was just rejected. Call it if that batch cannot be dropped and is blocking
     * records that would free space. On a full disk, the batch then gets space from the disk reserve (`Reserve`), as
     * control records do.
     */
    readonly demandSpace: () => void
    /**
     * For tests that fill the disk: treats the preallocated space as used up, so that the next batch already finds the
     * WAL full. `onRejected` is called for each producer's batch that is rejected. Undefined gives the space back, and
     * ends the disk problem without the usual delay.
     */
    readonly withholdSpace: (onRejected: (() => void) | undefined) => void
    /**
     * Completes when a failed `reserve` is worth retrying, which may be immediately. It does not guarantee that there
     * is space.
     */
    readonly awaitSpace: Effect.Effect<void, WalFailed>
    /**
     * Whether a large share of the limit on pending or unflushed data is in use. Writers that no client is waiting for
     * should then let others go first, and check again after `progress`.
     */
    readonly isUnderPressure: () => boolean
    /** Whether the latest batch of a producer gets no space until the flusher frees some. */
    readonly producersWait: () => boolean
    /** Completes when another block is durable, or a segment has been created or freed. */
    readonly progress: Effect.Effect<void, WalFailed>
    /** Returns the end of all reserved records. */
    readonly endAddress: () => number
    /** Returns the address below which everything is on disk. */
    readonly durableAddress: () => number
    /** Completes when everything reserved so far is durable. */
    readonly awaitDurable: Effect.Effect<void, WalFailed>
    /**
     * Returns a view of [address, address + length) in the ring, or undefined if the ring no longer holds it. The range
     * must be within one record.
     */
    readonly view: (address: number, length: number) => Uint8Array | undefined
    /** Reads already written bytes synchronously from the segment's file. Throws `DiskError`. */
    readonly read: (address: number, length: number, into: Uint8Array, at: number) => void
    /**
     * Keeps the memory behind `view(address, …)` unchanged until the lease is released; the ring replaces a leased
     * chunk instead of overwriting it. Returns undefined if slow readers already hold too many chunks, or the ring no
     * longer has the address. In that case, copy the bytes or `read` them.
     */
    readonly lease: (address: number) => Lease | undefined
    /**
     * Returns the live segments in order; the last one is open. After startup, the older ones are sealed without a
     * `sealed` event.
     */
    readonly segments: () => ReadonlyArray<WalSegment>
    /**
     * Allows a sealed segment to be recycled, once all its content is flushed, in a snapshot, or relocated. Segments
     * are recycled in order, lowest first. Idempotent.
     */
    readonly release: (sequence: number) => void
    /**
     * Reports the fraction of the oldest segment that has been flushed. When many segments are unflushed, producers may
     * write only as fast as the flusher copies. Each producer is then slowed a little, instead of all being stopped for
     * a whole segment. Infinity means that the flusher is stuck and writers should not wait for it; `cause` then says
     * why.
     */
    readonly reportFlushProgress: (part: number, cause?: Error) => void
    /**
     * Makes the next record start a new segment, if one is ready, so that the open segment can be flushed and released.
     */
    readonly endSegment: () => void
    /** Sets the listener that gets a segment's address once its first block is durable, also if that is already so for the head. */
    readonly onSegmentUsed: (listener: (address: number) => void) => void
    /** Overwrites old blocks with zeros, in recycled segments and in the unused part of the open segment. */
    readonly erase: Effect.Effect<void>
    readonly recovered: {
      /**
       * Visits the records found at startup, in order. Records below `from` may be skipped. Rereads the files on each
       * call, so use it only before the first `release`.
       */
      readonly frames: (visit: WalRecordVisitor, from?: number) => void
      /** Whether the WAL still has its very first block, or has no block at all. */
      readonly isComplete: boolean
      /** The address ranges of the valid blocks, in order. */
      readonly runs: ReadonlyArray<{ readonly start: number; readonly end: number }>
      /** Visits the records of the blocks that hold metadata or votes, and of a few other blocks. */
      readonly metadata: (visit: WalRecordVisitor) => void
      /** Whether the last run synced everything and wrote the clean shutdown mark. */
      readonly cleanStop: boolean
      /** Whether the last run ended without that mark, even if it wrote no block. */
      readonly hasCrashed: boolean
      /** The bytes that were truncated from an incomplete last block. */
      readonly tornBytes: number
      /** Returns whether the direct write recorded at `address` is known to have reached its file. */
      readonly isProven: (address: number) => boolean
    }
    readonly stats: () => WalStats
  }
>()("chronik/Wal") {}

/** The WAL's commands for the batch proposer. The WAL writes no block on its own. */
export interface BlockWriter {
  /** Whether a written block needs an fsync. */
  readonly syncs: boolean
  /** Whether there is an unwritten block, and the blocks in flight leave room for it. */
  readonly canWrite: boolean
  /** Writes the oldest unwritten block, which must have this number, and starts its fsync. Requires `canWrite`. */
  write(sequence: number): void
  /** Fails the WAL, because no further block will be written. */
  fail(reason: string): void
}

/**
 * The WAL's event callbacks, which the batch proposer implements. They run synchronously and in order, and must not
 * throw. Records that they reserve join the next block.
 */
export class WalEvents extends Context.Service<
  WalEvents,
  {
    /** Called once, before any other event. */
    readonly started: (writer: BlockWriter) => void
    /** Called when a block starts. The previous block then takes no more records. */
    readonly opened: (sequence: number) => void
    /** Called for each record in the newest block, before its payload is copied. */
    readonly reserved: () => void
    /** Called when a block is durable. */
    readonly committed: (notification: BatchNotification) => void
    /** Called once, when the WAL fails. No other event follows. */
    readonly failed: (error: WalFailed) => void
    /** Called when a segment accepts no more blocks and is fully durable, after `committed` for its last block. */
    readonly sealed: (sequence: number) => void
  }
>()("chronik/WalEvents") {}
