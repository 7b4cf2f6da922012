/**
 * The timers of consumer group members. A member is removed if any of its timers expires.
 *
 * - **Session**: the member must send heartbeats. Each heartbeat resets the timer, as does a coordinator restart.
 * - **Rebalance**: the member must revoke the partitions that it was asked to revoke.
 * - **Join**, **Sync**: a classic member must rejoin when asked to, and then sync.
 */
import type { DeadlineHandle, DeadlineHeap } from "../../base/DeadlineHeap.ts"

export type TimerKind = "Session" | "Rebalance" | "Join" | "Sync"

export interface MemberTimerEvent {
  readonly kind: TimerKind
  readonly groupId: string
  readonly memberId: string
}

type Timers = Map<TimerKind, DeadlineHandle<MemberTimerEvent>>

export class MemberTimers {
  readonly #heap: DeadlineHeap<MemberTimerEvent>
  /** groupId → memberId → its timers. */
  readonly #groups = new Map<string, Map<string, Timers>>()

  constructor(heap: DeadlineHeap<MemberTimerEvent>) {
    this.#heap = heap
  }

  /** Starts or restarts a timer. */
  start(kind: TimerKind, groupId: string, memberId: string, deadline: number): void {
    const timers = this.#timersOf(groupId, memberId)
    const running = timers.get(kind)
    if (running !== undefined && this.#heap.move(running, deadline)) return
    timers.set(kind, this.#heap.add(deadline, { kind, groupId, memberId }))
  }

  isRunning(kind: TimerKind, groupId: string, memberId: string): boolean {
    return this.#groups.get(groupId)?.get(memberId)?.has(kind) === true
  }

  stop(kind: TimerKind, groupId: string, memberId: string): void {
    const timers = this.#groups.get(groupId)?.get(memberId)
    const running = timers?.get(kind)
    if (timers === undefined || running === undefined) return
    this.#heap.remove(running)
    timers.delete(kind)
    if (timers.size === 0) this.#forget(groupId, memberId)
  }

  stopMember(groupId: string, memberId: string): void {
    for (const running of this.#groups.get(groupId)?.get(memberId)?.values() ?? []) this.#heap.remove(running)
    this.#forget(groupId, memberId)
  }

  stopGroup(groupId: string): void {
    for (const memberId of [...(this.#groups.get(groupId)?.keys() ?? [])]) this.stopMember(groupId, memberId)
  }

  /** Clears a timer whose event the heap has returned as expired. */
  clearExpired({ kind, groupId, memberId }: MemberTimerEvent): void {
    this.stop(kind, groupId, memberId)
  }

  membersWithTimers(groupId: string): Iterable<string> {
    return [...(this.#groups.get(groupId)?.keys() ?? [])]
  }

  #timersOf(groupId: string, memberId: string): Timers {
    const members = this.#groups.getOrInsertComputed(groupId, () => new Map())
    return members.getOrInsertComputed(memberId, () => new Map())
  }

  #forget(groupId: string, memberId: string): void {
    const members = this.#groups.get(groupId)
    if (members?.delete(memberId) && members.size === 0) this.#groups.delete(groupId)
  }
}
