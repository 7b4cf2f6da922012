import { Effect, Layer } from "effect"
import { expect, test } from "vitest"
import * as Chronik from "../../packages/cli/src/index.ts"
import { startBroker } from "../../packages/cli/src/testing.ts"

// The casts stand for callers that have no type checker.

test.for<[unknown, string]>([
  [{ partition: 3 }, 'startBroker(): there is no option "partition". Did you mean "partitions"?'],
  [{ replicas: 3 }, 'there is no option "replicas". The options are partitions, port,'],
  [{ toString: 3 }, 'there is no option "toString".'],
  [9092, "options must be a plain object, not 9092."],
  [null, "options must be a plain object, not null."],
  [{ port: "9092" }, 'port must be an integer from 0 to 65535, not "9092".'],
  [{ partitions: 0 }, "partitions must be an integer of at least 1, not 0."],
  [{ logLevel: "warm" }, 'not "warm". Did you mean "warn"?'],
  [{ config: new Map() }, "config must be a plain object, not an instance of Map."],
  [
    { config: { "num.partitions": [] } },
    'config["num.partitions"] must be a string, a number or a boolean, not an array.'
  ],
  [{ users: { alice: 1234 } }, 'users["alice"] must be a string.'],
  [{ durability: "durable" }, "Set dataDir, or remove durability."],
  [{ fetchWait: 0 }, 'fetchWait must be "client" or a duration of at least 1 ms, not 0.']
])("startBroker rejects %o", async ([options, message]) => {
  await expect(startBroker(options as never)).rejects.toThrow(message)
})

test("an option that is undefined counts as left out", async () => {
  await using broker = await startBroker({ port: undefined, durability: undefined } as never)
  expect(broker.port).toBeGreaterThan(0)
})

test.for([
  [
    Chronik.layerMemory({ metric: false } as never),
    'layerMemory(): there is no option "metric". Did you mean "metrics"?'
  ],
  [Chronik.layerMemory({ dataDir: "data" } as never), "dataDir does not apply to a broker in memory. Use layer()"],
  [Chronik.layer({} as never), "layer(): dataDir is required."]
] as const)("a layer fails with BrokerNotStarted: $1", async ([layer, message]) => {
  const error = await Effect.runPromise(Effect.flip(Effect.scoped(Layer.build(layer))))
  expect(error).toBeInstanceOf(Chronik.BrokerNotStarted)
  expect(error.message).toContain(message)
})
