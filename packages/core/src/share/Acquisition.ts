/**
 * The records that one fetch acquires from one partition, and the rules for how many it may take.
 *
 * A record that crashes its consumer takes the other records of its fetch with it. From half the delivery limit on, each
 * attempt therefore has half as many records, and the last attempt has one, so that only the poison record is exhausted.
 */

import { assert } from "../base/Assert.ts"
import type { ShareGroupSettings } from "../config/ShareGroupSettings.ts"
import { type DeliveredRange, sizeOf } from "./DeliveryState.ts"
import type { FetchOptions } from "./ShareRequest.ts"

type Limits = Pick<FetchOptions, "maxRecords" | "batchSize" | "isRecordLimit">

export class Acquisition {
  readonly memberId: string
  readonly ranges: Array<{ -readonly [Field in keyof DeliveredRange]: number }> = []
  readonly #limits: Limits
  readonly #deliveryCountMax: number
  readonly #isFirst: boolean
  #isAlone = false
  #count = 0
  #isDone = false
  /** The lower limit that applies once the fetch has a record that failed repeatedly. */
  #suspectsMax: number | undefined

  /** `isFirst` is false if the fetch already has records of another partition. */
  constructor(memberId: string, limits: Limits, settings: ShareGroupSettings, isFirst: boolean) {
    this.memberId = memberId
    this.#isFirst = isFirst
    this.#limits = limits
    this.#deliveryCountMax = settings.deliveryCountMax
  }

  get count(): number {
    return this.#count
  }
  /** Whether an offered record was declined. No later record may then be acquired. */
  get isDone(): boolean {
    return this.#isDone
  }
  /** Whether this is a record's last attempt, so that the fetch must take nothing from other partitions. */
  get isAlone(): boolean {
    return this.#isAlone
  }
  /** How many more records justify starting on another batch. */
  get wanted(): number {
    if (this.#isDone) return 0
    return Math.min(this.#limits.maxRecords, this.#suspectsMax ?? Number.POSITIVE_INFINITY) - this.#count
  }

  /** Returns how many of the offered new records to take, if the lock limit leaves `room`. Finishing a batch may take up to `roomMax`. */
  admitNew(offered: number, room: number, roomMax: number): number {
    if (room <= 0 || this.#suspectsMax !== undefined) return this.#admit(offered, 0)
    return this.#admit(offered, this.#limits.isRecordLimit ? room : roomMax)
  }

  /** Returns how many of the offered records to take, which were first delivered in a range of `width` records. */
  admitAgain(offered: number, deliveryCount: number, width: number): number {
    const suspectFrom = Math.max(2, Math.ceil(this.#deliveryCountMax / 2))
    if (deliveryCount >= suspectFrom) {
      const isLast = deliveryCount >= this.#deliveryCountMax - 1
      if (this.#count > 0 && (isLast || this.#suspectsMax === undefined)) return this.#admit(offered, 0)
      if (isLast && !this.#isFirst) return this.#admit(offered, 0)
      this.#isAlone ||= isLast
      this.#suspectsMax ??= isLast ? 1 : Math.max(1, width >> (deliveryCount - suspectFrom + 1))
    }
    return this.#admit(offered, this.#suspectsMax === undefined ? offered : this.#suspectsMax - this.#count)
  }

  #admit(offered: number, allowed: number): number {
    const { isRecordLimit, maxRecords } = this.#limits
    const count = Math.min(offered, allowed, isRecordLimit ? maxRecords - this.#count : offered)
    assert(count >= 0, "a fetch must not be beyond its limits")
    if (count < offered || count === 0) this.#isDone = true
    return count
  }

  /** Adds admitted records. Returns whether they extend the previous range. */
  add({ firstOffset, lastOffset, deliveryCount }: DeliveredRange): boolean {
    this.#count += lastOffset - firstOffset + 1
    const last = this.ranges.at(-1)
    assert((last?.lastOffset ?? -1) < firstOffset, "acquired ranges must be ascending and disjoint")
    assert(!this.#isAlone || this.#count === 1, "a record's last attempt must have no other record")
    const isAdjacent = last?.lastOffset === firstOffset - 1 && last.deliveryCount === deliveryCount
    const joins = isAdjacent && (this.#limits.isRecordLimit || sizeOf(last) < this.#limits.batchSize)
    if (joins) last.lastOffset = lastOffset
    else this.ranges.push({ firstOffset, lastOffset, deliveryCount })
    return joins
  }
}
