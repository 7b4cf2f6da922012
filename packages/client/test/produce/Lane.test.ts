/** A lane against a model of Kafka's sequence check, with lost responses, late requests, refusals and leader changes. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Batches from "@chronik-effect/core/record/RecordBatch.ts"
import { expect, it } from "vitest"
import { brokerError, ClientError, clientError } from "../../src/connection/ClientError.ts"
import { BATCHES_MAX, type Batch, Lane, type LaneRules, type Outcome } from "../../src/produce/Lane.ts"
import type { Pending } from "../../src/produce/Pending.ts"
import { WITHDRAWN } from "../../src/produce/Withdrawals.ts"

const SEEDS = 1_500
const RULES: LaneRules = {
  isIdempotent: true,
  batchBytesMax: () => 4,
  codec: Batches.Codec.NONE,
  compress: (_, bytes) => bytes,
  splits: ["too large", "invalid"]
}
const CLOSED = clientError("closed", "The connection has closed.")
const refusal = (code: number): ClientError => brokerError(code, "Producing")

interface Job extends Pending {
  readonly id: number
  readonly isInvalid: boolean
  isWithdrawn: boolean
  result?: number | { readonly error: ClientError; readonly mayBeStored: boolean }
}

class Partition {
  readonly log: Array<Job> = []
  readonly #producers = new Map<number, Array<{ first: number; count: number; offset: number }>>()

  append({ bytes, records }: Batch): number | ClientError {
    const jobs = records as ReadonlyArray<Job>
    if (jobs.some(({ isInvalid }) => isInvalid)) return refusal(ErrorCode.INVALID_RECORD)
    const [first, count] = [Batches.baseSequence(bytes, 0), Batches.recordsCount(bytes, 0)]
    const known = this.#producers.getOrInsert(Batches.producerId(bytes, 0), [])
    const repeated = known.slice(-5).find((one) => one.first === first && one.count === count)
    if (repeated !== undefined) return repeated.offset
    const last = known.at(-1)
    if (last !== undefined && last.first + last.count !== first) return refusal(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    known.push({ first, count, offset: this.log.length })
    return this.log.push(...jobs) - count
  }

  /** Apache Kafka's snapshot has only the last batch of each producer. */
  restart(): void {
    for (const known of this.#producers.values()) known.splice(0, known.length - 1)
  }
}

class World {
  readonly partition = new Partition()
  readonly jobs: Array<Job> = []
  readonly lane = new Lane("t", 0, RULES, (outcome) => this.#take(outcome))
  /** The requests of the connection, with the results of those that the broker has read. */
  readonly wire: Array<{ readonly batch: Batch; result?: number | ClientError }> = []
  /** Requests of closed connections, which the broker may still read. */
  readonly late: Array<Batch> = []
  readonly moment = { nowMs: 0, timestamp: 0, timeoutMs: 400 }
  /** For each failure of the lane, the records that had no result before it. */
  readonly waitingAtFailure: Array<Job> = []
  inFlightMax = 0
  #producerId = 0
  #state: number

  constructor(seed: number) {
    this.#state = seed
  }

  below(count: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#state / 2 ** 32) * count)
  }

  #take(outcome: Outcome): void {
    if (outcome._tag === "Broken") this.waitingAtFailure.push(...this.jobs.filter(({ result }) => result === undefined))
    for (const [at, job] of (outcome.records as ReadonlyArray<Job>).entries()) {
      if (job.result !== undefined) throw new Error(`Record ${job.id} has two results.`)
      if (outcome._tag === "Stored") job.result = outcome.appended.baseOffset + at
      else if (outcome._tag === "Failed") job.result = outcome
    }
  }

  add(): void {
    const job = { id: this.jobs.length, isInvalid: this.below(60) === 0, isWithdrawn: false }
    this.jobs.push({ ...job, record: { value: null }, key: null, bytes: 1, settle: () => {} })
    this.lane.add(this.jobs.at(-1)!)
  }

