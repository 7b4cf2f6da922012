/** Pins the requests that a broker without the private calls gets. Released brokers depend on each of these values. */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import * as PrivateCalls from "../../src/admin/PrivateCalls.ts"
import type { Call } from "../../src/compatibility/OverloadedRequests.ts"
import { connect } from "../../src/connection/Connection.ts"
import { startFakeBroker } from "../FakeBroker.ts"

const OFFERED = Array.from(apis.values(), (api) => ({ api, minVersion: api.minVersion, maxVersion: api.maxVersion }))
const topic = { topic: "t", topicId: "AAAAAAAAAAAAAAAAAAAABw" }

const exchange = async <Req, Res>(call: Call<Req, Res>, request: NoInfer<Req>, response: object = {}) => {
  await using broker = await startFakeBroker(OFFERED, ({ reply }) => reply(response))
  const connecting = connect({ host: "127.0.0.1", port: broker.port, clientId: "c", timeoutMs: 60_000 })
  const result = await Effect.runPromise(Effect.scoped(Effect.flatMap(connecting, (at) => call(at, request))))
  return { sent: broker.asked[0]!.value, result }
}

it("sends an import and a backlog check as Produce", async () => {
  expect(
    await exchange(PrivateCalls.importBatches, { ...topic, partition: 2, source: "s", timeoutMs: 9 })
  ).toMatchObject({
    sent: { acks: -1000, transactionalId: "s", timeoutMs: 9, topicData: [{ partitionData: [{ index: 2 }] }] },
    result: { errorCode: -1 }
  })
  const busy = { errorCode: 89, errorMessage: "busy" }
  expect(
    await exchange(PrivateCalls.checkImportBacklog, topic, { responses: [{ partitionResponses: [busy] }] })
  ).toMatchObject({
    sent: { acks: -1000, transactionalId: "backlog", topicData: [{ partitionData: [{ index: 0, records: null }] }] },
    result: busy
  })
})

it("sends a mirror's commit as OffsetCommit", async () => {
  const topics = [
    { name: "t", partitions: [{ partitionIndex: 1, offset: 8, expectedOffset: 2 ** 31 + 2 ** 30, metadata: "" }] }
  ]
  const { sent } = await exchange(PrivateCalls.commitMirrorOffsets, {
    groupId: "g",
    phase: "cutover",
    sourceClusterId: "a:b",
    topics
  })
  expect(sent).toMatchObject({
    generationIdOrMemberEpoch: -1000,
    memberId: "cutover:a%3Ab:",
    topics: [{ name: "t", partitions: [{ committedOffset: 8, committedLeaderEpoch: 2 ** 30 }] }]
  })
})

it.each([
  [false, 100, "The only replica is damaged. No record is lost.", { isRepair: true, restartOffset: -1 }],
  [true, 101, "The partition restarts at offset 12 on node 3.", { isRepair: false, restartOffset: 12 }]
])("sends a reset with execute=%s as election type %i", async (execute, electionType, errorMessage, result) => {
  const response = { replicaElectionResults: [{ partitionResult: [{ errorMessage }] }] }
  expect(await exchange(PrivateCalls.resetPartition, { topic: "t", partition: 1, execute }, response)).toMatchObject({
    sent: { electionType, topicPartitions: [{ topic: "t", partitions: [1] }] },
    result
  })
})

it("explains that a broker has no resets", async () => {
  const { result } = await exchange(
    PrivateCalls.resetPartition,
    { topic: "t", partition: 1, execute: true },
    { errorCode: 42 }
  )
  expect(result).toMatchObject({ errorCode: 42, description: expect.stringContaining("cannot reset a partition") })
})

it("sends a membership as a broker config", async () => {
  const { sent } = await exchange(PrivateCalls.alterMembership, {
    nodeId: 3,
    membership: "leaving",
    validateOnly: true
  })
  const configs = [{ name: "cluster.standing", configOperation: 0, value: "leaving" }]
  expect(sent).toEqual({ resources: [{ resourceType: 4, resourceName: "3", configs }], validateOnly: true })
})

it.each([
  ["4.3", OFFERED, ["kraft.version"]],
  ["2.8", OFFERED.filter(({ api }) => api.key < 62), []]
])("sends no membership to Apache Kafka %s, which would store it", async (_version, offered, features) => {
  await using broker = await startFakeBroker(offered, ({ reply }) => reply({}), features)
  const altering = Effect.flatMap(
    connect({ host: "127.0.0.1", port: broker.port, clientId: "c", timeoutMs: 60_000 }),
    (at) => PrivateCalls.alterMembership(at, { nodeId: 1, membership: "leaving", validateOnly: false })
  )
  await expect(Effect.runPromise(Effect.scoped(altering))).rejects.toThrow("This broker is not chronik-effect.")
  expect(broker.asked).toEqual([])
})
