/** Effect programs that stop their own workers, or bring their own classes for errors and logins. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "@effect/vitest"
import { Data, Deferred, Effect, Exit, Latch, Schema, Scope } from "effect"
import { afterAll } from "vitest"
import { JobQueue, RejectJob, type Worker } from "../../src/effect.ts"
import { connectOptionsOf } from "../../src/scoped/Options.ts"
import { range } from "./Fixture.ts"

const broker = await startBroker()
afterAll(() => broker.close())
const provided = Effect.provide(JobQueue.layer({ brokers: broker.brokers }))
const topic = (name: string) => JobQueue.useSync((queue) => queue.topic(name, Schema.Number))

it.live("the hooks of two workers can each stop both", () =>
  Effect.gen(function* () {
    const jobs = yield* topic("fatal")
    const workers: Array<Worker> = []
    const failed = [yield* Latch.make(), yield* Latch.make()]
    const ended = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
    const stopAll = Effect.gen(function* () {
      for (const latch of failed) yield* latch.await
      for (const worker of workers) yield* worker.stop()
    })
    for (const index of range(2)) {
      const onError = () => Deferred.into(Effect.andThen(failed[index]!.open, stopAll), ended[index]!)
      workers.push(yield* jobs.work(() => new RejectJob(), { group: `fatal-${index}`, onError }))
    }
    yield* jobs.send(1)
    expect(yield* Effect.forEach(ended, (one) => Effect.exit(Deferred.await(one)))).toEqual([Exit.void, Exit.void])
  }).pipe(Effect.scoped, provided)
)

it.live("a scope waits for the hooks, even if a handler has forked the fiber that closes it", () =>
  Effect.gen(function* () {
    const jobs = yield* topic("shutdown")
    const scope = yield* Scope.make()
    const first = yield* Deferred.make<string>()
    yield* Scope.addFinalizer(scope, Deferred.succeed(first, "scope"))
    const slowly = Effect.promise(async () => {
      for (const _ of range(100)) await broker.produce("elsewhere", { value: "a" })
    })
    const onAcknowledged = () => Effect.andThen(slowly, Deferred.succeed(first, "hook"))
    const worker = jobs.work(() => Effect.forkDetach(Scope.close(scope, Exit.void)), { onAcknowledged })
    yield* Scope.provide(worker, scope)
    yield* jobs.send(1)
    expect(yield* Deferred.await(first)).toBe("hook")
  }).pipe(provided)
)

it.live.each([-5, Number.NaN])("a program's own RetryJob with the delay %s is an ordinary failure", (delayMs) =>
  Effect.gen(function* () {
    class Own extends Data.TaggedError("RetryJob")<{ readonly delayMs: number }> {}
    const jobs = yield* topic(`own${delayMs}`)
    const outcome = yield* Deferred.make<number | string>()
    yield* jobs.work(() => new Own({ delayMs }), {
      retry: { delays: [0] },
      onError: ({ code, message }) => (code === "HANDLER_FAILED" ? Effect.void : Deferred.succeed(outcome, message)),
      onDead: ({ attempt }) => Deferred.succeed(outcome, attempt)
    })
    yield* jobs.send(1)
    expect(yield* Deferred.await(outcome)).toBe(2)
  }).pipe(Effect.scoped, provided)
)

it("a login can inherit its fields", () => {
  const password = { mechanism: "PLAIN", username: "alice", password: "secret" }
  expect(connectOptionsOf({ sasl: Object.create(password) }).sasl?.username).toBe("alice")
  const token = { mechanism: "OAUTHBEARER", token: () => "secret" }
  expect(connectOptionsOf({ sasl: Object.create(token) }).sasl?.mechanism).toBe("OAUTHBEARER")
})
