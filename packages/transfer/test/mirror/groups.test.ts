import { createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import {
  deleteGroup,
  deleteOffsets,
  groupOffsets,
  lookUpGroup,
  setGroupOffsets
} from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets, shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { toAny, toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, test } from "vitest"
import { onMirrorCommits } from "../../../../test/support/PrivateFaults.ts"
import { ownConfigs } from "../../src/backup/ShareGroupConfigs.ts"
import { swapImportSources } from "../../src/import/ImportState.ts"
import { groupChanges } from "../../src/mirror/cutover/Decision.ts"
import { makeGroupSync, moveGroups, planGroups, readGroups } from "../../src/mirror/groups/Groups.ts"
import type { MirroredTopic } from "../../src/mirror/state/Mirror.ts"
import { mirrorText } from "../../src/mirror/state/MirrorReason.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { saying } from "./Reasons.ts"

let pair: Pair
beforeAll(async () => {
  const config = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": true
  }
  pair = await startPair({ source: { config, topics: ["other"] }, target: { config, topics: ["other"] } })
})
afterAll(() => pair.close())

/** A mirrored topic with two partitions, and a group of the same name. Each step runs as a newly started command. */
const setUp = async (name: string) => {
  pair.warnings.length = 0
  const open = () => pair.open({ wantsGroup: (id) => id === name })
  const { source, target, clusterId } = await open()
  const [following, cutting] = [mirrorSource("mirror", clusterId, "id"), mirrorSource("cutover", clusterId, "id")]
  await run(createTopic(source, { name, partitions: 2 }))
  await run(createTopic(target, { name, partitions: 2, configs: new Map([["import.source", following]]) }))
  const topics = [{ name, targetId: name, partitions: 2 } as MirroredTopic]
  const read = async () => run(readGroups(await open(), topics))
  return {
    source,
    target,
    open,
    read,
    commit: (client: KafkaClient, ...offsets: Array<number>) =>
      run(
        setGroupOffsets(
          client,
          name,
          offsets.map((offset, partition) => ({ topic: name, partition, offset, metadata: `at ${offset}` }))
        )
      ),
    here: async () => (await run(groupOffsets(target, name))).map(({ offset }) => offset),
    sync: async (ends = [100, 100]) =>
      void pair.warnings.push(
        ...(await run(makeGroupSync(await open())(topics, (_, partition) => ends[partition]))).map(mirrorText)
      ),
    move: async (end = 100) => {
      await run(swapImportSources(target, [[name, following, cutting]]))
      return run(moveGroups(await open(), topics, await read(), () => end))
    },
    join: async (client: KafkaClient, topic = name) => {
      const member = new GroupMember(client, name, `member-${topic}`, topic)
      await run(member.heartbeat(() => Effect.void))
      return member
    }
  }
}
const MOVED = { groups: 1, problems: [] }
const text = (pattern: RegExp) => [expect.stringMatching(pattern)]
const only = (pattern: RegExp) => [saying(pattern)]

test("offsets follow up to the copied end, and so do rewinds and deletions", async () => {
  const { source, target, commit, sync, here } = await setUp("follow")
  await commit(source, 50, 60)
  await sync([20])
  expect(await here()).toEqual([20])
  await sync()
  const fetched = await run(
    target.at(toAny(), (at) => at.requestIn(OffsetFetchApi, 7, { groupId: "follow", topics: null }))
  )
  expect(fetched.topics[0]!.partitions[0]).toMatchObject({
    committedOffset: 50,
    committedLeaderEpoch: -1,
    metadata: "at 50"
  })
  await commit(source, 5)
  await sync()
  expect(await here()).toEqual([5, 60])
  await run(deleteOffsets(source, "follow", "follow", [1]))
  await sync()
  expect(await here()).toEqual([5])
  await run(deleteGroup(source, "follow"))
  await sync()
  expect(await run(lookUpGroup(target, "follow"))).toBeUndefined()
  expect(pair.warnings).toEqual([])
})

test("these tests use the private calls", async () => {
  const { offeredPrivately } = await run((await pair.connect(pair.target)).any)
  expect(offeredPrivately.size).toBeGreaterThan(0)
})

test.each(["cutover", "consumer"])("a delayed commit does not overwrite the offset of a %s", async (writer) => {
  const { source, target, commit, sync, move, here } = await setUp(writer)
  await commit(source, 10)
  await sync()
  await commit(source, 20)
  const gate = onMirrorCommits(writer, 20).hold()
  const delayed = sync()
  await gate.isHolding
  await commit(source, 10)
  if (writer === "cutover") expect(await move()).toEqual(MOVED)
  else await commit(target, 30)
  gate.remove()
  await delayed
  expect(await here()).toEqual([writer === "cutover" ? 10 : 30])
})

test.each(["before", "after"] as const)("a mirror that stops %s its commit causes no conflict", async (when) => {
  const { source, commit, sync, move, here } = await setUp(when)
  await commit(source, 10)
  await sync()
  await commit(source, 20)
  const gate = onMirrorCommits(when, 20).hold(when)
  const stopped = sync()
  await gate.isHolding
  await commit(source, 5)
  expect(await move()).toEqual(MOVED)
  expect(await here()).toEqual([5])
  gate.remove()
  await stopped
})

