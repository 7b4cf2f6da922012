/** What `retention.unfinished=keep` holds is reported with its reason, and each remedy frees the disk. */

import { join } from "node:path"
import { TOPIC_CONFIGS, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { connectQueue, type Queue, RejectJob } from "@chronik-effect/queue/index.ts"
import { expect, it, onTestFinished, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { HELD_UPGRADE, NEXT_FORMAT } from "../support/NextRelease.ts"
import { Site } from "../support/Site.ts"

const FREQUENT = { config: { "log.retention.check.interval.ms": 50 } }
const KEEP = { "retention.unfinished": "keep", "retention.ms": "1" }

async function queueAt(site: Site): Promise<Queue> {
  const queue = await connectQueue({ brokers: site.bootstrap.split(",") })
  onTestFinished(() => queue.close({ timeoutMs: 0 }))
  return queue
}

const heldAt = (site: Site, id?: number) => async () =>
  ((await site.node(id).admin.cluster()).conditions ?? []).flatMap((one) =>
    one.code === "records-held" ? one.reason : []
  )

const configsOf = async (site: Site, topic: string) => (await site.node().admin.topic({ topic })).configs

it("names what a job waits for, until it is discarded", async () => {
  await using site = new Site()
  const { admin } = await site.start(FREQUENT)
  const queue = await queueAt(site)
  const held = (fields: object) => [
    { _tag: "records-held", bytes: expect.any(Number), areOffsetsKnown: true, ...fields }
  ]
  await admin.createTopic({ topic: "jobs", configs: KEEP })
  await queue.send("jobs", "a")
  await expect.poll(heldAt(site)).toEqual(held({ topic: "jobs", group: "", waitsFor: "first-group" }))

  await admin.resetGroup({ group: "unused", share: true, to: "earliest", topics: [{ topic: "jobs" }] })
  const worker = await queue.work("jobs", () => Promise.reject(new RejectJob()), { onError: () => {} })
  await expect.poll(heldAt(site)).toEqual(held({ topic: "jobs", group: "unused", waitsFor: "group" }))

  await site.run("group", "delete", "unused", "--yes")
  await admin.alterConfigs({ kind: "topic", name: "dlq.jobs", set: { "retention.ms": "1" } })
  await expect.poll(heldAt(site)).toEqual(held({ topic: "dlq.jobs", group: "jobs", waitsFor: "redrive" }))
  await worker.stop()

  await site.run("group", "discard", "jobs", "--all", "--yes")
  await expect.poll(() => site.run("consume", "dlq.jobs")).toBe("")
  await queue.send("jobs", "b")
  await expect.poll(heldAt(site)).toEqual(held({ topic: "jobs", group: "jobs", waitsFor: "group" }))

  await site.run("config", "alter", "topic", "jobs", "--set", "retention.unfinished=expire", "--yes")
  await expect.poll(heldAt(site)).toEqual([])
  await expect.poll(() => site.run("consume", "jobs")).toBe("")
  await queue.close()
})

it("keeps a job that a group has skipped, until a worker has run it", async () => {
  await using site = new Site()
  const { admin } = await site.start(FREQUENT)
  const queue = await queueAt(site)
  await admin.createTopic({ topic: "jobs", configs: { ...KEEP, "retention.ms": "-1" } })
  await queue.send("jobs", "a")
  expect(await site.run("consume", "jobs", "--share", "--group", "peek")).toBe("")
  await queue.send("jobs", "b")
  expect(await site.run("consume", "jobs", "--share", "--group", "peek", "--count", "1")).toContain("b")
  await admin.alterConfigs({ kind: "topic", name: "jobs", set: KEEP })
  await expect.poll(heldAt(site)).toMatchObject([{ topic: "jobs", group: "peek", waitsFor: "first-group" }])

  const ran: Array<unknown> = []
  await queue.work("jobs", ({ value }) => ran.push(value))
  await expect.poll(() => site.run("consume", "jobs")).toBe("")
  expect(ran.toSorted()).toEqual(["a", "b"])
  await queue.close()
})

it("keeps finished jobs too while a coordinator is down, because it may have a group that needs them", async () => {
  await using site = new Site()
  const config = { ...FREQUENT.config, "offsets.topic.replication.factor": 1 }
  await site.startCluster(3, () => ({ config }))
  const { admin } = site.node()
  await admin.createTopic({ topic: "jobs", replicationFactor: 3, configs: { ...KEEP, "retention.ms": "-1" } })
  const queue = await queueAt(site)
  await queue.send("jobs", "a")
  await queue.close()
  await admin.resetGroup({ group: "jobs", share: true, to: "latest", topics: [{ topic: "jobs" }] })
  await site.stop(3)
  await admin.alterConfigs({ kind: "topic", name: "jobs", set: KEEP })
  await expect.poll(heldAt(site)).toContainEqual(expect.objectContaining({ topic: "jobs", areOffsetsKnown: false }))
  await site.start({ nodeId: 3, config })
  await expect.poll(() => site.run("consume", "jobs")).toBe("")
})

/** Version 0.2.0 rejects the config in the same way while it holds a format below 19. */
const needingNextFormat = () =>
  vi.spyOn(TOPIC_CONFIGS.get(UNFINISHED)!, "firstFormat", "get").mockReturnValue(NEXT_FORMAT)

it("accepts no job that could expire while an upgrade is held", async () => {
  using _gate = needingNextFormat()
  await using site = new Site()
  await (await site.start(HELD_UPGRADE)).admin.createTopic({ topic: "jobs" })
  const queue = await queueAt(site)
  await expect(queue.send("jobs", "a")).rejects.toThrow("the cluster does not support retention.unfinished yet")
  await site.node().admin.createTopic({ topic: "unlimited", configs: { "retention.ms": "-1" } })
  await queue.work("unlimited", () => {})
  expect(await configsOf(site, "dlq.unlimited")).toMatchObject({ "retention.ms": "-1" })

  await site.node().admin.finishUpgrade()
  await queue.send("jobs", "a")
  expect(await configsOf(site, "jobs")).toEqual({ "retention.unfinished": "keep" })
  await queue.close()
})

it("restores old jobs, and keeps them without the config if the cluster cannot store it", async () => {
  await using source = new Site()
  await using older = new Site()
  using _gate = needingNextFormat()
  await Promise.all([source.start({ ...HELD_UPGRADE, holdsUpgrade: false }), older.start(HELD_UPGRADE)])
  await source.node().admin.createTopic({ topic: "jobs", configs: KEEP })
  const queue = await queueAt(source)
  await queue.send("jobs", "a")
  await queue.close()
  const backup = join(source.folder, "backup")
  await source.run("backup", backup)
  await source.run("restore", backup, "--topic", "jobs=copy")
  expect(await configsOf(source, "copy")).toEqual(KEEP)

  const stderr = expect.stringContaining("does not get retention.unfinished=keep")
  expect(await commandLine("restore", backup, "-b", older.bootstrap)).toMatchObject({ code: 0, stderr })
  expect(await configsOf(older, "jobs")).toEqual({ "retention.ms": "-1" })
})
