/** A job topic that is deleted and restored alone keeps its waiting jobs, even if it comes back without a record. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { keepTopicOf, mayHoldJobsOf, retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { syncTopics } from "@chronik-effect/transfer/mirror/topics/Topics.ts"
import { makeDirectoryStore } from "@chronik-effect/transfer/objects/DirectoryStore.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { HandMadeArchive, topicOf } from "../../../transfer/test/import/HandMadeArchive.ts"
import { run, startPair } from "../../../transfer/test/mirror/Pair.ts"
import { setUp } from "./Fixture.ts"

const HOUR_MS = 3_600_000

it.each([
  ["a backup", false],
  ["an archive", false],
  ["an archive", true]
])(
  "waiting jobs run after a restore from %s (a client has created the topic meanwhile: %s)",
  async (kind, isCreated) => {
    const folder = mkdtempSync(join(tmpdir(), "chronik-jobs-"))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const broker = await startBroker({ waitTimeout: 60_000 })
    onTestFinished(broker.close)
    const t = await setUp(broker)
    await t.create(1)
    if (kind === "a backup") await commandLine("backup", folder, "-b", broker.bootstrap)
    else await new HandMadeArchive(makeDirectoryStore(folder)).add([topicOf(t.topic, { replicationFactor: 1 })])
    const worker = await t.work(() => Promise.reject(new Error("down")), { retry: { delaysMs: [HOUR_MS] } })
    await t.send("retry")
    await t.queue.send(t.topic, "delayed", { delayMs: HOUR_MS })
    await t.untilConfirmed("release retry#1")
    await worker.stop()
    await t.withClient((client) => deleteTopic(client, t.topic))
    if (isCreated) await t.create(1)
    await broker.clock.advance(HOUR_MS / 2)
    const restored = await commandLine("restore", folder, "-b", broker.bootstrap)
    expect(restored).toMatchObject({ code: 0, stderr: expect.stringContaining(keepTopicOf(t.topic)) })
    await t.work()
    await broker.clock.advance(HOUR_MS)
    await t.untilConfirmed("release retry#1", "accept retry#2", "accept delayed#1")
  }
)

it("a mirror keeps the jobs that wait in its target, and adds no topic for a queue that moves whole", async () => {
  const pair = await startPair()
  onTestFinished(pair.close)
  const mirror = await pair.open()
  const { source, target } = mirror
  await run(createTopic(target, { name: retryTopicOf("a/b", "alone") }))
  for (const name of [retryTopicOf("group", "whole"), "whole", "alone"]) {
    await run(createTopic(source, { name }))
    await run(syncTopics(mirror))
  }
  const isKept = (topic: string) => run(topicExists(target, keepTopicOf(topic)))
  expect([await isKept("alone"), await isKept("whole")]).toEqual([true, false])
})

it("recognizes a retry topic whose name was cut", () => {
  const topic = "t".repeat(120)
  expect([topic, "other"].map((one) => mayHoldJobsOf(retryTopicOf(topic, topic), one))).toEqual([true, false])
})
