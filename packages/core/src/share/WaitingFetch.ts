/** The fetching part of a ShareFetch, from its arrival until it has acquired records or stops waiting for them. */

import { assert } from "../base/Assert.ts"
import type { ShareGroupSettings } from "../config/ShareGroupSettings.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { Acquisition } from "./Acquisition.ts"
import { availableBytes, deliver } from "./Delivery.ts"
import { LedPartition, NOT_LEADER } from "./LedPartition.ts"
import type { PendingResponse } from "./PendingResponse.ts"
import { type FetchOptions, type ShareError, type ShareRequest, STOPPED } from "./ShareRequest.ts"
import type { SessionPartition, ShareSession } from "./ShareSessions.ts"

/** How long a fetch may exceed its wait while a partition is being claimed or read from disk. */
const LOADING_WAIT_MS = 2_000
/** How long a fetch waits if its member already knows that a partition has stopped. Java's client repeats it at once. */
const STOPPED_WAIT_MS = 250
/** The bytes of a group's responses that may wait for a commit. Further fetches acquire records after that commit. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
/** How soon a fetch tries again if the node has no memory for its response. */
const NO_ROOM_RETRY_MS = 20
/** The reads that one fetch waits for. Each keeps its data in memory. A slow archive has its own count. */
const PENDING_READS_MAX = 4

export const NOT_AUTHORIZED: ShareError = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }

export interface FetchTarget {
  readonly entry: SessionPartition
  source: LedPartition | ShareError
}

/** The state that the fetches of one group share. */
export interface FetchContext {
  readonly settings: () => ShareGroupSettings
  readonly hasPeers: boolean
  readonly isEmbedded: boolean
  readonly roomBytes: () => number
  heldBytes: number
  /** When the latest write completed. */
  committedAt: number
}

export class WaitingFetch {
  /** When `poll` must be called again, even if nothing has changed. */
  dueAt: number
  readonly #context: FetchContext
  readonly #request: ShareRequest
  readonly #options: FetchOptions
  readonly #session: ShareSession
  readonly #targets: ReadonlyArray<FetchTarget>
  readonly #response: PendingResponse
  readonly #startedAt: number
  #deadline: number
  #bytes = 0
  #records = 0
  #isAlone = false
  #isLoading = false
  #pendingReads = { disk: 0, archive: 0 }

  constructor(
    context: FetchContext,
    request: ShareRequest,
    session: ShareSession,
    targets: ReadonlyArray<FetchTarget>,
    response: PendingResponse,
    now: number
  ) {
    this.#context = context
    this.#request = request
    this.#options = request.fetch!
    this.#session = session
    this.#targets = targets
    this.#response = response
    this.#startedAt = now
    this.#deadline = now + this.#options.maxWaitMs
    this.dueAt = now
  }

