/**
 * Real members, with model handlers, against the real coordinator on virtual time. The logs never end. At all times:
 *
 * 1. A record begins only shortly after an accepted heartbeat, and only in a partition that the group holds for the member.
 * 2. No record is skipped, and a committed offset neither falls nor passes a record that is not handled.
 * 3. A record repeats only if its member has crashed, was removed or fenced, or has reported a lost commit.
 */
import assert from "node:assert/strict"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Clock, Duration, Effect, type Exit, type Fiber, Scheduler } from "effect"
import { type ClientError, clientError } from "../../src/connection/ClientError.ts"
import type { KafkaClient } from "../../src/connection/KafkaClient.ts"
import { retrying } from "../../src/connection/Retry.ts"
import { resultOf } from "../../src/connection/Send.ts"
import { Member, type Notice } from "../../src/consume/Member.ts"
import type { Order } from "../../src/consume/Membership.ts"
import { INTERVAL_MS, ModelCoordinator, PARTITIONS, PLACE, type Request } from "./ModelCoordinator.ts"

export const TIMEOUT_MS = 4_000
export const HANDLER_MS_MAX = 5_000
const EVENTS_PER_INSTANT_MAX = 1_000
const TICK_MS = 100
export const [COMMIT, FETCH, HEARTBEAT] = [8, 9, 68]

/** What happens to one request. After a loss, the client waits for its timeout only if the loss is `silent`. */
export interface Fate {
  readonly delayMs: number
  readonly loses?: "request" | "response" | undefined
  readonly isSilent?: boolean
}

/** One membership, from a join until the next. */
interface Life {
  isRemoved: boolean
  mayRepeat: boolean
}

interface Run {
  offset: number
  isStopping: boolean
  /** Ends the run's current wait or handler. */
  cancel: () => void
  isHandling: boolean
}

export interface Instance {
  readonly id: string
  readonly member: Member
  readonly runs: Map<number, Run>
  readonly notices: Array<Notice>
  fiber: Fiber.Fiber<void, ClientError>
  life: Life
  heardAtMs: number
  isLeaving: boolean
  /** Its next handler fails. */
  fails: boolean
  exit?: Exit.Exit<void, ClientError>
}

