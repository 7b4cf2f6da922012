/** The client's transactions on any broker. `npm run test:queue:kafka` runs this file against Apache Kafka. */
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { openTransactions, type Transaction } from "@chronik-effect/client/produce/Transactions.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import * as Effect from "effect/Effect"
import { expect, it } from "vitest"
import { anyBroker, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()

async function start() {
  const { topic, create, withClient } = await setUp(broker)
  await create(2, { "max.message.bytes": "1000" })
  const stored = Effect.fnUntraced(function* (client: KafkaClient) {
    const values: Array<string> = []
    yield* scan(client, yield* rangesOf(client, topic), ({ value }) => values.push(utf8Text(value!).trim()))
    return [values.join(""), (yield* groupOffsets(client, topic))[0]?.offset]
  })
  return {
    withClient,
    open: (client: KafkaClient) =>
      Effect.map(openTransactions(client, { transactionalId: topic, timeoutMs: 60_000 }), (opened) => opened!),
    transaction: (offset: number, ...partitions: Array<Array<string>>): Transaction => ({
      batches: partitions.map((values, partition) => ({
        topic,
        partition,
        records: values.map((value) => ({ value: utf8Bytes(value) }))
      })),
      offsets: { groupId: topic, memberId: "", generationId: -1, positions: [{ topic, partition: 0, offset }] }
    }),
    untilStored: (values: string, offset: number) => expect.poll(() => withClient(stored)).toEqual([values, offset])
  }
}

it("commits records with offsets, and splits or compresses what is too large", async () => {
  const t = await start()
  await t.withClient(
    Effect.fnUntraced(function* (client) {
      const transactions = yield* t.open(client)
      const appended = yield* transactions.commit(t.transaction(1, ["a".padEnd(600), "b".padEnd(5_000), "c"], ["e"]))
      expect(appended).toMatchObject([0, 1].map((partition) => ({ partition, baseOffset: 0 })))
      yield* transactions.commit(t.transaction(2, ["d"], ["f"]))
    })
  )
  await t.untilStored("abcdef", 2)
})

it("stores nothing from a fenced producer, or beside a refused record", async () => {
  const t = await start()
  await t.withClient(
    Effect.fnUntraced(function* (client) {
      const [first, second] = [yield* t.open(client), yield* t.open(client)]
      expect(yield* Effect.flip(first.commit(t.transaction(1, ["a"])))).toMatchObject({ isFenced: true })
      yield* second.commit(t.transaction(2, ["b"]))
      const tooLarge = t.transaction(3, ["c", range(5_000).join()], ["d"])
      const { refused, error } = yield* Effect.flip(second.commit(tooLarge))
      expect(refused?.record).toBe(tooLarge.batches[0]!.records[1])
      expect(error.message).toContain("MESSAGE_TOO_LARGE")
      yield* (yield* t.open(client)).commit({ batches: t.transaction(4, ["e"]).batches })
    })
  )
  await t.untilStored("be", 2)
})
