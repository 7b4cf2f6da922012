/**
 * A seeded model of a share group with several workers, which run the real `Scheduler` and `Fate`. Each step is one
 * event of one job, and any step can be a crash, a pause, a lost lock, a lost response or a deploy instead.
 * Some workers are streams, in which a job can fail the whole pipeline. `streamEndOf` then decides for its open jobs.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import * as Exit from "effect/Exit"
import { streamEndOf } from "../../src/scoped/StreamEnd.ts"
import { type Acknowledge, attemptOf, type Failure, Fate, type FateSettings, type Step } from "../../src/worker/Fate.ts"
import { retryPolicyOf } from "../../src/worker/Retry.ts"
import { type Arrival, Scheduler } from "../../src/worker/Scheduler.ts"

const HELD_JOBS_MAX = 4
const HELD_BYTES_MAX = 6
const FAULTY_STEPS = 1_500
const STEPS_MAX = 100_000

interface Job {
  readonly kind: "healthy" | "flaky" | "failing" | "rejected" | "crashing" | "throwing"
  readonly bytes: number
  readonly delayMs: number | undefined
  /** The attempt of each run. */
  readonly runs: Array<number>
  /** The faults that hit one of its deliveries. */
  faults: number
  stops: number
  successes: number
  letters: number
  discards: number
  reportedDeaths: number
}

/** A job's record, or one of its copies. */
interface Stored {
  readonly job: Job
  readonly offset: number
  readonly attempts: number
  readonly dueMs: number
  notBeforeMs: number
  deliveryCount: number
  releasedBy?: Worker
  holder?: Delivery | undefined
}

interface Delivery extends Arrival {
  readonly record: Stored
  phase: "arrived" | "declined" | "parsing" | "handling" | "succeeded" | Fate
  attempt: number
  notBeforeMs: number
  heldUntilMs?: number
  isWaiting?: boolean
  isPostponed?: boolean
}

interface Worker {
  readonly scheduler: Scheduler<Delivery>
  readonly concurrency: number
  readonly deliveries: Set<Delivery>
  readonly isStream: boolean
  readonly readsAhead: boolean
  state: "running" | "stopping" | "abandoning"
  /** How the scopes of a stream have closed, from the innermost one. */
  exits: ReadonlyArray<Exit.Exit<void>>
  demand: number
  pulls: number
  isPaused: boolean
  frozenUntilMs: number
}

export class WorkerWorld {
  /** The kinds of event that have happened. */
  readonly seen = new Set<string>()
  readonly #random: Prng
  readonly #settings: FateSettings
  /** The broker's delivery limit, which the workers may not know. */
  readonly #limit: number
  readonly #storesRetries: boolean
  readonly #jobs: ReadonlyArray<Job>
  readonly #records = new Set<Stored>()
  readonly #workers: Array<Worker>
  /** Until then, the cluster cannot create the workers' topics. */
  readonly #topicsAtMs: number
  #faultRate: number
  #offset = 0
  #nowMs = 0

