/** Stores that deny having what they have, copies that lack a part, and files of other programs. */
import { stateOf } from "@chronik-effect/core/archive/Expiry.ts"
import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { findBase, readParent } from "@chronik-effect/server/archive/timeline/ForkBase.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { readHistories } from "@chronik-effect/transfer/archive/Points.ts"
import { makeRescue } from "@chronik-effect/transfer/archive/Rescue.ts"
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { Effect } from "effect"
import { describe, expect, test } from "vitest"
import { MemoryStore, type StoreRequest, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { keysIn, newDisk, pointOf } from "./ArchivingNode.ts"
import { contentsOf, start, startWithTopics, writeSmallArchive, writeTransactions } from "./damage/SmallArchive.ts"
import { makeSweep, sweepOnce } from "./Sweeps.ts"
import { startTieredNode, TIERED } from "./TieredNode.ts"

const run = Effect.runPromise
const { store: intact, disk, contents } = await writeSmallArchive()
const { timeline: child, catalog } = await pointOf(intact)
const parent = (await run(readHistories(intact)))[0]!.id

const copyOf = ({ objects }: MemoryStore, without = /^$/): MemoryStore => {
  const store = new MemoryStore()
  for (const [key, bytes] of objects) if (!without.test(key)) store.objects.set(key, bytes)
  return store
}

/** Makes the matching reads find no object, and the matching listings empty. */
const hide = (store: MemoryStore, matches: (request: StoreRequest) => boolean): void => {
  store.fault = (request, perform) => {
    if (!["get", "list"].includes(request.operation) || !matches(request)) return perform
    return request.operation === "get" ? storeFailure("missing") : (new MemoryStore().list("") as typeof perform)
  }
}

const listsTimelines = ({ key }: StoreRequest): boolean => key === "" || key === "timelines/"

/** Only a stopped rehearsal still needs the node's one pack. */
const startWithRehearsal = async () => {
  const node = await startTieredNode()
  await node.write(node.topic, "a").then(node.sync)
  await using rehearsal = await start(node.store, { restore: { from: node.store.location } })
  await rehearsal.sync()
  await deleteTopic(node.peer, node.topic).then(node.sync)
  return node
}

describe("an empty listing", () => {
  test("of the timelines lets the sweeper delete no pack", async () => {
    await using node = await startWithRehearsal()
    const journal = await node.takeOver()
    await run(Effect.gen(() => journal.writeCheckpoint()))
    hide(node.store, listsTimelines)
    const outcome = await sweepOnce(node.store, node, journal).catch(({ message }) => message)
    expect(keysIn(node.store, "packs")).toHaveLength(1)
    expect(outcome).toContain("does not list this cluster's timeline")
  })

  test("hides no timeline that the sweeper has seen before", async () => {
    await using node = await startWithRehearsal()
    const [{ store }, journal] = [node, await node.takeOver()]
    await run(Effect.gen(() => journal.writeCheckpoint()))
    const sweep = makeSweep({ ...store, list: (...args) => listed.list(...args) }, node, journal)
    let listed = store
    await sweep()
    listed = copyOf(store, new RegExp(`^(?!.*${journal.timeline.id})`))
    await sweep()
    expect(keysIn(store, "packs")).toHaveLength(1)
  })

  test("of a journal does not revive a canceled retirement", async () => {
    await using node = await startTieredNode()
    const { store } = node
    const id = (await node.sync()).timeline!
    await using rehearsal = await start(store, { restore: { from: store.location } })
    await rehearsal.sync()
    await run(retireTimeline(store, id)).then(node.sync)
    hide(store, ({ key }) => key.startsWith(id) && /(journal|checkpoints)\/$/.test(key))
    await sweepOnce(store, rehearsal, await rehearsal.takeOver())
    store.fault = undefined
    expect((await run(readHistories(store))).map(stateOf)).toEqual(["kept", "kept"])
  })

  test("does not make a fork take a tier that a stale copy lacks for deleted", async () => {
    const store = new MemoryStore()
    await using node = await start(store)
    const timeline = (await node.sync()).timeline!
    const stale = await node.sync().then(() => copyOf(store))
    await node.write(await createTopic(node.peer, "orders", TIERED), "a").then(node.sync)
    const { head, image } = await node.takeOver()
    for (let count = 0; count < 12; count++) {
      stale.requests.length = 0
      hide(stale, () => stale.requests.length <= count)
      const found = await run(readParent(stale, timeline, head!))
      expect(await run(findBase(stale, found, tiersOf(image)))).toMatchObject({ advanced: [], lacking: [{}] })
    }
  })

  test("does not make an untiered cluster start another timeline", async () => {
    const [store, own] = [new MemoryStore(), newDisk()]
    await using first = await start(store, {}, own)
    const { timeline } = await createTopic(first.peer, "orders").then(first.sync)
    await first.stop()
    hide(store, listsTimelines)
    await using node = await start(store, {}, own)
    expect((await node.sync()).timeline).toBe(timeline)
  })
})

describe("a store that briefly finds no object", () => {
  test.each([2, 6, 12])("for a node's first %i requests keeps the timeline's document", async (count) => {
    const store = copyOf(intact)
    hide(store, () => store.requests.length <= count)
    await using node = await start(store, {}, copyImage(disk))
    await expect.poll(() => node.sync()).toMatchObject({ timeline: child })
    const [before, after] = await run(Effect.forEach([intact, store], (one) => readHistories(one)))
    const { base, succeeds } = before![1]!
    expect(after![1]).toMatchObject({ parent, base, succeeds })
  })

  const log = catalog.logs.find(({ extents }) => extents.some(({ page }) => page))!
  const [packed, sealed] = [log.extents[0]!, log.extents.find(({ page }) => page)!]

  test("loses no batch while it only lists", async () => {
    const store = copyOf(intact)
    hide(store, ({ operation }) => operation === "get")
    await expect(run(makeRescue(store)(child, log, packed))).rejects.toThrow(`lacks the timeline ${child}`)
  })

  test("loses no batch when it recovers", async () => {
    const store = copyOf(intact)
    hide(store, () => store.requests.length <= 1)
    expect((await run(makeRescue(store)(child, log, packed))).lost).toEqual([])
    await expect(run(makeRescue(store)(child, log, sealed))).rejects.toThrow("only at times")
  })
})

describe("a copy", () => {
  test.each([
    ["journal", `${child}/.*(journal|checkpoints)|notices`],
    ["folder", `^${child}`],
    ["folder and document", `^(timelines/)?${child}`]
  ])("without the newest timeline's %s does not pass for its parent", async (_, without) => {
    const store = copyOf(intact)
    await using node = await start(store, {}, copyImage(disk))
    await node.sync()
    await sweepOnce(store, node, await node.takeOver())
    const part = copyOf(store, new RegExp(without))
    const problem = `${child}/journal/ lacks the points that follow timeline ${parent}`
    await expect(pointOf(part)).rejects.toThrow(problem)
    const { name } = await pointOf(part, { timeline: parent })
    expect((await pointOf(part, { atMs: name.timeMs })).name).toEqual(name)
  })

  test("of a running cluster's archive has the points from before it began", async () => {
    const store = new MemoryStore()
    await using node = await startWithTopics(store)
    await writeTransactions(node, [true, false])
    const [copy, before, { name }] = [copyOf(store), await contentsOf(node), await pointOf(store)]
    await writeTransactions(node, [true])
    for (const key of keysIn(store, "spare")) copy.objects.set(key, store.objects.get(key)!)
    expect((await run(verifyArchive(copy, {}))).isPointIntact).toBe(false)
    await using restored = await start(copy, { restore: { from: copy.location, atMs: name.timeMs } })
    expect(await contentsOf(restored)).toEqual(before)
  })
})

test("the files of other programs stay, and are no timeline", async () => {
  const store = Object.assign(copyOf(intact), { pageObjects: 3 })
  const strays = [...intact.objects.keys(), "0123456789abcdef/journal/deleted"].flatMap((key) => [
    `${key}.partial`,
    key.replace(/[^/]*$/, ".DS_Store"),
    key.replace(/[^/]*$/, "@eaDir/$&"),
    key.replace("/", ".bak/")
  ])
  for (const key of strays) store.objects.set(key, new Uint8Array(3))
  await using node = await start(store, {}, copyImage(disk))
  await node.sync()
  const journal = await node.takeOver()
  for (let i = 0; i < 2; i++) await sweepOnce(store, node, journal)
  expect([journal.warnings.get("sweep"), strays.filter((key) => !store.objects.has(key))]).toEqual([undefined, []])
  expect(await run(verifyArchive(store, {}))).toMatchObject({ problems: [], warnings: [] })
  expect(await contentsOf(node)).toEqual(contents)
})
