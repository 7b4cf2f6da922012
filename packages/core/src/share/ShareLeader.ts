/**
 * The state machine of one share group on one node: the members' sessions, their waiting fetches, and the partitions
 * that the node leads.
 *
 * The shell passes in requests and the results of its work, and then calls `advance`, which returns the next work. At
 * most one claim, one state write and one dead-letter write are in progress. Changes that arrive during a state write
 * share the next one.
 */

import { assert } from "../base/Assert.ts"
import type { ShareGroupSettings } from "../config/ShareGroupSettings.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { AcknowledgeType, acknowledgementsOf } from "./Acknowledgements.ts"
import { LedPartition, NOT_LEADER } from "./LedPartition.ts"
import { PendingResponse } from "./PendingResponse.ts"
import type { ShareLog } from "./ShareLog.ts"
import {
  CLOSE_EPOCH,
  failedResult,
  keyOf,
  type ShareError,
  type ShareRequest,
  type ShareResult
} from "./ShareRequest.ts"
import { type ShareSession, ShareSessions } from "./ShareSessions.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"
import { type ShareWork, WorkPlanner, type WorkResult } from "./ShareWork.ts"
import type { SharePartitionId } from "./StateCommands.ts"
import { type FetchContext, type FetchTarget, NOT_AUTHORIZED, WaitingFetch } from "./WaitingFetch.ts"

/** The interval at which claims are checked and unused partitions are unloaded. */
const SWEEP_INTERVAL_MS = 5_000

/** The heap of a partition that a group uses here, when all groups get records at once, and of its place in a session. */
const LED_BYTES = 4_500
const SESSION_BYTES = 400

/** Estimates the heap of all share leaders of a node. */
export const leaderBytes = ({ ledPartitions, sessionPartitions }: ShareStatistics): number =>
  ledPartitions * LED_BYTES + sessionPartitions * SESSION_BYTES

const LOCKS_LOST: ShareError = {
  errorCode: ErrorCode.INVALID_RECORD_STATE,
  message: "The member holds no records of this partition. Locks end when the partition's leader changes."
}

export interface ShareEnvironment<Log extends ShareLog> {
  readonly settings: () => ShareGroupSettings
  readonly sessionsMax: number
  /** Whether another node can become a partition's leader. */
  readonly hasPeers: boolean
  /** Whether members may run in this node's process. A crash of the node then counts as a failed attempt. */
  readonly isEmbedded: boolean
  /** Whether the node is shutting down, and closes its connections for that reason. */
  readonly isStopping: () => boolean
  readonly statistics: ShareStatistics
  /** Returns how many bytes of responses may wait for a commit, given what the node's other groups hold. */
  readonly roomBytes: () => number
  /** Returns why `leaderBytes` must not grow by this much. */
  readonly admit: (bytes: number) => string | undefined
  /** Returns the log of a partition that this node leads, or else an error code. */
  readonly openLog: (id: SharePartitionId) => Log | ErrorCode
  /** Called when the log has lost records that the group had not finished. */
  readonly onDeleted: (led: LedPartition<Log>, count: number) => void
}

export class ShareLeader<Log extends ShareLog> {
  readonly #environment: ShareEnvironment<Log>
  readonly #context: FetchContext
  readonly #sessions: ShareSessions
  readonly #planner: WorkPlanner<Log>
  readonly #partitions = new Map<string, LedPartition<Log>>()
  /** By member, oldest first. */
  readonly #fetches = new Map<string, WaitingFetch>()
  /** Whether something other than available records may end a fetch. */
  #pollsAll = false
  #sweepAt = 0
  #nextDeadline = 0

  constructor(environment: ShareEnvironment<Log>) {
    const { settings, hasPeers, isEmbedded, isStopping, statistics, roomBytes } = environment
    this.#environment = environment
    this.#context = { settings, hasPeers, isEmbedded, roomBytes, heldBytes: 0, committedAt: 0 }
    this.#sessions = new ShareSessions(statistics)
    this.#planner = new WorkPlanner(settings, statistics, () => isEmbedded && !isStopping())
  }

