/**
 * The state machine of the batch proposer. It owns each `Batch` from its first record until the local disk has it and
 * all of its appends have their results.
 *
 * **Closing** A batch closes at the end of the event-loop tick. It is **held** for up to `HOLD_MS` instead while all of
 * its records come from senders that do not wait for it (`Sender`). Any other record ends the hold: a request of any
 * other connection, a leader's proposal, a metadata entry or a coordinator's write.
 *
 * **Commit** The batches reach the disk in order, but end in any order. Each partition's replica reports what a quorum
 * has to its `WaiterQueue`, so a partition without a quorum keeps only the batches that have its appends, and delays
 * nothing else. A lost leadership fails those appends, which also ends their batches.
 *
 * **Memory** A batch holds counts and no data. The WAL limits the batches that are not durable, and each later one has
 * at least one waiting append.
 */
import { assert } from "../base/Assert.ts"
import { Batch } from "./Batch.ts"

export const HOLD_MS = 2

export class Batches {
  /** The `open` and `ready` batches, oldest first. Only the last takes records, and only a sole one can be `open`. */
  readonly #unwritten: Array<Batch> = []
  /** Oldest first. */
  readonly #syncing: Array<Batch> = []
  /** Oldest first. */
  readonly #replicating = new Set<Batch>()
  #newest: Batch | undefined

  // --- queries

  /** The batch that waits for more requests. Neither the disk nor the replicators may get its records. */
  get held(): Batch | undefined {
    const batch = this.#newest
    return batch?.state === "open" && batch.records > 0 && batch.patientRecords === batch.records ? batch : undefined
  }

  /** Whether `tickEnded` and `write` may have something to do. */
  get hasUnwritten(): boolean {
    return this.#unwritten.length > 0
  }

  /** The oldest batch that is not durable on this node. */
  get oldestUnsynced(): Readonly<Batch> | undefined {
    return this.#syncing[0] ?? this.#unwritten[0]
  }

  /** The number of batches that are not done. */
  get size(): number {
    return this.#unwritten.length + this.#syncing.length + this.#replicating.size
  }

  /** Lists the batches that are not done, oldest first. */
  *inFlight(): Iterable<Readonly<Batch>> {
    yield* this.#replicating
    yield* this.#syncing
    yield* this.#unwritten
  }

  // --- filling

  /** Starts a batch for a new WAL block. If the previous one is still unwritten, it was full, and neither is held. */
  open(sequence: number, nowMicros: number): void {
    const previous = this.#newest
    assert(previous === undefined || sequence === previous.sequence + 1, "batches must be numbered without gaps")
    const batch = new Batch(sequence, nowMicros)
    if (previous?.state === "open") previous.moveTo("ready")
    if (previous?.state === "ready") batch.moveTo("ready")
    this.#newest = batch
    this.#unwritten.push(batch)
  }

  /** Counts a WAL record in the newest batch. */
  add(): void {
    assert(this.#unwritten.length > 0, "a written batch must not take records")
    this.#newest!.records++
  }

  /** Makes the newest batch wait for the result of the append that was just added. Returns that batch. */
  follow(isPatient: boolean): Batch {
    const batch = this.#newest
    assert(batch !== undefined && this.#unwritten.length > 0, "an append must join its batch before that is written")
    batch.waiters++
    if (isPatient) batch.patientRecords++
    assert(Math.max(batch.waiters, batch.patientRecords) <= batch.records, "each append must have a record")
    return batch
  }

  // --- closing

  /** Closes the open batch, unless it is held. */
  tickEnded(): void {
    if (this.held === undefined) this.endHold()
  }

  /** Closes the open batch, even if it is held. The shell calls this `HOLD_MS` after a hold began. */
  endHold(): void {
    if (this.#newest?.state === "open") this.#newest.moveTo("ready")
  }

  /**
   * Returns the next batch for the disk, which the caller must write at once. The newest batch goes only at the end of
   * a tick, so that all records of that tick share its fsync.
   */
  write(isTickOver: boolean): Batch | undefined {
    const batch = this.#unwritten[0]
    if (batch?.state !== "ready" || (batch === this.#newest && !isTickOver)) return undefined
    batch.moveTo("syncing")
    this.#syncing.push(this.#unwritten.shift()!)
    return batch
  }

  // --- committing

  /** Records that the oldest written batch is durable on this node. */
  synced(sequence: number): void {
    const batch = this.#syncing.shift()
    assert(batch?.sequence === sequence, "batches must become durable in the order of their writes")
    batch.moveTo("replicating")
    if (batch.waiters === 0) batch.moveTo("done")
    else this.#replicating.add(batch)
  }

  /** Records that one of the batch's appends has its result. Followers can commit it before the local disk has it. */
  settled(batch: Batch): void {
    assert(batch.waiters > 0, "an append must have only one result")
    if (--batch.waiters > 0 || batch.state !== "replicating") return
    batch.moveTo("done")
    this.#replicating.delete(batch)
  }
}
