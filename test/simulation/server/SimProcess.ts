/**
 * One simulated process from start to exit, with everything that Node and Effect would provide.
 *
 * Its event loop matches Node's guarantees: callbacks run one at a time, work deferred until after a callback runs
 * before anything else, and the next tick runs after the events that arrived meanwhile. Code runs only inside an event
 * of the simulation's heap, so a seed determines the run. A paused process does its overdue work when it resumes, and a
 * dead process never runs again.
 *
 * `running` is the process whose callback is running. `platform/runtime/Runtime` delegates to it.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Clock, Context, Duration, Effect, Random, Scheduler, Supervisor } from "effect"
import { countedSlices } from "../../support/CountedSlices.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import { NodeClock } from "../kernel/NodeClock.ts"
import type { Timer } from "../World.ts"

/** The time between two ticks of a busy event loop. */
const ROUND_MS = 0.01
/** Few, so that even the work of a small cluster is interrupted. */
const STEPS_PER_SLICE = 4
/** The wall clock at the start of each run. */
export const EPOCH_MS = Date.UTC(2030, 0, 1)
/** The resolution of Node's timers. */
const TIMER_MS_MIN = 1

const STACK_LINES = 80
/** Set `FIBER_ORIGINS=1` to debug a seed that leaks fibers. It makes a run many times slower. */
const ORIGINS = process.env.FIBER_ORIGINS !== undefined

let running: SimProcess | undefined
/** The processes whose callbacks have run since the last `takeRan`. */
let ran: Array<SimProcess> = []

/** Returns the processes whose state may have changed since the last call. */
export const takeRan = (): ReadonlyArray<SimProcess> => {
  const taken = ran
  if (taken.length > 0) ran = []
  return taken
}

/** Returns the product's frames of the current stack. */
const callers = (): string => {
  const before = Error.stackTraceLimit
  Error.stackTraceLimit = STACK_LINES
  const { stack = "" } = new Error("a fiber begins")
  Error.stackTraceLimit = before
  const own = stack.split("\n").flatMap((line) => /\/packages\/([^)]+)/.exec(line)?.[1] ?? [])
  return own.slice(0, 3).join(" < ")
}

/** Returns the process whose callback is running. */
export const here = (): SimProcess => {
  assert(running !== undefined, "the clock, the event loop and randomness must be used from a simulated process")
  return running
}

/** For `installRuntime`. */
export const simulatedRuntime: Runtime = {
  micros: () => here().nowMicros(),
  afterCallback: (callback) => here().afterCallback(callback),
  afterNextPoll: (callback) => void here().nextRound(callback),
  afterMillis: (ms, callback) => {
    const process = here()
    let timer: Timer | undefined = process.timer(ms, () => {
      timer = undefined
      callback()
    })
    return () => {
      if (timer !== undefined) process.cancel(timer)
      timer = undefined
    }
  },
  slices: () => here().slices,
  randomBytes: (length) => here().random.bytes(length),
  hasThreads: false
}

export interface ProcessSettings {
  /** The process's column in the trace, and its host number in the network. */
  readonly machine: number
  readonly random: Prng
  /** The milliseconds that its clock advances per simulated millisecond. */
  readonly clockRate: number
}

export class SimProcess {
  readonly machine: number
  readonly random: Prng
  /** The running fibers, with their origins if those are recorded. */
  readonly fibers = new Map<object, string>()
  /** The number of pending timers, which must be 0 after a graceful stop. */
  owed = 0
  /** The number of disk calls in progress. The system completes a call even if its caller has stopped waiting. */
  diskCalls = 0
  /** The system calls on all sockets so far, and the bytes that they have read. */
  readonly sockets = { writes: 0, reads: 0, readBytes: 0 }
  /** The events that have entered the process so far, and how many of them were timers and further loop iterations. */
  readonly events = { all: 0, timers: 0, rounds: 0 }
  /** The amount by which the wall clock has been changed. */
  wallOffsetMs = 0
  /** Time that has passed without running the timers. Only Effect's monotonic clock shows it. */
  leapedMs = 0
  readonly slices = countedSlices(STEPS_PER_SLICE, (callback) => this.nextRound(callback))
  readonly #kernel: Kernel
  readonly #clock: NodeClock
  readonly #after: Array<() => void> = []
  #round: Array<() => void> = []
  #alive = true
  #overdue: Array<() => void> = []

  constructor(kernel: Kernel, { machine, random, clockRate }: ProcessSettings) {
    this.#kernel = kernel
    this.machine = machine
    this.random = random
    this.#clock = new NodeClock(kernel, clockRate, random.fraction() * 1_000_000)
  }

  get alive(): boolean {
    return this.#alive
  }

  get paused(): boolean {
    return this.#clock.paused
  }

