/** An operator's mistakes with the timelines of an archive. */

import { ReviewTimes } from "@chronik-effect/server/archive/timeline/ReviewTimes.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { retireAdvice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { startTieredNode } from "./TieredNode.ts"

const restore = (store: MemoryStore): ReturnType<typeof startNode> =>
  startNode(store, {}, newDisk(), { restore: { from: store.location } })

/** Returns the timeline that a restore without flags uses, or the reason why it fails. */
const choiceIn = (store: MemoryStore): Promise<string> =>
  pointOf(store).then(
    ({ timeline }) => timeline,
    ({ reason }) => reason._tag
  )

test("an idle cluster notices each writing rehearsal before its next sweep", async () => {
  const store = new MemoryStore()
  await using original = await startNode(store, { "archive.lag.max.ms": "100" })
  const { timeline } = await createTopic(original.peer, "orders").then(original.sync)
  // The sweep at the start may find the first one.
  await using first = await restore(store)
  await first
    .write(await createTopic(first.peer, "trial"), "a")
    .then(first.sync)
    .then(first.stop)
  await expect
    .poll(() => JSON.stringify(original.archive.status().warnings))
    .toContain(`--restore-timeline ${timeline}`)
  await expect.poll(() => choiceIn(store)).toBe("timeline-ambiguous")
  await using second = await startNode(store, {}, newDisk(), { restore: { from: store.location, timeline: timeline! } })
  const id = (await second.sync()).timeline!
  await expect.poll(() => JSON.stringify(original.archive.status().warnings)).toContain(id)
})

test("an idle cluster reviews the timelines as soon as it has listed a new one", async () => {
  const store = new MemoryStore()
  await using original = await startNode(store, {})
  await createTopic(original.peer, "orders").then(original.sync)
  const journal = await original.takeOver()
  const reviews = new ReviewTimes({ store, lagMaxMs: 10_000, nowMs: () => 0 })
  const isDue = () => Effect.runPromise(Effect.gen(() => reviews.look(journal))).then(() => reviews.isDue)
  expect([await isDue(), await isDue()]).toEqual([false, false])
  await using rehearsal = await restore(store)
  await rehearsal.sync()
  expect(await isDue()).toBe(true)
})

test("a copy tells its operator to keep the original's timeline", async () => {
  await using original = await startTieredNode()
  await original.write(original.topic, "a").then(original.sync).then(original.stop)
  await using copy = await startNode(original.store, {}, copyImage(original.disk), {}, {}, Date.now() + 1)
  expect(JSON.stringify((await copy.sync()).warnings)).toContain("the original needs that timeline")
})

test("a point names the timeline that a partial copy of the archive lacks", async () => {
  await using original = await startTieredNode()
  const { store, topic } = original
  const { timeline } = await original.write(topic, "a").then(original.sync)
  await original.stop()
  await using restored = await restore(store)
  await restored.sync().then(restored.stop)
  expect((await pointOf(store)).warnings).toEqual([])
  for (const key of store.objects.keys()) if (key.includes(timeline!)) store.objects.delete(key)
  expect((await pointOf(store)).warnings).toEqual([expect.stringContaining(`shares objects with timeline ${timeline}`)])
})

test("a suggested command quotes its location", () => {
  const store = Object.assign(new MemoryStore(), { location: "/old backups" })
  expect(retireAdvice(store, "1")).toMatch(/archive retire ["']\/old backups["'] --timeline 1/)
})
