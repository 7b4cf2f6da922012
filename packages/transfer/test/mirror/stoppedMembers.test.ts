import { describeGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { MIRROR_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { beforeEach, expect, it } from "vitest"
import { awaitRemovedMembers, removeStoppedMembers } from "../../src/mirror/groups/StoppedMembers.ts"
import type { Mirror } from "../../src/mirror/state/Mirror.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { fails, operatorOf, succeeds } from "./Operator.ts"
import { type Pair, run, startPair } from "./Pair.ts"

const FLAG = "--remove-stopped-members"
let pair: Pair
let clusters: Mirror
let cutover: ReturnType<typeof operatorOf>["cutover"]
beforeEach(async () => {
  pair = await startPair({ source: { topics: ["t"] } })
  cutover = operatorOf(pair).cutover
  await operatorOf(pair).mirror()
  clusters = await pair.open()
  return pair.close
})

const count = async (groupId: string) => (await run(describeGroup(clusters.source, groupId))).members.length
const remove = async () => run(removeStoppedMembers(clusters, (await run(syncTopics(clusters))).mirrored, () => {}))

function join(groupId: string, assignor: string, groupInstanceId: string | null, topic = "t") {
  const subscription = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 1, topic.charCodeAt(0), 0, 0, 0, 0)
  const protocols = [{ name: assignor, metadata: subscription }]
  const request = {
    groupId,
    groupInstanceId,
    protocols,
    protocolType: "consumer",
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000
  }
  return run(
    clusters.source.at(toGroup(groupId), (at) =>
      Effect.flatMap(at.requestIn(JoinGroupApi, groupInstanceId ? 5 : 3, request), ({ memberId, generationId }) =>
        at.requestIn(SyncGroupApi, 3, { groupId, groupInstanceId, memberId, generationId })
      )
    )
  )
}

it("removes classic members of the selected topics, and does not claim that they had stopped", async () => {
  await join("static", "range", "one")
  await join("streams", "stream", null)
  await join("elsewhere", "range", "one", "u")
  expect(await fails(cutover())).toContain(FLAG)
  expect(await count("static")).toBe(1)
  expect(JSON.parse(await succeeds(cutover(FLAG))).unknowns).toEqual([
    expect.stringContaining("join again: static, streams.")
  ])
  expect(await count("elsewhere")).toBe(1)
})

it("makes the same checks in a dry run, which changes neither cluster", async () => {
  await join("static", "range", "one")
  await pair.source.produce("not-copied", { value: "a" })
  const state = async () => [
    await count("static"),
    await pair.target.adminClient.topics(),
    await pair.target.topic(MIRROR_TOPIC).offsets()
  ]
  const before = await state()
  expect(await fails(cutover("--dry-run"))).toContain(FLAG)
  expect(JSON.parse(await succeeds(cutover(FLAG, "--dry-run"))).effects).toEqual([
    { text: "The stopped members of group static will be removed in the source." },
    { text: expect.stringMatching(/^2 topics .* will be cut over/) }
  ])
  expect(await state()).toEqual(before)
  await join("g", "range", null)
  expect(await fails(cutover(FLAG, "--dry-run"))).toContain("still consumes")
})

it("keeps an ordinary member, which would have left", async () => {
  await join("g", "range", null)
  expect(await fails(cutover(FLAG))).toMatch(/keeps its members.*still consumes/s)
})

it("keeps the members of a group whose topics are unknown", async () => {
  const protocols = [{ name: "stream", metadata: new Uint8Array() }]
  const request = {
    groupId: "g",
    groupInstanceId: "one",
    protocols,
    protocolType: "consumer",
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000
  }
  await run(clusters.source.at(toGroup("g"), (at) => at.request(JoinGroupApi, request)))
  expect(await fails(cutover(FLAG))).toMatch(/keeps its members.*unknown topics/s)
})

it("lets the successor of a killed cutover wait for removed members", async () => {
  await join("g", "range", "one")
  await remove()
  expect(await run(awaitRemovedMembers(clusters, [{ name: "u" }], expect.fail))).toEqual([])
  const lines: Array<string> = []
  const waiting = awaitRemovedMembers(await pair.open(), [{ name: "t" }], (line) => lines.push(line))
  const first = Effect.raceFirst(waiting, Effect.as(TestClock.adjust(9_999), "still waiting"))
  expect(await run(Effect.provide(first, TestClock.layer()))).toBe("still waiting")
  expect(lines).toEqual([expect.stringContaining("Waiting 10 s")])
})

it("removes static members of the consumer protocol only after all have shut down", async () => {
  const heartbeat = (fields: object) =>
    run(
      clusters.source.at(toGroup("g"), (at) =>
        at.request(ConsumerGroupHeartbeatApi, { groupId: "g", memberId: "m", instanceId: "one", ...fields })
      )
    )
  const joining = { memberEpoch: 0, rebalanceTimeoutMs: 600_000, subscribedTopicNames: ["t"], topicPartitions: [] }
  const other = { memberId: "n", instanceId: "two" }
  await heartbeat(joining)
  await heartbeat({ ...other, ...joining })
  await heartbeat({ ...other, memberEpoch: -2 })
  expect(await fails(cutover(FLAG))).toMatch(/keeps its members.*still consumes/s)
  await heartbeat({ memberEpoch: -2 })
  expect(await count("g")).toBe(2)
  expect(JSON.parse(await succeeds(cutover(FLAG))).unknowns).toEqual([])
})