  wallMs(): number {
    return EPOCH_MS + this.wallOffsetMs + Math.floor(this.#clock.nowMs())
  }

  nowMicros(): number {
    return Math.trunc(this.#clock.nowMs() * 1_000)
  }

  /** Runs `action` as a callback of this process, followed by the work that it deferred. */
  call<A>(action: () => A): A {
    assert(this.#alive, "a dead process must not be called")
    const before = running
    running = this
    if (ran.at(-1) !== this) ran.push(this)
    try {
      const result = action()
      // In a nested call, the deferred work runs when the outer callback ends.
      if (before !== this) for (let next = this.#after.shift(); next !== undefined; next = this.#after.shift()) next()
      return result
    } finally {
      running = before
    }
  }

  /** Delivers an external event: now, when a paused process resumes, or never if it is dead. */
  receive(action: () => void): void {
    if (!this.#alive) return
    this.events.all++
    if (this.paused) this.#overdue.push(action)
    else this.call(action)
  }

  afterCallback(callback: () => void): void {
    this.#after.push(callback)
  }

  nextRound(callback: () => void): () => void {
    const entry = { callback }
    this.#round.push(() => entry.callback())
    if (this.#round.length === 1) {
      this.#kernel.after(ROUND_MS, "round", () =>
        this.receive(() => {
          this.events.rounds++
          const callbacks = this.#round
          this.#round = []
          for (const one of callbacks) this.#separately(one)
        })
      )
    }
    return () => {
      entry.callback = () => {}
    }
  }

  /** Runs a callback, and then its deferred work, before the next callback of the same tick. */
  #separately(callback: () => void): void {
    // An earlier callback may have ended the process.
    if (this.#alive) callback()
    for (let next = this.#after.shift(); next !== undefined; next = this.#after.shift()) next()
  }

  timer(delayMs: number, action: () => void): Timer {
    this.owed++
    return this.#clock.after(delayMs, "timer", () => {
      this.owed--
      this.events.timers++
      this.receive(action)
    })
  }

  cancel(timer: Timer): void {
    this.owed--
    this.#clock.cancel(timer)
  }

  pause(): void {
    this.#clock.pause()
  }

  /** Resumes the process, and delivers the events that arrived meanwhile in order, each as its own event. */
  resume(): void {
    this.#clock.resume()
    for (const action of this.#overdue.splice(0)) this.#kernel.after(0, "overdue", () => this.receive(action))
  }

  die(): void {
    this.#alive = false
    this.#clock.stop()
    this.#overdue = []
    this.#round = []
    this.#after.length = 0
  }

  /** The context of every fiber in this process: its clock, randomness, scheduler and fiber tracking. */
  readonly context: Context.Context<never> = Context.empty().pipe(
    Context.add(Clock.Clock, this.#effectClock()),
    Context.add(Random.Random, {
      nextIntUnsafe: () =>
        Math.floor(this.random.fraction() * (Number.MAX_SAFE_INTEGER - Number.MIN_SAFE_INTEGER + 1)) +
        Number.MIN_SAFE_INTEGER,
      nextDoubleUnsafe: () => this.random.fraction()
    }),
    Context.add(Scheduler.Scheduler, new Scheduler.MixedScheduler("async", (task) => this.nextRound(task))),
    Context.add(Supervisor.Supervisor, {
      onStart: (fiber) => void this.fibers.set(fiber, ORIGINS ? callers() : ""),
      onEnd: (fiber) => void this.fibers.delete(fiber),
      onBlock: () => {},
      onUnblock: () => {}
    })
  )

  #effectClock(): Clock.Clock {
    const wallMs = () => this.wallMs()
    const nanos = () => BigInt(Math.round(this.#clock.nowMs() * 1_000)) * 1_000n
    const wallNanos = () => BigInt(EPOCH_MS + this.wallOffsetMs) * 1_000_000n + nanos()
    const monotonicNanos = () => nanos() + BigInt(this.leapedMs) * 1_000_000n
    return {
      currentTimeMillisUnsafe: wallMs,
      currentTimeMillis: Effect.sync(wallMs),
      currentTimeNanosUnsafe: wallNanos,
      currentTimeNanos: Effect.sync(wallNanos),
      monotonicTimeNanosUnsafe: monotonicNanos,
      monotonicTimeNanos: Effect.sync(monotonicNanos),
      sleep: (duration) => {
        const delayMs = Duration.toMillis(duration)
        if (delayMs <= 0) return Effect.yieldNow
        if (!Number.isFinite(delayMs)) return Effect.never
        return Effect.callback((resume) => {
          const timer = this.timer(Math.max(TIMER_MS_MIN, delayMs), () => resume(Effect.void))
          return Effect.sync(() => this.cancel(timer))
        })
      }
    }
  }
}