  get partitions(): ReadonlyMap<string, LedPartition<Log>> {
    return this.#partitions
  }
  /** When to call `advance` if nothing else happens. */
  get nextDeadline(): number {
    return this.#nextDeadline
  }
  get workInProgress(): ReadonlySet<ShareWork<Log>["_tag"]> {
    return this.#planner.inProgress
  }
  get heldBytes(): number {
    return this.#context.heldBytes
  }
  get isUnused(): boolean {
    return this.#sessions.all.size + this.#partitions.size + this.#planner.inProgress.size === 0
  }

  request(request: ShareRequest, now: number, respond: (result: ShareResult) => void): void {
    const session = this.#sessions.accept(request, this.#environment.sessionsMax, this.#admit)
    if ("errorCode" in session) return respond(failedResult(session))
    // Responses are sent in order, so an earlier fetch must not keep this request waiting.
    this.#endFetch(request.memberId)
    const response = new PendingResponse((partitions) =>
      respond({ error: undefined, lockDurationMs: this.#environment.settings().lockDurationMs, partitions })
    )
    for (const partition of request.partitions) {
      if (partition.batches.length === 0 && request.fetch !== undefined) continue
      const error = this.#acknowledge(request, partition, response, now)
      response.of(partition).acknowledgeError ??= error
    }
    if (request.epoch === CLOSE_EPOCH) this.#closeSession(session, response)
    if (request.fetch === undefined || request.isRenewal || request.epoch === CLOSE_EPOCH) return response.release()
    const targets = this.#targetsOf(request, session)
    assert(!this.#fetches.has(request.memberId), "a member must have at most one waiting fetch")
    this.#fetches.set(request.memberId, new WaitingFetch(this.#context, request, session, targets, response, now))
  }

  readonly #admit = (added: ReadonlyArray<SharePartitionId>): string | undefined => {
    if (added.length === 0) return undefined
    const opened = added.filter((id) => !this.#partitions.has(keyOf(id)))
    return this.#environment.admit(added.length * SESSION_BYTES + opened.length * LED_BYTES)
  }

  #acknowledge(
    request: ShareRequest,
    partition: ShareRequest["partitions"][number],
    response: PendingResponse,
    now: number
  ): ShareError | undefined {
    const ranges = acknowledgementsOf(partition.batches, request.isRenewal)
    if (typeof ranges === "string") return { errorCode: ErrorCode.INVALID_REQUEST, message: ranges }
    const led = this.#open(request, partition, keyOf(partition))
    if (!(led instanceof LedPartition)) return led
    if (ranges.length === 0) return undefined
    if (led.records === undefined) return led.stopError ?? LOCKS_LOST
    const error = led.records.acknowledge(request.memberId, ranges, now)
    if (error !== undefined || ranges.every(({ type }) => type === AcknowledgeType.RENEW)) return error
    response.holdForCommit(led, (failure) => {
      if (failure !== undefined) response.of(partition).acknowledgeError = failure
    })
    return undefined
  }

  #targetsOf(request: ShareRequest, session: ShareSession): ReadonlyArray<FetchTarget> {
    const targets: Array<FetchTarget> = []
    for (const entry of session.partitions.values()) {
      const source = this.#open(request, entry, entry.key)
      // A new member may follow an offset reset, or may have just created the group.
      if (entry.reported === undefined && source instanceof LedPartition) {
        source.checkClaim()
        source.claimAt = 0
        source.claimError = undefined
      }
      targets.push({ entry, source })
    }
    return targets
  }

  #open(request: ShareRequest, id: SharePartitionId, key: string): LedPartition<Log> | ShareError {
    if (!request.mayRead(id.topicId)) return NOT_AUTHORIZED
    const known = this.#partitions.get(key)
    if (known?.log.isCurrent === true) return known
    if (known !== undefined) this.#remove(known)
    const log = this.#environment.openLog(id)
    if (typeof log === "number") return { errorCode: log }
    const led = new LedPartition(id, log, this.#environment.statistics)
    this.#partitions.set(key, led)
    this.#environment.statistics.ledPartitions++
    return led
  }

  #remove(led: LedPartition<Log>): void {
    assert(this.#partitions.get(keyOf(led)) === led, "a partition must be removed only once")
    this.#partitions.delete(keyOf(led))
    this.#environment.statistics.ledPartitions--
    this.#pollsAll = true
    led.log.close()
    led.unload(NOT_LEADER)
  }

  #endFetch(memberId: string): void {
    const fetch = this.#fetches.get(memberId)
    this.#fetches.delete(memberId)
    fetch?.end()
  }

