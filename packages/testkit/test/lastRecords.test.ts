/** Reads the last records of a log with a wide gap. */
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { importBatches } from "@chronik-effect/transfer/import/Importer.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { batchOf, range } from "../../../test/endurance/OldLogs.ts"
import { startBroker } from "../src/index.ts"

it.each([1, 2_000])("finds the last records across billions of offsets, with values of %i bytes", async (bytes) => {
  await using broker = await startBroker({ topics: [{ name: "t", config: { "import.source": "past" } }] })
  const offsets = [...range(400).map((i) => 7 * i), 5e9, 5e9 + 1]
  const record = { epoch: 0, timestamp: Date.now(), key: "k", value: "v".repeat(bytes) }
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
    const place = { topic: "t", topicId: (yield* client.topic("t")).topicId, partition: 0, source: "past" }
    const batches = offsets.map((offset) => batchOf({ ...record, offset }))
    yield* importBatches(client, place, batches, { offset: 0, endOffset: 5e9 + 2 })
  }).pipe(Effect.scoped, Effect.runPromise)
  const read = async (last: number): Promise<Array<number>> => {
    const found: Array<number> = []
    for await (const { offset } of broker.adminClient.records({ topic: "t", from: { last } })) found.push(offset)
    return found
  }
  await expect(read(1)).rejects.toThrow("is being restored")
  await broker.adminClient.alterConfigs({ kind: "topic", name: "t", reset: ["import.source"] })
  for (const last of [0, 1, 3, 50, 400]) {
    expect(await read(last)).toEqual(offsets.slice(offsets.length - last))
  }
})