  send(): void {
    const { lane } = this
    if (!lane.tidy()) return
    if (lane.needsIdentity) lane.adopt({ producerId: ++this.#producerId, producerEpoch: 0 })
    while (lane.canSend(this.moment.nowMs)) this.wire.push({ batch: lane.next(this.moment) })
    this.inFlightMax = Math.max(this.inFlightMax, lane.inFlight)
  }

  /** With `code`, the broker returns that error, before or after it has tried to append. */
  read(code?: number, appends = code === undefined): void {
    const request = this.wire.find(({ result }) => result === undefined)
    if (request === undefined) return
    const result = appends ? this.partition.append(request.batch) : 0
    request.result = code === undefined ? result : refusal(code)
  }

  respond(): void {
    if (this.wire[0]?.result === undefined) return
    const { batch, result } = this.wire.shift()!
    if (result instanceof ClientError) this.lane.failed(batch, result, this.moment)
    else this.lane.stored(batch, { partition: 0, baseOffset: result!, logAppendTimeMs: -1 }, this.moment)
  }

  disconnect(): void {
    for (const { batch, result } of this.wire.splice(0)) {
      if (result === undefined) this.late.push(batch)
      this.lane.failed(batch, CLOSED, this.moment)
    }
  }

  fault(): void {
    const kind = this.below(8)
    if (kind === 0) this.disconnect()
    else if (kind === 1) this.read(ErrorCode.NOT_ENOUGH_REPLICAS)
    else if (kind === 2) this.read(ErrorCode.NOT_LEADER_OR_FOLLOWER, this.below(2) === 0)
    else if (kind === 3) this.read(ErrorCode.REQUEST_TIMED_OUT, true)
    else if (kind === 4 && this.below(4) === 0) this.read(ErrorCode.UNKNOWN_SERVER_ERROR, this.below(2) === 0)
    else if (kind === 5 && this.late.length > 0) this.partition.append(this.late.shift()!)
    else if (kind === 6) for (const job of this.jobs.slice(-1 - this.below(30)).slice(0, 6)) job.isWithdrawn = true
    else if (kind === 7 && this.lane.inFlight === 0 && this.lane.tidy())
      this.lane.blocked(refusal(ErrorCode.LEADER_NOT_AVAILABLE), this.moment.nowMs, this.moment)
  }

  run(): void {
    const steps = [
      () => Array.from({ length: this.below(8) }, () => this.add()),
      () => this.send(),
      () => this.read(),
      () => this.respond(),
      () => this.lane.resume()
    ]
    const faultOneIn = 3 + this.below(20)
    for (let step = 0; step < 300; step++, this.moment.nowMs += this.below(5))
      if (this.below(faultOneIn) === 0) this.fault()
      else steps[this.below(steps.length)]!()
    for (let step = 0; step < 2_000 && this.lane.tidy(); step++) for (const healthy of steps.slice(1)) healthy()
  }

  get problems(): Array<string> {
    const { log } = this.partition
    const acknowledged = log.filter(({ result }) => typeof result === "number")
    const checks: Record<string, boolean> = {
      "every record has a result": this.jobs.every(({ result }) => result !== undefined),
      "no record is stored twice": new Set(log).size === log.length,
      "an acknowledged record is at its offset": this.jobs.every(
        (job) => typeof job.result !== "number" || log[job.result] === job
      ),
      "acknowledged records are in order": acknowledged.every(({ id }, at) => id > (acknowledged[at - 1]?.id ?? -1)),
      "a failure says if its record may be stored": log.every(
        ({ result }) => typeof result !== "object" || result.mayBeStored
      ),
      "a failed lane fails all that wait": this.waitingAtFailure.every(({ result }) => typeof result === "object"),
      "a wanted record fails only with its lane or for its content": this.jobs.every(
        (job) =>
          typeof job.result !== "object" || job.isWithdrawn || job.isInvalid || this.waitingAtFailure.includes(job)
      ),
      "only a withdrawn record is reported so": this.jobs.every(
        ({ result, isWithdrawn }) => typeof result !== "object" || result.error !== WITHDRAWN || isWithdrawn
      )
    }
    return Object.keys(checks).filter((name) => !checks[name])
  }
}

it("stores each acknowledged record once and in order, whatever happens to its requests", () => {
  const seen = { inFlightMax: 0, stored: 0, failedLanes: 0 }
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed)
    world.run()
    expect(world.problems, `seed ${seed}`).toEqual([])
    seen.inFlightMax = Math.max(seen.inFlightMax, world.inFlightMax)
    seen.stored += world.partition.log.length
    seen.failedLanes += Math.min(1, world.waitingAtFailure.length)
  }
  expect(seen.inFlightMax).toBe(BATCHES_MAX)
  expect(seen.stored).toBeGreaterThan(50 * SEEDS)
  expect(seen.failedLanes).toBeGreaterThan(SEEDS / 20)
})

it("has one batch in flight until the broker knows the producer, and again when it may have forgotten it", () => {
  const world = new World(1)
  const burst = (): number => {
    for (let count = 0; count < 40; count++)
      world.lane.add({ record: {}, key: null, bytes: 1, isWithdrawn: false, settle: () => {} })
    world.send()
    const { inFlight } = world.lane
    while (world.wire.length > 0) for (const step of [world.read, world.respond]) step.call(world)
    return inFlight
  }
  expect([burst(), burst()]).toEqual([1, 5])
  world.moment.nowMs += 60_000
  expect([burst(), burst()]).toEqual([1, 5])
})

it.each([
  [1, "acknowledged"],
  [3, "may be stored"]
])("does not store %i unacknowledged batches again after a restart of Apache Kafka", (count, fate) => {
  const world = new World(1)
  const { jobs, lane, partition } = world
  const sendOne = (): void => {
    const job = { id: jobs.length, isInvalid: false, isWithdrawn: false }
    jobs.push({ ...job, record: { value: null }, key: null, bytes: 1, settle: () => {} })
    lane.add(jobs.at(-1)!)
    world.send()
    world.read()
  }
  sendOne()
  world.respond()
  for (let sent = 0; sent < count; sent++) sendOne()
  world.disconnect()
  partition.restart()
  lane.resume()
  while (lane.tidy()) for (const step of [world.send, world.read, world.respond]) step.call(world)
  expect(partition.log.map(({ id }) => id)).toEqual([...jobs.keys()])
  expect(
    jobs
      .slice(1)
      .map(({ result }) => (typeof result === "number" ? "acknowledged" : result!.mayBeStored && "may be stored"))
  ).toEqual(Array(count).fill(fate))
})