  #closeSession(session: ShareSession, response?: PendingResponse): void {
    this.#endFetch(session.memberId)
    this.#sessions.remove(session)
    // The locks end with the node. Releasing them would count the shutdown as a failed attempt.
    if (this.#environment.isStopping()) return
    for (const led of this.#partitions.values())
      if (led.records?.releaseAll(session.memberId) === true) response?.holdForCommit(led)
  }

  /** Makes all locks older, and calls `done` when the expirations are committed. */
  ageLocks(ms: number, now: number, done: () => void): void {
    const response = new PendingResponse(done)
    for (const led of this.#partitions.values()) {
      led.records?.ageLocks(ms)
      led.records?.expireLocks(now)
      if (led.needsWrite) response.holdForCommit(led)
    }
    response.release()
  }

  /** Stores the attempts in progress as not made, and calls `done` when that is committed. */
  refundAttempts(done: () => void): void {
    assert(this.#environment.isStopping(), "only a graceful shutdown refunds attempts")
    const response = new PendingResponse(done)
    for (const led of this.#partitions.values()) {
      if (led.records === undefined || led.isIdle) continue
      led.records.isChanged = true
      response.holdForCommit(led)
    }
    response.release()
  }

  completed(result: WorkResult<Log>, now: number): void {
    if (result._tag === "Write") this.#context.committedAt = now
    this.#planner.completed(result, now)
    if (result._tag === "Claim") this.#pollsAll = true
  }

  /** Handles closed connections, expired locks, changed logs and waiting fetches. Returns the work to start. */
  advance(now: number): ReadonlyArray<ShareWork<Log>> {
    const { readsCommitted } = this.#environment.settings()
    for (const session of this.#sessions.all.values()) if (!session.connection.isOpen) this.#closeSession(session)
    if (now >= this.#sweepAt) this.#sweep(now)
    let available: Array<LedPartition<Log>> = []
    for (const led of this.#partitions.values()) {
      if (!led.log.isCurrent || (this.#sessions.all.size === 0 && led.isIdle)) this.#remove(led)
      led.records?.expireLocks(now)
      const deleted = led.records?.dropDeleted(led.log.startOffset) ?? 0
      if (deleted > 0) this.#environment.onDeleted(led, deleted)
      this.#planner.discardUnwanted(led)
      if (led.hasAvailable(readsCommitted)) available.push(led)
    }
    let deadline = this.#sweepAt
    for (const [memberId, fetch] of this.#fetches) {
      if ((this.#pollsAll || available.length > 0 || fetch.dueAt <= now) && fetch.poll(now)) {
        this.#endFetch(memberId)
        if (this.#fetches.size > 0) available = available.filter((led) => led.hasAvailable(readsCommitted))
      } else deadline = Math.min(deadline, fetch.dueAt)
    }
    this.#pollsAll = false
    for (const led of this.#partitions.values()) {
      if (this.#fetches.size > 0) led.log.watch(readsCommitted)
      deadline = Math.min(deadline, led.records?.nextExpiry ?? deadline)
    }
    const { work, retryAt } = this.#planner.plan(this.#partitions.values(), now)
    this.#nextDeadline = Math.min(deadline, retryAt)
    return work
  }

  #sweep(now: number): void {
    this.#sweepAt = now + SWEEP_INTERVAL_MS
    const used = new Set<string>()
    for (const session of this.#sessions.all.values()) for (const key of session.partitions.keys()) used.add(key)
    for (const [key, led] of this.#partitions) {
      if (led.isIdle && !used.has(key)) this.#remove(led)
      else led.checkClaim()
      led.log.dropCache()
    }
  }

  /** Gives up the sessions and logs. The shell fails the requests that are still waiting. */
  close(): void {
    for (const session of this.#sessions.all.values()) this.#sessions.remove(session)
    for (const led of this.#partitions.values()) led.log.close()
    this.#environment.statistics.ledPartitions -= this.#partitions.size
    this.#partitions.clear()
  }
}
