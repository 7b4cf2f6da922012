import * as Chronik from "chronik-effect"
import { Effect } from "effect"

const program = Effect.gen(function* () {
  const broker = yield* Chronik.Broker
  yield* Effect.log(`Clients connect to ${broker.bootstrap}`)
})

await Effect.runPromise(Effect.provide(program, Chronik.layerMemory({ partitions: 3 })))
