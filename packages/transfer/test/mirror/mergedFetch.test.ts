import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type FetchFrom, fetchOnce } from "@chronik-effect/client/consume/Fetch.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Fiber } from "effect"
import { expect, it } from "vitest"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { until } from "../../../../test/support/Until.ts"
import { fetchMerged } from "../../src/mirror/records/MergedFetch.ts"

it.each([12, 13])("merged fetches of version %d return what single ones return", async (maxVersion) => {
  await using broker = await startBroker()
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
    const producer = yield* makeProducer(client)
    const places: Array<FetchFrom> = []
    for (const topic of ["a", "b"]) {
      yield* createTopic(client, { name: topic, partitions: 2 })
      const { topicId } = yield* client.placement(topic)
      for (const partition of [0, 1]) {
        for (const i of [0, 1]) yield* producer.send(topic, partition, [{ value: Buffer.from(topic + partition + i) }])
        places.push({ topic, topicId, partition, offset: 0, maxBytes: 1_000, minBytes: 1, maxWaitMs: 0 })
      }
    }
    const connection = yield* client.at(toAny(), Effect.succeed)
    connection.offered = new Map([[FetchApi.key, { minVersion: 4, maxVersion }]])
    const outcomes = (fetch: typeof fetchOnce, all: ReadonlyArray<FetchFrom>) =>
      Effect.forEach(
        all,
        (from) =>
          Effect.match(fetch(connection, from), {
            onSuccess: ({ records }) => records.join(),
            onFailure: ({ message }) => message
          }),
        { concurrency: "unbounded" }
      )
    const expected = yield* outcomes(fetchOnce, places)
    const before = connection.allocateCorrelationId()
    expect(yield* outcomes(fetchMerged, places)).toEqual(expected)
    expect(connection.allocateCorrelationId() - before - 1).toBe(1)

    const all = yield* Effect.forEach(places, (from) => fetchMerged(connection, from), { concurrency: "unbounded" })
    expect(new Set(all.map(({ records }) => records.buffer)).size, "each reader frees its own buffer").toBe(4)

    const recreated = [places[0]!, { ...places[1]!, topicId: places[2]!.topicId }]
    expect(yield* outcomes(fetchMerged, recreated)).toEqual(yield* outcomes(fetchOnce, recreated))

    const changes = [{}, { offset: 1 }, { offset: 9 }, { maxBytes: 65 }]
    const mixed = changes.flatMap((change) => places.map((from) => ({ ...from, ...change })))
    expect(yield* outcomes(fetchMerged, mixed)).toEqual(yield* outcomes(fetchOnce, mixed))

    const sender = yield* Effect.forkChild(fetchMerged(connection, places[0]!), { startImmediately: true })
    const others = yield* Effect.forkChild(outcomes(fetchMerged, places), { startImmediately: true })
    yield* until("the request is sent", () => connection.inFlight > 0)
    yield* Fiber.interrupt(sender)
    expect(yield* Fiber.join(others)).toEqual(expected)
  }).pipe(Effect.scoped, Effect.runPromise)
})
