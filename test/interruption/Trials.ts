/**
 * Interrupts calls at random moments, and finds the fibers, timers and sockets that a program leaves behind. It watches the
 * whole process, so a test file that uses it needs the comment `@isolated`.
 */
import { AsyncLocalStorage, createHook } from "node:async_hooks"
import { setImmediate } from "node:timers/promises"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect, Exit, Fiber, type Scope } from "effect"
import * as fc from "fast-check"
import { expect } from "vitest"

const TRIALS = Number(process.env.TRIALS ?? 4)
/** A moment is a number of turns of the event loop. Most calls end within a few hundred, and retry within a few thousand. */
const TURNS_LOG2_MAX = 12

/** Returns the moments for one case. The first comes before any I/O. `SEED` and `TRIALS` choose others. */
export function momentsOf(name: string, count: number = TRIALS): ReadonlyArray<number> {
  const seed = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) | 0, fc.readConfigureGlobal().seed!)
  const prng = new Prng(seed >>> 0)
  const thousandths = Array.from({ length: count - 1 }, () => prng.below(1_001))
  return [0, ...thousandths.map((one) => Math.floor(2 ** ((TURNS_LOG2_MAX * one) / 1_000)))]
}

/** Starts a call, and interrupts it after `turns`, unless it has ended by then. A defect fails the test. */
export const interruptAfter = Effect.fnUntraced(function* <A, E, R>(turns: number, call: Effect.Effect<A, E, R>) {
  const fiber = yield* Effect.forkChild(call, { startImmediately: true })
  if (turns > 0) {
    yield* Effect.promise(async () => {
      for (let turn = 0; turn < turns && fiber.pollUnsafe() === undefined; turn++) await setImmediate()
    })
  }
  yield* Fiber.interrupt(fiber)
  const exit = yield* Fiber.await(fiber)
  if (Exit.hasDies(exit)) yield* Effect.orDie(exit)
  return { wasInterrupted: Exit.hasInterrupts(exit) }
})

type AnyFiber = Fiber.Fiber<unknown, unknown>

/** What one program has started. */
class Started {
  readonly fibers: Set<AnyFiber> = new Set()
  /** Descriptions of the open timers and sockets, by async id. */
  readonly resources: Map<number, string> = new Map()

  get leftovers(): ReadonlyArray<string> {
    const running = [...this.fibers].filter((fiber) => fiber.pollUnsafe() === undefined)
    return [...running.map(({ id }) => `fiber ${id}`), ...this.resources.values()]
  }
}

const program = new AsyncLocalStorage<Started>()
const owners = new Map<number, Started>()

createHook({
  init: (id, type, _, resource) => {
    const owner = program.getStore()
    if (owner === undefined || !["Timeout", "TCPWRAP", "TCPSERVERWRAP"].includes(type)) return
    owners.set(id, owner)
    owner.resources.set(id, type === "Timeout" ? `timer of ${Object(resource)._idleTimeout} ms` : "socket")
  },
  destroy: (id) => {
    owners.get(id)?.resources.delete(id)
    owners.delete(id)
  }
}).enable()

// The libraries start fibers without the caller's context, so no service of Effect sees all of them.
const fiberPrototype: { evaluate: (this: AnyFiber, effect: unknown) => void } = Object.getPrototypeOf(
  Effect.runFork(Effect.void)
)
const { evaluate } = fiberPrototype
const seen = new WeakSet<AnyFiber>()
fiberPrototype.evaluate = function (effect) {
  if (!seen.has(this)) program.getStore()?.fibers.add(this)
  seen.add(this)
  evaluate.call(this, effect)
}

/** Runs a step of the test itself, such as the start of a broker that outlives the program. */
export const outside = <A>(step: () => Promise<A>): Effect.Effect<A> => Effect.promise(() => program.exit(step))

/** Closing a socket or a timer takes a few turns. These are too few for a leaked timer to fire unnoticed. */
const CLOSING_TURNS = 20

async function leftoversOf(started: Started, counts: (one: string) => boolean): Promise<ReadonlyArray<string>> {
  for (let turn = 0; turn < CLOSING_TURNS && started.leftovers.some(counts); turn++) await setImmediate()
  return started.leftovers.filter(counts)
}

/** The timers of the current program that would run for days, as that of a wait without a timeout does. */
export const endlessTimers: Effect.Effect<ReadonlyArray<string>> = Effect.promise(() =>
  leftoversOf(program.getStore()!, (one) => /timer of \d{9}/.test(one))
)

/** Runs a program in a scope, and checks that nothing that it has started outlives the scope. */
export async function runWithoutLeftovers<A, E>(what: string, effect: Effect.Effect<A, E, Scope.Scope>): Promise<A> {
  const started = new Started()
  const result = await program.run(started, () => Effect.runPromise(Effect.scoped(effect)))
  expect(await leftoversOf(started, () => true), `what outlives ${what}`).toEqual([])
  return result
}

/** Returns the names of an object's members that a test must interrupt: its functions and its effects. */
export const callsOf = (service: object, prefix = ""): ReadonlyArray<string> =>
  Object.entries(service).flatMap(([name, member]) =>
    typeof member === "function" || Effect.isEffect(member) ? `${prefix}${name}` : []
  )
