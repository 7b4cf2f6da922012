import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { addPartitions, createTopic, deleteTopic, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { Clock, Duration, Effect, Fiber, Latch } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { atLeader } from "../../../../test/support/OnePartition.ts"
import { alterCopies } from "../../src/import/TopicRequests.ts"
import { cutover } from "../../src/mirror/cutover/Cutover.ts"
import { follow } from "../../src/mirror/Follow.ts"
import { Copies, type OnFailure } from "../../src/mirror/records/Copies.ts"
import type { Follower } from "../../src/mirror/state/Mirror.ts"
import type { MirrorReason } from "../../src/mirror/state/MirrorReason.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { cutOver, expectSame, mirrorOnce, startMirror, write } from "./Commands.ts"
import { narrowed, type Pair, run, startPair } from "./Pair.ts"
import { rejected } from "./Reasons.ts"

let shared: Pair
let pair: Pair
let source: KafkaClient
let target: KafkaClient
let [t, u, testNumber] = ["", "", 0]
beforeAll(async () => {
  shared = await startPair()
  ;({ source, target } = await shared.open())
})
afterAll(() => shared.close())
beforeEach(async () => {
  const suffix = `-${++testNumber}`
  ;[t, u, pair] = [`t${suffix}`, `u${suffix}`, narrowed(shared, suffix)]
  for (const name of [t, u]) await run(createTopic(source, { name, partitions: 1 }))
  await write(pair.source, t, "a", "b")
})

const abort: OnFailure = (_, error) => Effect.fail(error)
const recreate = (name: string) =>
  run(Effect.andThen(deleteTopic(source, name), createTopic(source, { name, partitions: 1 })))
const join = () => run(new GroupMember(source, t, "member", t).heartbeat(() => Effect.void))
const commit = (client: KafkaClient, offset: number) =>
  run(setGroupOffsets(client, t, [{ topic: t, partition: 0, offset }]))

const openCopies = async () => {
  const mirror = await pair.open()
  const copies = new Copies(mirror)
  copies.select((await run(syncTopics(mirror))).mirrored)
  return copies
}

/** Stops the time at `nowMs`. `instead` can replace a sleep. */
const at = (nowMs: number, instead?: (ms: number) => Effect.Effect<unknown> | undefined) => {
  const real = Effect.runSync(Clock.clockWith(Effect.succeed))
  const stopped: Clock.Clock = Object.assign(Object.create(real), {
    currentTimeMillis: Effect.succeed(nowMs),
    sleep: (time: Duration.Duration) => instead?.(Duration.toMillis(time)) ?? real.sleep(time)
  })
  return Effect.provideService(Clock.Clock, stopped)
}

const phaseOf = async (topic: string) => {
  const configs = await run(topicConfigs(target, topic))
  return configs.find(({ name }) => name === "import.source")?.value?.split(":")[0]
}

/** Runs `sync` in the middle of a cutover. */
const midway = (sync: ReturnType<Follower["sync"]>) => ({ followers: [{ plan: Effect.never, sync: () => sync }] })

it("opens some topics while the others keep following, and reports late writes", async () => {
  await using running = startMirror(await pair.open())
  await running.caughtUp()
  await write(pair.source, t, "c")
  const onlyT = async () => cutOver(await pair.open({ wantsTopic: (name) => name === t }))
  expect(await onlyT()).toMatchObject({ topics: [t], earlierTopics: [], partitions: 1 })
  expect(await pair.target.produce(t, { value: "d" })).toMatchObject([{ offset: 3 }])
  expect(await onlyT()).toMatchObject({ topics: [], earlierTopics: [t] })
  await write(pair.source, u, "x")
  await expectSame(pair, u)
  await running.until({ topics: 1, movedTopics: 1, problems: [] })
  await write(pair.source, t, "late")
  const late = /wrote to topic t-\d+ in the source after its cutover.*partition 0 from offset 3/
  await running.reported(late)
  await expect(onlyT()).rejects.toThrow(late)
  await run(deleteTopic(source, t))
  await write(pair.source, t, "later")
  await running.reported(/after its cutover.*partition 0 from offset 0/)
})

it("reads only what the mirror has not verified", async () => {
  await write(pair.source, t, ..."cdefghijklmnopqrst")
  await mirrorOnce(pair)
  pair.source.clearRequests()
  await cutOver(await pair.open())
  expect(pair.source.requests({ api: "Fetch", offset: 12 })).toHaveLength(1)
  expect(pair.source.requests({ api: "Fetch" })).toHaveLength(1)
})

it.for<[RegExp, () => Promise<unknown>]>([
  [/Topic t\S+ still gets records/, () => write(pair.source, t, "c")],
  [/Topic v\S+ was created/, () => write(pair.source, `v${t}`, "c")],
  [/Topic t\S+ was created or enlarged/, () => run(addPartitions(source, t, 2))],
  [/Topic u\S+ cannot be mirrored/, () => recreate(u)],
  [/still consumes topic t/, () => join()],
  [/offsets of group \S+ changed/, () => commit(source, 1)]
])("opens nothing after a change in the source: %s", async ([problem, change]) => {
  await expect(cutOver(await pair.open(), midway(Effect.as(Effect.promise(change), [])))).rejects.toThrow(problem)
  expect([await phaseOf(t), await phaseOf(u)]).toEqual(["mirror", "mirror"])
})

it.for([0, 1, 2])("opens nothing while only partition %i of three gets records", async (partition) => {
  await run(addPartitions(source, t, 3))
  const late = Effect.promise(() => pair.source.produce(t, { value: "c", partition }))
  await expect(cutOver(await pair.open(), midway(Effect.as(late, [])))).rejects.toThrow(`${t} still gets records`)
  expect([await phaseOf(t), await phaseOf(u)]).toEqual(["mirror", "mirror"])
})

it("opens nothing while a group's first offset of a topic is in an open transaction", async () => {
  await commit(source, 1)
  const kafka = new Kafka({ brokers: [pair.source.bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: t })
  await producer.connect()
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() }
  const transaction = await producer.transaction()
  await transaction.sendOffsets({
    consumerGroupId: t,
    topics: [{ topic: u, partitions: [{ partition: 0, offset: "0" }] }]
  })
  await expect(cutOver(await pair.open())).rejects.toThrow(`offset of ${u}-0 in an open transaction`)
})

it("opens nothing if the schemas or ACLs have a problem", async () => {
  await expect(cutOver(await pair.open(), midway(Effect.succeed([rejected("A conflict.")])))).rejects.toMatchObject({
    message: expect.stringContaining("A conflict."),
    reason: { _tag: "cutover-rejected", findings: [{ level: "problem", reason: rejected("A conflict.") }] }
  })
  expect(await phaseOf(t)).toBe("mirror")
})

it("releases the topics when it is interrupted, unless another run has opened them", async () => {
  await using running = startMirror(await pair.open())
  const stuck = Effect.runFork(cutover(await pair.open(), { ...midway(Effect.never), inform: () => {} }))
  await running.reported(/waits for a cutover/)
  await running.until({ isCuttingOver: true })
  await cutOver(await pair.open({ wantsTopic: (name) => name === t }))
  await run(Fiber.interrupt(stuck))
  expect([await phaseOf(t), await phaseOf(u)]).toEqual([undefined, "mirror"])
})

it("keeps a mirror that has missed the cutover from deleting records", async () => {
  const copies = await openCopies()
  await cutOver(await pair.open())
  await run(deleteRecords(source, t, 0, 2))
  await run(copies.observe(abort))
  await expect(run(copies.copy(abort))).rejects.toThrow("INVALID_TOPIC_EXCEPTION")
  expect(await pair.target.topic(t).records()).toHaveLength(2)
})

it("refuses before it copies anything if a consumer is active", async () => {
  await join()
  await expect(cutOver(await pair.open())).rejects.toThrow(`still consumes topic ${t}`)
  expect(await pair.target.topic(t).records()).toEqual([])
})

it("follows a group, and opens nothing if that is ahead in the target", async () => {
  await commit(source, 1)
  await using running = startMirror(await pair.open())
  await expect.poll(() => run(groupOffsets(target, t))).toMatchObject([{ offset: 1 }])
  await commit(target, 2)
  await running.until({ isCaughtUp: false, problems: [expect.stringContaining("ahead of the source")] })
  await expect(cutOver(await pair.open())).rejects.toThrow("ahead of the source")
})

it("has not caught up while the first import of schemas runs", async () => {
  const imported = Latch.makeUnsafe()
  await using running = startMirror(await pair.open(), midway(Effect.as(imported.await, [])))
  const copied = () =>
    running.reports.filter(({ unavailable, lag, unverified }) => unavailable + lag + unverified === 0)
  await expect.poll(() => copied().length).toBeGreaterThan(5)
  expect(copied().filter(({ isCaughtUp }) => isCaughtUp)).toEqual([])
  imported.openUnsafe()
  await running.caughtUp()
})

it("waits for the default, the learned or the given idle time", async () => {
  const nowMs = Date.now()
  const expectWait = async (expectedMs: number, idleMs?: number) => {
    const late = Effect.promise(() => write(pair.source, u, "late"))
    const attempt = cutover(await pair.open(), { followers: [], idleMs, inform: () => {} })
    await expect(
      attempt.pipe(
        at(nowMs, (ms) => (ms === expectedMs ? late : undefined)),
        run
      )
    ).rejects.toThrow(`${u} still gets records`)
  }
  await expectWait(2_000)
  const copies = await openCopies()
  for (const agoMs of [9_000, 6_000, 3_000, 0]) {
    const observe = at(nowMs - agoMs)(copies.observe(abort))
    await run(observe)
    await write(pair.source, t, "c")
    await run(observe)
  }
  await run(copies.save)
  await expectWait(4_500)
  await expectWait(123, 123)
})

it.for([0, 3])("takes nothing from a recreated topic that is fetched by name and starts at %i", async (start) => {
  const copies = await openCopies()
  const connection = await run(atLeader(copies.all[0]!.source.client, t, 0, Effect.succeed))
  connection.offered = new Map(connection.offered).set(FetchApi.key, { minVersion: 4, maxVersion: 12 })
  const errors: Array<string> = []
  const round = Effect.andThen(
    copies.observe(abort),
    copies.copy((_, { message }) => Effect.sync(() => void errors.push(message)))
  )
  await run(round)
  await recreate(t)
  await write(pair.source, t, ..."wxyz")
  await run(deleteRecords(source, t, 0, start))
  await run(round)
  expect(errors).toEqual([expect.stringContaining(start === 0 ? "differs from its copy" : "UNKNOWN_TOPIC_ID")])
  expect(await pair.target.topic(t).records()).toMatchObject([{ value: "a" }, { value: "b" }])
})

it("copies a topic again after its copy was deleted", async () => {
  const mirror = await pair.open()
  const copies = await openCopies()
  await run(Effect.all([copies.observe(abort), copies.copy(abort), copies.verify(copies.all, abort)]))
  await run(deleteTopic(target, t))
  copies.select((await run(syncTopics(mirror))).mirrored)
  expect(copies.all).toMatchObject([{ verified: 0 }, { verified: 0 }])
  await run(Effect.andThen(copies.observe(abort), copies.copy(abort)))
  await expectSame(pair, t)
})

it("is not caught up while a follower has a problem", async () => {
  const problems: Array<MirrorReason> = []
  await using running = startMirror(await pair.open(), midway(Effect.succeed(problems)))
  await running.caughtUp()
  problems.push(rejected("A conflict."))
  await running.reported(/A conflict/)
  expect(running.reports.at(-1)).toMatchObject({ findings: [{ level: "problem", reason: rejected("A conflict.") }] })
  expect(running.reports.filter((one) => one.isCaughtUp && one.problems.length > 0)).toEqual([])
})

it("obeys the throttle", async () => {
  const paused = Promise.withResolvers<string>()
  const following = follow(await pair.open(), {
    followers: [],
    bytesPerSecond: 0.01,
    report: ({ copiedBytes }) => copiedBytes > 0 && paused.resolve("copied")
  }).pipe(at(Date.now(), (ms) => void (ms > 3_600_000 && paused.resolve("paused"))))
  expect(
    await run(
      Effect.raceFirst(
        following,
        Effect.promise(() => paused.promise)
      )
    )
  ).toBe("paused")
})

it("copies a config that changes during the cutover", async () => {
  const change = alterCopies(source, [{ name: u, changes: [["retention.ms", "-1"]] }])
  await cutOver(await pair.open(), midway(Effect.as(change, [])))
  expect(await run(topicConfigs(target, u))).toContainEqual(
    expect.objectContaining({ name: "retention.ms", value: "-1" })
  )
})
