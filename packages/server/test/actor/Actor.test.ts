import { Actor, type Behavior } from "@chronik-effect/server/actor/Actor.ts"
import { atMost, withBackoff } from "@chronik-effect/server/actor/Supervisor.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { describe, expect, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Logger, Scope } from "effect"
import { TestClock } from "effect/testing"
import { afterNextPoll, monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { type Ambient, withAmbient } from "../Ambient.ts"

const nextTick = Effect.callback<void>((resume) => afterNextPoll(() => resume(Effect.void)))

const test = <E>(name: string, body: () => Effect.Effect<void, E, Scope.Scope | Ambient>) =>
  it.effect(name, () => body().pipe(withAmbient, Effect.provide(Logger.layer([]))))

/** A behavior that logs its calls. The input "throw" throws, and "wait" is postponed until the gate opens. */
const recording = (overrides: Partial<Behavior<string, string>> = {}) => {
  const log: Array<string> = []
  const gate = Deferred.makeUnsafe<void>()
  const handle = (input: string) => {
    if (input === "throw") throw new Error("planted")
    log.push(input)
  }
  const behavior: Behavior<string, string> = {
    name: "recorder",
    part: "tests",
    capacity: 3,
    wake: "inline",
    restart: withBackoff,
    receive: (message) => {
      if (message === "wait" && !Deferred.isDoneUnsafe(gate)) return Deferred.await(gate)
      handle(message)
    },
    onSignal: handle,
    reject: (message, reason) => void log.push(`${message} rejected: ${reason}`),
    onDefect: () => void log.push("onDefect"),
    onGiveUp: () => Effect.sync(() => void log.push("onGiveUp")),
    ...overrides
  }
  return { log, gate, behavior }
}

const listed = Effect.map(Fibers, (fibers) => fibers.list({ limit: 10 }).fibers)

describe("delivery", () => {
  for (const wake of ["inline", "now"] as const) {
    test(`${wake}: handles a message in the sender's call`, () =>
      Effect.gen(function* () {
        const sender = yield* Effect.fiber
        const fibers: Array<unknown> = []
        const receive = () => void fibers.push(Fiber.getCurrent())
        const actor = yield* Actor.make(recording({ wake, receive }).behavior)
        actor.tell("a")
        expect(fibers.map((fiber) => fiber === sender)).toEqual([wake === "inline"])
      }))
  }

  for (const wake of ["afterCallback", "afterPoll"] as const) {
    test(`${wake}: handles the waiting messages in rounds`, () =>
      Effect.gen(function* () {
        const { log, behavior } = recording({ wake, roundMax: 2, afterRound: () => void log.push("|") })
        const actor = yield* Actor.make(behavior)
        for (const message of ["a", "b", "c"]) actor.tell(message)
        expect([log, actor.depth, actor.isIdle]).toEqual([[], 3, false])
        yield* nextTick
        expect([log.join(""), actor.depth, actor.handled, actor.isIdle]).toEqual(["ab|c|", 0, 3, true])
        actor.tell("d")
        actor.flush()
        expect(log.join("")).toBe("ab|c|d|")
      }))
  }

  test("tellNow handles the waiting messages in order, and hurries no later one", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({ wake: "afterPoll" })
      const actor = yield* Actor.make(behavior)
      actor.tellNow("a")
      actor.tell("b")
      expect(log.join("")).toBe("a")
      actor.tellNow("c")
      expect(log.join("")).toBe("abc")
      yield* nextTick
      actor.tell("d")
      expect(log.join("")).toBe("abc")
      yield* nextTick
      expect(log.join("")).toBe("abcd")
    }))

  test("a postponed message holds up later messages, but no signal", () =>
    Effect.gen(function* () {
      const { log, gate, behavior } = recording()
      const actor = yield* Actor.make(behavior)
      for (const message of ["a", "wait", "b", "c", "d"]) actor.tell(message)
      yield* nextTick
      actor.signal("signal")
      expect(log).toEqual(["a", "d rejected: full", "signal"])
      expect([actor.depth, actor.oldestMicros()]).toEqual([3, expect.any(Number)])
      yield* Deferred.succeed(gate, undefined)
      yield* nextTick
      expect(log.slice(3)).toEqual(["wait", "b", "c"])
    }))

  test("never starts an input in the middle of another", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({
        receive: (message) => {
          if (message === "outer") {
            actor.tell("message")
            actor.tellNow("urgent")
            actor.signal("signal")
            actor.flush()
          }
          log.push(message)
        }
      })
      const actor: Actor<string, string> = yield* Actor.make(behavior)
      actor.tell("outer")
      actor.tell("later")
      yield* nextTick
      expect(log).toEqual(["outer", "signal", "message", "urgent", "later"])
    }))

  test("retries a postponed message after the signal that ends its wait, and not in the middle of it", () =>
    Effect.gen(function* () {
      const { log, gate, behavior } = recording({
        onSignal: (signal) => {
          Deferred.doneUnsafe(gate, Exit.void)
          log.push(signal)
        }
      })
      const actor = yield* Actor.make(behavior)
      actor.tell("wait")
      yield* nextTick
      actor.signal("open")
      actor.tell("later")
      yield* nextTick
      expect(log).toEqual(["open", "wait", "later"])
    }))

  test("the effect of a round delays the next round, also after an inline message", () =>
    Effect.gen(function* () {
      const { log, gate, behavior } = recording({ afterRound: () => Deferred.await(gate) })
      const actor = yield* Actor.make(behavior)
      actor.tell("a")
      actor.tell("b")
      yield* nextTick
      expect(log).toEqual(["a"])
      yield* Deferred.succeed(gate, undefined)
      expect(log).toEqual(["a", "b"])
    }))

  test("a relayed signal starts when the previous one ended, and any other signal reads the clock", () =>
    Effect.gen(function* () {
      const starts: Array<number> = []
      const ends: Array<number> = []
      const onSignal = (_: string, nowMicros: number) => void starts.push(nowMicros)
      const target = yield* Actor.make(recording({ onSignal }).behavior)
      const signalLater = () => {
        while (monotonicMicros() <= target.lastInputMicros);
        target.signal("signal")
        ends.push(target.lastInputMicros)
      }
      const receive = () => {
        signalLater()
        signalLater()
        return undefined
      }
      const relay = yield* Actor.make(recording({ wake: "now", relaysSignals: true, receive }).behavior)
      relay.tell("a")
      signalLater()
      expect(starts[1]).toBe(ends[0])
      expect(starts[2]).toBeGreaterThan(ends[1]!)
    }))

  test("ask returns the reply", () =>
    Effect.gen(function* () {
      const actor = yield* Actor.make<Deferred.Deferred<number, string>>({
        name: "counter",
        part: "tests",
        capacity: 1,
        wake: "afterCallback",
        restart: "never",
        receive: (reply) => void Deferred.doneUnsafe(reply, Exit.succeed(7)),
        reject: (reply, reason) => void Deferred.doneUnsafe(reply, Exit.fail(reason)),
        onDefect: () => {}
      })
      const ask = actor.ask<number, string>((reply) => reply)
      expect(yield* ask).toBe(7)
      actor.stop()
      expect(yield* Effect.flip(ask)).toBe("stopped")
    }))
})

