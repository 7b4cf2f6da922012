/** Which timeline a restore uses after earlier restores, and which timelines stay (docs/internals/timelines.md). */

import { gunzipSync, gzipSync } from "node:zlib"
import { stateAmong } from "@chronik-effect/core/archive/Expiry.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { type PointRequest, readHistories } from "@chronik-effect/transfer/archive/Points.ts"
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { writeNotice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Context, Effect } from "effect"
import { describe, expect, onTestFinished, test, vi } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { heldNode } from "./HeldNodes.ts"
import { sweepOnce } from "./Sweeps.ts"
import { TIERED } from "./TieredNode.ts"

type Node = Awaited<ReturnType<typeof startNode>>

const run = Effect.runPromise

const ordersOf = ({ services }: Node) => Context.get(services, MetadataStore).image().topic("orders")!

/** Returns the time of a point that no later one shares. */
const pointTimeOf = async (node: Node): Promise<number> => {
  const timeMs = (await node.sync()).pointTimeMs!
  await expect.poll(Date.now).toBeGreaterThan(timeMs)
  return timeMs
}

const write = (node: Node, value: string): Promise<number> =>
  node.write(ordersOf(node), value).then(() => pointTimeOf(node))

const warningsOf = async (node: Node): Promise<string> =>
  (await node.sync()).warnings?.map(({ message }) => message).join() ?? ""

/** Production has the record "a" at the early point, and also "b" at the late one. */
const setUp = async (configs: Record<string, string> = {}) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const production = await startNode(store, {}, disk)
  await createTopic(production.peer, "orders", configs)
  const [early, late] = [await write(production, "a"), await write(production, "b")]
  const id = (await production.sync()).timeline!
  const start = (request: PointRequest = {}, archive = store) => {
    const restore = { from: store.location, ...request }
    return startNode(archive, {}, newDisk(), { restore }, {}, 0, [store])
  }
  return {
    ...{ store, disk, production, early, late, id, start },
    [Symbol.asyncDispose]: production.stop,
    restore: async (request: PointRequest = {}, archive = store) => {
      const node = await start(request, archive)
      await pointTimeOf(node)
      return { ...node, id: (await node.sync()).timeline! }
    },
    /** Returns the records that a restore would get. */
    records: async (request: PointRequest = {}, archive = store): Promise<string> => {
      const point = pointOf(archive, request)
      const { topicId } = (await point).catalog.state.topics.find(({ name }) => name === "orders")!
      return (await archived(archive, { name: "orders", topicId }, 0, point)).map((one) => one.slice(2)).join("")
    },
    /** Sweeps until everything has expired that can, and returns the state of production's timeline. */
    stateAfterSweeps: async (by: Node) => {
      const journal = await by.takeOver()
      for (let i = 0; i < 2; i++) await sweepOnce(store, by, journal)
      const all = await run(readHistories(store))
      return stateAmong(all, all.find((one) => one.id === id)!)
    }
  }
}

/** Removes from every document what archive format 4 has added. */
const toFormat3 = (store: MemoryStore): void => {
  for (const [key, bytes] of store.objects) {
    if (!/^timelines\/|\/(timeline$|journal\/|checkpoints\/)/.test(key)) continue
    const { start: _start, lastWrite: _lastWrite, ...rest } = JSON.parse(String(gunzipSync(bytes)))
    delete rest.state?.dataFormat
    store.objects.set(key, gzipSync(JSON.stringify({ ...rest, format: 3 })))
  }
}

