/** How a mover takes over an unfinished round. `npm run test:queue:kafka` runs this file against Apache Kafka. */

import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { describeTransaction } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ensureWaitTopic } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { dueContentOf } from "../../src/mover/Copies.ts"
import { anyBroker, setUp } from "./Fixture.ts"

const broker = await anyBroker()

it("skips the copy that a mover without transactions has left, and goes on with transactions", async () => {
  const t = await setUp(broker)
  const name = waitTopicOf(t.topic)
  await t.create(1)
  await t.withClient(
    Effect.fnUntraced(function* (client) {
      yield* ensureWaitTopic(client, t.topic)
      const producer = yield* makeProducer(client)
      yield* producer.send(name, 1, [{ value: utf8Bytes("1") }, { value: utf8Bytes("2") }])
      const first = (yield* readPartition(client, name, 1, 0, 1))[0]!
      const timestamp = first.timestamp + 1
      yield* setGroupOffsets(client, name, [
        { topic: name, partition: 1, offset: 0, metadata: `moving 2 ${timestamp}` }
      ])
      yield* producer.send(t.topic, 0, [{ ...dueContentOf(t.topic, 1, first, first), timestamp }])
    })
  )
  await t.work()
  await t.untilConfirmed("accept 1#1", "accept 2#1")
  // Each send can begin a transaction, so a look after every send might never find one complete.
  const sendUntilTransacted = async () => {
    const { transactionState } = await t.withClient((client) => describeTransaction(client, name))
    if (transactionState === "Empty") await t.queue.send(t.topic, 3, { delayMs: 1 })
    return transactionState
  }
  await expect.poll(sendUntilTransacted, { interval: 500 }).toBe("CompleteCommit")
})
