/**
 * The state machine that decides how many jobs a worker acquires, and when each of them starts.
 *
 * The shell reports each event, and then carries out what `advance` returns. A job occupies a slot from its start until
 * its outcome is confirmed, unless it is held: it has failed, and waits for its next attempt with its lock, or its leader
 * is silent.
 *
 * A stream may read ahead: it acquires jobs for its free slots before they are pulled. Such a job does not start, and is
 * declined unless its pull follows soon. **Invariant** Only first deliveries wait for a pull, so crashes cannot use up a job.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

/** Half of the locks that a partition has by default. */
export const HELD_JOBS_MAX = 1_000
export const HELD_BYTES_MAX = 64 * 2 ** 20
const REMEMBERED_MAX = 10_000

export interface SchedulerOptions {
  readonly concurrency: number
  /** Whether each job must answer a call of `pulled`. */
  readonly isPulled: boolean
  /** Only for a stream, and only if declining a job costs no attempt. */
  readonly readsAhead: boolean
  readonly deliveryLimit: number
  /** As many jobs as `concurrency` can be held in any case. */
  readonly heldJobsMax: number
  readonly heldBytesMax: number
}

export interface Arrival {
  readonly topic: string
  readonly partition: number
  readonly record: { readonly offset: number }
  readonly deliveryCount: number
}

export interface Work<A> {
  /** How many more jobs to acquire. */
  readonly request: number
  /** While this is true, no fetch may start. */
  readonly isPaused: boolean
  readonly start: ReadonlyArray<A>
  /** The jobs to release without running them. The scheduler has forgotten them. */
  readonly decline: ReadonlyArray<A>
}

const keyOf = ({ topic, partition, record }: Arrival, deliveryCount: number): string =>
  `${topic} ${partition} ${record.offset} ${deliveryCount}`

export class Scheduler<A extends Arrival> {
  readonly #options: SchedulerOptions
  /** Invariant: each job is in exactly one of these four. The maps have the jobs' sizes. */
  #arrived = new Set<A>()
  #running = new Set<A>()
  /** These would be held if there were room. They keep their slots, so a worker whose jobs all fail stops fetching. */
  readonly #blocked = new Map<A, number>()
  readonly #held = new Map<A, number>()
  #heldBytes = 0
  /** The jobs that may still reach the handler, and thereby answer a pull. */
  #unhandled = new Set<A>()
  readonly #isolated = new Set<A>()
  /** The last deliveries that follow a release by this worker, and thus no crash. */
  readonly #expected = new Set<string>()
  #pulls: number
  /** The jobs that were requested and have not arrived. It is negative after a fetch that carried accepts. */
  #requested = 0
  /** How many jobs to acquire beyond the pulls. It doubles with each fetch whose jobs are all pulled in time. */
  #ahead = 0
  /** Whether no job has arrived since the redelivered ones without a pull were declined. */
  #isSifted = true
  #isStalled = false
  #isStopping = false

  constructor(options: SchedulerOptions) {
    this.#options = options
    this.#pulls = options.isPulled ? 0 : Number.POSITIVE_INFINITY
  }

  /** Whether waiting jobs keep others from running. */
  get isBlocked(): boolean {
    return this.#blocked.size > 0
  }

