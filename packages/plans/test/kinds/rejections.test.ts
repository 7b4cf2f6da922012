/** A plan names the rejection that its change would get, and finds it without making the change. */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { rehearse } from "@chronik-effect/client/connection/Rehearsal.ts"
import type { Change } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, expect, it } from "vitest"

const topic = "orders"
const broker = await startBroker({ topics: [topic], config: { "delete.topic.enable": false } })
const admin = broker.adminClient
afterAll(() => broker.close())
await broker.produce(topic, { value: "kept" })
await admin.resetGroup({ group: "billing", to: "earliest", topics: [{ topic }] })

const acls = [{ principal: "User:a", resourceType: "topic", resourceName: topic, operation: "read" } as const]

it.each<readonly [Change, string]>([
  [{ call: "deleteTopic", topic }, "delete.topic.enable"],
  [{ call: "reassign", topic, replicas: [1, 1] }, "twice"],
  [{ call: "reassign", topic, replicas: [] }, "is empty"],
  [{ call: "reassign", topic, partitions: [7], replicas: [1] }, "has no partition 7"],
  [{ call: "reassign", topic, partitions: [0], replicas: null }, "no reassignment in progress"],
  [{ call: "createAcls", acls }, "SECURITY_DISABLED"]
])("%j will fail", async (change, why) => {
  const { findings } = await admin.plan(change)
  expect(findings).toContainEqual({
    level: "warning",
    reason: expect.objectContaining({ _tag: "change-rejected" }),
    message: expect.stringContaining(why)
  })
})

it.each<Change>([
  { call: "deleteRecords", topic, partition: 0 },
  { call: "deleteGroup", group: "billing" },
  { call: "deleteOffsets", group: "billing", topic },
  { call: "resetGroup", group: "billing", to: "latest" },
  { call: "reassign", topic, replicas: null },
  { call: "setPassword", user: "a" }
])("%j will succeed, and its plan changes nothing", async (change) => {
  const { findings = [], unknowns } = await admin.plan(change)
  expect([findings.filter(({ reason }) => reason._tag === "change-rejected"), unknowns]).toEqual([[], []])
  expect((await admin.group({ group: "billing" })).positions).toMatchObject([{ committed: 0, lag: 1 }])
  expect(await admin.users()).toEqual([])
})

it("a node that does not lead the partition neither accepts nor rejects its change", async () => {
  await using cluster = await startCluster({ topics: [topic] })
  const { leader } = (await cluster.adminClient.topic({ topic })).partitions[0]!
  const request = { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 0 }] }] }
  const rehearsed = Effect.flatMap(makeKafkaClient({ bootstrap: cluster.bootstrap }), (client) =>
    client.at(toBroker(leader === 1 ? 2 : 1), (one) => Effect.result(rehearse(one.request(DeleteRecordsApi, request))))
  )
  expect(await Effect.runPromise(Effect.scoped(rehearsed))).toMatchObject({
    failure: { code: ErrorCode.NOT_LEADER_OR_FOLLOWER }
  })
})
