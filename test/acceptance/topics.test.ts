/** Topic creation as clients see it, on a durable node over real sockets. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { temporaryDirectory } from "../support/BrokerProcess.ts"

const TOPICS = 1_000

let broker: Awaited<ReturnType<typeof startEmbedded>>

beforeAll(async () => {
  broker = await startEmbedded({ dataDir: temporaryDirectory(), partitions: 6 })
})
afterAll(() => broker.close())

const run = <A, E>(program: Effect.Effect<A, E, import("effect").Scope.Scope>) =>
  Effect.runPromise(Effect.scoped(program))
const client = Effect.suspend(() => makeKafkaClient({ bootstrap: broker.bootstrap, clientId: "requirements" }))

const oneRecord = (): Uint8Array => {
  const builder = new BatchBuilder()
  builder.append({ value: new Uint8Array([1]) })
  return builder.finish()
}

describe("topic creation", () => {
  it(`a produce request right after the response always succeeds, ${TOPICS} times`, async () => {
    await run(
      Effect.gen(function* () {
        const kafka = yield* client
        const connection = yield* kafka.dedicated({ host: broker.host, port: broker.port })
        const batch = oneRecord()
        for (let i = 0; i < TOPICS; i++) {
          const name = `created-${i}`
          yield* createTopic(kafka, { name, partitions: 2 })
          const { topicId } = yield* kafka.topic(name)
          // One attempt, no retry: any error code fails the test.
          const lane = yield* produceLane(connection, { topic: name, topicId, partition: i % 2 }, -1, 5_000)
          expect((yield* lane.produce(batch.slice())).baseOffset).toBe(0)
        }
      })
    )
  })
})
