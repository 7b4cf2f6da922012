import { AdminClient } from "chronik-effect/admin"
import { Effect, Stream } from "effect"

const program = Effect.gen(function* () {
  const admin = yield* AdminClient
  yield* admin.deleteTopic({ topic: "invoices" }).pipe(Effect.catchTag("NotFound", () => Effect.log("No such topic")))
  const records = admin.records({ topic: "orders" })
  return yield* Stream.runCount(records)
})
console.log(await Effect.runPromise(Effect.provide(program, AdminClient.layer())))
