/** The I/O that a share leader needs from its shell: when each kind of work starts, and what its result means. */

import { assert } from "../base/Assert.ts"
import type { ShareGroupSettings } from "../config/ShareGroupSettings.ts"
import { ErrorCode, errorName } from "../model/ErrorCode.ts"
import type { DeadRange, DeliveryState } from "./DeliveryState.ts"
import { type LedPartition, NOT_LEADER } from "./LedPartition.ts"
import type { ShareLog } from "./ShareLog.ts"
import { SharePartition } from "./SharePartition.ts"
import { type CoordinatorOutage, type ShareError, stoppedBy } from "./ShareRequest.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"
import type { WriteShareState } from "./StateCommands.ts"

const RETRY_MS = 100
/** The delay after a failure that may need an operator. */
const SLOW_RETRY_MS = 1_000
/** Bounds the size of the coordinator's response. */
const CLAIMS_MAX = 64

export interface ClaimWork<Log extends ShareLog> {
  readonly _tag: "Claim"
  readonly partitions: ReadonlyArray<LedPartition<Log>>
}

export interface WriteWork<Log extends ShareLog> {
  readonly _tag: "Write"
  readonly partitions: ReadonlyArray<LedPartition<Log>>
  readonly states: WriteShareState["partitions"]
}

export interface DeadLetterWork<Log extends ShareLog> {
  readonly _tag: "DeadLetters"
  readonly led: LedPartition<Log>
  readonly records: SharePartition
  /** The position of the first record in the dead-letter queue. */
  readonly start: number
  readonly ranges: ReadonlyArray<DeadRange>
}

export type ShareWork<Log extends ShareLog> = ClaimWork<Log> | WriteWork<Log> | DeadLetterWork<Log>

/** A committed claim, with a state whose start is chosen and committed too. */
export interface Claim {
  readonly owner: string
  readonly sequence: number
  readonly state: DeliveryState
}

/** `outage` explains the results that are COORDINATOR_NOT_AVAILABLE. */
type Explained = { readonly outage?: CoordinatorOutage | undefined }

export type WorkResult<Log extends ShareLog> =
  | (ClaimWork<Log> & Explained & { readonly claims: ReadonlyArray<Claim | ErrorCode> })
  | (WriteWork<Log> & Explained & { readonly errorCodes: ReadonlyArray<ErrorCode> })
  /** `count` is how many of the first records were written. */
  | (DeadLetterWork<Log> & { readonly count: number })

export class WorkPlanner<Log extends ShareLog> {
  readonly inProgress = new Set<ShareWork<Log>["_tag"]>()
  readonly #settings: () => ShareGroupSettings
  readonly #statistics: ShareStatistics
  readonly #storesAttempts: () => boolean

  constructor(settings: () => ShareGroupSettings, statistics: ShareStatistics, storesAttempts: () => boolean) {
    this.#storesAttempts = storesAttempts
    this.#settings = settings
    this.#statistics = statistics
  }

  /** Drops dead letters if the group has no topic for them, or if they come from that topic and would circle. */
  discardUnwanted({ records, log }: LedPartition<Log>): void {
    if (records === undefined || records.deadLetters.size === 0) return
    const { deadLetterTopic } = this.#settings()
    if (deadLetterTopic !== undefined && deadLetterTopic !== log.topic) return
    records.deadLetters.removeTo(records.deadLetters.end, "discarded")
    records.isChanged = true
  }

