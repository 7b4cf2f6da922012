/**
 * The write-ahead log of the node: everything that must be durable goes through it, in one order.
 *
 * A caller reserves a frame and copies its payload into the ring at once; the committer seals what was reserved into a
 * block, writes it with one system call, syncs it in the thread pool and then emits one notification. At most two blocks
 * are in flight; what is reserved meanwhile joins the next one, so the sync in flight is the only linger there is.
 *
 * **Addresses** one monotonic number: `segment sequence * segmentBytes + position`. The payload of a frame lies whole in one
 * 16 MiB chunk of the ring, the image of the last 48 to 64 MiB of the log.
 * **Failure** a failed write or sync is never retried. Everything in flight and everything later fails, `WalEvents.failed`
 * is called once, and the node has to end (rules 5 and 34).
 * **It does not** know what a partition, an offset order or a leader is, and never reads a batch but to check its CRC at
 * recovery.
 * @see ../../../core/src/wal/Block.ts for the bytes on disk
 */
import type { DiskProblem } from "@chronik-effect/core/metadata/SickNodes.ts"
import { Context, Data, type Effect } from "effect"
import type { DiskError } from "../../io/Disk.ts"
import type { Lease } from "../../io/Slabs.ts"

export type { Lease }

/** The log could not be written or synced. The node must stop serving: what it holds in memory is not on disk. */
export class WalFailed extends Data.TaggedError("WalFailed")<{ readonly reason: string }> {
  override get message() {
    return `The write-ahead log has failed and the node cannot go on: ${this.reason}`
  }
}

/**
 * Bytes that were once durable can no longer be read. Not a torn tail: cutting here would drop acknowledged data. The node
 * must neither vote, promise nor lead with this directory; it rejoins with an empty one.
 */
export class WalCorrupt extends Data.TaggedError("WalCorrupt")<{
  readonly path: string
  readonly reason: string
  /** Another version may be able to read it. */
  readonly isForeign?: true | undefined
}> {
  /** Without the advice; undefined unless bytes are wrong or missing. */
  get damage(): string | undefined {
    return this.isForeign ? undefined : this.finding
  }

  get finding(): string {
    return `The write-ahead log is damaged at ${this.path}: ${this.reason.replace(/\.$/, "")}.`
  }

  override get message() {
    return `${this.finding} Check the disk. In a cluster, start this node with an empty data directory. On a single node, restore the whole data directory from a backup.`
  }
}

export type Durability = "durable" | "ephemeral" | "unsafe-no-fsync"

export interface WalOptions {
  /** The `wal` folder of the data directory. */
  readonly directory: string
  /** `ephemeral` writes but never syncs: give it `DiskMemory`. */
  readonly durability: Durability
  /** Power of two. A frame's payload is at most `chunkBytes - 4096`. Default 16 MiB; only tests change it. */
  readonly chunkBytes?: number
  /** Chunks a segment. Default 4, so a segment is 64 MiB. */
  readonly segmentChunks?: number
  /** A block is sealed when it would grow beyond this, unless it is one larger frame. Default 4 MiB. */
  readonly blockBytesMax?: number
  /** Reserved but not yet durable bytes; `reserve` says no beyond. Default 32 MiB. */
  readonly pendingBytesMax?: number
  /** Live segments; `reserve` says no when the settler lags that far behind. Default 16. */
  readonly segmentsMax?: number
  /** The end of a segment that only frames other than Batch may use while there is no next segment. Default 1 MiB. */
  readonly metadataReserveBytes?: number
  /** `disk.stall.timeout.ms`. Default 10 s. */
  readonly stallMs?: number
  /** Blocks that the node's own start writes: the next segments are made ready behind them. Default 1. */
  readonly startBlocks?: number
  /** Another file proves that the log exists and was durable up to this address. */
  readonly expectedEnd?: number | undefined
  /** Asked before each block is reported as durable: why the directory is no longer this process's, or undefined. */
  readonly lockLost?: () => string | undefined
}

