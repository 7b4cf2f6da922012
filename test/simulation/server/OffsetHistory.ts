/**
 * Checks committed offsets and partition ownership: a committed offset never moves backward, and a partition has one
 * owner.
 *
 * A commit without a response may take effect at any later time, so its value stays allowed forever.
 */
import { Violation } from "../check/Checker.ts"

class Committed {
  acknowledged = -1
  highest = -1
  /** The number of attempts without a response, by offset. */
  readonly pending = new Map<number, number>()
}

interface Owner {
  readonly member: string
  /** The simulation time until which the coordinator is sure to consider the member alive. */
  readonly untilMs: number
}

export class OffsetHistory {
  readonly #committed = new Map<string, Committed>()
  readonly #owners = new Map<string, Owner>()
  acknowledged = 0

  #of(key: string): Committed {
    let found = this.#committed.get(key)
    if (found === undefined) {
      found = new Committed()
      this.#committed.set(key, found)
    }
    return found
  }

  /** `key` names the group and the partition. */
  committing(key: string, offset: number): void {
    const committed = this.#of(key)
    committed.pending.set(offset, (committed.pending.get(offset) ?? 0) + 1)
    committed.highest = Math.max(committed.highest, offset)
  }

  /** Records the response to one attempt. Other attempts with the same offset may still arrive. */
  committed(key: string, offset: number): void {
    const committed = this.#of(key)
    // Not the highest offset, because a late attempt may have made the owner start further back.
    committed.acknowledged = offset
    const others = committed.pending.get(offset)! - 1
    if (others > 0) committed.pending.set(offset, others)
    else committed.pending.delete(offset)
    this.acknowledged++
  }

  /** Returns the lowest offset that a fetch starting now may return. */
  floor(key: string): number {
    return this.#of(key).acknowledged
  }

  found(key: string, offset: number, floor: number): void {
    const { highest, pending } = this.#of(key)
    if (offset > highest) {
      throw new Violation(
        "offset-foreign",
        `${key} has committed offset ${offset}, but no member committed more than ${highest}`
      )
    }
    if (offset >= floor || pending.has(offset)) return
    throw new Violation("offset-back", `${key} has committed offset ${offset}, but ${floor} was acknowledged earlier`)
  }

  /** Records that the coordinator assigned the partition to a member, whose session lasts at least until `untilMs`. */
  owns(key: string, member: string, nowMs: number, untilMs: number): void {
    const owner = this.#owners.get(key)
    if (owner !== undefined && owner.member !== member && owner.untilMs > nowMs) {
      throw new Violation("two-owners", `${key} is assigned to ${member}, but ${owner.member} has not released it`)
    }
    this.#owners.set(key, { member, untilMs })
  }

  /** Records that a member releases a partition. Call it before notifying the coordinator. */
  givesUp(key: string, member: string): void {
    if (this.#owners.get(key)?.member === member) this.#owners.delete(key)
  }
}
