/**
 * A share partition that this node leads: its log, its claim at the coordinator, and the responses that wait for its
 * state to be committed.
 *
 * If a write fails, the state and all locks are discarded, and the partition is claimed and loaded again.
 */

import { assert } from "../base/Assert.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { encodeDeliveryState } from "./DeliveryState.ts"
import type { ShareLog } from "./ShareLog.ts"
import type { SharePartition } from "./SharePartition.ts"
import { type ShareError, STOPPED } from "./ShareRequest.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"
import type { SharePartitionId, WriteShareState } from "./StateCommands.ts"

/** Called with undefined once the state is committed, or with the reason why that is unknown. */
export type CommitWaiter = (error: ShareError | undefined) => void

export const NOT_LEADER: ShareError = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }

export class LedPartition<Log extends ShareLog = ShareLog> implements SharePartitionId {
  readonly topicId: string
  readonly partition: number
  readonly log: Log
  /** When to claim the partition, if it is not loaded. */
  claimAt = 0
  /** Why the latest claim failed. Undefined before the first result. */
  claimError: ShareError | undefined
  /** When to write dead letters next. */
  deadLettersAt = 0
  /** An estimate from the latest read, which sizes the next one. */
  bytesPerRecord = 256
  /** The size of a range of the log, which saves fetches with a minimum size from reading it after each append. */
  counted = { firstOffset: -1, endOffset: -1, bytes: 0 }
  readonly #statistics: ShareStatistics
  #records: SharePartition | undefined
  #owner = ""
  #sequence = 0
  #needsCheck = false
  #hadDeadLetters = false
  #waiters: Array<CommitWaiter> = []
  #write: { readonly waiters: ReadonlyArray<CommitWaiter>; readonly deadLettersEnd: number } | undefined

  constructor({ topicId, partition }: SharePartitionId, log: Log, statistics: ShareStatistics) {
    this.#statistics = statistics
    this.topicId = topicId
    this.partition = partition
    this.log = log
  }

  /** Undefined until the partition is claimed. */
  get records(): SharePartition | undefined {
    return this.#records
  }
  get needsWrite(): boolean {
    return this.#records !== undefined && (this.#records.isChanged || this.#needsCheck)
  }
  /** The error of every request while the coordinator is out of reach. */
  get stopError(): ShareError | undefined {
    return this.claimError?.errorCode === STOPPED ? this.claimError : undefined
  }
  /** Whether nothing is lost or delayed if the partition is unloaded. */
  get isIdle(): boolean {
    const records = this.#records
    if (records === undefined)
      return !this.#hadDeadLetters || this.claimError?.errorCode === ErrorCode.UNKNOWN_SERVER_ERROR
    return !this.needsWrite && this.#write === undefined && records.locked === 0 && records.deadLetters.size === 0
  }

  hasAvailable(committedOnly: boolean): boolean {
    return this.#records !== undefined && this.#records.fetchOffset < this.log.endOffset(committedOnly)
  }

  load(records: SharePartition, owner: string, sequence: number): void {
    assert(this.#records === undefined, "a claim must not replace a loaded state")
    assert(this.#write === undefined, "a write must not outlive the claim that it was made under")
    this.#statistics.loads++
    this.#records = records
    this.#owner = owner
    this.#sequence = sequence
    this.#needsCheck = false
    this.claimError = undefined
  }

  /** Asks the coordinator whether the claim still stands. An offset reset ends it without notice. */
  checkClaim(): void {
    this.#needsCheck = true
  }

  /** Waits for the next write. The write in progress may lack the latest changes. */
  afterCommit(waiter: CommitWaiter): void {
    assert(this.#records !== undefined, "only a loaded partition has a next write")
    this.#needsCheck = true
    this.#waiters.push(waiter)
  }

  startWrite(storesAttempts: boolean): WriteShareState["partitions"][number] {
    const records = this.#records
    assert(records !== undefined, "only a loaded partition can be written")
    assert(this.#write === undefined, "a partition must have at most one write in progress")
    if (records.isChanged) this.#sequence++
    this.#write = { waiters: this.#waiters, deadLettersEnd: records.deadLetters.end }
    this.#waiters = []
    this.#needsCheck = false
    records.isChanged = false
    const state = encodeDeliveryState(records.snapshot(this.log.leaderEpoch, storesAttempts))
    return { topicId: this.topicId, partition: this.partition, owner: this.#owner, sequence: this.#sequence, state }
  }

  endWrite(error: ShareError | undefined): void {
    const write = this.#write
    assert(write !== undefined, "only a write in progress can end")
    this.#write = undefined
    if (error === undefined) this.#records?.deadLetters.committedTo(write.deadLettersEnd)
    else this.unload(error)
    for (const waiter of write.waiters) waiter(error)
  }

  /** Discards the state. A write in progress still reports its outcome. */
  unload(error: ShareError): void {
    if (this.#records !== undefined) this.#statistics.unloads++
    this.#hadDeadLetters = (this.#records?.deadLetters.size ?? 0) > 0
    this.#records = undefined
    for (const waiter of this.#waiters.splice(0)) waiter(error)
  }
}
