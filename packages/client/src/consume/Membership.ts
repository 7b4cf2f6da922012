/**
 * A member of a consumer group (KIP-848) that reads one topic, as a pure state machine. `Member.ts` is its shell.
 *
 * The shell asks `next` for one request at a time, and reports its outcome before it asks again. The work on the
 * partitions gets its orders from `takeOrders`, and reports with `finish` and `release` at any time.
 *
 * **Invariants**
 * - A commit covers only offsets that were reported as finished, or that the group had committed before.
 * - The broker hears that a partition is free only after its work has ended and its finished offsets are committed.
 * - A partition never has two runs of work at once, even across a lost membership.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

export interface Position {
  readonly partition: number
  /** The next offset to handle. It is -1 if the group has none. */
  readonly offset: number
}

export type Order =
  | ({ readonly _tag: "Start" } & Position)
  /** Begin no further record, and then call `release`. */
  | { readonly _tag: "Stop"; readonly partition: number }
  /** Another member may have the partition by now. End at once, and then call `release`. */
  | { readonly _tag: "Abort"; readonly partition: number }

export type Step =
  | { readonly _tag: "Heartbeat"; readonly epoch: number; readonly owned: ReadonlyArray<number> }
  | { readonly _tag: "Locate"; readonly epoch: number; readonly partitions: ReadonlyArray<number> }
  | { readonly _tag: "Commit"; readonly epoch: number; readonly positions: ReadonlyArray<Position> }
  /** Ask again at that time, or after any report. */
  | { readonly _tag: "Wait"; readonly untilMs: number }
  /** The last step. */
  | { readonly _tag: "Leave" }

export interface Heard {
  readonly epoch: number
  readonly intervalMs: number
  /** Undefined if it has not changed. */
  readonly assigned: ReadonlyArray<number> | undefined
}

interface Claim {
  readonly phase: "locating" | "running" | "stopping" | "stopped" | "aborting"
  /** Invariant: committed <= finished. A claim that is stopped has offsets to commit. */
  finished: number
  readonly committed: number
}

/** A crash repeats what was finished during this time, and during the commit's round trip. */
export const COMMIT_INTERVAL_MS = 200
const RETRY_PAUSE_MS = 100
/** A member cannot learn its session timeout. By default that is nine intervals. */
const LEASE_INTERVALS = 3
const LEASE_MS_MIN = 1_000

const isWorking = ({ phase }: Claim): boolean => phase === "running" || phase === "stopping"
const isDirty = ({ finished, committed }: Claim): boolean => finished > committed

export class Membership {
  /** No record may begin from this time on, because the session may be about to expire. */
  leaseEndMs: number = Number.NEGATIVE_INFINITY
  readonly #claims = new Map<number, Claim>()
  /** Of the claims, so that the report of one partition costs no pass over all. */
  readonly #counts = { locating: 0, running: 0, stopping: 0, stopped: 0, aborting: 0, dirty: 0 }
  #orders: Array<Order> = []
  #epoch = 0
  #assigned: ReadonlySet<number> = new Set()
  #heartbeatAtMs = Number.NEGATIVE_INFINITY
  #commitAtMs = Number.NEGATIVE_INFINITY
  #resumeAtMs = Number.NEGATIVE_INFINITY
  #isLeaving = false
  /** The kinds of requests take turns, so that a slow or failing one cannot hold back the others. */
  #turn = 0

  /** Whether only commits stand between the member and its last step. */
  get isDrained(): boolean {
    return this.#isLeaving && this.#counts.stopped === this.#claims.size
  }

  takeOrders(): ReadonlyArray<Order> {
    const orders = this.#orders
    this.#orders = []
    return orders
  }