test("a group that is ahead here keeps its offsets, and stops the cutover until it is deleted", async () => {
  const { source, target, commit, sync, move, here } = await setUp("trial")
  for (const offset of [50, 10]) {
    await commit(source, offset, 7)
    await sync()
  }
  await commit(target, 50)
  await sync()
  const conflict = /ahead of the source in topic trial.*--skip-group trial.*delete the group here/
  expect(pair.warnings).toEqual(text(conflict))
  await run(deleteGroup(source, "trial"))
  await sync()
  expect((await move()).problems).toEqual(only(conflict))
  expect(await here()).toEqual([50, 7])
  await commit(source, 10, 200)
  await run(deleteGroup(target, "trial"))
  expect(await move()).toEqual(MOVED)
  expect(await here()).toEqual([10, 100])
  expect(pair.warnings.at(-1)).toMatch(/beyond the end of trial-1/)
})

test("members on either side stop a cutover only if they use the topic", async () => {
  const { source, target, commit, read, move, join, here } = await setUp("members")
  await commit(source, 10)
  await join(source, "other")
  await join(target, "other")
  const old = await join(source)
  expect((await read()).problems).toEqual(
    only(/consumes topic members .*chronik-effect at 127.0.0.1.*session times out.*--remove-stopped-members/)
  )
  await run(old.leave)
  const early = await join(target)
  expect((await move()).problems).toEqual(only(/already run here.*--skip-group members/))
  await run(early.leave)
  expect(await move()).toEqual(MOVED)
  expect(await here()).toEqual([10])
  await join(target)
  expect(await move(10)).toEqual(MOVED)
})

test("a group that is rebalancing is active", async () => {
  const { source, read } = await setUp("joining")
  const protocols = [{ name: "range", metadata: new Uint8Array() }]
  const request = {
    groupId: "joining",
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000,
    protocolType: "consumer",
    protocols
  }
  await run(source.at(toGroup("joining"), (at) => at.requestIn(JoinGroupApi, 3, request)))
  expect((await read()).problems).toEqual(only(/joining still consumes unknown topics/))
})

test("a pending first offset, and a commit between two readings, are problems", async () => {
  const { read } = await setUp("pending")
  const before = await read()
  const producer = new Kafka({ brokers: [pair.source.bootstrap], logLevel: logLevel.NOTHING }).producer({
    transactionalId: "t"
  })
  await producer.connect()
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() }
  const transaction = await producer.transaction()
  await transaction.sendOffsets({
    consumerGroupId: "pending",
    topics: [{ topic: "pending", partitions: [{ partition: 1, offset: "3" }] }]
  })
  expect((await read()).problems).toEqual(only(/pending-1 in an open transaction/))
  await transaction.commit()
  await expect.poll(async () => (await read()).problems, { timeout: 20_000 }).toEqual([])
  expect(groupChanges(before, await read())).toEqual(only(/group pending changed on the source/))
  expect(groupChanges(await read(), await read())).toEqual([])
})

test("a list that lacks a coordinator is rejected", async () => {
  const { source, commit, open } = await setUp("down")
  await commit(source, 1)
  using _ = pair.source.faults.on("DescribeGroups", { group: "mirror-probe-AA" }).error("NOT_COORDINATOR")
  const mirror = await open()
  Object.assign(mirror.source, { timeoutMs: 0 })
  await expect(run(readGroups(mirror, []))).rejects.toThrow(/coordinator is down or loading/)
})

test("a share group gets its start offsets and configs", async () => {
  const { source, target, open, move } = await setUp("jobs")
  await pair.source.produce(
    "jobs",
    ["a", "b", "c"].map((value) => ({ value, partition: 0 }))
  )
  await run(setShareOffsets(source, "jobs", [{ topic: "jobs", partition: 0, offset: 1 }]))
  await run(
    alterConfigs(source, { kind: "group", name: "jobs" }, [
      { _tag: "Set", name: "share.auto.offset.reset", value: "earliest" }
    ])
  )
  expect(await run(planGroups(await open()))).toMatchObject({
    counts: { groups: 1 },
    differences: text(/only at the cutover/)
  })
  expect(await run(ownConfigs(target, "jobs"))).toEqual({})
  expect(await move(3)).toEqual(MOVED)
  expect(await run(shareOffsets(target, "jobs"))).toMatchObject([{ offset: 1 }])
  expect(await run(ownConfigs(target, "jobs"))).toEqual({ "share.auto.offset.reset": "earliest" })
  expect(pair.warnings).toEqual([])
  await move(4)
  expect(pair.warnings).toEqual(text(/jobs-0. They are delivered again/))
})

// It is the last test, because no user can remove its ACLs.
test("missing permissions are reported, and the commit needs Alter on the cluster", async () => {
  const { source, target, commit, sync, read, here } = await setUp("denied")
  const deny = (client: KafkaClient, resourceType: number, resourceName: string) =>
    run(
      createAcls(client, [
        {
          resourceType,
          resourceName,
          patternType: PatternType.LITERAL,
          principal: "User:*",
          host: "*",
          operation: Operation.ALL,
          permission: Permission.DENY
        }
      ])
    )
  await commit(source, 1)
  await deny(target, ResourceType.CLUSTER, "kafka-cluster")
  await sync()
  expect(pair.warnings.splice(0)).toEqual(text(/CLUSTER_AUTHORIZATION_FAILED/))
  expect(await here()).toEqual([])
  await deny(source, ResourceType.GROUP, "denied")
  expect((await read()).problems).toEqual(only(/GROUP_AUTHORIZATION_FAILED.*--skip-group denied/))
  await deny(source, ResourceType.CLUSTER, "kafka-cluster")
  await read()
  expect(pair.warnings).toEqual(text(/Describe on the cluster/))
})
