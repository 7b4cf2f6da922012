/** Record counts, the filter for internal topics, and a topic's consumers, through the admin port of a real node. */

import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, it } from "vitest"
import { call } from "../../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../../test/support/Site.ts"
import type { RunningNode } from "../../../src/config/StartReport.ts"

let node: RunningNode

const done = async (tag: string, payload: unknown): Promise<unknown> => {
  const response = await call(node, tag, payload)
  expect(response, response.text).toMatchObject({ status: 200 })
  return response.json
}

const commit = (group: string, ...offsets: ReadonlyArray<readonly [topic: string, offset: number]>) =>
  Effect.flatMap(makeKafkaClient({ bootstrap: node.bootstrap }), (client) =>
    setGroupOffsets(
      client,
      group,
      offsets.map(([topic, offset]) => ({ topic, partition: 0, offset }))
    )
  ).pipe(Effect.scoped, Effect.runPromise)

beforeAll(async () => {
  node = await startNode({ admin: ANY_PORT })
  // The partitions of "wide" do not fit into one request.
  for (const [topic, partitions] of Object.entries({ _schemas: 1, orders: 1, wide: 501 })) {
    await done("CreateTopic", { topic, partitions })
    const records = [0, 0, 0, partitions - 1].map((partition) => ({ value: "v", partition }))
    await done("Produce", { topic, records })
  }
  await commit("both", ["orders", 1], ["wide", 0])
  await commit("other", ["wide", 1])
})
afterAll(() => node.close())

it("counts the records of each topic, and hides internal topics on request", async () => {
  await done("DeleteRecords", { topic: "wide", partition: 0, offset: 1 })
  expect(await done("Topics", { records: true, hideInternal: true })).toMatchObject({
    topics: [
      { topic: "orders", records: 4 },
      { topic: "wide", records: 3 }
    ],
    leftOut: 0,
    hidden: 2
  })
  expect(await done("Topics", { search: "schemas", hideInternal: true })).toEqual({ topics: [], leftOut: 0, hidden: 1 })
  expect(await done("Topics", { limit: 0 })).toEqual({ topics: [], leftOut: 4 })
})

it("lists the groups with an offset or an assignment in a topic, and their lag in that topic", async () => {
  const consumer = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING }).consumer({
    groupId: "uncommitted",
    maxWaitTimeInMs: 50
  })
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  try {
    expect(await done("Groups", { topic: "orders", lag: true })).toMatchObject({
      groups: [
        { group: "both", lag: 3 },
        { group: "uncommitted", state: "Stable", lag: 4, lagMin: 0, isLagPartial: true, lagMax: 4 }
      ]
    })
    expect(await done("Groups", { topic: "wide" })).toMatchObject({ groups: [{ group: "both" }, { group: "other" }] })
  } finally {
    await consumer.disconnect()
  }
})