  constructor(seed: number) {
    const random = new Prng(seed)
    const areKnown = random.chance(0.7)
    this.#random = random
    this.#limit = random.pick([2, 3, 5, 7])
    this.#storesRetries = random.chance(0.6)
    this.#faultRate = random.pick([0, 0.01, 0.1])
    this.#settings = {
      rules: { areKnown, renew: true, deliveryLimit: areKnown ? this.#limit : 5 },
      policy: retryPolicyOf({ attempts: random.between(1, 8), delaysMs: random.shuffle([0, 100, 250, 1_000]) }),
      deadLetters: {
        topic: random.chance(0.8) ? "dlq" : undefined,
        brokerKeeps: random.chance(0.6),
        brokerKeepsHeaders: random.chance(0.5)
      }
    }
    this.#jobs = Array.from({ length: 16 }, () => ({
      kind: random.chance(0.03)
        ? "crashing"
        : random.pick(["healthy", "flaky", "failing", "rejected", "throwing"] as const),
      bytes: random.between(1, 3),
      delayMs: random.pick([undefined, undefined, 0, 2_000]),
      ...{ runs: [], faults: 0, stops: 0, successes: 0, letters: 0, discards: 0, reportedDeaths: 0 }
    }))
    for (const job of this.#jobs) this.#append(job, 0, 0, 0)
    this.#workers = Array.from({ length: random.between(1, 3) }, () => this.#newWorker())
    this.#topicsAtMs = random.chance(0.3) ? random.below(60_000) : 0
  }

  run(): void {
    for (let step = 0; this.#records.size > 0 || this.#workers.some((one) => one.deliveries.size > 0); step++) {
      assert(step < STEPS_MAX, "every job must end once the faults have stopped")
      if (step === FAULTY_STEPS) this.#faultRate = 0
      this.#nowMs += 10
      const worker = this.#random.pick(this.#workers)
      if (this.#nowMs < worker.frozenUntilMs) continue
      if (this.#random.chance(this.#faultRate)) this.#disturb(worker)
      else if (worker.deliveries.size === 0 || this.#random.chance(0.3)) this.#fetch(worker)
      else this.#progress(worker, this.#random.pick([...worker.deliveries]))
      this.#advance(worker)
    }
    for (const job of this.#jobs) this.#checkEnd(job)
  }

  #append(job: Job, attempts: number, dueMs: number, notBeforeMs: number): void {
    this.#records.add({ job, offset: this.#offset++, attempts, dueMs, notBeforeMs, deliveryCount: 0 })
  }

  #newWorker(): Worker {
    const [concurrency, isPulled] = [this.#random.pick([1, 2, 5]), this.#random.chance(0.3)]
    const readsAhead = isPulled && this.#settings.rules.deliveryLimit > 2 && this.#random.chance(0.6)
    const limits = { ...this.#settings.rules, heldJobsMax: HELD_JOBS_MAX, heldBytesMax: HELD_BYTES_MAX }
    return {
      scheduler: new Scheduler({ concurrency, isPulled, readsAhead, ...limits }),
      readsAhead,
      concurrency,
      deliveries: new Set(),
      isStream: isPulled,
      state: "running",
      exits: [],
      demand: 0,
      pulls: isPulled ? 0 : Number.POSITIVE_INFINITY,
      isPaused: false,
      frozenUntilMs: 0
    }
  }

  #advance(worker: Worker): void {
    const { scheduler, concurrency } = worker
    const { request, isPaused, start, decline } = scheduler.advance()
    worker.demand += request
    worker.isPaused = isPaused
    for (const one of start) one.phase = "parsing"
    for (const one of decline) one.phase = "declined"
    const all = [...worker.deliveries].filter(({ phase }) => phase !== "declined")
    const waiting = all.filter(({ isWaiting }) => isWaiting)
    const used = all.length - waiting.length + worker.demand
    const bytes = waiting.reduce((sum, { record }) => sum + record.job.bytes, 0)
    const ahead = all.filter(({ phase }) => phase === "arrived")
    const mayBeAhead = worker.readsAhead && worker.state === "running"
    assert((mayBeAhead || ahead.length === 0) && used <= concurrency, "every acquired job must have a slot")
    assert(
      ahead.every(({ deliveryCount }) => deliveryCount === 1),
      "only first deliveries may wait for a pull"
    )
    if (ahead.length > 0) this.seen.add("read ahead")
    assert(all.length <= concurrency + Math.max(concurrency, HELD_JOBS_MAX), "a worker's jobs must be bounded")
    assert(isPaused === all.some((one) => scheduler.isIsolated(one)), "exactly the suspect jobs must pause fetching")
    const hasRoom = waiting.length <= concurrency || (waiting.length <= HELD_JOBS_MAX && bytes <= HELD_BYTES_MAX)
    assert(scheduler.isBlocked !== hasRoom, "exactly the waiting jobs above the limits must keep their slots")
    if (!hasRoom) this.seen.add("blocked")
    if (worker.state !== "running") assert(request === 0, "a stopping worker must request no job")
    else if (hasRoom && worker.pulls >= concurrency) assert(used === concurrency, "no slot may stay unused")
  }

  #fetch(worker: Worker): void {
    if (worker.pulls < 2) {
      worker.pulls++
      worker.scheduler.pulled()
    }
    for (const record of worker.isPaused ? [] : this.#records) {
      if (worker.demand === 0) break
      if (record.holder !== undefined || record.dueMs > this.#nowMs) continue
      assert(this.#nowMs >= record.notBeforeMs, "no retry may be early")
      const place = { topic: "jobs", partition: 0, record, deliveryCount: ++record.deliveryCount }
      record.holder = { ...place, phase: "arrived", attempt: 0, notBeforeMs: 0 }
      worker.demand--
      worker.deliveries.add(record.holder)
      worker.scheduler.arrived(record.holder)
    }
    worker.demand -= worker.scheduler.withdraw()
    if (worker.state !== "running" && worker.deliveries.size === 0) this.#replace(worker)
  }

  #disturb(worker: Worker): void {
    const fault = this.#random.pick(["crash", "pause", "lost lock", "slow job", "stopping", "abandoning"] as const)
    this.seen.add(fault)
    if (fault === "crash") return this.#replace(worker)
    if (fault === "stopping" || fault === "abandoning") {
      if (worker.exits.length > 0) return
      worker.state = worker.isStream ? "abandoning" : fault
      if (worker.isStream) worker.exits = [this.#random.pick([Exit.void, Exit.interrupt()])]
      return worker.scheduler.stop()
    }
    if (fault === "pause") worker.frozenUntilMs = this.#nowMs + this.#random.below(2_000)
    for (const delivery of worker.deliveries) {
      if (fault === "slow job") worker.scheduler.isolationExpired(delivery)
      else if (fault === "pause" || this.#random.chance(0.5)) this.#loseLock(delivery)
    }
  }

  #replace(worker: Worker): void {
    for (const delivery of worker.deliveries) this.#loseLock(delivery)
    this.#workers[this.#workers.indexOf(worker)] = this.#newWorker()
  }

  /** The worker may not notice this before its acknowledgement. */
  #loseLock(delivery: Delivery): void {
    delivery.record.job.faults++
    this.#atBroker(delivery, "release")
  }

  #atBroker(delivery: Delivery, type: Acknowledge["type"]): "refused" | "accepted" | "released" | "dead" {
    const { record } = delivery
    if (record.holder !== delivery) return "refused"
    record.holder = undefined
    if (type === "release" && record.deliveryCount < this.#limit) return "released"
    this.#records.delete(record)
    if (type === "accept") return "accepted"
    record.job[this.#settings.deadLetters.brokerKeeps ? "letters" : "discards"]++
    return "dead"
  }

  #progress(worker: Worker, delivery: Delivery): void {
    const { phase, record } = delivery
    if (phase === "arrived") {
      if (this.#random.chance(0.2)) worker.scheduler.stalled()
    } else if (phase === "declined" && worker.readsAhead) {
      this.seen.add("declined for free")
      if (record.holder === delivery) record.deliveryCount--
      this.#atBroker(delivery, "release")
      worker.deliveries.delete(delivery)
    } else if (phase === "declined") {
      assert(delivery.deliveryCount === 1 && this.#settings.rules.deliveryLimit > 2, "stops must not use up a job")
      this.seen.add(phase)
      this.#loseLock(delivery)
      worker.deliveries.delete(delivery)
    } else if (record.holder !== delivery && this.#random.chance(0.3)) this.#end(worker, delivery)
    else if (phase === "parsing") this.#begin(worker, delivery)
    else if (phase === "handling") this.#handle(worker, delivery)
    else if (phase instanceof Fate) this.#perform(worker, delivery, phase)
    else {
      this.#atBroker(delivery, "accept")
      this.#end(worker, delivery)
    }
  }

  #end(worker: Worker, delivery: Delivery): void {
    worker.deliveries.delete(delivery)
    worker.scheduler.ended(delivery)
  }

  #begin(worker: Worker, delivery: Delivery): void {
    const { record, deliveryCount } = delivery
    const counts = { storedAttempts: record.attempts, deliveryCount, isSuspect: worker.scheduler.isIsolated(delivery) }
    const { attempt, isRescued } = attemptOf(this.#settings, counts, this.#storesRetries)
    const mayHaveCrashed = deliveryCount >= this.#settings.rules.deliveryLimit && record.releasedBy !== worker
    if (!this.seen.has("slow job"))
      assert(
        counts.isSuspect === mayHaveCrashed || record.job.faults > 0,
        "a last delivery is suspect unless this worker caused it"
      )
    delivery.attempt = attempt
    if (isRescued) {
      this.seen.add("rescued")
      return this.#fail(delivery, "failed")
    }
    record.job.runs.push(attempt)
    // Its validator fails.
    if (record.job.kind === "failing" && this.#random.chance(0.3)) return this.#fail(delivery, "failed")
    assert(worker.pulls-- > 0, "each handled job must answer a pull")
    worker.scheduler.handled(delivery)
    delivery.phase = "handling"
  }

  #handle(worker: Worker, delivery: Delivery): void {
    const { job } = delivery.record
    if (job.kind === "crashing") return this.#replace(worker)
    if (job.kind === "throwing" && worker.isStream && worker.state === "running") return this.#failStream(worker, job)
    if (worker.state === "abandoning") {
      job.faults++
      job.stops++
      return this.#fail(delivery, "stopped")
    }
    if (job.kind === "rejected") return this.#fail(delivery, "rejected")
    if (job.kind === "failing" || job.kind === "throwing" || (job.kind === "flaky" && delivery.attempt < 3))
      return this.#fail(delivery, "failed")
    job.successes++
    delivery.phase = "succeeded"
  }

  /** The service starts its stream again, as a new worker. This is no orderly stop, so no job counts it as one. */
  #failStream(worker: Worker, culprit: Job): void {
    this.seen.add("failed stream")
    worker.exits = [...(this.#random.chance(0.5) ? [Exit.interrupt()] : []), Exit.die(new Error("bug"))]
    worker.state = "abandoning"
    worker.scheduler.stop()
    const kind = streamEndOf(worker.exits)._tag === "Failed" ? "failed" : "stopped"
    for (const delivery of worker.deliveries) {
      const { job } = delivery.record
      // A stop also cuts the waits of jobs that cannot be stored.
      if (job !== culprit || !this.#storesRetries) job.faults++
      if (delivery.phase === "handling") this.#fail(delivery, kind)
    }
  }

  #fail(delivery: Delivery, kind: Failure["kind"]): void {
    const { attempt, deliveryCount } = delivery
    const { delayMs } = delivery.record.job
    if (kind === "failed" && attempt < this.#settings.policy.attempts)
      delivery.notBeforeMs = this.#nowMs + (delayMs ?? this.#settings.policy.delayAfter(attempt))
    delivery.phase = new Fate(this.#settings, {
      kind,
      attempt,
      deliveryCount,
      delayMs,
      chance: this.#random.fraction()
    })
  }

  #perform(worker: Worker, delivery: Delivery, fate: Fate): void {
    const { step } = fate
    const { job } = delivery.record
    const isStopping = worker.state !== "running"
    this.seen.add(step._tag)
    if (step._tag === "Acknowledge") return this.#acknowledge(worker, delivery, step)
    if (!delivery.isWaiting && (step._tag === "Hold" || step.isPostponed)) {
      delivery.isWaiting = true
      worker.scheduler.waits(delivery, job.bytes)
    }
    if (step._tag === "Hold") {
      delivery.heldUntilMs ??= this.#nowMs + step.delayMs
      if (this.#nowMs >= delivery.heldUntilMs || (isStopping && step.endsAtStop)) fate.completed("done", isStopping)
      return
    }
    if (step._tag === "StoreRetry" && !this.#storesRetries) return fate.completed("refused", isStopping)
    delivery.isPostponed = this.#nowMs < this.#topicsAtMs
    if (delivery.isPostponed) {
      // The job may go without its copy, or run again after a stop.
      if (isStopping || job.faults === 0) job.faults++
      return fate.completed(this.#random.pick(["postponed", "failed"]), isStopping)
    }
    const result = this.#random.chance(2 * this.#faultRate) ? this.#random.pick(["failed", "refused"] as const) : "done"
    if (result !== "done") job.faults++
    if (result === "done" || (result === "failed" && this.#random.chance(0.5))) this.#store(delivery, step)
    fate.completed(result, isStopping)
  }

  #store({ record, attempt, notBeforeMs }: Delivery, step: Step): void {
    if (step._tag !== "StoreRetry") return void record.job.letters++
    assert(attempt > record.attempts, "each copy must have used another attempt")
    this.#append(record.job, attempt, this.#nowMs + step.delayMs, notBeforeMs)
  }

  #acknowledge(worker: Worker, delivery: Delivery, { type, isDead, standsFor }: Acknowledge): void {
    const { record } = delivery
    const { rules, deadLetters } = this.#settings
    if (type === "release") worker.scheduler.releases(delivery)
    if (standsFor === "declined" && record.holder === delivery) {
      this.seen.add("postponed at a stop")
      record.deliveryCount--
    }
    const result = this.#atBroker(delivery, type)
    this.#end(worker, delivery)
    if (result === "refused") return
    record.releasedBy = worker
    if (worker.state === "running") record.notBeforeMs = delivery.notBeforeMs
    if (result === "dead" && worker.state === "running" && rules.areKnown && deadLetters.topic !== undefined)
      assert(deadLetters.brokerKeeps, "a running worker must not discard a job")
    if (result === "dead" && delivery.isPostponed)
      assert(deadLetters.brokerKeeps, "a missing topic must not discard a job")
    const hasDied = result === "dead" || (result === "accepted" && standsFor !== "retried")
    assert(isDead === hasDied || (hasDied && !rules.areKnown), "exactly the deaths must be reported")
    record.job.reportedDeaths += Number(isDead)
  }

  #checkEnd({ kind, runs, faults, stops, successes, letters, discards, reportedDeaths }: Job): void {
    const { rules, policy, deadLetters } = this.#settings
    const ends = successes + letters + discards
    assert(ends >= 1, "no job may vanish")
    assert(ends <= 1 + faults && reportedDeaths <= 1 + faults, "each fault may add only one copy of a job")
    assert(Math.max(...runs) < policy.attempts + (1 + stops) * this.#limit, "attempts must be bounded")
    assert(runs.length <= (1 + faults) * policy.attempts, "repeats must be bounded")
    if (ends > 1) this.seen.add("repeated")
    if (faults > 0) return
    assert(
      runs.every((attempt, index) => attempt === index + 1),
      "without faults, each attempt must run once"
    )
    if (this.#storesRetries && deadLetters.topic !== undefined) assert(discards === 0, "no job may be discarded")
    if ((kind !== "failing" && kind !== "throwing") || !(this.#storesRetries || rules.areKnown)) return
    const expected = this.#storesRetries ? policy.attempts : Math.min(policy.attempts, this.#limit)
    assert(runs.length === expected && reportedDeaths === 1, "a failing job must get all its attempts, and die once")
  }
}