describe.each([
  ["untiered", {}],
  ["tiered", TIERED]
])("a restore of too early a point (%s)", (_, configs) => {
  test("is no history, so it can be repeated with any point", async () => {
    await using site = await setUp(configs)
    await site.production.stop()
    await using first = await site.restore({ atMs: site.early })
    await createTopic(first.peer, "empty").then(first.sync).then(first.stop)
    expect((await pointOf(site.store)).findings).toMatchObject([{ reason: { _tag: "later-timeline-unwritten" } }])
    expect(await site.records()).toBe("ab")
    await (await site.restore({ atMs: site.early })).stop()
    await using third = await site.restore({ atMs: site.late })
    expect((await pointOf(site.store)).timeline).toBe(third.id)
    await write(third, "c")
    expect(await site.records()).toBe("abc")
    expect(await warningsOf(third)).toMatch(
      new RegExp(`took no writes[^"]*"archive retire \\S+ --timeline ${first.id}`)
    )
    expect(await site.stateAfterSweeps(third)).toBe("expired")
  })

  test("keeps the later records until their timeline is retired", async () => {
    await using site = await setUp(configs)
    await deleteTopic(site.production.peer, ordersOf(site.production)).then(site.production.sync)
    await site.production.stop()
    await using restored = await site.restore({ atMs: site.early })
    await write(restored, "x")
    expect(await site.stateAfterSweeps(restored)).toBe("kept")
    expect([await site.records(), await site.records({ atMs: site.late })]).toEqual(["ax", "ab"])
    expect((await pointOf(site.store)).findings).toMatchObject([{ reason: { _tag: "parent-timeline-unrestored" } }])
    expect(await warningsOf(restored)).toMatch(new RegExp(`${site.id} keeps.*records that were not restored`))
    await run(retireTimeline(site.store, site.id))
    expect([await site.stateAfterSweeps(restored), await warningsOf(restored)]).toEqual(["expired", ""])
  })
})

test("a restore from before a deletion has all records, so it replaces its parent", async () => {
  await using site = await setUp()
  await deleteTopic(site.production.peer, ordersOf(site.production)).then(site.production.sync)
  await site.production.stop()
  await using restored = await site.restore({ atMs: site.late })
  expect([await site.records(), await site.stateAfterSweeps(restored)]).toEqual(["ab", "expired"])
})

test("an attempt stays one after it was moved and retired", async () => {
  await using site = await setUp()
  await site.production.stop()
  const disk = newDisk()
  await using first = await startNode(site.store, {}, disk, {
    restore: { from: site.store.location, atMs: site.early }
  })
  const { timeline } = await first.sync()
  await first.stop()
  await using moved = await startNode(site.store, {}, copyImage(disk), {}, {}, Date.now() + 1)
  await moved.sync().then(() => run(retireTimeline(site.store, timeline!)))
  expect([await site.records(), await site.stateAfterSweeps(moved), await site.records()]).toEqual(["ab", "kept", "ab"])
  await write(moved, "x")
  expect(await site.records()).toBe("ax")
})

test("a write before a restored cluster's first point makes it history", async () => {
  await using site = await setUp()
  await site.production.stop()
  site.store.fault = ({ operation, key }, perform) =>
    operation === "put" && key.includes("-point-") ? storeFailure("unavailable") : perform
  await using restored = await site.start({ atMs: site.early })
  await restored.write(ordersOf(restored), "x")
  site.store.fault = undefined
  await expect.poll(() => restored.sync().then(() => site.records())).toBe("ax")
})

test("only the settings of a restore that has taken writes are rejected, and the advice works", async () => {
  await using site = await setUp()
  await site.production.stop()
  await using first = await site.restore({ atMs: site.early })
  const written = await write(first, "x")
  await first.stop()
  const rejection = await site.start({ atMs: site.early }).then(String, String)
  expect(rejection).toMatch(/For the newest data.*without --restore-at.*For the older point, set --restore-at/)
  await (await site.restore({ atMs: Date.parse(/--restore-at to (\S+Z)/.exec(rejection)![1]!) })).stop()
  await using second = await site.restore({ atMs: site.late })
  await write(second, "y")
  expect([await site.records(), await site.records({ atMs: written })]).toEqual(["aby", "ax"])
  expect(await warningsOf(second)).not.toContain("--restore-timeline")
  expect(await site.stateAfterSweeps(second)).toBe("expired")
  expect(await site.records({ atMs: written })).toBe("ax")
})

test("two attempts that take writes at the same time are rivals, and both say so", async () => {
  await using site = await setUp()
  await site.production.stop()
  await using first = await site.restore({ atMs: site.early })
  await using second = await site.restore({ atMs: site.late })
  await write(first, "x").then(() => write(second, "y"))
  const holds = (id: string, count: number) =>
    `Timeline ${id} has orders \\(${count} offsets\\), and took its last write`
  const lines = new RegExp(`another\\.\n${holds(first.id, 2)}.*\n${holds(second.id, 3)}.*\nChoose`)
  await expect(pointOf(site.store)).rejects.toThrow(lines)
  for (const node of [first, second]) expect(await warningsOf(node)).toContain(`needs --restore-timeline ${node.id}`)
  expect(await site.records({ atMs: site.late })).toBe("ab")
  await first.stop().then(second.stop)
  await using third = await site.restore({ timeline: second.id })
  expect(await warningsOf(third)).toContain("cannot tell which cluster is production")
  await write(third, "z")
  expect([await site.records(), await warningsOf(third)]).toEqual(["abyz", expect.not.stringContaining("--restore-")])
})

