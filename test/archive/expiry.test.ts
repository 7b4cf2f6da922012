/** Old timelines expire, and take with them only what no other timeline uses. */
import { gunzipSync, gzipSync } from "node:zlib"
import { stateOf } from "@chronik-effect/core/archive/Expiry.ts"
import { fenceOff } from "@chronik-effect/server/archive/sweep/Entries.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { readHistories } from "@chronik-effect/transfer/archive/Points.ts"
import { cancelRetirement, retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { readFacts } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Context, Effect } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"
import { TIERED } from "./TieredNode.ts"

type Node = Awaited<ReturnType<typeof startNode>>

const run = Effect.runPromise

const topicOf = ({ services }: Node, name: string) =>
  [...Context.get(services, MetadataStore).image().topics()].find((topic) => topic.name === name)!

const warningsOf = async (node: Node): Promise<string> =>
  (await node.sync()).warnings?.map(({ message }) => message).join() ?? ""

/** Both topics share one pack. */
const setUp = async (configs: Record<string, string> = TIERED, broker = {}) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const node = await startNode(store, broker, disk)
  await node.sync()
  await node.write(await createTopic(node.peer, "orders", configs), "kept")
  await node.write(await createTopic(node.peer, "people", { "retention.ms": "-1" }), "erase-me")
  const id = (await node.sync()).timeline!
  return {
    store,
    node,
    id,
    [Symbol.asyncDispose]: node.stop,
    wake: () => startNode(store, {}, disk),
    restore: async (own = broker) => {
      const restored = await startNode(store, own, newDisk(), { restore: { from: store.location } })
      return { ...restored, id: (await restored.sync()).timeline! }
    },
    state: async (of = id) => stateOf((await run(readHistories(store))).find((one) => one.id === of)!),
    has: (text: string) => [...store.objects.values()].some((bytes) => Buffer.from(bytes).includes(text)),
    /** The first sweep gives notice, and the second acts on it. */
    sweep: async (by: Node) => {
      const journal = await by.takeOver()
      for (let i = 0; i < 2; i++) await sweepOnce(store, by, journal)
    }
  }
}

test("after two restores, a deleted topic leaves the pack that it shared with an inherited tier", async () => {
  await using site = await setUp(TIERED, { "archive.lag.max.ms": "100", "archive.retention.ms": "400" })
  await site.node.stop()
  const second = await site.restore()
  await second.stop()
  await using third = await site.restore()
  await deleteTopic(third.peer, topicOf(third, "people"))
  await expect.poll(() => site.has("erase-me")).toBe(false)
  await expect.poll(() => warningsOf(third)).toBe("")
  expect([await site.state(), await site.state(second.id)]).toEqual(["expired", "expired"])
  expect(await archived(site.store, topicOf(third, "orders"))).toEqual(["0 kept"])
})

test("an expired timeline keeps its shared packs, and its tiered cluster reports no success", async () => {
  await using site = await setUp()
  await site.node.stop()
  await using restored = await site.restore()
  expect(await warningsOf(restored)).toMatch(new RegExp(`${site.id} keeps.*expires 7d after`))
  await site.sweep(restored)
  expect(keysIn(site.store, `${site.id}/packs`)).toHaveLength(1)
  expect(await archived(site.store, topicOf(restored, "orders"))).toEqual(["0 kept"])
  await expect(pointOf(site.store, { timeline: site.id })).rejects.toThrow("which has expired")
  const keys = [...site.store.objects.keys()]
  await using woken = await site.wake()
  expect(await woken.failedSync()).toContain("has expired, because it was replaced or retired")
  expect([...site.store.objects.keys()]).toEqual(keys)
})

test.each(["stopped", "cut off"])("an untiered cluster that was %s until it expired uploads all again", async (how) => {
  await using site = await setUp({})
  if (how === "stopped") await site.node.stop()
  await using restored = await site.restore()
  await site.sweep(restored)
  await using woken = how === "stopped" ? await site.wake() : site.node
  const timeline = (await woken.sync()).timeline!
  expect([await site.state(), await site.state(timeline)]).toEqual(["expired", "kept"])
  expect(await archived(site.store, topicOf(woken, "orders"), 0, pointOf(site.store, { timeline }))).toEqual(["0 kept"])
})

test("an idle cluster is neither replaced by a rehearsal nor retired by mistake", async () => {
  await using site = await setUp()
  await using rehearsal = await site.restore()
  await site.node.sync()
  await site.sweep(rehearsal)
  expect(await run(retireTimeline(site.store, site.id))).toBe("retired")
  await site.node.sync()
  await site.sweep(rehearsal)
  expect(await site.state()).toBe("kept")
})