export class MemberModel {
  nowMs = 1_000_000
  readonly random: Prng
  readonly coordinator = new ModelCoordinator(() => this.nowMs)
  /** The running instances. */
  readonly instances = new Set<Instance>()
  /** For each record, the memberships that have handled it. */
  readonly handled: ReadonlyArray<Array<Array<Life>>> = PARTITIONS.map(() => [])
  readonly counts = { requests: 0, repeats: 0, lost: 0, started: 0 }
  fateOf: (apiKey: number) => Fate = () => ({ delayMs: this.random.between(1, 20) })
  handlerMs = (): number => this.random.between(20, this.random.chance(0.02) ? HANDLER_MS_MAX : 400)
  #events: Array<{ readonly atMs: number; readonly run: () => void }> = []
  #offsets = this.coordinator.offsets
  readonly #scheduler = new Scheduler.MixedScheduler("async", (task) => this.after(0, task))
  readonly #clock = {
    currentTimeMillisUnsafe: () => this.nowMs,
    currentTimeMillis: Effect.sync(() => this.nowMs),
    monotonicTimeNanosUnsafe: () => BigInt(this.nowMs) * 1_000_000n,
    sleep: (duration) =>
      Effect.callback((resume) => Effect.sync(this.after(Duration.toMillis(duration), () => resume(Effect.void))))
  } as Clock.Clock

  constructor(seed: number) {
    this.random = new Prng(seed)
    const tick = (): void => {
      this.change(() => this.coordinator.tick())
      this.after(TICK_MS, tick)
    }
    tick()
  }

  /** Returns a function that cancels the event. */
  after(ms: number, run: () => void): () => void {
    const event = { atMs: this.nowMs + Math.ceil(ms), run }
    this.#events.splice(this.#events.findLastIndex(({ atMs }) => atMs <= event.atMs) + 1, 0, event)
    return () => {
      this.#events = this.#events.filter((other) => other !== event)
    }
  }

  pass(ms: number): void {
    const endMs = this.nowMs + ms
    for (let atOnce = 0; this.#events[0]!.atMs <= endMs;) {
      const { atMs, run } = this.#events.shift()!
      atOnce = atMs === this.nowMs ? atOnce + 1 : 0
      assert(atOnce < EVENTS_PER_INSTANT_MAX, "a member spins")
      this.nowMs = atMs
      run()
    }
    this.nowMs = endMs
  }

  /** Changes the coordinator, and notes whom it has removed. */
  change(run: () => void): void {
    const before = this.coordinator.members
    run()
    const { members } = this.coordinator
    for (const { id, life } of this.instances)
      if (before.includes(id) && !members.includes(id)) life.isRemoved = life.mayRepeat = true
  }

  /** Deletes the group with its offsets, so everything may repeat. */
  wipe(): void {
    this.change(() => this.coordinator.wipe())
    for (const life of this.handled.flat(2)) life.mayRepeat = true
    this.#offsets = this.coordinator.offsets
  }

  start(): Instance {
    const id = `member-${++this.counts.started}`
    const send = (api: { key: number }, request: Request, read: (response: unknown) => unknown) =>
      retrying(TIMEOUT_MS, () => Effect.flatMap(this.#send(instance, api.key, request), (one) => resultOf(read(one))))
    const member = new Member({ timeoutMs: TIMEOUT_MS, send } as unknown as KafkaClient, {
      ...PLACE,
      memberId: id,
      rebalanceTimeoutMs: HANDLER_MS_MAX + TIMEOUT_MS,
      clock: this.#clock,
      onOrders: (orders) => orders.forEach((order) => void this.#obey(instance, order)),
      onNotice: (notice) => {
        instance.notices.push(notice)
        if (notice._tag !== "Lost") return
        this.counts.lost++
        if (instance.isLeaving && notice.uncommitted.length > 0) instance.life.mayRepeat = true
      }
    })
    const life = { isRemoved: false, mayRepeat: false }
    const instance = { id, member, runs: new Map(), notices: [], life } as Partial<Instance> as Instance
    this.instances.add(instance)
    instance.fiber = this.#fork(member.run)
    instance.fiber.addObserver((exit) => {
      instance.exit = exit
      if (!this.instances.delete(instance)) return
      this.after(0, () => {
        assert(exit._tag === "Success", `${id} has ended with ${exit}`)
        assert(instance.isLeaving && instance.runs.size === 0, `${id} has ended too early`)
      })
    })
    return instance
  }

  leave(instance: Instance): void {
    instance.isLeaving = true
    instance.member.leave()
  }

  crash(instance: Instance): void {
    this.instances.delete(instance)
    instance.life.mayRepeat = true
    instance.fiber.interruptUnsafe()
    for (const run of instance.runs.values()) run.cancel()
  }

  #fork<A, E>(effect: Effect.Effect<A, E>): Fiber.Fiber<A, E> {
    return Effect.runFork(Effect.provideService(effect, Clock.Clock, this.#clock), { scheduler: this.#scheduler })
  }

  #send(instance: Instance, apiKey: number, request: Request): Effect.Effect<unknown, ClientError> {
    return Effect.callback((resume) => {
      const { delayMs, loses, isSilent } = this.fateOf(apiKey)
      this.counts.requests++
      if (loses !== undefined)
        this.after(isSilent ? TIMEOUT_MS : 2 * delayMs, () => resume(Effect.fail(clientError("closed", "Lost."))))
      if (loses === "request") return
      this.after(delayMs, () => {
        const response = this.#serve(instance, apiKey, request)
        if (loses === undefined) this.after(delayMs, () => resume(Effect.succeed(response)))
      })
    })
  }

  #serve(instance: Instance, apiKey: number, request: Request): unknown {
    const { coordinator } = this
    if (apiKey === FETCH) return coordinator.fetch(request)
    if (apiKey === COMMIT) {
      const response = coordinator.commit(request)
      const { offsets } = coordinator
      for (const [partition, offset] of offsets.entries()) {
        assert(offset >= this.#offsets[partition]!, `the offset of partition ${partition} has fallen`)
        assert(offset <= this.handled[partition]!.length, `the offset of partition ${partition} skips a record`)
      }
      this.#offsets = offsets
      return response
    }
    const response = coordinator.heartbeat(request)
    if (response.errorCode === ErrorCode.FENCED_MEMBER_EPOCH) instance.life.mayRepeat = true
    if (response.errorCode !== ErrorCode.NONE) return response
    instance.heardAtMs = this.nowMs
    if (request.memberEpoch <= 0 && this.instances.has(instance))
      assert(instance.runs.size === 0, `${instance.id} joins or leaves while it works`)
    if (request.memberEpoch === 0) instance.life = { isRemoved: false, mayRepeat: false }
    return response
  }

  #obey(instance: Instance, order: Order): void {
    const { partition } = order
    const run = instance.runs.get(partition)
    if (order._tag === "Start") {
      assert(run === undefined, `${instance.id} starts partition ${partition} twice`)
      const offset = Math.max(0, order.offset)
      instance.runs.set(partition, { offset, isStopping: false, isHandling: false, cancel: () => {} })
      instance.member.finish(partition, offset)
      this.#continue(instance, partition)
    } else if (run !== undefined) {
      run.isStopping = true
      if (run.isHandling && order._tag === "Stop") return
      run.cancel()
      run.cancel = this.after(this.random.below(300), () => this.#release(instance, partition))
    }
  }

  #release(instance: Instance, partition: number): void {
    instance.runs.delete(partition)
    instance.member.release(partition)
  }

  #continue(instance: Instance, partition: number): void {
    const run = instance.runs.get(partition)!
    run.isHandling = false
    if (run.isStopping) return this.#release(instance, partition)
    if (instance.member.hasLease) return this.#begin(instance, partition, run)
    const waiting = this.#fork(instance.member.awaitLease)
    const cancelWake = waiting.addObserver(() => {
      run.cancel = this.after(0, () => this.#continue(instance, partition))
    })
    run.cancel = () => {
      cancelWake()
      waiting.interruptUnsafe()
    }
  }

  #begin(instance: Instance, partition: number, run: Run): void {
    const { id, life, member } = instance
    const records = this.handled[partition]!
    const place = `${id}: record ${run.offset} of partition ${partition}`
    assert(this.nowMs - instance.heardAtMs < 3 * INTERVAL_MS, `${place} begins without a lease`)
    assert(life.isRemoved || this.coordinator.holds(id, partition), `${place} belongs to another member`)
    assert(run.offset <= records.length, `${place} follows a lost record`)
    run.isHandling = true
    run.cancel = this.after(this.handlerMs(), () => {
      if (instance.fails) {
        instance.isLeaving ||= !run.isStopping
        return this.#release(instance, partition)
      }
      records[run.offset] ??= []
      const lives = records[run.offset]!
      if (lives.push(life) > 1) this.counts.repeats++
      assert(lives.filter(({ mayRepeat }) => !mayRepeat).length <= 1, `${place} repeats`)
      run.isHandling = false
      member.finish(partition, ++run.offset)
      this.#continue(instance, partition)
    })
  }
}
