/**
 * One process in a simulated world: from its start to its end, with everything that Node and Effect would give it.
 *
 * Its event loop is Node's as far as programs can rely on it: callbacks run one at a time, what they put off until "after this
 * one" runs before anything else, the next round after what came meanwhile. Nothing runs but in an event of the world's heap, so a
 * seed is a run. A process that is paused does its overdue work when it wakes; one that has died does nothing ever again.
 *
 * `running` is the process whose callback runs now: what the server takes from `io/Runtime` is that one's.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Runtime } from "@chronik-effect/server/io/Runtime.ts"
import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Clock, Context, Duration, Effect, Random, Scheduler, Supervisor } from "effect"
import type { Kernel } from "../kernel/Kernel.ts"
import { NodeClock } from "../kernel/NodeClock.ts"
import type { Timer } from "../World.ts"

/** Between two rounds of a loop that has something to do. */
const ROUND_MS = 0.01
/** The wall clock at the beginning of each world. */
const EPOCH_MS = Date.UTC(2030, 0, 1)
/** What Node's timers cannot do better than. */
const TIMER_MS_MIN = 1

const STACK_LINES = 80
/** Costs many times what a run does: `FIBER_ORIGINS=1` for a seed that leaves fibers behind. */
const ORIGINS = process.env.FIBER_ORIGINS !== undefined

let running: SimProcess | undefined
/** Whose callbacks have run since somebody asked. */
let ran: Array<SimProcess> = []

/** Those whose state may have changed since the last call. */
export const takeRan = (): ReadonlyArray<SimProcess> => {
  const taken = ran
  if (taken.length > 0) ran = []
  return taken
}

/** The product's own lines of this moment's stack. */
const callers = (): string => {
  const before = Error.stackTraceLimit
  Error.stackTraceLimit = STACK_LINES
  const { stack = "" } = new Error("a fiber begins")
  Error.stackTraceLimit = before
  const own = stack.split("\n").flatMap((line) => /\/packages\/([^)]+)/.exec(line)?.[1] ?? [])
  return own.slice(0, 3).join(" < ")
}

const here = (): SimProcess => {
  assert(running !== undefined, "whoever asks for the time, a turn or chance must belong to a process")
  return running
}

/** For `installRuntime`. */
export const simulatedRuntime: Runtime = {
  micros: () => here().nowMicros(),
  afterCallback: (callback) => here().afterCallback(callback),
  nextRound: (callback) => void here().nextRound(callback),
  randomBytes: (length) => here().random.bytes(length),
  hasThreads: false
}

export interface ProcessSettings {
  /** Its column in the history; a machine's number in the network. */
  readonly machine: number
  readonly random: Prng
  /** Its clock's milliseconds in one of the world. */
  readonly clockRate: number
}

export class SimProcess {
  readonly machine: number
  readonly random: Prng
  /** Fibers that have begun and not ended; with the places where they began, if these are kept. */
  readonly fibers = new Map<object, string>()
  /** Timers: a process that has ended in order leaves none. */
  owed = 0
  /** Under way at the disk. Whoever waited for one may have given up; the system ends it all the same. */
  diskCalls = 0
  /** What somebody has set the time of day by. */
  wallOffsetMs = 0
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

  nowMicros(): number {
    return Math.trunc(this.#clock.nowMs() * 1_000)
  }

  /** Runs `action` as a callback of this process; what it put off until after it has run when this returns. */
  call<A>(action: () => A): A {
    assert(this.#alive, "a dead process must not be called")
    const before = running
    running = this
    if (ran.at(-1) !== this) ran.push(this)
    try {
      const result = action()
      // Inside another callback of the same process its end is not this one's.
      if (before !== this) for (let next = this.#after.shift(); next !== undefined; next = this.#after.shift()) next()
      return result
    } finally {
      running = before
    }
  }

  /** Something comes from outside: now, when the process wakes, or never. */
  receive(action: () => void): void {
    if (!this.#alive) return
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

  /** What a callback puts off runs before the next callback of the same round. */
  #separately(callback: () => void): void {
    // It may have ended by one of the callbacks before.
    if (this.#alive) callback()
    for (let next = this.#after.shift(); next !== undefined; next = this.#after.shift()) next()
  }

  timer(delayMs: number, action: () => void): Timer {
    this.owed++
    return this.#clock.after(delayMs, "timer", () => {
      this.owed--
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

  /** What came meanwhile comes now, in order, each in its own event. */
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

  /** What every fiber of this process has: its clock, its chance, its loop, and a count of itself. */
  readonly context: Context.Context<never> = Context.empty().pipe(
    Context.add(Clock.Clock, this.#effectClock()),
    // In the shared one a client that has died would keep its whole world in memory.
    Context.add(Fibers, new FiberRegistry()),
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
    const wallMs = () => EPOCH_MS + this.wallOffsetMs + Math.floor(this.#clock.nowMs())
    const nanos = () => BigInt(Math.round(this.#clock.nowMs() * 1_000)) * 1_000n
    const wallNanos = () => BigInt(EPOCH_MS + this.wallOffsetMs) * 1_000_000n + nanos()
    return {
      currentTimeMillisUnsafe: wallMs,
      currentTimeMillis: Effect.sync(wallMs),
      currentTimeNanosUnsafe: wallNanos,
      currentTimeNanos: Effect.sync(wallNanos),
      monotonicTimeNanosUnsafe: nanos,
      monotonicTimeNanos: Effect.sync(nanos),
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