test("a restore into another archive can be repeated there", async () => {
  await using site = await setUp()
  await site.production.stop()
  const next = new MemoryStore("s3://next")
  await (await site.restore({ atMs: site.early }, next)).stop()
  await using second = await site.restore({}, next)
  expect(await site.records({}, next)).toBe("ab")
  await write(second, "c").then(second.stop)
  await expect(site.start({}, next)).rejects.toThrow("give --archive an empty prefix")
})

test("a staging cluster never advises retiring production, and keeps what production writes later", async () => {
  await using site = await setUp()
  await using staging = await site.restore({ atMs: site.early })
  expect(await warningsOf(staging)).not.toContain("archive retire")
  await using current = await site.restore()
  await write(site.production, "c")
  expect(await warningsOf(current)).toMatch(new RegExp(`${site.id} keeps[^,]*, [^,]*was still running`))
  expect(await warningsOf(current)).not.toContain(`--timeline ${site.id}`)
  expect([await site.records(), await site.stateAfterSweeps(current)]).toEqual(["abc", "kept"])
  await write(current, "x")
  await expect(pointOf(site.store)).rejects.toThrow("Choose one with --timeline")
})

describe("after a rehearsal with a write, a restore asks", () => {
  const rehearse = async (site: Awaited<ReturnType<typeof setUp>>, request: PointRequest = {}) => {
    const rehearsal = await site.restore(request)
    await write(rehearsal, "x")
    return rehearsal
  }
  const expectRivals = (store: MemoryStore, ...timelines: Array<string>) =>
    expect(pointOf(store)).rejects.toMatchObject({ reason: { _tag: "timeline-ambiguous", timelines } })

  test("if production has run since, and its timeline outlasts a rehearsal that is left running", async () => {
    await using site = await setUp()
    await using rehearsal = await rehearse(site)
    await site.production.sync().then(site.production.stop)
    await expectRivals(site.store, site.id, rehearsal.id)
    expect(await site.stateAfterSweeps(rehearsal)).toBe("kept")
    await rehearsal.stop()
    await using restored = await site.restore({ timeline: site.id })
    await write(restored, "c")
    expect(await site.records()).toBe("abc")
  })

  test("if production was stopped meanwhile, and has started again", async () => {
    await using site = await setUp()
    await site.production.stop()
    await using rehearsal = await rehearse(site)
    await rehearsal.stop()
    await using returned = await startNode(site.store, {}, site.disk)
    await returned.sync()
    await expectRivals(site.store, site.id, rehearsal.id)
  })

  test("if production was itself restored, and has taken no write yet", async () => {
    await using site = await setUp()
    await site.production.stop()
    await using production = await site.restore()
    await using rehearsal = await rehearse(site)
    await production.sync()
    await expectRivals(site.store, production.id, rehearsal.id)
  })

  test("if the rehearsal has restored a time before production's own restore", async () => {
    await using site = await setUp()
    await site.production.stop()
    await using production = await site.restore()
    await write(production, "c")
    await using rehearsal = await rehearse(site, { atMs: site.early })
    await production.sync()
    await expectRivals(site.store, production.id, rehearsal.id)
  })
})

test("a cluster that returns offers to retire its successor only until that has taken writes", async () => {
  await using site = await setUp()
  await site.production.stop()
  await using successor = await site.restore()
  await using returned = await startNode(site.store, {}, site.disk)
  expect(await warningsOf(returned)).toMatch(new RegExp(`archive retire \\S+ --timeline ${successor.id}`))
  await write(successor, "x")
  const warnings = await warningsOf(returned)
  expect(warnings).toMatch(new RegExp(`timeline ${successor.id}.*may be production's`))
  expect(warnings).not.toContain("archive retire")
})

test("a restore that has skipped damage keeps its parent, and so do its descendants", async () => {
  await using site = await setUp()
  await site.production.stop()
  site.store.objects.delete(keysIn(site.store, "packs")[0]!)
  await using restored = await site.restore({ skipsDamaged: true })
  expect([await site.records(), await site.stateAfterSweeps(restored)]).toEqual(["b", "kept"])
  await restored.stop()
  await using later = await site.restore()
  expect([await site.stateAfterSweeps(later), await site.stateAfterSweeps(later)]).toEqual(["kept", "kept"])
})

