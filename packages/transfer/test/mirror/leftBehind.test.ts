/** What a cutover must not leave in the source: a slow producer, a queue's other topics, and a named group. */
import { createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets, shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { retryTopicOf, topicNameOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ownConfigsOf } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { beforeEach, expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { mirrorWants, SELECTION_KEY, type Selection } from "../../../cli/src/commands/mirror/MirrorSelection.ts"
import { omittedCompanions } from "../../src/backup/QueueTopics.ts"
import { DEAD_LETTER_TOPIC } from "../../src/backup/ShareGroupConfigs.ts"
import { readHistories } from "../../src/mirror/cutover/Tails.ts"
import { readBounds } from "../../src/mirror/source/Bounds.ts"
import type { Mirror } from "../../src/mirror/state/Mirror.ts"
import { QueueSurvey } from "../../src/mirror/topics/QueueSurvey.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { cutOver, startMirror, write } from "./Commands.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { rejected } from "./Reasons.ts"

let pair: Pair
let clusters: Mirror
let source: Mirror["source"]
let target: Mirror["target"]
beforeEach(async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": true }
  pair = await startPair({ source: { config } })
  clusters = await pair.open()
  ;({ source, target } = clusters)
  return pair.close
})

const EVERYTHING: Selection = { topic: [], "skip-topic": [], "skip-group": [] }
const has = (text: string) => expect.stringContaining(text)
const create = (...names: Array<string>) =>
  run(Effect.forEach(names, (name) => createTopic(source, { name, partitions: 1 })))
const commit = (group: string, topic: string) =>
  run(setGroupOffsets(source, group, [{ topic, partition: 0, offset: 1 }]))
const save = (selection: Partial<Selection>) =>
  run(clusters.state.set([[SELECTION_KEY, { ...EVERYTHING, ...selection }]]))
const cutover = (...flags: Array<string>) =>
  commandLine(
    "mirror",
    "cutover",
    "--from",
    pair.source.bootstrap,
    "-b",
    pair.target.bootstrap,
    "--idle",
    "0",
    ...flags
  )

const reportOf = async (...flags: Array<string>) => {
  const { code, stdout, stderr } = await cutover("--json", ...flags)
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

const addAcl = (permission: number, operation: number, resourceName: string) => {
  const everyone = {
    principal: "User:*",
    host: "*",
    resourceType: ResourceType.TOPIC,
    patternType: PatternType.LITERAL
  }
  return run(createAcls(source, [{ ...everyone, permission, operation, resourceName }]))
}

/** Returns all topics of the queue. The group's name cannot be read from them. */
const createQueue = async (topic: string, deadLetters = `dlq.dead-${topic}`) => {
  const group = `${topic} workers`
  const retries = retryTopicOf(group, topic)
  const own = [topic, waitTopicOf(topic), retries, waitTopicOf(retries), topicNameOf(REDRIVE_PREFIX, group)]
  for (const name of [...own, deadLetters]) await write(pair.source, name, "job")
  await run(
    setShareOffsets(
      source,
      group,
      [topic, retries].map((topic) => ({ topic, partition: 0, offset: 1 }))
    )
  )
  await run(
    alterConfigs(source, { kind: "group", name: group }, [{ _tag: "Set", name: DEAD_LETTER_TOPIC, value: deadLetters }])
  )
  await commit(waitTopicOf(topic), waitTopicOf(topic))
  return [...own, deadLetters].sort()
}

/** Writes a batch at each of these times, as one producer. */
const produce = async (topic: string, times: Array<number>, records: number) => {
  const producer = await run(makeProducer(source, { idempotent: true }))
  for (const timestamp of times)
    await run(
      producer.send(
        topic,
        0,
        Array.from({ length: records }, () => ({ timestamp, value: Uint8Array.of(1) }))
      )
    )
}
const every = (stepMs: number, count: number, lastMs = Date.now()) =>
  Array.from({ length: count }, (_, at) => lastMs - (count - 1 - at) * stepMs)

it("waits for a producer of bursts that the mirror has never seen, behind a busy one that has stopped", async () => {
  await create("bursts")
  await produce("bursts", every(30_000, 5), 500)
  await produce("bursts", every(1, 3), 500)
  const inform = (line: string) =>
    line.includes("producers of bursts often pause") && write(pair.source, "bursts", "late")
  await expect(cutOver(clusters, { idleMs: undefined, inform })).rejects.toThrow("bursts still gets records")
})

it("learns from the broker of a producer whose last write is before the batches that it reads", async () => {
  await create("rare")
  await produce("rare", [Date.now() - 600_000], 1)
  await produce("rare", every(100_000, 5), 10)
  const mirror = await pair.open()
  const { mirrored } = await run(syncTopics(mirror))
  const histories = await run(readHistories(mirror, mirrored, await run(readBounds(source, mirrored))))
  expect(histories.get("rare")).toMatchObject({ isPartial: false, rhythms: [{ usualMs: 100_000 }, { isBrief: true }] })
})

it("has only a partial history of a topic if one of its partitions cannot be read", async () => {
  await run(createTopic(source, { name: "half", partitions: 2 }))
  await produce("half", [Date.now()], 1)
  const { mirrored } = await run(syncTopics(clusters))
  using _ = pair.source.faults.on("Fetch", { topic: "half", partition: 0 }).error("UNKNOWN_SERVER_ERROR")
  const histories = await run(readHistories(clusters, mirrored, await run(readBounds(source, mirrored))))
  expect(histories.get("half")).toEqual({ isPartial: true, rhythms: [] })
})

it("says that it cannot know about recent producers, unless the source denies writes", async () => {
  for (const name of ["open", "fenced", "hosted"]) await write(pair.source, name, "a")
  await addAcl(Permission.ALLOW, Operation.ALL, "fenced")
  await addAcl(Permission.DENY, Operation.WRITE, "fenced")
  await save({})
  expect(await cutover("--topic", "open")).toMatchObject({
    code: 0,
    stderr: has("only pausing: open."),
    stdout: has("It is unknown whether anything was left behind")
  })
  expect(await reportOf("--topic", "fenced", "--skip", "acls")).toMatchObject({ unknowns: [] })
  await create("__amazon_msk_canary")
  await addAcl(Permission.ALLOW, Operation.ALL, "hosted")
  await addAcl(Permission.DENY, Operation.WRITE, "hosted")
  expect(await reportOf("--topic", "hosted", "--skip", "acls")).toMatchObject({
    unknowns: [has("only pausing: hosted.")],
    findings: [{ level: "unknown", reason: { _tag: "producers-may-pause", names: ["hosted"] }, message: has("hosted") }]
  })
})

it("repeats what it cannot know about producers, until the source is fenced", async () => {
  for (const name of ["first", "second"]) await write(pair.source, name, "a")
  await save({})
  for (const flags of [["--topic", "first"], ["--topic", "first"], []])
    expect((await reportOf(...flags)).unknowns).toContainEqual(has("only pausing: first."))
  await addAcl(Permission.ALLOW, Operation.ALL, "first")
  await addAcl(Permission.DENY, Operation.WRITE, "first")
  expect(await reportOf()).toMatchObject({ topics: [], unknowns: [has("only pausing: second.")] })
})

it("says that dead letters may stay behind if only the workers know their topic", async () => {
  await create("jobs", "usual", "dlq.usual", retryTopicOf("deleted", "jobs"))
  await write(pair.source, "failed", "letter")
  for (const topic of ["jobs", "usual"]) await run(setShareOffsets(source, topic, [{ topic, partition: 0, offset: 0 }]))
  await save({ topic: ["jobs", "usual"] })
  expect(await reportOf("--topic", "usual")).toMatchObject({ unknowns: [] })
  expect(await reportOf()).toMatchObject({ unknowns: [has("name no topic for them: deleted, jobs.")] })
  await save({ topic: ["jobs", "usual", "failed"] })
  expect(await reportOf("--topic", "jobs", "--topic", "failed")).toMatchObject({
    topics: ["failed"],
    unknowns: [has("only pausing: failed.")]
  })
})

it("moves a queue's topics and groups with its job topic, even if the mirror had not copied them", async () => {
  const topics = await createQueue("emails")
  await save({ topic: ["emails"] })
  expect(await reportOf()).toMatchObject({ topics, groups: 2 })
  expect(await run(shareOffsets(target, "emails workers"))).toMatchObject([{ offset: 1 }, { offset: 1 }])
  await create(retryTopicOf("late", "emails"))
  expect(await reportOf()).toMatchObject({
    topics: [],
    earlierTopics: topics,
    unknowns: [has("only pausing"), has("name no topic for them: late."), has("queue.retry.late.emails")]
  })
})

it("keeps the unfinished jobs of a queue whose source has no config for that, as in Apache Kafka", async () => {
  await create("plain")
  await createQueue("emails", "dlq.emails")
  await createQueue("brief")
  await run(
    alterConfigs(source, { kind: "topic", name: "brief" }, [{ _tag: "Set", name: UNFINISHED, value: "expire" }])
  )
  await save({})
  await reportOf()
  const topics = ["emails", "dlq.emails", retryTopicOf("emails workers", "emails"), "brief", "plain"]
  const configs = await run(Effect.forEach(topics, (topic) => ownConfigsOf(target, topic)))
  expect(configs.map((own) => own!.get(UNFINISHED))).toEqual(["keep", "keep", "keep", "expire", undefined])
})

it("follows a queue that starts after the mirror, and keeps it whole if a cutover skips its job topic", async () => {
  await create("later", "plain")
  const selection = { ...EVERYTHING, topic: ["later", "plain"] }
  await save(selection)
  const survey = new QueueSurvey(clusters, mirrorWants(selection))
  const mirror = await pair.open({ wantsTopic: survey.wantsTopic })
  await using running = startMirror(mirror, { followers: [survey.follower(mirror, false)] })
  await running.caughtUp()
  const topics = await createQueue("later")
  await running.until({ topics: topics.length + 1 })
  await running.stop()
  expect(await reportOf("--skip-topic", "later")).toMatchObject({ topics: ["plain"] })
  expect(await reportOf("--topic", "later", "--skip-group", "queue.*")).toMatchObject({
    topics,
    unknowns: expect.arrayContaining([has("may run again")])
  })
})

it("splits job topics that share their dead letters only if a flag says where those go", async () => {
  const [one] = [await createQueue("one", "dlq.shared"), await createQueue("two", "dlq.shared")]
  await save({ topic: ["one", "two"] })
  expect(await cutover("--topic", "one")).toMatchObject({ code: 1, stderr: has("share topic dlq.shared") })
  expect(await reportOf("--topic", "one", "--topic", "dlq.shared")).toMatchObject({
    topics: one,
    unknowns: expect.arrayContaining([has("job topics stay: dlq.shared")])
  })
})

it("refuses to leave a hidden wait topic behind, unless it is skipped", async () => {
  await createQueue("secret")
  for (const name of [waitTopicOf("secret"), "dlq.dead-secret"]) await addAcl(Permission.DENY, Operation.ALL, name)
  await save({ topic: ["secret"] })
  expect(await cutover()).toMatchObject({ code: 1, stderr: has(`hides them: ${waitTopicOf("secret")}`) })
  expect((await reportOf("--skip-topic", waitTopicOf("secret"))).unknowns).toContainEqual(
    has("denies them: dlq.dead-secret")
  )
})

it("names the same companions for a backup, also without their group", () => {
  const companions = [waitTopicOf("a.b"), retryTopicOf("g.h", "a.b"), "dlq.g.h"]
  const all = ["a.b", "b", waitTopicOf("b"), ...companions].map((name) => ({ name }))
  expect(
    omittedCompanions(
      all.map(({ name }) => name),
      new Set(["a.b"]),
      { offsets: [] }
    )
  ).toEqual(companions)
})

it("moves the named groups of a source that lists none, and fails for one that it cannot move", async () => {
  await write(pair.source, "orders", "a", "b")
  for (const group of ["nightly", "forgotten", "running"]) await commit(group, "orders")
  await run(new GroupMember(source, "running", "member", "orders").heartbeat(() => Effect.void))
  using _ = pair.source.faults.on("ListGroups").error("CLUSTER_AUTHORIZATION_FAILED")
  await save({ topic: ["orders"], group: ["nightly"] })
  expect(await cutover("--group", "running")).toMatchObject({ code: 1, stderr: has("running still consumes") })
  expect(await cutover("--group", "nigthly")).toMatchObject({ code: 1, stderr: has("takes an exact name") })
  for (const which of ["first", "repeat"])
    expect((await reportOf()).unknowns, which).toContainEqual(has("does not list its groups"))
  expect(await run(groupOffsets(target, "nightly"))).toMatchObject([{ offset: 1 }])
  expect(await cutover("--group", "forgotten")).toMatchObject({ code: 1, stderr: has("must set orders-0 to 1") })
  await commandLine(
    "group",
    "reset",
    "forgotten",
    "-b",
    pair.target.bootstrap,
    "--topic",
    "orders",
    "--to-offset",
    "1",
    "--execute"
  )
  expect(await reportOf("--group", "forgotten")).toMatchObject({ earlierTopics: ["orders"] })
})

it("follows the ACLs again after the copy, because the source may have revoked one meanwhile", async () => {
  await create("revoked")
  const results = [[], [rejected("A late change.")]]
  const follower = { protectsRecords: true, plan: Effect.never, sync: () => Effect.sync(() => results.shift()!) }
  await expect(cutOver(clusters, { followers: [follower] })).rejects.toThrow("A late change.")
})
