import { deepStrictEqual } from "node:assert"
import { connectQueue } from "chronik-effect/queue"
import { JobQueue } from "chronik-effect/queue/effect"
import { startBroker } from "chronik-effect/testing"
import { Deferred, Effect, Schema, Stream } from "effect"
import { rejection } from "./required.cjs"

const { brokers, close } = await startBroker()
const queue = await connectQueue({ brokers })
await queue.send("counts", "7")
const outcome = await new Promise((resolve) =>
  queue.work(
    "counts",
    (job) => {
      job.value satisfies number
      job.signal satisfies AbortSignal
      throw rejection
    },
    { group: "promises", parse: Number, onAcknowledged: (_, confirmed) => resolve(confirmed) }
  )
)
deepStrictEqual(outcome, "reject")
await queue.close()

const program = Effect.gen(function* () {
  const counts = (yield* JobQueue).topic("counts", Schema.BigInt)
  yield* counts.send(8n)
  const jobs = yield* counts.stream().pipe(
    Stream.tap((job) => job.accept),
    Stream.take(2),
    Stream.runCollect
  )
  const first = yield* Deferred.make<bigint>()
  yield* counts.work((job) => Deferred.succeed(first, job.value), { group: "effects" })
  deepStrictEqual([...jobs.map((job) => job.value), yield* Deferred.await(first)], [7n, 8n, 7n])
})
await Effect.runPromise(program.pipe(Effect.scoped, Effect.provide(JobQueue.layer({ brokers }))))
await close()
