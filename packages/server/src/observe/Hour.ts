/**
 * The few requests of each minute that are kept for an hour, in fixed memory.
 *
 * A minute keeps the `TOP` requests with the highest scores. Further slots are shared among clients and topics, so that
 * one of them cannot push out all others. If those slots are full, the request that has the most higher ones of its own
 * client and of its own topic has to go. One client with one topic never has more than `TOP` requests.
 *
 * A request that is not kept allocates nothing.
 */
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { MINUTE_MICROS, MINUTES, minuteEndOf } from "./Rows.ts"

const TOP = 8
const SLOTS = 24
const SHARED_PER_MINUTE = 256

/** The shared slots that all of a node's `Hour`s together may still fill in the current minute. */
export class SharedSlots {
  left = 0
  #minute = -1

  renew(minute: number): void {
    if (minute > this.#minute) this.left = SHARED_PER_MINUTE
    this.#minute = Math.max(minute, this.#minute)
  }
}

interface Slot<A> {
  readonly score: number
  readonly clientId: string | null
  readonly topic: string | null
  readonly value: A
}

/** A minute of which some requests are not kept. */
export interface Cut {
  readonly fromMicros: number
  /** No request that is missing had a higher score. */
  readonly scoreMax: number
}

class Minute<A> {
  readonly number: number
  /** Highest score first. */
  readonly slots: Array<Slot<A>> = []
  droppedMax = Number.NEGATIVE_INFINITY
  readonly #sharedMin: number
  readonly #shared: SharedSlots
  /** The shared slot that is given up next, and its number of rivals. */
  #weakest = -1
  #weakestRivals = 0
  /** The last request that got no place. Until the slots change, none of its client and topic with a lower score does. */
  readonly #refused = { score: Number.NEGATIVE_INFINITY, clientId: null as string | null, topic: null as string | null }

  constructor(number: number, sharedMin: number, shared: SharedSlots) {
    this.number = number
    this.#sharedMin = sharedMin
    this.#shared = shared
    shared.renew(number)
  }

  get #slotsMax(): number {
    return this.#shared.left > 0 ? SLOTS : Math.max(TOP, this.slots.length)
  }

  get threshold(): number {
    return this.slots.length < TOP ? Number.NEGATIVE_INFINITY : Math.min(this.slots[TOP - 1]!.score, this.#sharedMin)
  }

  /** Counts the first `place` slots once for the same client, and once for the same topic. Infinity rules a request out. */
  #rivalsOf(place: number, score: number, clientId: string | null, topic: string | null): number {
    if (score <= this.#sharedMin) return Number.POSITIVE_INFINITY
    let rivals = 0
    let own = 0
    for (let i = 0; i < place; i++) {
      const slot = this.slots[i]!
      const same = (slot.clientId === clientId ? 1 : 0) + (slot.topic === topic ? 1 : 0)
      rivals += same
      if (same === 2 && ++own === TOP) return Number.POSITIVE_INFINITY
    }
    return rivals
  }

  /** Returns the place that a request would get, or -1. */
  placeOf(score: number, clientId: string | null, topic: string | null): number {
    const refused = this.#refused
    if (score <= refused.score && clientId === refused.clientId && topic === refused.topic) return -1
    const place = this.#search(score, clientId, topic)
    if (place >= 0) return place
    refused.score = score
    refused.clientId = clientId
    refused.topic = topic
    return -1
  }

  #search(score: number, clientId: string | null, topic: string | null): number {
    let place = this.slots.length
    while (place > 0 && this.slots[place - 1]!.score < score) place--
    if (place < TOP) return place
    const rivals = this.#rivalsOf(place, score, clientId, topic)
    if (this.slots.length < this.#slotsMax) return rivals < Number.POSITIVE_INFINITY ? place : -1
    return rivals < this.#weakestRivals || (rivals === this.#weakestRivals && place <= this.#weakest) ? place : -1
  }

  keep(place: number, slot: Slot<A>): void {
    const slotsMax = this.#slotsMax
    const before = Math.max(TOP, this.slots.length)
    this.slots.splice(place, 0, slot)
    this.#refused.score = Number.NEGATIVE_INFINITY
    this.#findWeakest()
    while (this.slots.length > slotsMax || this.#weakestRivals === Number.POSITIVE_INFINITY) {
      this.drop(this.slots.splice(this.#weakest, 1)[0]!.score)
      this.#findWeakest()
    }
    this.#shared.left -= Math.max(TOP, this.slots.length) - before
  }

  drop(score: number): void {
    if (score > this.droppedMax) this.droppedMax = score
  }

  #findWeakest(): void {
    this.#weakestRivals = 0
    for (let i = TOP; i < this.slots.length; i++) {
      const { score, clientId, topic } = this.slots[i]!
      const rivals = this.#rivalsOf(i, score, clientId, topic)
      if (rivals < this.#weakestRivals) continue
      this.#weakest = i
      this.#weakestRivals = rivals
    }
  }
}

export class Hour<A> {
  readonly #minutes: Array<Minute<A> | undefined> = []
  readonly #read: (sequence: number) => A
  readonly #sharedMin: number
  readonly #shared: SharedSlots
  #current: Minute<A> | undefined
  #until = 0

  /**
   * `read` returns the lasting form of a row. It is called only for rows that are kept. A shared slot needs a score
   * above `sharedMin`.
   */
  constructor(read: (sequence: number) => A, sharedMin: number, shared: SharedSlots = new SharedSlots()) {
    this.#read = read
    this.#shared = shared
    this.#sharedMin = sharedMin
  }

  offer(sequence: number, score: number, clientId: string | null, topic: string | null, nowMicros: number): void {
    const minute = this.#current !== undefined && nowMicros < this.#until ? this.#current : this.#next(nowMicros)
    const client = clientId && shortened(clientId)
    const place = minute.placeOf(score, client, topic)
    if (place < 0) minute.drop(score)
    else minute.keep(place, { score, clientId: client, topic, value: this.#read(sequence) })
  }

  /** In the current minute, a request with at most this score need not be offered. */
  get threshold(): number {
    return this.#current?.threshold ?? Number.NEGATIVE_INFINITY
  }

  #next(nowMicros: number): Minute<A> {
    const minute = new Minute<A>(Math.floor(nowMicros / MINUTE_MICROS), this.#sharedMin, this.#shared)
    this.#minutes[minute.number % MINUTES] = minute
    this.#current = minute
    this.#until = minuteEndOf(nowMicros)
    return minute
  }

  #live(nowMicros: number): ReadonlyArray<Minute<A>> {
    const oldest = Math.floor(nowMicros / MINUTE_MICROS) - MINUTES
    return this.#minutes.filter((minute): minute is Minute<A> => minute !== undefined && minute.number > oldest)
  }

  kept(nowMicros: number): ReadonlyArray<A> {
    return this.#live(nowMicros).flatMap(({ slots }) => slots.map(({ value }) => value))
  }

  cuts(nowMicros: number): ReadonlyArray<Cut> {
    return this.#live(nowMicros)
      .map((minute) => ({
        fromMicros: minute.number * MINUTE_MICROS,
        scoreMax: Math.max(minute.droppedMax, minute.threshold)
      }))
      .filter(({ scoreMax }) => scoreMax > Number.NEGATIVE_INFINITY)
  }
}
