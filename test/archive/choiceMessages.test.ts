/** The messages about the choice of a timeline must not lead an operator away from the records. */
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import { expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"

type Node = Awaited<ReturnType<typeof startNode>>

const ordersOf = ({ services }: Node) => Context.get(services, MetadataStore).image().topic("orders")!

/** Returns the time of a point that has the record, and that no later point shares. */
const write = async (node: Node, value: string): Promise<number> => {
  await node.write(ordersOf(node), value)
  const timeMs = (await node.sync()).pointTimeMs!
  await expect.poll(Date.now).toBeGreaterThan(timeMs)
  return timeMs
}

const restore = (store: MemoryStore, atMs?: number): Promise<Node> =>
  startNode(store, {}, newDisk(), { restore: { from: store.location, ...(atMs !== undefined && { atMs }) } })

test("a repeated restore still warns of the records that an earlier restore left out", async () => {
  const store = new MemoryStore()
  await using production = await startNode(store, {}, newDisk())
  await createTopic(production.peer, "orders", {})
  const early = await write(production, "a")
  const late = await write(production, "b")
  await production.stop()
  await using first = await restore(store, early)
  await write(first, "x").then(first.stop)
  await using second = await restore(store)
  const { timeline } = await second.sync()
  expect(await pointOf(store)).toMatchObject({
    timeline,
    findings: [{ reason: { _tag: "parent-timeline-unrestored", newest: new Date(late).toISOString() } }]
  })
})

test("the choice between two clusters shows which one has a deleted topic", async () => {
  const store = new MemoryStore()
  await using production = await startNode(store, {}, newDisk())
  await createTopic(production.peer, "orders", {})
  await write(production, "a")
  await using staging = await restore(store)
  await write(staging, "x")
  await write(production, "b")
  await deleteTopic(production.peer, ordersOf(production))
  const { timeline } = await production.sync()
  await expect(pointOf(store)).rejects.toThrow(
    new RegExp(`Timeline ${timeline} has no topic, \\D+\\S+ Its earlier points have what was deleted: orders\\.`)
  )
})

test("a time within an outage of the store is told from one that has a point", async () => {
  const store = new MemoryStore()
  await using node = await startNode(store, { "archive.lag.max.ms": "100" })
  await createTopic(node.peer, "orders", {})
  await write(node, "a")
  store.fault = ({ operation }, perform) => (operation === "put" ? storeFailure("rejected") : perform)
  await node.write(ordersOf(node), "b")
  const atMs = Date.now() + 101
  await expect.poll(Date.now).toBeGreaterThan(atMs)
  store.fault = undefined
  await expect.poll(node.sync).toMatchObject({ problem: null })
  const { name, findings } = await pointOf(store, { atMs })
  expect(findings).toMatchObject([
    { reason: { _tag: "time-between-points", time: new Date(name.timeMs).toISOString() } }
  ])
  expect((await pointOf(store, { atMs: name.timeMs })).findings).toEqual([])
})
