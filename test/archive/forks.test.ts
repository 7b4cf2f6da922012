/** Read-only nodes, and forks that need rolled-back metadata or a held upgrade. The simulator has the other forks. */

import { gunzipSync } from "node:zlib"
import { recoveredVariables } from "@chronik-effect/core/metadata/Ownerships.ts"
import { readOnlyStore } from "@chronik-effect/server/archive/service/ReadOnly.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { describe, expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchAll } from "../durability/SalvageWorld.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { archived, pointOf, startNode } from "./ArchivingNode.ts"
import { heldNode } from "./HeldNodes.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const run = Effect.runPromise
const READ_ONLY = { "archive.read.only": "true" }

describe("a read-only node", () => {
  test("serves its tier, claims no backup, and sends no write", async () => {
    await using original = await startTieredNode()
    const { store, topic, disk } = original
    await original.write(topic, "a").then(original.sync).then(original.stop)
    store.requests.length = 0
    await using node = await startNode(store, READ_ONLY, disk)
    await node.write(topic, "b")
    expect(await fetchAll(node.peer, topic, 0, 0, 2)).toHaveLength(2)
    expect(await node.failedSync()).toContain("is read-only")
    expect(node.archive.status()).toMatchObject({ lagMs: null, warnings: [{ kind: "read-only" }] })
    await deleteTopic(node.peer, topic).then(node.stop)
    expect(new Set(store.requests.map(({ operation }) => operation))).toEqual(new Set(["get", "list"]))
  })

  test("has a store that rejects the writes of any caller", async () => {
    const inner = new MemoryStore()
    const store = readOnlyStore(inner)
    for (const write of [store.put("key", []), store.remove(["key"])])
      expect((await run(Effect.flip(write))).message).toContain("archive.read.only")
    expect(inner.requests).toEqual([])
  })

  test("compacts without waiting for a point", async () => {
    const broker = { ...READ_ONLY, "log.cleaner.enable": "true", "log.cleaner.backoff.ms": "10" }
    await using node = await startNode(new MemoryStore(), broker)
    const configs = { "cleanup.policy": "compact", "segment.bytes": "1048576", "min.cleanable.dirty.ratio": "0" }
    const topic = await createTopic(node.peer, "table", configs)
    for (const value of "abcd") await node.write(topic, value.padEnd(LARGE))
    const { store } = Context.get(node.services, Partitions).find("table", 0)!
    await expect.poll(() => store.sizeBytes).toBeLessThan(4 * LARGE)
  })
})

test.each(["", "a"])("a survivor whose metadata knows the tier '%s' finds the rest in later entries", async (known) => {
  await using node = await startTieredNode()
  const { store, topic, disk } = node
  const metadata = Context.get(node.services, MetadataStore)
  for (const value of known) await node.write(topic, value).then(node.sync)
  const stale = recoveredVariables(metadata.image())
  for (const value of "abc".slice(known.length)) await node.write(topic, value).then(node.sync)
  expect(node.log.localStartOffset).toBe(3)
  store.fault = () => storeFailure("unavailable")
  for (const [name, expected] of metadata.image().variables)
    await run(metadata.propose({ _tag: "CompareAndSet", name, expected, value: stale.get(name) ?? null }, 10_000))
  await node.stop()
  store.fault = undefined
  await using survivor = await startNode(store, {}, disk)
  await survivor.write(topic, "d").then(survivor.sync)
  expect(await fetchAll(survivor.peer, topic, 0, 0, 4)).toHaveLength(4)
  expect(await archived(store, topic)).toEqual(["0 a", "1 b", "2 c", "3 d"])
})

test("a snapshot of a node with archive format 2 forks if the original has gone on", async () => {
  const { store, disk, topic } = heldNode("untiered")
  const copied = copyImage(disk)
  await using original = await startNode(store, {}, disk)
  await original.write(topic, "d").then(original.sync)
  await using copy = await startNode(store, {}, copied)
  const { timeline, warnings } = await copy.sync()
  expect(warnings![0]!.message).toContain(`needs --restore-timeline ${timeline}`)
  expect(warnings![1]!.reason).toMatchObject({ _tag: "archive-ambiguous" })
  expect(warnings![2]!.message).toMatch(/orders-0 \(offsets 3 to 3\).*restore LOCATION --timeline/)
  const document: unknown = JSON.parse(String(gunzipSync(store.objects.get(`timelines/${timeline}`)!)))
  expect(document).toMatchObject({ format: 4, origin: "conflict" })
  await expect(pointOf(store)).rejects.toThrow("Choose one with --timeline")
})
