/**
 * The journal keeps the manifest and the write-ahead log (WAL) in step. Every change to the manifest goes through it:
 * the change takes effect in memory at once, and its WAL record is written in the same order.
 *
 * An edit is never rejected. If the WAL has no space, the edit waits in a backlog, and batches and marks are rejected
 * until the backlog is empty. The WAL keeps its last bytes for edits, so that a full disk can record a deletion.
 */

import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import { type Edit, encodeEdit } from "@chronik-effect/core/log/Edit.ts"
import type { ReadonlyLogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import type { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Queue, type Scope, Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { type Disk, type DiskError, writeWholeLater } from "../../io/disk/Disk.ts"
import type { Observability } from "../../observe/Observability.ts"
import { CHECKPOINT_FILE } from "../directory/Entries.ts"
import type { ExtraSync, Wal, WalFailed } from "../wal/Wal.ts"
import { encodingCheckpoint } from "./Checkpoint.ts"

/** The delay between attempts on a full disk, where each attempt would otherwise trigger the next. */
const FULL_DISK_RETRY_MS = 50
/** The delay that lets one block prove many direct writes. */
const PROOF_DELAY_MS = 50

const isDirect = (edit: Edit): boolean => edit._tag === "ExtendFile" && edit.direct !== undefined

export interface JournalParts {
  readonly wal: Wal["Service"]
  readonly disk: Disk["Service"]
  readonly dataDirectory: string
  /** Whether the WAL uses fsync. */
  readonly syncs: boolean
}

export class Journal {
  #onDurable: (address: number) => void = () => {}
  readonly #parts: JournalParts
  readonly #wal: Wal["Service"]
  readonly #manifest: Manifest
  #backlog: Array<{ readonly logId: number; readonly sequence: number; readonly bytes: Uint8Array }> = []
  #checkpointAddress: number
  /** The address of the last edit in the WAL. */
  #lastAddress = -1
  /** Counts the changes, including one for whatever recovery has replayed, and how many of them are proven. */
  #changes = 1
  #provenChanges = 0
  /** One checkpoint is written at a time, so that an older one never replaces a newer one. */
  readonly #checkpoints = Semaphore.makeUnsafe(1)
  readonly #stalls: Queue.Queue<void>
  readonly #directWrites: Queue.Queue<void>

  static readonly make = Effect.fnUntraced(function* (
    parts: JournalParts,
    manifest: Manifest,
    checkpointAddress: number
  ): Effect.fn.Return<Journal, never, Scope.Scope | Observability> {
    const [stalls, directWrites] = [yield* Queue.sliding<void>(1), yield* Queue.sliding<void>(1)]
    const journal = new Journal(parts, manifest, checkpointAddress, stalls, directWrites)
    const onEach = (name: string, event: string, queue: Queue.Queue<void>, work: Effect.Effect<void, WalFailed>) =>
      supervise(
        { name, part: "log", waits: { queue: event, deferred: "the write-ahead log" }, restart: withBackoff },
        Effect.catchTag(Effect.forever(Effect.andThen(Queue.take(queue), work)), "WalFailed", () => Effect.void)
      )
    yield* onEach("journal", "an edit that did not fit", stalls, journal.durable)
    // Prove direct writes even if the node goes idle. Otherwise recovery would mistake later damage for a torn write.
    yield* onEach(
      "direct write confirmer",
      "a direct write",
      directWrites,
      Effect.delay(journal.proven, PROOF_DELAY_MS)
    )
    return journal
  })

  private constructor(
    parts: JournalParts,
    manifest: Manifest,
    checkpointAddress: number,
    stalls: Queue.Queue<void>,
    directWrites: Queue.Queue<void>
  ) {
    this.#parts = parts
    this.#wal = parts.wal
    this.#manifest = manifest
    this.#checkpointAddress = checkpointAddress
    this.#stalls = stalls
    this.#directWrites = directWrites
  }

  get logs(): ReadonlyMap<number, ReadonlyLogManifest> {
    return this.#manifest.logs
  }

  get claims(): ReadonlySet<string> | undefined {
    return this.#manifest.claims
  }

  /** Sets the listener that gets the address of a durable record after each proof and each checkpoint. */
  onDurable(listener: (address: number) => void): void {
    this.#onDurable = listener
  }

  /** Returns the current incarnation of a log. */
  log(logId: number): ReadonlyLogManifest {
    return this.#manifest.log(logId)
  }

  record(logId: number, edit: Edit): void {
    assert(!isDirect(edit), "a direct write must be recorded together with its syncs")
    // Apply first, so that an edit that fails an assertion never reaches the WAL.
    this.#manifest.apply(logId, edit)
    if (edit._tag !== "Noop" && edit._tag !== "Claim" && edit._tag !== "Release") this.#changes++
    const { sequence } = this.#manifest
    this.#backlog.push({ logId, sequence, bytes: encodeEdit(sequence, edit) })
    if (this.#backlog.length === 1 && !this.drain()) Queue.offerUnsafe(this.#stalls, undefined)
  }

  /** Writes as much of the backlog as fits. Returns whether every edit is in the WAL. */
  drain(): boolean {
    if (this.#backlog.length === 0) return true
    const written = this.#backlog.findIndex(({ logId, bytes }) => {
      return this.#copyIn(this.#wal.reserve(WalRecordKind.Edit, logId, bytes.length, 0), bytes) < 0
    })
    this.#backlog = written < 0 ? [] : this.#backlog.slice(written)
    return written < 0
  }

  /**
   * Appends a batch with the given base offset and leader epoch. Returns its address, or -1 if there is no space.
   * `writeSequence` is reported back once it is durable. An essential batch may use the reserve of a full disk.
   */
  append(
    logId: number,
    batch: Uint8Array,
    baseOffset: number,
    epoch: number,
    writeSequence: number,
    isEssential = false
  ): number {
    const wal = this.#wal
    const log = this.#manifest.log(logId)
    assert(log.continuesAt(baseOffset), "a batch must continue the log before it is written")
    if (costlyAssertions) {
      assert(RecordBatch.sizeInBytes(batch, 0) === batch.length, "a WAL record must hold exactly one batch")
      assert(RecordBatch.verifyCrc(batch, 0), "a batch needs a valid checksum, because its block's may exclude it")
    }
    if (!this.drain()) return -1
    let address = wal.reserve(WalRecordKind.Batch, logId, batch.length, writeSequence)
    if (address < 0 && isEssential) address = wal.reserveEssential(logId, batch.length, writeSequence)
    if (address < 0) return -1
    assert(this.#backlog.length === 0, "a batch must not overtake an earlier edit")
    const ring = wal.chunkAt(address)
    const at = wal.positionAt(address)
    // One contiguous copy from receive memory that is still in the CPU cache.
    ring.set(batch, at)
    RecordBatch.setBaseOffset(ring, at, baseOffset)
    RecordBatch.setPartitionLeaderEpoch(ring, at, epoch)
    log.append(ring, at, address, batch.length)
    this.#changes++
    return address
  }

  /** Moves a batch to the head of the WAL. `batch` must not be a view of the WAL. Returns false if there is no space. */
  relocate(logId: number, batch: Uint8Array): boolean {
    const address = this.drain() ? this.#copyIn(this.#wal.relocate(logId, batch.length), batch) : -1
    if (address < 0) return false
    this.#manifest.log(logId).relocate(RecordBatch.baseOffset(batch, 0), address, batch.length)
    this.#changes++
    return true
  }

  /**
   * Records the edit of a direct write, and returns its address. It is durable only when the files in `also` are synced
   * too. The backlog must be empty, and `Wal.canReserveDirect` must have succeeded.
   */
  recordDirect(
    logId: number,
    edit: Edit,
    writeSequence: number,
    bytes: number,
    also: ReadonlyArray<ExtraSync>
  ): number {
    assert(isDirect(edit), "recovery must be able to verify a direct write")
    assert(this.#backlog.length === 0, "a direct write must not overtake an earlier edit")
    this.#manifest.apply(logId, edit)
    this.#changes++
    const encoded = encodeEdit(this.#manifest.sequence, edit)
    Queue.offerUnsafe(this.#directWrites, undefined)
    return this.#copyIn(this.#wal.reserveDirect(logId, encoded.length, writeSequence, bytes, also), encoded)
  }

  /** Has `writeSequence` reported back once all changes so far are durable. Returns false if there is no space. */
  mark(logId: number, writeSequence: number): boolean {
    return this.drain() && this.#wal.reserve(WalRecordKind.Mark, logId, 0, writeSequence) >= 0
  }

  /** Completes when all changes so far are durable. */
  readonly durable: Effect.Effect<void, WalFailed> = Effect.gen({ self: this }, function* (this: Journal) {
    while (!this.drain()) {
      yield* this.#wal.awaitSpace
      if (!this.drain() && this.#wal.full()) yield* Effect.sleep(FULL_DISK_RETRY_MS)
    }
    yield* this.#wal.awaitDurable
  })

  /**
   * Completes when all changes so far are durable, and a later block says so. Recovery then neither verifies nor
   * discards them, so the bytes that they have made obsolete may be deleted.
   */
  readonly proven: Effect.Effect<void, WalFailed> = Effect.gen({ self: this }, function* (this: Journal) {
    const changes = this.#changes
    // Retries on a full disk would otherwise use up the bytes that the WAL keeps for deletions.
    if (changes === this.#provenChanges) return
    yield* this.durable
    this.record(0, { _tag: "Noop" })
    const last = this.#lastAddress
    yield* this.durable
    assert(last < this.#wal.durableAddress(), "a proof must be durable before anything is deleted")
    this.#provenChanges = Math.max(this.#provenChanges, changes)
    this.#onDurable(last)
  })

  /** Writes a checkpoint, unless the last one is at or beyond `address`. */
  checkpoint(address = Number.POSITIVE_INFINITY): Effect.Effect<void, WalFailed | DiskError> {
    return Effect.gen({ self: this }, function* (this: Journal) {
      if (this.#checkpointAddress >= address) return
      const { wal, disk, dataDirectory, syncs } = this.#parts
      const checkpoint = { address: wal.endAddress(), wasSynced: syncs, manifest: this.#manifest }
      const [{ sequence }, last] = [this.#manifest, this.#lastAddress]
      // Encode before waiting for the WAL, so that the checkpoint lists no batch that is not durable.
      const bytes = yield* inSlices(encodingCheckpoint(checkpoint, disk))
      yield* wal.awaitDurable
      assert(checkpoint.address <= wal.durableAddress(), "a checkpoint must not be ahead of the durable WAL")
      yield* Effect.withSpan(writeWholeLater(disk, dataDirectory, CHECKPOINT_FILE, bytes), "checkpoint")
      this.#checkpointAddress = checkpoint.address
      this.#backlog = this.#backlog.filter((edit) => edit.sequence > sequence)
      this.#onDurable(last)
    }).pipe(this.#checkpoints.withPermits(1))
  }

  #copyIn(address: number, bytes: Uint8Array): number {
    if (address < 0) return address
    assert(address > this.#lastAddress, "changes must reach the WAL in the order in which they were made")
    this.#wal.chunkAt(address).set(bytes, this.#wal.positionAt(address))
    this.#lastAddress = address
    return address
  }
}
