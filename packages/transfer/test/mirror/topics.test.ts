import { createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ConnectionPurpose, type KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { Operation, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { swapImportSources } from "../../src/import/ImportState.ts"
import type { Mirror } from "../../src/mirror/state/Mirror.ts"
import { mirrorText } from "../../src/mirror/state/MirrorReason.ts"
import { cutoverKey } from "../../src/mirror/state/State.ts"
import { preparing } from "../../src/mirror/topics/TopicSurvey.ts"
import { makeTopicSync, planTopics, syncTopics } from "../../src/mirror/topics/Topics.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { saying } from "./Reasons.ts"

let pair: Pair
/** Another command's clients and state. */
let other: Mirror
beforeAll(async () => {
  pair = await startPair({ source: { config: { "log.retention.hours": -1 } } })
  other = await pair.open()
})
afterAll(() => pair.close())

const open = (prefix: string) => pair.open({ wantsTopic: (name) => name.startsWith(prefix) })
const sync = (mirror: Mirror) => run(syncTopics(mirror))
const names = (topics: ReadonlyArray<{ name: string | null }>) => topics.map(({ name }) => name)
const matching = (...patterns: Array<string | RegExp>) => patterns.map((one) => expect.stringMatching(one))
const reasons = (...patterns: Array<string>) => patterns.map((one) => saying(new RegExp(one)))
const create = (client: KafkaClient, name: string, partitions = 1, configs: Record<string, string> = {}) =>
  run(Admin.createTopic(client, { name, partitions, configs: new Map(Object.entries(configs)) }))
const set = (topic: string, name: string, value: string) =>
  run(alterConfigs(other.source, { kind: "topic", name: topic }, [{ _tag: "Set", name, value }]))
const configsOf = async (topic: string) =>
  Object.fromEntries(
    (await run(Admin.topicConfigs(other.target, topic)))
      .filter(({ source }) => source === 1)
      .map(({ name, value }) => [name, value!])
  )

async function cutOver(name: string) {
  const { topicId } = await run(other.target.placement(name, true))
  await run(other.state.set([[cutoverKey(topicId), [0]]]))
  await run(swapImportSources(other.target, [[name, (await configsOf(name))["import.source"]!, ""]]))
}

/** Delays the client's first config change until `action` is done. */
async function beforeChange(client: KafkaClient, action: () => Promise<unknown>) {
  const connection = await run(client.any)
  const request = connection.requestIn.bind(connection)
  connection.requestIn = (api, ...rest) => {
    if (api.name !== "IncrementalAlterConfigs") return request(api, ...rest)
    connection.requestIn = request
    return Effect.flatMap(Effect.promise(action), () => request(api, ...rest))
  }
}

it("plans without writing, and leaves out internal topics", async () => {
  for (const name of ["_confluent-ksql-a_command_topic", "_confluent-metrics", "_mirror", "_schemas"])
    await create(other.source, name)
  await create(other.source, "_orders", 2)
  await pair.source.produce("_orders", [{ value: "a" }, { value: "b" }])
  const before = await run(Admin.listTopics(other.target))
  const plan = await run(planTopics(await open("_")))
  expect(plan).toMatchObject({ counts: { topics: 3, partitions: 4 }, problems: [] })
  expect(names(plan.topics)).toEqual(["_confluent-ksql-a_command_topic", "_orders", "_schemas"])
  expect(plan.topics[1]).toMatchObject({ state: "new", offsets: 2, bytes: expect.toSatisfy((bytes) => bytes > 61) })
  expect(plan.differences).toEqual(
    expect.arrayContaining(
      matching("retention.ms=-1 is set", "_confluent-metrics, _mirror: Left out", "log.retention.ms is -1")
    )
  )
  expect(await run(Admin.listTopics(other.target))).toEqual(before)
})

it("reports copies that do not fit the disks", async () => {
  await pair.source.produce("queue.redriven.a", [{ value: "a" }])
  const mirror = await open("queue")
  const [broker] = (await run(mirror.target.metadata([]))).brokers
  const connection = await run(Effect.provideService(mirror.target.advertised(broker!), ConnectionPurpose, "sizes"))
  const request = connection.requestIn.bind(connection)
  const full = { results: [{ topics: [], usableBytes: 1 }] }
  connection.requestIn = (api, ...rest) =>
    Effect.map(request(api, ...rest), (found) => (api.name === "DescribeLogDirs" ? { ...found, ...full } : found))
  const { problems } = await run(planTopics(mirror))
  expect(problems).toEqual(reasons("disks have 1B free"))
  expect((await run(planTopics({ ...mirror, wantsTopic: () => false }))).problems).toEqual([])
  full.results[0]!.usableBytes = 1_000
  expect((await run(planTopics(mirror))).problems).toEqual([])
})

it("follows configs, inherited ones and partitions, and creates a deleted copy again", async () => {
  const again = makeTopicSync(await open("follow"))
  await create(other.source, "follow", 1, { "segment.ms": "99999" })
  const [first] = (await run(again)).mirrored
  const fixed = { "retention.ms": "-1", "import.source": `mirror:${other.clusterId}:${first!.sourceId}` }
  expect(await configsOf("follow")).toEqual({ ...fixed, "segment.ms": "99999" })
  await run(alterConfigs(other.source, { kind: "topic", name: "follow" }, [{ _tag: "Unset", name: "segment.ms" }]))
  await run(Admin.addPartitions(other.source, "follow", 3))
  expect((await run(again)).mirrored).toEqual([{ ...first, partitions: 3 }])
  expect((await run(other.target.placement("follow", true))).partitions).toHaveLength(3)
  expect(await configsOf("follow")).toEqual(fixed)
  await run(Admin.deleteTopic(other.target, "follow"))
  expect((await run(again)).mirrored[0]!.targetId).not.toBe(first!.targetId)
})

it("reports each topic that does not match, and mirrors the others", async () => {
  const [mirror, { source, target }] = [await open("bad"), other]
  for (const name of ["bad-deleted", "bad-recreated", "bad-wide"]) await create(source, name)
  await sync(mirror)
  for (const name of ["bad-deleted", "bad-recreated"]) await run(Admin.deleteTopic(source, name))
  for (const name of ["bad-foreign", "bad-not", "bad-recreated", "bad-used"]) await create(source, name)
  await create(source, "bad-unfinished", 1, { "import.source": "restore" })
  await create(target, "bad-foreign", 1, { "import.source": "mirror:elsewhere:id" })
  await run(Admin.addPartitions(target, "bad-wide", 2))
  await pair.target.produce("bad-used", [{ value: "a" }])
  await run(deleteRecords(target, "bad-used", 0, -1))
  const { mirrored, problems } = await sync(mirror)
  expect(names(mirrored)).toEqual(["bad-not"])
  expect(problems.map(mirrorText).toSorted()).toEqual(
    matching(
      /has deleted it\./,
      "another cluster",
      "created it again",
      "itself being restored",
      "held records",
      "2 partitions in the target"
    )
  )
  expect(await configsOf("bad-used")).toEqual({})
  expect(await configsOf("bad-deleted")).toHaveProperty(["import.source"])
})

it("does not advise a deletion because of stale metadata", async () => {
  const mirror = await open("stale")
  const stale = await run(mirror.source.metadata(null))
  await create(other.source, "stale")
  await sync(mirror)
  mirror.source.metadata = () => Effect.succeed(stale)
  expect((await sync(mirror)).problems).toEqual(reasons("until the source's brokers agree"))
})

it("mirrors a source without topic ids", async () => {
  const mirror = await open("old")
  await create(other.source, "old")
  const all = await run(mirror.source.metadata(null))
  mirror.source.metadata = () =>
    Effect.succeed({ ...all, topics: all.topics.map((one) => ({ ...one, topicId: ZERO_UUID })) })
  expect(await sync(mirror)).toMatchObject({ mirrored: [{ sourceId: ZERO_UUID }], problems: [] })
})

it("adopts empty topics, also after a crash", async () => {
  for (const name of ["empty", "empty-closed", "empty-not"]) {
    await create(other.source, name, 2)
    await create(other.target, name, 1, { "retention.bytes": "9999" })
  }
  await pair.target.produce("empty-not", [{ value: "a" }])
  for (const name of ["empty-closed", "empty-not"])
    await run(swapImportSources(other.target, [[name, "", preparing(other.clusterId)]]))
  const { mirrored, problems } = await sync(await open("empty"))
  expect(names(mirrored)).toEqual(["empty", "empty-closed"])
  expect(problems).toEqual(reasons("empty-not.*held records"))
  expect(Object.keys(await configsOf("empty"))).toEqual(["import.source", "retention.ms"])
  expect(await configsOf("empty-not")).toEqual({ "retention.bytes": "9999" })
  expect(pair.warnings.join()).toMatch("retention.bytes is removed")
})

it("opens a topic again that was cut over just before its adoption", async () => {
  const mirror = await open("race")
  for (const client of [other.source, other.target]) await create(client, "race")
  await beforeChange(mirror.target, () =>
    open("race")
      .then(sync)
      .then(() => cutOver("race"))
  )
  expect(await sync(mirror)).toMatchObject({ mirrored: [], moved: [{ name: "race" }], problems: [] })
})

it("does not let a late config change touch a topic that is cut over", async () => {
  const mirror = await open("late")
  await create(other.source, "late")
  await sync(mirror)
  await set("late", "retention.ms", "1")
  await beforeChange(mirror.target, () => cutOver("late"))
  expect(await sync(mirror)).toMatchObject({ mirrored: [], moved: [{ name: "late" }], problems: [] })
  expect(await configsOf("late")).toEqual({ "retention.ms": "-1" })
})

it("rejects the target or another cluster as its source", async () => {
  await expect(sync({ ...other, target: other.source })).rejects.toThrow("the same cluster")
  await expect(sync({ ...other, clusterId: "first" })).rejects.toThrow("instead of first")
})

it("names the missing permissions, and leaves _schemas to the registry", async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": true }
  await using secured = await startPair({
    source: { config, topics: ["a", "b", "c", "_schemas"] },
    target: { config, schemaRegistry: true }
  })
  const mirror = await secured.open()
  const deny = (
    client: KafkaClient,
    resourceName: string,
    operation: number,
    resourceType: number = ResourceType.TOPIC
  ) => {
    const acl = { resourceType, resourceName, patternType: 3, principal: "User:*", host: "*" }
    return run(
      createAcls(client, [
        { ...acl, operation: Operation.ALL, permission: Permission.ALLOW },
        { ...acl, operation, permission: Permission.DENY }
      ])
    )
  }
  await deny(mirror.source, "a", Operation.DESCRIBE_CONFIGS)
  await deny(mirror.source, "b", Operation.READ)
  await deny(mirror.source, "_mirror-check", Operation.ALL)
  await deny(mirror.source, "kafka-cluster", Operation.ALL, ResourceType.CLUSTER)
  await deny(mirror.target, "b", Operation.ALTER_CONFIGS)
  await deny(mirror.target, "c", Operation.CREATE)
  await deny(mirror.target, "kafka-cluster", Operation.CREATE, ResourceType.CLUSTER)
  const { problems, differences, topics } = await run(planTopics(mirror))
  const [a, c] = ["Topic a .* needs DescribeConfigs", "Creating topic c .*AUTHORIZATION"]
  expect(problems).toEqual(reasons(a, "b: The source's user needs Read", "b: The target's user needs AlterConfigs", c))
  expect(differences).toEqual(matching("_schemas: Left out", "broker configs", "--ephemeral", "disk usage"))
  expect(topics[0]).toMatchObject({ offsets: 0, bytes: null })
  expect(await sync(mirror)).toMatchObject({ mirrored: [{ name: "b" }], problems: reasons(a, c) })
  await deny(mirror.target, "kafka-cluster", Operation.ALTER, ResourceType.CLUSTER)
  await expect(run(planTopics(mirror))).rejects.toThrow("needs Alter on the cluster")
})

it("follows the cleanup policy of many topics at once, and their other configs in turns", async () => {
  await Promise.all(Array.from({ length: 202 }, (_, index) => create(other.source, `many${100 + index}`)))
  const again = makeTopicSync(await open("many"))
  await run(again)
  await set("many300", "cleanup.policy", "compact")
  await set("many301", "segment.ms", "99999")
  expect(names((await run(again)).mirrored.filter(({ isCompacted }) => isCompacted))).toEqual(["many300"])
  expect(await configsOf("many301")).not.toHaveProperty(["segment.ms"])
  await run(again)
  expect(await configsOf("many301")).toHaveProperty(["segment.ms"])
})