/** Sweeps until everything has expired that can, and returns the state of the oldest timeline. */
const firstStateAfterSweeps = async (store: MemoryStore, by: Node) => {
  const journal = await by.takeOver()
  for (let i = 0; i < 2; i++) await sweepOnce(store, by, journal)
  const all = await run(readHistories(store))
  return stateAmong(all, all.find(({ parent }) => parent === undefined)!)
}

test("a cluster that skipped damage in format 3 keeps its parent, although its first entries cannot say so", async () => {
  const { store, disk } = heldNode("skipped")
  await using restored = await startNode(store, {}, disk)
  await restored.sync()
  expect(await firstStateAfterSweeps(store, restored)).toBe("kept")
  expect(await warningsOf(restored)).toContain("records that were not restored")
})

test("a timeline of format 2 stays after a restore, because its cluster could not object", async () => {
  const { store } = heldNode("untiered")
  await using restored = await startNode(store, {}, newDisk(), { restore: { from: store.location } })
  await write(restored, "d")
  expect(await firstStateAfterSweeps(store, restored)).toBe("kept")
})

test.each([
  [false, "expired"],
  [true, "kept"]
])("after a run that may skip damage (interrupted: %s), the parent is %s", async (isInterrupted, state) => {
  await using site = await setUp()
  await site.production.stop()
  const disk = newDisk()
  const start = (skipsDamaged: boolean) =>
    startNode(site.store, {}, disk, { restore: { from: site.store.location, skipsDamaged } })
  if (isInterrupted) {
    const pack = keysIn(site.store, "packs").at(-1)
    site.store.fault = ({ key }, perform) => (key === pack ? storeFailure("rejected") : perform)
    await expect(start(true)).rejects.toThrow("The restore continues when this node starts again")
    site.store.fault = undefined
  }
  await using restored = await start(!isInterrupted)
  await restored.sync()
  expect([await site.records(), await site.stateAfterSweeps(restored)]).toEqual(["ab", state])
})

test("a stale copy competes with its original only once it has taken writes", async () => {
  await using site = await setUp()
  await site.production.stop()
  const stale = copyImage(site.disk)
  await using original = await startNode(site.store, {}, site.disk)
  await write(original, "c").then(original.stop)
  await using copy = await startNode(site.store, {}, stale, {}, {}, Date.now() + 1)
  expect(await warningsOf(copy)).not.toContain("archive retire")
  expect(await site.records()).toBe("abc")
  await write(copy, "x")
  await expect(pointOf(site.store)).rejects.toThrow("Choose one with --timeline")
  expect(await warningsOf(copy)).toContain("cannot tell which cluster is production")
})

test.each(["copy", "rehearsal"])("a %s of production's parent without writes does not displace it", async (kind) => {
  await using site = await setUp()
  await site.production.stop()
  await using production = await site.restore({ atMs: site.early })
  await write(production, "x")
  await using other = await (kind === "copy"
    ? startNode(site.store, {}, copyImage(site.disk), {}, {}, Date.now() + 1)
    : site.restore({ atMs: site.late }))
  expect(await warningsOf(other)).toContain(`written to the archive as timeline ${production.id}`)
  expect(await site.records()).toBe("ax")
})

test.each([
  ["untiered", {}],
  ["tiered", TIERED]
])("an attempt whose clock was ahead does not displace the next one (%s)", async (_, configs) => {
  await using site = await setUp(configs)
  await site.production.stop()
  const { now } = Date
  const shiftClock = (ms: number) => vi.spyOn(Date, "now").mockImplementation(() => now() + ms)
  onTestFinished(() => void vi.restoreAllMocks())
  shiftClock(3_600_000)
  await using first = await site.restore({ atMs: site.early })
  await write(first, "x").then(first.stop)
  shiftClock(0)
  await using second = await site.restore({ atMs: site.late })
  const written = await write(second, "y")
  expect([await site.records(), await site.records({ atMs: written })]).toEqual(["aby", "aby"])
  shiftClock(3_700_000)
  await write(second, "z")
  expect([await site.records(), await warningsOf(second)]).toEqual(["abyz", expect.not.stringContaining("cannot tell")])
})

