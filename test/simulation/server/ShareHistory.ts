/**
 * Checks what the members of one share group observe: finished records stay finished, a lock has one holder, delivery
 * counts grow up to their limit, and every record ends accepted or in the dead-letter topic.
 *
 * An acknowledgement without a response may or may not have taken effect. A leader also confirms, and ignores, any
 * acknowledgement below the start offset. A second confirmation is therefore legal only if all earlier records are finished.
 */
import { Violation } from "../check/Checker.ts"

export type Verdict = "accept" | "release" | "reject" | "renew"

/** One request and its response. */
export interface Exchange {
  readonly session: string
  readonly sentMs: number
  readonly receivedMs: number
  /** Names the period in which the node kept its locks, or is undefined if a new one began during the exchange. */
  readonly term: string | undefined
}

export interface Delivery {
  readonly place: string
  readonly offset: number
  readonly id: string
  readonly count: number
}

export interface Lock extends Delivery, Exchange {
  /** The lock cannot expire before this time. */
  untilMs: number
  /** Whether the holder has sent anything but a renewal. */
  isGivenUp: boolean
}

export type Verdicts = ReadonlyMap<Lock, Verdict>

class Fate {
  readonly locks: Array<Lock> = []
  /** The number of acknowledgements that may have taken effect. */
  readonly sent: Record<Verdict, number> = { accept: 0, release: 0, reject: 0, renew: 0 }
  readonly releases: Array<{ readonly count: number; readonly atMs: number }> = []
  finishedMs = Number.POSITIVE_INFINITY
  /** Whether an acceptance was confirmed while its lock was certainly live. */
  isAccepted = false
  isDead = false
}

const nameOf = ({ place, offset }: Delivery): string => `${place}@${offset}`

const isLive = (lock: Lock, { term, receivedMs }: Exchange): boolean =>
  term !== undefined && term === lock.term && receivedMs < lock.untilMs

export class ShareHistory {
  readonly #lockMs: number
  readonly #countMax: number
  readonly #places = new Map<string, Map<number, Fate>>()
  readonly #confirmedTwice: Array<{ readonly lock: Lock; readonly atMs: number }> = []
  /** By session: a lock that was delivered again. That is legal only if the leader had closed the session. */
  readonly #contested = new Map<string, { readonly lock: Lock; readonly by: Exchange }>()

  /** `lockMs` is the shortest time that a lock lasts, despite clock drift. */
  constructor(lockMs: number, countMax: number) {
    this.#lockMs = lockMs
    this.#countMax = countMax
  }

  #fateOf({ place, offset }: Pick<Delivery, "place" | "offset">): Fate {
    if (!this.#places.has(place)) this.#places.set(place, new Map())
    const fates = this.#places.get(place)!
    if (!fates.has(offset)) fates.set(offset, new Fate())
    return fates.get(offset)!
  }

  delivered(delivery: Delivery, exchange: Exchange): Lock {
    const { place, offset, count } = delivery
    const { session, sentMs, term } = exchange
    const fate = this.#fateOf(delivery)
    const broken = (rule: string, but: string): Violation =>
      new Violation(rule, `${session} gets delivery ${count} of ${nameOf(delivery)}, but ${but}`)
    if (fate.finishedMs <= sentMs) throw broken("share-redelivered", `it was finished at ${fate.finishedMs} ms`)
    if (count < 1 || count > this.#countMax) throw broken("share-limit", `the limit is ${this.#countMax}`)
    const release = fate.releases.find((one) => one.atMs <= sentMs && one.count >= count)
    if (release !== undefined) throw broken("share-count", `delivery ${release.count} was released`)
    for (const { lock, atMs } of this.#confirmedTwice) {
      if (lock.place === place && lock.offset > offset && atMs <= sentMs)
        throw broken("share-finished-twice", `two final acknowledgements of ${nameOf(lock)} were confirmed`)
    }
    for (const lock of fate.locks) {
      if (term !== undefined && lock.term === term && lock.count === count)
        throw broken("share-two-locks", `${lock.session} got the same delivery`)
      if (lock.count < count && !lock.isGivenUp && isLive(lock, exchange))
        this.#contested.set(lock.session, { lock, by: exchange })
    }
    const lock = { ...delivery, ...exchange, untilMs: sentMs + this.#lockMs, isGivenUp: false }
    fate.locks.push(lock)
    return lock
  }

  /** Records that the leader still had the session when the request arrived. */
  sessionContinued({ session, sentMs }: Exchange): void {
    const contested = this.#contested.get(session)
    if (contested === undefined || sentMs < contested.by.receivedMs) return
    const { lock, by } = contested
    throw new Violation("share-two-locks", `${by.session} got ${nameOf(lock)} while ${session} held its lock`)
  }

  acknowledging(verdicts: Verdicts): void {
    for (const [lock, verdict] of verdicts) {
      this.#fateOf(lock).sent[verdict]++
      lock.isGivenUp ||= verdict !== "renew"
    }
  }

  confirmed(verdicts: Verdicts, exchange: Exchange): void {
    const atMs = exchange.receivedMs
    for (const [lock, verdict] of verdicts) {
      const fate = this.#fateOf(lock)
      if (verdict === "renew" && isLive(lock, exchange)) lock.untilMs = exchange.sentMs + this.#lockMs
      if (verdict === "release") fate.releases.push({ count: lock.count, atMs })
      if (verdict === "renew" || verdict === "release") continue
      if (fate.finishedMs <= atMs) this.#confirmedTwice.push({ lock, atMs })
      else fate.finishedMs = atMs
      fate.isAccepted ||= verdict === "accept" && isLive(lock, exchange)
    }
  }

  /** Records that the leader denied that the member holds these records of one partition. */
  denied(verdicts: Verdicts, exchange: Exchange): void {
    for (const [lock, verdict] of verdicts) this.#fateOf(lock).sent[verdict]--
    const locks = [...verdicts.keys()]
    if (locks.every((lock) => isLive(lock, exchange)))
      throw new Violation("share-lock-lost", `${exchange.session} lost a live lock among ${locks.map(nameOf)}`)
  }

  /** Records a dead letter. Its id is empty if the original was deleted before it could be copied. */
  deadLettered(letter: Delivery, nowMs: number): void {
    const fate = this.#fateOf(letter)
    const broken = (but: string): Violation =>
      new Violation(
        "share-dead-letter",
        `${nameOf(letter)} is a dead letter after delivery ${letter.count}, but ${but}`
      )
    if (fate.isAccepted) throw broken("it was accepted")
    if (fate.sent.reject === 0 && letter.count !== this.#countMax) throw broken("no member rejected it")
    if (letter.id !== "" && fate.locks.some(({ id }) => id !== letter.id)) throw broken(`it is not ${letter.id}`)
    fate.isDead = true
    fate.finishedMs = Math.min(fate.finishedMs, nowMs)
  }

  /**
   * Checks the deliveries against a partition's committed records from `start` on. Returns the offsets that are neither
   * accepted nor dead letters.
   */
  unfinished(place: string, start: number, ids: ReadonlyMap<number, string>): ReadonlyArray<number> {
    for (const [offset, { locks }] of this.#places.get(place) ?? []) {
      const foreign = offset < start ? undefined : locks.find(({ id }) => id !== ids.get(offset))
      if (foreign !== undefined)
        throw new Violation(
          "share-uncommitted",
          `${foreign.id} was delivered as ${nameOf(foreign)}, but is not committed there`
        )
    }
    return [...ids.keys()].filter((offset) => {
      const { sent, isDead } = this.#fateOf({ place, offset })
      return sent.accept === 0 && !isDead
    })
  }
}
