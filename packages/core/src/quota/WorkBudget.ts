/**
 * Decides how long other work, such as a flush or a scrub, rests after each of its steps.
 *
 * **The rule** While producers write, all other work together may take a fifth of the time, which the kinds of work that
 * are running divide by weight. Work that has to keep up with the producers rests only as long as it stays ahead of them.
 *
 * Nothing starves, because every kind has a share and every rest has a limit. Without producers, only a configured rate
 * makes work rest. The caller measures its steps and passes the time in.
 */
import { assert } from "../base/Assert.ts"
import { TokenBucket } from "./TokenBucket.ts"

const SHARE = 1 / 5
/** Producers, and each kind of work, count as running for this long after they were last seen. */
const RUNNING_MS = 50
/** Timers are too coarse to pay for less work than this. */
const BURST_MS = 1
/** Work that has fallen this far behind its speed is no longer gentle. */
const BEHIND_BYTES_MAX = 4 * 1024 * 1024

interface Priority {
  readonly weight: number
  /** The bytes that the work must move for each byte that producers write. */
  readonly speed: number
  /** A step can take any time if the disk stalls or the process is paused. */
  readonly restMsMax: number
  /** The part of each step that takes nothing from others, such as a request's round trip. */
  readonly freeMs?: number
}

const PRIORITIES = {
  "wide-fetch": { weight: 8, speed: 0, restMsMax: 200 },
  "late-read": { weight: 4, speed: 3, restMsMax: 50 },
  flush: { weight: 2, speed: 1.5, restMsMax: 50 },
  cleaning: { weight: 2, speed: 3, restMsMax: 1_000 },
  "disk-scrub": { weight: 1, speed: 0, restMsMax: 1_000 },
  "archive-scrub": { weight: 1, speed: 0, restMsMax: 60_000, freeMs: 100 }
} as const satisfies Record<string, Priority>

export type WorkKind = keyof typeof PRIORITIES

export interface Step {
  readonly bytes: number
  readonly startMs: number
  /** How long the step has held the event loop, the disk or the link. */
  readonly tookMs: number
}

/** All runs of one kind pay from one bucket, whose tokens are milliseconds of work. */
interface Account {
  readonly weight: number
  readonly bucket: TokenBucket
  /** When its last rest ends. */
  paidMs: number
}

export class WorkBudget {
  readonly #accounts = new Map<WorkKind, Account>()
  #producedBytes = 0
  /** When producers were last seen. Infinite while they wait for the disk. */
  #producedMs = Number.NEGATIVE_INFINITY

  get producedBytes(): number {
    return this.#producedBytes
  }

  /** Reports the size of all batches that the node has received so far, and whether one of them waits for the disk. */
  produced(totalBytes: number, nowMs: number, isWaiting: boolean = false): void {
    if (isWaiting) this.#producedMs = Number.POSITIVE_INFINITY
    else if (totalBytes !== this.#producedBytes || this.#producedMs > nowMs) this.#producedMs = nowMs
    this.#producedBytes = totalBytes
  }

  /** Returns whether producers have been running at any time since `sinceMs`. */
  hasProducers(sinceMs: number): boolean {
    return sinceMs < this.#producedMs + RUNNING_MS
  }

  /** Charges a step, and returns the rest that is still needed to pay for it. Debt beyond `restMsMax` is forgiven. */
  charge(
    kind: WorkKind,
    { startMs, tookMs }: Step,
    nowMs: number,
    restMsMax: number = Number.POSITIVE_INFINITY
  ): number {
    assert(tookMs >= 0 && restMsMax >= 0, "neither a step nor a rest may have a negative duration")
    if (!this.hasProducers(startMs)) return 0
    const account = this.#accountOf(kind, startMs)
    const { bucket } = account
    let weights = 0
    for (const other of this.#accounts.values())
      if (other === account || startMs < other.paidMs + RUNNING_MS) weights += other.weight
    const share = (SHARE * account.weight) / weights
    bucket.limit(1_000 * share, BURST_MS, startMs)
    const priority: Priority = PRIORITIES[kind]
    bucket.take(Math.max(0, tookMs - (priority.freeMs ?? 0)), startMs)
    const restMs = Math.min(bucket.throttleMs(nowMs), Math.floor(restMsMax), priority.restMsMax)
    bucket.take(Math.min(0, bucket.tokens(nowMs) + restMs * share), nowMs)
    account.paidMs = nowMs + restMs
    return restMs
  }

  #accountOf(kind: WorkKind, nowMs: number): Account {
    return this.#accounts.getOrInsertComputed(kind, () => ({
      weight: PRIORITIES[kind].weight,
      bucket: new TokenBucket(0, BURST_MS, nowMs),
      paidMs: nowMs
    }))
  }
}

/** One run of work, such as a flush or a pass of the cleaner. It compares its progress with that of the producers. */
export class WorkRun {
  readonly #budget: WorkBudget
  readonly #kind: WorkKind
  readonly #startMs: number
  readonly #startBytes: number
  #doneBytes = 0
  /** The time that the run still owes its configured rate. */
  #owedMs = 0

  constructor(budget: WorkBudget, kind: WorkKind, nowMs: number) {
    this.#budget = budget
    this.#kind = kind
    this.#startMs = nowMs
    this.#startBytes = budget.producedBytes
  }

  get #dueBytes(): number {
    return PRIORITIES[this.#kind].speed * (this.#budget.producedBytes - this.#startBytes)
  }

  /** Returns whether the run should take small steps, which cost more but delay producers less. */
  isGentle(nowMs: number): boolean {
    return this.#budget.hasProducers(nowMs) && this.#dueBytes - this.#doneBytes < BEHIND_BYTES_MAX
  }

  /** Counts a step, and returns how long to rest for the producers' sake. Urgent work, which something waits for, never rests. */
  stepped(step: Step, nowMs: number, isUrgent: boolean): number {
    this.#doneBytes += step.bytes
    const dueBytes = this.#dueBytes
    const aheadMs =
      dueBytes === 0 ? Number.POSITIVE_INFINITY : (this.#doneBytes / dueBytes - 1) * (nowMs - this.#startMs)
    return this.#budget.charge(this.#kind, step, nowMs, isUrgent ? 0 : Math.max(0, aheadMs))
  }

  /** Returns how long to rest after a step to obey a configured rate. `spentMs` counts toward the rest, and less than 1 ms is carried over. */
  limited(bytes: number, bytesPerSecond: number, spentMs: number): number {
    assert(bytesPerSecond > 0, "work with a rate of zero must not run")
    const owedMs = Math.max(0, this.#owedMs + (1_000 * bytes) / bytesPerSecond - spentMs)
    this.#owedMs = owedMs < 1 ? owedMs : 0
    return owedMs < 1 ? 0 : owedMs
  }
}