  next(nowMs: number): Step {
    const epoch = this.#epoch
    if (this.#isLeaving && this.#claims.size === 0) return { _tag: "Leave" }
    const { aborting, dirty, stopped, locating } = this.#counts
    if (aborting > 0) return { _tag: "Wait", untilMs: Number.POSITIVE_INFINITY }
    if (nowMs < this.#resumeAtMs) return { _tag: "Wait", untilMs: this.#resumeAtMs }
    const commitAtMs = dirty === 0 ? Number.POSITIVE_INFINITY : stopped > 0 ? nowMs : this.#commitAtMs
    const positionOf = (partition: number): Position => ({ partition, offset: this.#claims.get(partition)!.finished })
    const due: ReadonlyArray<Step | false> = [
      nowMs >= this.#heartbeatAtMs && { _tag: "Heartbeat", epoch, owned: [...this.#claims.keys()] },
      nowMs >= commitAtMs && { _tag: "Commit", epoch, positions: this.#where(isDirty).map(positionOf) },
      locating > 0 && { _tag: "Locate", epoch, partitions: this.#where(({ phase }) => phase === "locating") }
    ]
    for (let left = due.length; left > 0; left--) {
      const step = due[this.#turn]
      this.#turn = (this.#turn + 1) % due.length
      if (step) return step
    }
    return { _tag: "Wait", untilMs: Math.min(this.#heartbeatAtMs, commitAtMs) }
  }

  /** The lease counts from the time at which the heartbeat was sent, because the broker has seen it no earlier. */
  heard(
    { epoch, intervalMs, assigned }: Heard,
    sent: { owned: ReadonlyArray<number>; atMs: number },
    nowMs: number
  ): void {
    assert(epoch > 0, "a member of a group has an epoch")
    this.#epoch = epoch
    this.leaseEndMs = sent.atMs + Math.max(LEASE_MS_MIN, LEASE_INTERVALS * intervalMs)
    const wasReleased = !this.#isLeaving && sent.owned.some((partition) => !this.#claims.has(partition))
    this.#heartbeatAtMs = wasReleased ? nowMs : sent.atMs + Math.max(1, intervalMs)
    if (assigned !== undefined) this.#assigned = new Set(assigned)
    this.#reconcile()
  }

  located(positions: ReadonlyArray<Position>): void {
    for (const { partition, offset } of positions) {
      if (this.#claims.get(partition)?.phase !== "locating") continue
      this.#put(partition, { phase: "running", finished: offset, committed: offset })
      this.#orders.push({ _tag: "Start", partition, offset })
    }
  }

  committed(positions: ReadonlyArray<Position>, nowMs: number): void {
    this.#commitAtMs = nowMs + COMMIT_INTERVAL_MS
    for (const { partition, offset } of positions) {
      const claim = this.#claims.get(partition)
      if (claim === undefined || claim.phase === "aborting") continue
      assert(offset <= claim.finished, "a commit covers only finished records")
      this.#put(partition, { ...claim, committed: offset })
    }
    this.#reconcile()
  }

  /** The request may succeed later. After `isStale`, only a heartbeat can tell the member its epoch. */
  failed(nowMs: number, isStale = false): void {
    this.#resumeAtMs = nowMs + RETRY_PAUSE_MS
    if (isStale) this.#heartbeatAtMs = nowMs
  }

  /** The group no longer counts this member, or will not take its commits. Returns the partitions that lose one. */
  lost(): ReadonlyArray<number> {
    const uncommitted = this.#where(isDirty)
    this.#epoch = 0
    this.#assigned = new Set()
    this.leaseEndMs = Number.NEGATIVE_INFINITY
    this.#heartbeatAtMs = Number.NEGATIVE_INFINITY
    for (const [partition, claim] of this.#claims) {
      if (isWorking(claim)) {
        this.#put(partition, { phase: "aborting", finished: -1, committed: -1 })
        this.#orders.push({ _tag: "Abort", partition })
      } else if (claim.phase !== "aborting") this.#put(partition, undefined)
    }
    return uncommitted
  }

  /** Every record below `offset` is handled. Returns whether a wait for `next` must end. */
  finish(partition: number, offset: number): boolean {
    const claim = this.#claims.get(partition)
    assert(claim !== undefined && claim.phase !== "locating" && claim.phase !== "stopped", "only work finishes records")
    if (claim.phase === "aborting") return false
    assert(offset >= claim.finished, "records are finished in order")
    const wasClean = !isDirty(claim)
    claim.finished = offset
    return wasClean && isDirty(claim) && ++this.#counts.dirty === 1
  }

  /** The work on a partition has ended. If it had no order to, the member leaves, so that another takes over. */
  release(partition: number): void {
    const claim = this.#claims.get(partition)
    assert(claim !== undefined && claim.phase !== "locating" && claim.phase !== "stopped", "work ends once")
    this.#put(partition, { ...claim, phase: "stopped" })
    if (claim.phase === "running") return this.leave()
    this.#giveUpIfDue(partition)
    this.#claimIfDue(partition)
  }

  leave(): void {
    this.#isLeaving = true
    this.#reconcile()
  }

  #where(holds: (claim: Claim) => boolean): Array<number> {
    return [...this.#claims.keys()].filter((partition) => holds(this.#claims.get(partition)!))
  }

  /** Every change of a claim passes here, except that of `finish`. */
  #put(partition: number, claim: Claim | undefined): void {
    this.#count(this.#claims.get(partition), -1)
    this.#count(claim, 1)
    if (claim === undefined) this.#claims.delete(partition)
    else this.#claims.set(partition, claim)
  }

  #count(claim: Claim | undefined, change: number): void {
    if (claim === undefined) return
    this.#counts[claim.phase] += change
    if (isDirty(claim)) this.#counts.dirty += change
  }

  #isWanted(partition: number): boolean {
    return !this.#isLeaving && this.#assigned.has(partition)
  }

  /** A change of the owned partitions is reported at once, because the group waits for it. */
  #reconcile(): void {
    for (const partition of this.#claims.keys()) this.#giveUpIfDue(partition)
    for (const partition of this.#assigned) this.#claimIfDue(partition)
    assert(this.#counts.dirty === this.#where(isDirty).length, "every finished offset is due for a commit")
  }

  #giveUpIfDue(partition: number): void {
    const claim = this.#claims.get(partition)!
    if (claim.phase === "running" && !this.#isWanted(partition)) {
      this.#put(partition, { ...claim, phase: "stopping" })
      this.#orders.push({ _tag: "Stop", partition })
    }
    if (claim.phase === "stopped" ? isDirty(claim) : claim.phase !== "locating" || this.#isWanted(partition)) return
    this.#put(partition, undefined)
    if (!this.#isLeaving) this.#heartbeatAtMs = Number.NEGATIVE_INFINITY
  }

  #claimIfDue(partition: number): void {
    if (!this.#isWanted(partition) || this.#claims.has(partition)) return
    this.#put(partition, { phase: "locating", finished: -1, committed: -1 })
    this.#heartbeatAtMs = Number.NEGATIVE_INFINITY
  }
}