test("a canceled retirement expires nothing, even if a sweeper has already decided, and a late cancellation fails", async () => {
  await using site = await setUp()
  const { id, stop } = await site.restore()
  await stop()
  await site.node.sync()
  const cancel = () => run(cancelRetirement(site.store, id))
  await run(retireTimeline(site.store, id))
  const [, decided] = await run(readFacts(site.store, { id: site.id, document: undefined, head: undefined }))
  expect(await cancel()).toBe("kept")
  expect(await run(fenceOff(site.store, decided!, Effect.void))).toBe(false)
  await site.sweep(site.node)
  expect(await site.state(id)).toBe("kept")
  await run(retireTimeline(site.store, id))
  await expect(cancel()).rejects.toThrow("a cluster has begun to expire it")
  await run(retireTimeline(site.store, id))
  await site.sweep(site.node)
  await expect(cancel()).rejects.toThrow("it has already expired")
})

test("a retired rehearsal no longer keeps deleted records, or makes a restore ask", async () => {
  await using site = await setUp()
  const rehearsal = await site.restore()
  await rehearsal.stop()
  for (const name of ["orders", "people"]) await deleteTopic(site.node.peer, topicOf(site.node, name))
  expect(await warningsOf(site.node)).toContain(`archive retire s3://memory --timeline ${rehearsal.id}`)
  const journal = await site.node.takeOver()
  await run(Effect.gen(() => journal.writeCheckpoint()))
  await site.sweep(site.node)
  expect(keysIn(site.store, `${site.id}/packs`)).toHaveLength(1)
  await run(retireTimeline(site.store, rehearsal.id))
  expect((await pointOf(site.store)).timeline).toBe(site.id)
  await expect(run(retireTimeline(site.store, site.id))).rejects.toThrow("no other timeline has a restore point")
  await site.sweep(site.node)
  expect([site.has("kept"), await warningsOf(site.node)]).toEqual([false, ""])
})

test("the timeline of an older release stays until it is retired, and stands in for no expired one", async () => {
  await using site = await setUp()
  await site.node.stop()
  for (const key of keysIn(site.store, "journal")) {
    const text = gunzipSync(site.store.objects.get(key)!).toString()
    site.store.objects.set(key, gzipSync(text.replace(/"terms":{.*?},/, "")))
  }
  const second = await site.restore()
  await second.stop()
  const { timeMs: atMs } = (await pointOf(site.store)).name
  await using third = await site.restore()
  await site.sweep(third)
  expect([await site.state(), await site.state(second.id)]).toEqual(["kept", "expired"])
  await expect(pointOf(site.store, { atMs })).rejects.toThrow("which has expired")
  expect(await warningsOf(third)).toMatch(
    new RegExp(`${site.id} keeps.*does not expire on its own.*until you retire it`)
  )
  await run(retireTimeline(site.store, site.id))
  await site.sweep(third)
  expect([await site.state(), await archived(site.store, topicOf(third, "orders"))]).toEqual(["expired", ["0 kept"]])
})

test("a timeline of format 3 stays beside a successor of format 4, because its release cannot object", async () => {
  await using site = await setUp()
  await site.node.stop()
  for (const key of keysIn(site.store, "journal")) {
    const { lastWrite: _, ...entry } = JSON.parse(gunzipSync(site.store.objects.get(key)!).toString())
    site.store.objects.set(key, gzipSync(JSON.stringify({ ...entry, format: 3 })))
  }
  await using restored = await site.restore()
  await site.sweep(restored)
  expect(await site.state()).toBe("kept")
  expect(await warningsOf(restored)).toMatch(new RegExp(`${site.id} keeps.*does not expire on its own`))
  await run(retireTimeline(site.store, site.id))
  await site.sweep(restored)
  expect(await site.state()).toBe("expired")
})

test("a node that restarts after every window finishes the full pass", async () => {
  await using site = await setUp({})
  for (const value of "abc") await site.node.write(topicOf(site.node, "orders"), value).then(site.node.sync)
  const journal = await site.node.takeOver()
  await run(Effect.gen(() => journal.writeCheckpoint()))
  await site.sweep(site.node)
  await site.node.stop()
  const used = keysIn(site.store, "packs")
  for (const key of used) site.store.objects.set(key.replace(/-.*/, "-bad"), new Uint8Array(1))
  for (let left = used.length - 1; left >= 0; left--) {
    await using node = await site.wake()
    await node.sync()
    await sweepOnce(site.store, node, await node.takeOver(), 1)
    expect(keysIn(site.store, "packs")).toHaveLength(used.length + left)
  }
  expect(keysIn(site.store, "packs")).toEqual(used)
})