/** One committed block. The object and its arrays are reused: valid only during the call of `committed`. */
export interface BatchNotification {
  /** The block's number; +1 with each call. */
  readonly sequence: number
  /** Frames in the block; `streams` and `endOffsets` may be longer. */
  readonly count: number
  /** One entry a frame, in the order of the reservations. */
  readonly streams: ArrayLike<number>
  /** Log end after the frame, as given to `reserve`; 0 where the caller gave none. */
  readonly endOffsets: ArrayLike<number>
  /** Everything below is durable. */
  readonly endAddress: number
  readonly writtenAtMicros: number
  readonly durableAtMicros: number
}

export interface WalSegment {
  readonly sequence: number
  /** Address of the segment's first byte; `startAddress + segmentBytes` is the next segment's, if the numbers are adjacent. */
  readonly startAddress: number
  /** End of the last block in it; for the open one, end of what was reserved. */
  readonly endAddress: number
  /** No further block goes into it and all that it holds is durable. */
  readonly sealed: boolean
  /** On disk since this start. */
  readonly frames: number
}

/** A frame found at start. `payload[at, at + length)` is valid only during the visit. */
export type FrameVisitor = (
  kind: number,
  stream: number,
  address: number,
  payload: Uint8Array,
  at: number,
  length: number
) => void

/** Another file that has to reach the disk with a block, or the names in a directory. */
export interface AlsoSynced {
  /** Once a block, however many frames ask for it. */
  readonly path: string
  /** In the thread pool; `done` as of `DiskFile.datasync`. Tried once. */
  readonly sync: (done: (error: DiskError | undefined) => void) => void
  /** It is not needed any more, synced or not. Exactly once for each that was given. */
  readonly release: () => void
}

export interface WalStats {
  readonly blocks: number
  readonly frames: number
  readonly bytes: number
  /** Reserved, not yet durable. */
  readonly pendingBytes: number
  readonly flights: number
  readonly segments: number
  readonly freeSegments: number
  /** Ring chunks that slow readers still hold although the ring has gone on without them. */
  readonly detachedChunks: number
  /** Microseconds from write to durable of the last block. */
  readonly lastSyncMicros: number
  /** For how long the disk has been at work on the oldest block: large while it stalls. */
  readonly waitingMicros: number
  readonly full: boolean
}