test.each([
  ["early", "kept"],
  ["late", "expired"]
] as const)("in format 3, the parent of a restore of the %s point is %s", async (time, state) => {
  await using site = await setUp()
  await site.production.stop()
  const first = await site.restore({ atMs: site[time] })
  await first.stop()
  toFormat3(site.store)
  const { sequence } = (await pointOf(site.store, { timeline: site.id })).name
  await run(writeNotice(site.store, site.id, { kind: "replaced", sequence, timeMs: site.late, by: first.id }))
  await using second = await site.restore()
  expect(await site.stateAfterSweeps(second)).toBe(state)
})

test.each(["put back", "retired", "too old"])("an emptied store is a condition until it is %s", async (end) => {
  await using site = await setUp()
  const objects = [...site.store.objects]
  site.store.objects.clear()
  await site.production.write(ordersOf(site.production), "c")
  const lost = `has lost this cluster's timeline ${site.id}`
  await expect.poll(() => warningsOf(site.production)).toContain(lost)
  await site.production.stop()
  await using restarted = await startNode(site.store, {}, site.disk)
  expect(await warningsOf(restarted)).toMatch(new RegExp(`${lost}.*archive retire \\S+ --timeline ${site.id}`))
  await restarted.stop()
  if (end === "put back") for (const [key, bytes] of objects) site.store.objects.set(key, bytes)
  if (end === "retired") await run(retireTimeline(site.store, site.id))
  await using node = await startNode(site.store, end === "too old" ? { "archive.retention.ms": "400" } : {}, site.disk)
  await expect.poll(() => warningsOf(node)).not.toContain(lost)
  expect(await site.records()).toBe("abc")
  if (end === "put back") expect(await site.records({ atMs: site.early })).toBe("a")
})

test("the warning of a lost pack outlasts a restart, until the earlier points have expired", async () => {
  await using site = await setUp()
  const lost = "earlier restore points may be lost"
  site.store.objects.delete(keysIn(site.store, "packs")[0]!)
  expect(await warningsOf(site.production)).toContain(lost)
  await site.production.stop()
  await using restarted = await startNode(site.store, {}, site.disk)
  expect(await warningsOf(restarted)).toContain(lost)
  await restarted.stop()
  await using brief = await startNode(
    site.store,
    { "archive.lag.max.ms": "100", "archive.retention.ms": "400" },
    site.disk
  )
  await expect.poll(() => warningsOf(brief)).toBe("")
  await brief.sync().then(brief.stop)
  await using node = await startNode(site.store, {}, site.disk)
  expect(await warningsOf(node)).toBe("")
})

test("a write in a cluster's first round follows a restore whose clock was ahead", async () => {
  await using site = await setUp()
  await site.production.stop()
  const disk = newDisk()
  await using first = await startNode(site.store, {}, disk, { restore: { from: site.store.location } })
  await write(first, "c").then(first.stop)
  const { now } = Date
  const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + 600_000)
  onTestFinished(() => clock.mockRestore())
  await using fast = await site.restore({ timeline: site.id })
  await write(fast, "x").then(fast.stop)
  clock.mockRestore()
  expect(await site.records()).toBe("abx")
  site.store.fault = () => storeFailure("unavailable")
  await using returned = await startNode(site.store, {}, disk)
  await returned.write(ordersOf(returned), "d")
  site.store.fault = undefined
  const { timeline } = await returned.sync()
  await expect(site.records()).rejects.toMatchObject({
    reason: { _tag: "timeline-ambiguous", timelines: [timeline, fast.id] }
  })
})

test("a cluster opens its journal although it cannot read another timeline", async () => {
  await using site = await setUp()
  await using other = await site.restore()
  await other.stop()
  for (const key of keysIn(site.store, `${other.id}/journal`)) {
    const entry = JSON.parse(String(gunzipSync(site.store.objects.get(key)!)))
    site.store.objects.set(key, gzipSync(JSON.stringify({ ...entry, format: 99 })))
  }
  await expect(run(readHistories(site.store))).rejects.toThrow("format 99")
  expect((await site.production.takeOver()).timeline.id).toBe(site.id)
})

test("a cluster opens its journal although the store denies the entries of another timeline", async () => {
  await using site = await setUp()
  await using other = await site.restore()
  await other.stop()
  site.store.fault = ({ operation, key }, perform) =>
    operation === "get" && key.includes(`${other.id}/journal`) ? storeFailure("rejected") : perform
  expect((await site.production.takeOver()).timeline.id).toBe(site.id)
})