  plan(all: Iterable<LedPartition<Log>>, now: number): { work: ReadonlyArray<ShareWork<Log>>; retryAt: number } {
    const unclaimed: Array<LedPartition<Log>> = []
    const changed: Array<LedPartition<Log>> = []
    let dead: LedPartition<Log> | undefined
    let retryAt = Number.POSITIVE_INFINITY
    for (const led of all) {
      if (led.needsWrite) changed.push(led)
      if (led.records === undefined) {
        if (led.claimAt > now) retryAt = Math.min(retryAt, led.claimAt)
        else if (led.log.isReady) unclaimed.push(led)
      } else if (led.records.deadLetters.hasCommitted) {
        if (led.deadLettersAt > now) retryAt = Math.min(retryAt, led.deadLettersAt)
        else if (dead === undefined || led.deadLettersAt < dead.deadLettersAt) dead = led
      }
    }
    const work: Array<ShareWork<Log>> = []
    if (unclaimed.length > 0 && !this.inProgress.has("Claim"))
      work.push({ _tag: "Claim", partitions: unclaimed.sort((a, b) => a.claimAt - b.claimAt).slice(0, CLAIMS_MAX) })
    if (changed.length > 0 && !this.inProgress.has("Write"))
      work.push({
        _tag: "Write",
        partitions: changed,
        states: changed.map((led) => led.startWrite(this.#storesAttempts()))
      })
    if (dead?.records !== undefined && !this.inProgress.has("DeadLetters")) {
      const { records } = dead
      const { deadLetters } = records
      work.push({ _tag: "DeadLetters", led: dead, records, start: deadLetters.start, ranges: deadLetters.committed() })
    }
    for (const { _tag } of work) this.inProgress.add(_tag)
    return { work, retryAt }
  }

  completed(result: WorkResult<Log>, now: number): void {
    assert(this.inProgress.has(result._tag), "only work in progress can complete")
    this.inProgress.delete(result._tag)
    if (result._tag === "Claim") {
      assert(result.claims.length === result.partitions.length, "each claim must have a result")
      for (const [at, led] of result.partitions.entries()) this.#claimed(led, result.claims[at]!, result, now)
    } else if (result._tag === "Write") {
      assert(result.errorCodes.length === result.partitions.length, "each write must have a result")
      for (const [at, led] of result.partitions.entries()) led.endWrite(writeError(result.errorCodes[at]!, result))
    } else {
      const { led, records, start, count } = result
      led.deadLettersAt = count === 0 ? now + SLOW_RETRY_MS : now
      if (count === 0) return
      records.deadLetters.removeTo(start + count, "deadLettered")
      records.isChanged = true
    }
  }

  #claimed(led: LedPartition<Log>, claim: Claim | ErrorCode, explained: Explained, now: number): void {
    if (!led.log.isCurrent) return
    if (typeof claim !== "number") {
      const records = new SharePartition(claim.state, this.#settings, this.#statistics)
      if (this.#storesAttempts()) records.finishExhausted()
      return led.load(records, claim.owner, claim.sequence)
    }
    led.claimError = outageError(claim, explained) ?? claimError(claim)
    led.claimAt = now + (led.claimError.errorCode === ErrorCode.NONE ? RETRY_MS : SLOW_RETRY_MS)
  }
}

const outageError = (errorCode: ErrorCode, { outage }: Explained): ShareError | undefined =>
  errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE && outage !== undefined ? stoppedBy(outage) : undefined

/**
 * Returns what a fetch reports after a failed claim. A coordinator that is failing over just looks like an empty partition,
 * because Java's client throws on most error codes.
 */
const claimError = (errorCode: ErrorCode): ShareError => {
  switch (errorCode) {
    case ErrorCode.GROUP_ID_NOT_FOUND:
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
      return {
        errorCode: ErrorCode.UNKNOWN_SERVER_ERROR,
        message: "The share group has no state for this partition. Join the group and subscribe to the topic first."
      }
    case ErrorCode.FENCED_LEADER_EPOCH:
      return NOT_LEADER
    default:
      return { errorCode: ErrorCode.NONE }
  }
}

const writeError = (errorCode: ErrorCode, explained: Explained): ShareError | undefined => {
  if (errorCode === ErrorCode.NONE) return undefined
  if (errorCode === ErrorCode.FENCED_STATE_EPOCH)
    return { ...NOT_LEADER, message: "The partition has a new leader, or the group's offsets were reset or deleted." }
  return (
    outageError(errorCode, explained) ?? {
      errorCode: ErrorCode.REQUEST_TIMED_OUT,
      message: `The group's coordinator did not confirm the write (${errorName(errorCode)}). The records may be delivered again.`
    }
  )
}