  /** Tries to acquire records. Returns true if the fetch should end. */
  poll(now: number): boolean {
    const { maxRecords, maxBytes } = this.#options
    const { readsCommitted } = this.#context.settings()
    if (maxRecords <= 0 || maxBytes <= 0) return true
    for (const { entry, source } of this.#targets) {
      if (!(source instanceof LedPartition) || source.stopError === undefined) continue
      this.#deadline = Math.min(this.#deadline, this.#startedAt + (entry.reported === STOPPED ? STOPPED_WAIT_MS : 0))
    }
    const isOverdue = now >= this.#deadline
    const { heldBytes, roomBytes } = this.#context
    const hasRoom = heldBytes < roomBytes()
    const mayAcquire = hasRoom && heldBytes < HELD_BYTES_MAX && (isOverdue || this.#hasMinBytes(readsCommitted))
    let hasSource = false
    let hasNewError = false
    this.dueAt = this.#deadline + (isOverdue ? LOADING_WAIT_MS : 0)
    if (!hasRoom) this.dueAt = Math.min(this.dueAt, now + NO_ROOM_RETRY_MS)
    this.#isLoading = false
    this.#pendingReads = { disk: 0, archive: 0 }
    for (const target of this.#targets) {
      const led = target.source
      if (this.#isAlone || this.#records >= maxRecords || this.#bytes >= maxBytes) break
      if (led instanceof LedPartition) {
        if (!led.log.isCurrent) target.source = NOT_LEADER
        else if (led.records === undefined) this.#isLoading ||= led.claimError === undefined
        else if (mayAcquire && led.hasAvailable(readsCommitted)) this.#acquire(target, led, now)
      }
      if (target.source instanceof LedPartition) hasSource = true
      else hasNewError ||= target.source.errorCode !== target.entry.reported
    }
    if (this.#records > 0 || !hasSource) return true
    return this.#isLoading ? now >= this.#deadline + LOADING_WAIT_MS : isOverdue || hasNewError
  }

  #hasMinBytes(committedOnly: boolean): boolean {
    let missing = Math.min(this.#options.minBytes, this.#options.maxBytes)
    if (missing <= 1) return true
    for (const { source } of this.#targets)
      if (missing > 0 && source instanceof LedPartition) missing -= availableBytes(source, missing, committedOnly)
    return missing <= 0
  }

  #acquire(target: FetchTarget, led: LedPartition, now: number): void {
    const place = led.log.isOffloaded(led.records!.fetchOffset) ? "archive" : "disk"
    if (this.#pendingReads[place] >= PENDING_READS_MAX) return
    // The permission may have been revoked during the wait.
    if (!this.#request.mayRead(led.topicId)) {
      target.source = NOT_AUTHORIZED
      return
    }
    const context = this.#context
    const settings = context.settings()
    const { maxRecords, maxBytes, batchSize, isRecordLimit } = this.#options
    const limits = { maxRecords: maxRecords - this.#records, batchSize, isRecordLimit }
    const acquisition = new Acquisition(this.#request.memberId, limits, settings, this.#records === 0)
    const delivery = deliver(led, acquisition, maxBytes - this.#bytes, this.#bytes === 0, settings.readsCommitted)
    if (delivery.interruption === "pending") this.#pendingReads[place]++
    if (acquisition.count === 0) {
      if (delivery.interruption === "failed") target.source = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
      else if (delivery.interruption !== undefined) this.#isLoading = true
      if (delivery.interruption === "unfinished") this.dueAt = now + 1
      return
    }
    assert(delivery.records.length > 0, "acquired records must come with their batches")
    assert(!isRecordLimit || acquisition.count <= limits.maxRecords, "a strict record limit must hold")
    this.#isAlone = acquisition.isAlone
    this.#records += acquisition.count
    this.#bytes += delivery.bytes
    context.heldBytes += delivery.bytes
    const { entry } = target
    const records = led.records!
    // The partition goes to the back of the line, so that the next fetch starts with the others.
    if (this.#session.partitions.delete(entry.key)) this.#session.partitions.set(entry.key, entry)
    // Only a committed write proves that no newer leader has taken over, and let a member acknowledge these records.
    if (context.hasPeers) records.isChanged = true
    // These records may crash the process, so their attempt is stored first.
    if (context.isEmbedded) records.isChanged = true
    const result = this.#response.of(entry, entry.key)
    this.#response.holdForCommit(led, (error) => {
      context.heldBytes -= delivery.bytes
      assert(context.heldBytes >= 0, "held bytes must be released only once")
      if (error?.errorCode === STOPPED) result.fetchError = error
      if (error !== undefined) return
      // A commit can take seconds, so the permission is checked once more.
      const mayRead = this.#request.mayRead(led.topicId)
      if (!mayRead) result.fetchError = NOT_AUTHORIZED
      const isSent = mayRead && this.#session.isOpen && this.#request.connection.isOpen
      if (!isSent) {
        records.isChanged ||= context.isEmbedded
        return records.takeBack(acquisition)
      }
      records.sent(acquisition, context.committedAt)
      result.records = delivery.records
      result.acquired = acquisition.ranges
    })
  }

  /** Adds the partitions that are new or have errors to the response, and releases the response. */
  end(): void {
    for (const { entry, source } of this.#targets) {
      const error = source instanceof LedPartition ? source.claimError : source
      const errorCode = error?.errorCode ?? ErrorCode.NONE
      if (errorCode !== ErrorCode.NONE || entry.reported !== errorCode)
        this.#response.of(entry, entry.key).fetchError = error
      entry.reported = errorCode
    }
    this.#request.pollEnded?.()
    this.#response.release()
  }
}
