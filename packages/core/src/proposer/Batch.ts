/**
 * A batch of the batch proposer: the records of one group commit, from all partitions and the metadata log. It becomes
 * one WAL block, and its new records go to each follower together.
 */
import { assert } from "../base/Assert.ts"

/**
 * - `open`: it takes records. Neither the disk nor, if it is held, the replicators have it.
 * - `ready`: the replicators have it, and it waits for its turn on the disk. Until then, the newest batch still takes
 *   records, so that a slow local disk does not hold up replication.
 * - `syncing`: it is written, and its fsync runs.
 * - `replicating`: it is durable on this node, and some of its appends still lack a quorum.
 * - `done`: it is durable on this node, and each of its appends is committed or has failed.
 */
export type BatchState = "open" | "ready" | "syncing" | "replicating" | "done"

const NEXT: Readonly<Record<BatchState, BatchState | undefined>> = {
  open: "ready",
  ready: "syncing",
  syncing: "replicating",
  replicating: "done",
  done: undefined
}

export class Batch {
  /** The sequence number of its WAL block. */
  readonly sequence: number
  readonly openedMicros: number
  /** The number of WAL records. */
  records = 0
  /** The number of records whose senders let the batch wait. Invariant: at most `records`. */
  patientRecords = 0
  /** The number of appends that have no result yet. Invariant: at most `records`. */
  waiters = 0
  #state: BatchState = "open"

  constructor(sequence: number, openedMicros: number) {
    this.sequence = sequence
    this.openedMicros = openedMicros
  }

  get state(): BatchState {
    return this.#state
  }

  moveTo(state: BatchState): void {
    assert(NEXT[this.#state] === state, "a batch must pass through its states in order")
    this.#state = state
  }
}