  get #freeSlots(): number {
    return this.#options.concurrency - this.#running.size - this.#blocked.size
  }

  /** The pulls that no job can answer yet. It is negative if jobs wait for their pulls. */
  get #openPulls(): number {
    return this.#pulls - this.#unhandled.size
  }

  /**
   * Returns whether a job has its last delivery, and may have lost the one before by crashing a worker. It pauses
   * fetching, so that another crash takes no last attempts of other jobs with it.
   */
  isIsolated(job: A): boolean {
    return this.#isolated.has(job)
  }

  pulled(): void {
    this.#pulls++
  }

  arrived(job: A): void {
    assert(!this.#arrived.has(job) && !this.#running.has(job), "a delivery must arrive only once")
    if (this.#arrived.size === 0) this.#renewSets()
    this.#requested--
    this.#isSifted = false
    this.#arrived.add(job)
    this.#unhandled.add(job)
    if (job.deliveryCount >= this.#options.deliveryLimit && !this.#expected.delete(keyOf(job, job.deliveryCount)))
      this.#isolated.add(job)
  }

  /** Returns how many requested jobs are no longer wanted after a fetch. Another fetch would delay the next outcomes. */
  withdraw(): number {
    const count = this.#options.readsAhead && this.#openPulls <= 0 ? Math.max(0, this.#requested) : 0
    this.#requested -= count
    return count
  }

  /** The jobs of the last fetch have waited long enough for their pulls. Another worker may be idle. */
  stalled(): void {
    this.#isStalled = true
  }

  /** The handler has got the job. */
  handled(job: A): void {
    assert(this.#running.has(job), "a handler must have a slot")
    assert(this.#unhandled.delete(job), "a delivery must reach the handler only once")
    this.#pulls--
    if (this.#options.readsAhead && this.#ahead < this.#options.concurrency) this.#ahead++
  }

  /** The job has run for so long that the others must not wait for it. */
  isolationExpired(job: A): void {
    this.#isolated.delete(job)
  }

  /** The job has failed, and waits in this worker. */
  waits(job: A, bytes: number): void {
    assert(this.#running.delete(job), "only a running job can begin to wait")
    this.#blocked.set(job, bytes)
    this.#unhandled.delete(job)
    this.#isolated.delete(job)
  }

  /** The job's handler has ended, but a silent leader has not confirmed the outcome. */
  unconfirmed(job: A, bytes: number): void {
    if (this.#running.has(job)) this.waits(job, bytes)
  }

  /** The shell is about to release the job for another attempt. */
  releases(job: A): void {
    if (job.deliveryCount + 1 >= this.#options.deliveryLimit) this.#expected.add(keyOf(job, job.deliveryCount + 1))
    if (this.#expected.size > REMEMBERED_MAX) this.#expected.delete(this.#expected.values().next().value!)
  }

  /** The job's outcome is confirmed, or its lock is lost and its handler has ended. */
  ended(job: A): void {
    this.#heldBytes -= this.#held.get(job) ?? 0
    const wasStarted = this.#running.delete(job) || this.#blocked.delete(job) || this.#held.delete(job)
    assert(wasStarted, "a job must end only once, and after its start")
    assert(this.#held.size > 0 || this.#heldBytes === 0, "only held jobs have held bytes")
    this.#unhandled.delete(job)
    this.#isolated.delete(job)
  }

  stop(): void {
    this.#isStopping = true
  }

  advance(): Work<A> {
    this.#holdBlocked()
    const start: Array<A> = []
    const decline: Array<A> = []
    for (const job of this.#arrived) {
      const hasPull = !this.#options.readsAhead || this.#openPulls + this.#arrived.size > 0
      if (hasPull ? this.#declines(job) : this.#isStopping || this.#isStalled || job.deliveryCount > 1) {
        this.#decline(job)
        decline.push(job)
      } else if (hasPull && this.#freeSlots > 0) {
        this.#running.add(job)
        start.push(job)
      } else if (hasPull || this.#isSifted) break
      else continue
      this.#arrived.delete(job)
    }
    this.#isSifted = true
    this.#isStalled = false
    assert(this.#freeSlots >= 0, "no more jobs may run than the worker has slots")
    const pulls = this.#openPulls
    const wanted = Math.min(this.#freeSlots - this.#arrived.size, pulls > 0 ? pulls + this.#ahead : 0)
    const request = this.#isStopping ? 0 : Math.max(0, wanted - this.#requested)
    this.#requested += request
    return { request, isPaused: this.#isolated.size > 0, start, decline }
  }

  #decline(job: A): void {
    this.#ahead = 0
    this.#unhandled.delete(job)
    // The job returns with the same count, and is then no more suspect than now.
    if (!this.#isolated.delete(job) && job.deliveryCount >= this.#options.deliveryLimit)
      this.#expected.add(keyOf(job, job.deliveryCount))
  }

  /** V8 keeps the deleted entries of an old set until a full collection, and every job passes through these. */
  #renewSets(): void {
    this.#arrived = new Set(this.#arrived)
    this.#running = new Set(this.#running)
    this.#unhandled = new Set(this.#unhandled)
  }

  #holdBlocked(): void {
    const { concurrency, heldJobsMax, heldBytesMax } = this.#options
    for (const [job, bytes] of this.#blocked) {
      const { size } = this.#held
      if (size >= concurrency && (size >= heldJobsMax || this.#heldBytes + bytes > heldBytesMax)) return
      this.#blocked.delete(job)
      this.#held.set(job, bytes)
      this.#heldBytes += bytes
    }
  }

  /**
   * A release uses an attempt, so workers that stop together would pass a job around until it is discarded. They
   * therefore decline only its first delivery, and only if the next one is not its last.
   */
  #declines({ deliveryCount }: A): boolean {
    return this.#isStopping && deliveryCount === 1 && this.#options.deliveryLimit > 2
  }
}