describe("defects", () => {
  const planted = () => {
    throw new Error("planted")
  }
  const places: Record<string, [Partial<Behavior<string, string>>, (actor: Actor<string, string>) => void]> = {
    "an inline message": [{}, (actor) => actor.tell("throw")],
    "a message on the fiber": [{ wake: "afterCallback" }, (actor) => actor.tell("throw")],
    "a signal": [{}, (actor) => actor.signal("throw")],
    afterRound: [{ afterRound: planted }, (actor) => actor.tell("a")],
    "the effect of a round": [{ afterRound: () => Effect.sync(planted) }, (actor) => actor.tell("a")],
    "the wait of a postponed message": [{ receive: () => Effect.sync(planted) }, (actor) => actor.tell("a")],
    start: [{ start: Effect.sync(planted) }, (actor) => actor.tell("a")]
  }
  for (const [place, [overrides, trigger]] of Object.entries(places)) {
    test(`a defect in ${place} is reported once, and stops an actor that never restarts`, () =>
      Effect.gen(function* () {
        const { log, behavior } = recording({ ...overrides, restart: "never" })
        const actor = (yield* Actor.spawner)(behavior)
        trigger(actor)
        yield* nextTick
        actor.tell("late")
        actor.signal("ignored")
        expect(log.filter((line) => line.startsWith("on"))).toEqual(["onDefect", "onGiveUp"])
        expect(log.at(-1)).toBe("late rejected: stopped")
        expect(yield* listed).toMatchObject([
          { status: "given up", lastFailure: { cause: expect.stringContaining("planted") } }
        ])
      }))
  }

  test("restarts on the schedule with the waiting messages, and gives up when the schedule ends", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({ restart: atMost(1), start: Effect.sync(() => log.push("start")) })
      const actor = yield* Actor.make(behavior)
      actor.tell("throw")
      actor.tell("a")
      expect(log.splice(0)).toEqual(["start", "onDefect", "throw rejected: defect"])
      yield* nextTick
      yield* TestClock.adjust("49 millis")
      expect([log, (yield* listed)[0]?.status]).toEqual([[], "restarting"])
      yield* TestClock.adjust("1 millis")
      expect(log.splice(0)).toEqual(["start", "a"])
      actor.tell("throw")
      actor.tell("b")
      yield* nextTick
      expect(log).toEqual(["onDefect", "throw rejected: defect", "b rejected: stopped", "onGiveUp"])
    }))

  test("an exception in onDefect does not reach the sender, and does not block the actor", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({
        onDefect: () => {
          throw new Error("second defect")
        }
      })
      const actor = yield* Actor.make(behavior)
      actor.tell("throw")
      actor.signal("signal")
      expect(log).toEqual(["throw rejected: defect", "signal"])
      yield* nextTick
      expect(yield* listed).toMatchObject([
        { status: "restarting", lastFailure: { cause: expect.stringMatching(/planted.*second defect/s) } }
      ])
    }))

  test("a defect in a signal ends the wait of a postponed message", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({ restart: atMost(0) })
      const actor = yield* Actor.make(behavior)
      actor.tell("wait")
      yield* nextTick
      actor.signal("throw")
      yield* nextTick
      expect(log).toEqual(["onDefect", "wait rejected: stopped", "onGiveUp"])
    }))
})

describe("stopping", () => {
  test("stop rejects the waiting messages and removes the actor from the registry", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording()
      const spawn = yield* Actor.spawner
      const [used, unused] = [spawn(behavior), spawn(behavior)]
      used.tell("wait")
      used.tell("a")
      yield* nextTick
      expect(yield* listed).toHaveLength(2)
      used.stop()
      unused.stop()
      yield* nextTick
      expect([log, yield* listed]).toEqual([["wait rejected: stopped", "a rejected: stopped"], []])
    }))

  test("closing the scope rejects waiting and later messages", () =>
    Effect.gen(function* () {
      const { log, behavior } = recording({ wake: "afterCallback" })
      const scope = yield* Scope.make()
      const spawn = yield* Scope.provide(Actor.spawner, scope)
      const [used, unused] = [spawn(behavior), spawn(behavior)]
      used.tell("wait")
      yield* Scope.close(scope, Exit.void)
      used.tell("a")
      unused.tell("b")
      yield* nextTick
      expect(log).toEqual(["wait rejected: stopped", "a rejected: stopped", "b rejected: stopped"])
    }))
})