export class Wal extends Context.Service<
  Wal,
  {
    /**
     * Reserves a frame in the block being built and returns the address of its payload. The caller copies exactly `length`
     * payload bytes there before it returns to the event loop: `chunkAt(address)` is the array, `placeAt(address)` the
     * position in it.
     *
     * `endOffset` is the log end after this frame (0 if none) and comes back in the notification.
     * **Errors** -1: no room. If `full()` answer KAFKA_STORAGE_ERROR, else wait on `room` and try again.
     * **Gotchas** the payload of a frame of kind Batch must be one whole v2 record batch with a correct CRC-32C: recovery
     * relies on it where the block's own CRC leaves the records out. Asserted: 0 <= length <= `frameBytesMax`.
     */
    readonly reserve: (kind: number, stream: number, length: number, endOffset: number) => number
    readonly chunkAt: (address: number) => Uint8Array
    readonly placeAt: (address: number) => number
    /** The same for a batch that the settler repeats: what holds producers back does not hold it back. */
    readonly carry: (stream: number, length: number) => number
    /**
     * Whether `place` will find room in this turn for `bytes` elsewhere and frames of `length` with their headers. False: wait on
     * `room`. What the ring held longest may be gone afterwards.
     */
    readonly mayPlace: (bytes: number, length: number) => boolean
    /**
     * Reserves a frame that speaks of `bytes` in other files: its block is durable, and reported, when `also` is synced as well. A sync
     * that fails ends the log, like one of its own.
     */
    readonly place: (
      stream: number,
      length: number,
      endOffset: number,
      bytes: number,
      also: ReadonlyArray<AlsoSynced>
    ) => number
    /** Largest payload: chunkBytes - 4096. */
    readonly frameBytesMax: number
    readonly segmentBytes: number
    /** Sealed segments that may wait until there is time to settle them. */
    readonly segmentsLate: number
    /** The disk has no space for a further segment: produce answers KAFKA_STORAGE_ERROR while true. Ends by itself. */
    readonly full: () => boolean
    /** See `DiskWatch`. A change completes `room` and `progress`. */
    readonly problem: () => DiskProblem | undefined
    /**
     * The batch that was just rejected cannot be given up, and frames that free space wait behind it. On a full disk it gets room
     * from the reserve, as frames other than records do.
     */
    readonly insist: () => void
    /** Completes when a refused `reserve` is worth another try (at once if it is now). A wake-up, not a promise. */
    readonly room: Effect.Effect<void, WalFailed>
    /**
     * A good part of what may be pending, or may wait for the settler, is in use: who writes what nobody waits for should let the
     * others go first, and look again with `progress`.
     */
    readonly isPressed: () => boolean
    /** Completes when a further block is durable, or a segment was made or freed. */
    readonly progress: Effect.Effect<void, WalFailed>
    /** Everything below is on disk. */
    readonly durableAddress: () => number
    /** Completes when everything reserved so far is durable. */
    readonly flushed: Effect.Effect<void, WalFailed>
    /** A view of [address, address + length) in the ring, or undefined if the ring holds it no longer. Not past a frame. */
    readonly view: (address: number, length: number) => Uint8Array | undefined
    /** The same bytes from the segment's file, synchronously; they must have been written. Throws `DiskError`. */
    readonly read: (address: number, length: number, into: Uint8Array, at: number) => void
    /**
     * Keeps the memory behind `view(address, …)` unchanged until released: when the ring comes round to a leased chunk it
     * takes a fresh one. undefined when slow readers already hold too many, or the ring no longer has the address: copy the
     * bytes, or `read` them, instead.
     */
    readonly lease: (address: number) => Lease | undefined
    /** Live segments in order; the last one is open. After a start the older ones are sealed without a `sealed` event. */
    readonly segments: () => ReadonlyArray<WalSegment>
    /**
     * Everything in that sealed segment is settled, in a snapshot or repeated in a later one: it may be recycled, which
     * happens in order, lowest first. Idempotent.
     */
    readonly release: (sequence: number) => void
    /**
     * The settler has done that part of the oldest segment. When much waits for it, producers may write as much as it does, so that
     * each is slowed a little instead of all being stopped for a segment. Infinity: it can do nothing, and nobody is to wait for it;
     * `cause` then says why.
     */
    readonly settling: (part: number, cause?: string) => void
    /** The next frame begins a new segment, if one is ready: what the open one holds can then be settled and released. */
    readonly endSegment: () => void
    /** Overwrites with zeroes what recycled segments, and the open one behind its end, still hold of old blocks. */
    readonly erase: Effect.Effect<void>
    readonly recovered: {
      /** Every frame found at start, in order. Reads the files again at each call; only before the first `release`. */
      readonly frames: (visit: FrameVisitor) => void
      /** Those of the blocks that hold metadata or votes, and few others. */
      readonly metadata: (visit: FrameVisitor) => void
      /** The last run ended with a flush and its mark. */
      readonly cleanStop: boolean
      /** Bytes of an unfinished last block that were cut. */
      readonly tornBytes: number
      /** Whether what the frame at `address` says of other files is known to have reached them. */
      readonly isProven: (address: number) => boolean
    }
    readonly stats: () => WalStats
  }
>()("chronik/Wal") {}

/**
 * Port up, provided by replication. Called on the committer's fiber, in order, synchronously; must not throw. What they
 * reserve joins the next block.
 */
export class WalEvents extends Context.Service<
  WalEvents,
  {
    /** A block is durable. */
    readonly committed: (notification: BatchNotification) => void
    /** Once; no other event follows. */
    readonly failed: (error: WalFailed) => void
    /** That segment takes no further block and all of it is durable. Follows the `committed` of its last block. */
    readonly sealed: (sequence: number) => void
  }
>()("chronik/WalEvents") {}
