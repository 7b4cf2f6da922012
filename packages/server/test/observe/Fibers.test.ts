import { Actor, type Behavior } from "@chronik-effect/server/actor/Actor.ts"
import { atMost, supervise, withBackoff } from "@chronik-effect/server/actor/Supervisor.ts"
import { asIdle, FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { expect } from "@effect/vitest"
import { Deferred, Effect, Exit, FiberDiagnostics, Logger, Queue, Scope, Supervisor } from "effect"
import { TestClock } from "effect/testing"
import { monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { type Ambient, it } from "../Ambient.ts"

const quiet = Effect.provide(Logger.layer([]))

/** Gives each test its own registry. */
const withFibers = <A, E>(test: (fibers: FiberRegistry) => Effect.Effect<A, E, Ambient | Scope.Scope>) => {
  const fibers = new FiberRegistry()
  return test(fibers).pipe(Effect.scoped, Effect.provideService(Fibers, fibers), quiet)
}

const states = (fibers: FiberRegistry) =>
  fibers.list({ limit: 10 }).fibers.map(({ name, parent, status, waitsFor }) => [name, parent, status, waitsFor])

it.effect("shows what each fiber waits for, using the fiber's own description if it has one", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const mailbox = yield* Queue.unbounded<number>()
      const event = yield* Deferred.make<void>()
      const waits = { queue: "letters" }
      const reader = Effect.gen(function* () {
        yield* Queue.take(mailbox)
        yield* Deferred.await(event)
        yield* Effect.never
      })
      const options = { name: "reader", part: "post", restart: withBackoff, waits } as const
      yield* supervise({ ...options, mailbox: () => Queue.sizeUnsafe(mailbox) }, reader)
      expect(states(fibers)).toEqual([["reader", null, "waiting", "letters"]])
      yield* Queue.offerAll(mailbox, [1, 2, 3])
      yield* TestClock.adjust("1 millis")
      expect(states(fibers)).toEqual([["reader", null, "waiting", "an event"]])
      expect(fibers.parts()).toEqual([{ part: "post", fibers: 1, mailbox: 2, restarts: 0 }])
    })
  )
)

it.effect("a fiber that is started by another one has it as its parent, and its part", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const child = supervise({ name: "child", restart: withBackoff }, Effect.never)
      yield* supervise(
        { name: "mother", part: "family", restart: withBackoff },
        Effect.scoped(Effect.andThen(child, Effect.never))
      )
      const seen = fibers.list({ limit: 10 }).fibers.map(({ name, parent, part }) => [name, parent, part])
      expect(seen).toEqual([
        ["mother", null, "family"],
        ["child", "mother", "family"]
      ])
    })
  )
)

it.effect("counts restarts and keeps the last cause, even for a fiber that was given up", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const dying = Effect.die(new Error("no more ink"))
      yield* supervise({ name: "writer", part: "desk", restart: atMost(2) }, dying)
      expect(states(fibers)).toEqual([["writer", null, "restarting", null]])
      yield* TestClock.adjust("1 second")
      const { fibers: seen, parts } = fibers.list({ limit: 10 })
      expect(seen).toMatchObject([{ name: "writer", status: "given up", restarts: 2 }])
      expect(seen[0]!.lastFailure!.cause).toContain("no more ink")
      expect(parts).toEqual([{ part: "desk", fibers: 0, mailbox: 0, restarts: 2 }])
      expect([fibers.size, fibers.givenUp]).toEqual([0, 1])
    })
  )
)

it.effect("is bounded: a snapshot has the most relevant fibers and a count of the others", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const scope = yield* Scope.make()
      for (let i = 0; i < 50; i++) {
        const mailbox = () => (i === 37 ? 5 : 0)
        yield* Scope.provide(
          supervise({ name: `partition t-${i}`, restart: withBackoff, mailbox }, Effect.never),
          scope
        )
      }
      const { fibers: seen, leftOut } = fibers.list({ limit: 3 })
      expect([seen.map(({ name }) => name), leftOut]).toEqual([
        ["partition t-37", "partition t-0", "partition t-1"],
        47
      ])
      expect(fibers.list({ limit: 100, search: "T-4" }).fibers).toHaveLength(11)
      yield* Scope.close(scope, Exit.void)
      expect([fibers.size, fibers.list({ limit: 10 }).fibers]).toEqual([0, []])
    })
  )
)

it.effect("a fiber is idle on a queue or in a pause, busy in any other wait, and stuck if that wait lasts", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const options = { restart: withBackoff, waits: { time: "its next round" } }
      yield* supervise({ ...options, name: "reader" }, Queue.take(yield* Queue.unbounded<number>()))
      yield* supervise({ ...options, name: "cleaner" }, Effect.andThen(asIdle(Effect.sleep(10)), Effect.never))
      const after = (seconds: number) =>
        [...fibers.entries].map((entry) => entry.view(monotonicMicros() + seconds * 1e6).activity)
      expect(after(60)).toEqual(["idle", "idle"])
      yield* TestClock.adjust(10)
      expect(after(-60)).toEqual(["idle", "busy"])
      expect(after(60)).toEqual(["idle", "stuck"])
      expect(states(fibers)[0]).toEqual(["cleaner", null, "waiting", "a timer or I/O"])
    })
  )
)

it.effect("among 10,000 actors, the stuck and busy ones come first, and other components keep a place", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const spawn = yield* Actor.spawner
      const partition = (number: number): Behavior<string> => ({
        ...{ name: `partition orders-${number}`, part: "partitions", capacity: 8, wake: "inline", restart: "never" },
        receive: (message) => (message === "postponed" ? Effect.never : undefined),
        reject: () => {},
        onDefect: () => {},
        waitsFor: () => (number === 9_000 ? "node 3 has not acknowledged offset 41" : undefined),
        waitingMicros: () => (number === 9_000 ? 5e6 : undefined)
      })
      const actors = Array.from({ length: 10_000 }, (_, number) => spawn(partition(number)))
      yield* supervise({ name: "flusher", part: "log", restart: withBackoff }, asIdle(Effect.never))
      for (const message of ["handled", "postponed", "behind"]) actors[7_000]!.tell(message)
      expect(fibers.list({ limit: 4 })).toMatchObject({
        fibers: [
          { activity: "stuck", sinceMs: 5_000, waitsFor: "node 3 has not acknowledged offset 41" },
          {
            name: "partition orders-7000",
            mailbox: 2,
            mailboxCapacity: 8,
            oldestMessageMs: expect.any(Number),
            handled: 1
          },
          { name: "partition orders-0", activity: "idle", mailbox: 0, oldestMessageMs: null, busyMs: 0 },
          { name: "flusher", activity: "idle", mailboxCapacity: null }
        ],
        leftOut: 9_997,
        leftOutIdle: 9_997
      })
      expect(fibers.list({ limit: 1, search: "orders" })).toMatchObject({ leftOut: 9_999, leftOutIdle: 9_998 })
    })
  )
)

it.effect("an application that embeds a node can still observe its fibers", () =>
  withFibers((fibers) =>
    Effect.gen(function* () {
      const diagnostics = FiberDiagnostics.makeUnsafe()
      yield* Effect.provideService(
        supervise({ name: "watched", restart: withBackoff }, Effect.never),
        Supervisor.Supervisor,
        diagnostics
      )
      expect(FiberDiagnostics.snapshotUnsafe(diagnostics)).toHaveLength(1)
      expect(states(fibers)).toMatchObject([["watched", null, "waiting", expect.any(String)]])
    })
  )
)
