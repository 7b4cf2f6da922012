import { formatEntryName, keyOf } from "@chronik-effect/core/archive/Names.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { choosePoint } from "../../src/archive/Points.ts"
import { OPTIONAL_CATALOGS_MAX } from "../../src/import/DeletedTopics.ts"
import { flagsFor } from "../../src/import/Omissions.ts"
import { outlinePoint } from "../../src/import/Outline.ts"
import { MemoryStore, storeFailure } from "../objects/MemoryStore.ts"
import { batchAt, HandMadeArchive, START_MS, topicOf } from "./HandMadeArchive.ts"
import { restoring, sketched } from "./SketchedArchive.ts"

const msOf = (sequence: number): number => START_MS + 1_000 * sequence
const timeOf = (sequence: number): string => new Date(msOf(sequence)).toISOString()

const outline = ({ store }: HandMadeArchive, atMs?: number) =>
  Effect.runPromise(Effect.flatMap(choosePoint(store, { atMs }), (point) => outlinePoint(store, point)))

it("counts all later records of many topics whose retention is shorter than the time since the point", async () => {
  const archive = new HandMadeArchive(new MemoryStore())
  const names = Array.from({ length: 50 }, (_, i) => `t${i}`)
  for (let offset = 0; offset < 20; offset++) {
    const startOffset = Math.max(0, offset - 1)
    await archive.add(
      names.map((name) => topicOf(name)),
      names.map((topicId) => ({ topicId, startOffset, batches: [batchAt([offset])] }))
    )
  }
  const { omissions, incomplete } = await outline(archive, msOf(2))
  expect(omissions).toMatchObject([
    ...names.map(() => ({ _tag: "later-records", records: 2 })),
    ...names.map(() => ({ _tag: "deleted-records", records: 16, available: 2 }))
  ])
  expect(incomplete).toEqual([])
})

it("looks past offsets that no point has", async () => {
  const archive = new HandMadeArchive(new MemoryStore())
  const add = (startOffset: number, ...offsets: Array<number>) =>
    archive.add([topicOf("jobs")], [{ topicId: "jobs", startOffset, batches: offsets.map((one) => batchAt([one])) }])
  await add(0, 0, 1)
  await add(2)
  await add(100)
  expect(await outline(archive)).toMatchObject({
    omissions: [{ _tag: "deleted-records", records: 2, available: 2, time: timeOf(1) }],
    incomplete: []
  })
})

it("says that the plan is incomplete if it has not read the last point of a topic", async () => {
  const archive = new HandMadeArchive(new MemoryStore())
  for (let i = 0; i < OPTIONAL_CATALOGS_MAX + 2; i++) await archive.add([topicOf(`t${i}`)])
  const { omissions, incomplete } = await outline(archive)
  expect(omissions.at(-1)).toMatchObject({ _tag: "absent-topic", topic: "t0", records: null })
  expect(incomplete).toEqual(["later-records"])
})

it("says that the plan is incomplete if the newest point cannot be read", async () => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store)
  for (const offset of [0, 1, 2])
    await archive.add([topicOf("jobs")], [{ topicId: "jobs", batches: [batchAt([offset])] }])
  for (const key of store.objects.keys()) if (/journal\/0+2-/.test(key)) store.objects.delete(key)
  expect((await outline(archive, msOf(1))).incomplete).toContain("later-records")
})

it("tells the later records of a deleted topic from those of one that still exists", async () => {
  const archive = new HandMadeArchive(new MemoryStore())
  const topics = [topicOf("kept"), topicOf("gone")]
  await archive.add(topics)
  await archive.add(
    topics,
    topics.map(({ topicId }) => ({ topicId, batches: [batchAt([0])] }))
  )
  await archive.add([topicOf("kept")])
  expect((await outline(archive, msOf(1))).omissions).toMatchObject([
    { _tag: "later-records", topic: "kept", records: 1 },
    { _tag: "later-points", topic: "gone", records: 1 }
  ])
})

type Timelines = Parameters<typeof sketched>[0]
type Request = Parameters<typeof restoring> extends [unknown, ...infer Rest] ? Rest : never

const restore = (timelines: Timelines, ...request: Request) =>
  Effect.runPromise(Effect.flatMap(sketched(timelines), (store) => restoring(store, ...request)))

const UNRECORDED = { a: { points: ["t=0-1 u=0-1", "t=0-2 u=0-1", "!u=0-1"], isUnrecorded: true } }
const MIXED = { a: ["t=0-1 u=0-1 @ann", "t=0-2 u=0-3 v=0-4 @ann @bob"] }

it.each<[string, Timelines, Request, ReadonlyArray<string>]>([
  [
    "a cluster",
    MIXED,
    ["a1"],
    ["later-user bob a2", "later-records t 1 a2", "later-records u 2 a2", "absent-topic v 4 a2"]
  ],
  ["all topics", MIXED, ["a1", "topics"], ["later-records t 1 a2", "later-records u 2 a2", "absent-topic v 4 a2"]],
  ["named topics", MIXED, ["a1", "named", ["u", "unknown"]], ["later-records u 2 a2"]],
  ["the newest point", MIXED, ["a2"], []],
  ["a cluster with an internal topic", { a: ["__t=0-1", "__t=1-2"] }, ["a1"], []],
  ["a deleted topic that an older format has not recorded", UNRECORDED, ["a1"], ["later-records?", "deleted-topics?"]],
  ["that topic alone", UNRECORDED, ["a1", "named", ["t"]], ["later-records?"]],
  ["another topic alone", UNRECORDED, ["a1", "named", ["u"]], []],
  [
    "a point after a topic whose last entry is missing",
    { a: { points: ["", "t=0-2", "!"], missing: [2] } },
    ["a3"],
    ["absent-topic t null a2", "later-records?"]
  ],
  ["a topic that came without its first records", { a: ["", "", "t=3-5"] }, ["a3"], []],
  ["a point that later ones only repeat", { a: ["t=0-1", "t=0-1"] }, ["a1"], []],
  ["a user whom two later timelines have", { a: ["", "@bob"], b: ["@bob"] }, ["a1"], ["later-user bob a2"]],
  ["a user whom only an earlier timeline has", { a: ["@bob"], b: [""] }, ["b1"], []],
  ["a point beside a retired timeline", { a: ["t1=0-1"], b: { points: ["t2=0-5"], notice: "retired" } }, ["a1"], []],
  [
    "a point of a retired timeline",
    { a: { points: ["t=0-1", "t=0-5"], notice: "retired" } },
    ["a1"],
    ["later-records t 4 a2"]
  ],
  ["a point beside a timeline that has none", { a: ["t1=0-1"], b: ["~t2=0-5"] }, ["a1"], []],
  [
    "a point beside a damaged timeline",
    { a: ["t1=0-1"], b: { points: ["t2=0-5"], damaged: [1] } },
    ["a1"],
    ["later-records?"]
  ],
  [
    "a topic whose predecessor has its last point in a checkpoint",
    { a: { points: ["", "t1=0-2", "t2=0-1"], oldest: 2 } },
    ["a3"],
    ["recreated-topic t 2 a2"]
  ],
  [
    "a topic whose predecessor cannot be read",
    { a: { points: ["t1=0-2", "!t2=0-1"], damaged: [1] } },
    ["a2"],
    ["recreated-topic t null a1", "later-records?"]
  ],
  [
    "a topic that another timeline had at a point that cannot be read",
    { a: { points: ["t1=0-2", "!"], damaged: [1] }, b: ["t2=0-1"] },
    ["b1"],
    ["later-timeline t null a1", "later-records?"]
  ],
  [
    "a topic whose first records were deleted",
    { a: ["t=0-4", "t=0-9", "t=1-9", "t=7-9", "t=8-9"] },
    ["a5"],
    ["deleted-records t 7/8 a3"]
  ],
  [
    "the same, among checkpoints and progress entries",
    { a: ["t=0-4", "!t=0-9", "t=1-9", "~t=1-9", "!t=7-9", "t=8-9"] },
    ["a6"],
    ["deleted-records t 7/8 a3"]
  ],
  ["two deletions of one size", { a: ["t=0-9", "t=2-9", "t=4-9"] }, ["a3"], ["deleted-records t 2/4 a2"]],
  [
    "a deletion in a partition that was added",
    { a: ["t=0-1", "t=0-1,0-5", "t=0-1,3-5"] },
    ["a3"],
    ["deleted-records t 3/3 a2"]
  ],
  ["a deletion before the oldest point", { a: { points: ["t=0-4", "t=2-4", "t=2-5"], oldest: 2 } }, ["a3"], []],
  [
    "a deletion after a predecessor with higher offsets",
    { a: ["t1=7-7", "t2=0-4", "t2=3-4"] },
    ["a3"],
    ["deleted-records t 3/3 a2"]
  ],
  [
    "records that came and went after the point",
    { a: ["t=0-1", "t=0-4", "t=4-5"] },
    ["a1"],
    ["later-records t 1 a3", "deleted-records t 3/3 a2"]
  ],
  [
    "a topic that was emptied and deleted",
    { a: ["t=0-3", "t=3-3", ""] },
    ["a3"],
    ["absent-topic t 0 a2", "deleted-records t 3/3 a1"]
  ],
  [
    "two topics, the larger deletion first",
    { a: ["t=0-9 u=0-9", "t=1-9 u=5-9"] },
    ["a2"],
    ["deleted-records u 5/5 a1", "deleted-records t 1/1 a1"]
  ],
  [
    "a restore that never had what its source has deleted",
    { a: ["t1=0-3", "t1=2-4"], b: { from: "a2", points: ["t2=2-4"] } },
    ["b1"],
    ["deleted-records t 2/2 a1"]
  ],
  [
    "a restore that has deleted what its source still has",
    { a: ["t1=0-4"], b: { from: "a1", points: ["t2=0-4", "t2=3-4"] } },
    ["b2"],
    ["later-timeline t 3 a1"]
  ],
  [
    "a deletion that a restore and its source have both made",
    { a: ["t1=0-4", "t1=3-4"], b: { from: "a1", points: ["t2=0-4", "t2=3-4"] } },
    ["b2"],
    ["deleted-records t 3/3 b1"]
  ],
  [
    "a deletion, if the oldest point cannot be read",
    { a: { points: ["t=0-4", "!t=2-4"], damaged: [1] } },
    ["a2"],
    ["earlier-records?"]
  ],
  ["no deletion, if the oldest point cannot be read", { a: { points: ["t=0-4", "!t=0-4"], damaged: [1] } }, ["a2"], []],
  [
    "a deletion, if the point before it cannot be read",
    { a: { points: ["t=0-0", "t=0-4", "!t=2-4"], damaged: [2] } },
    ["a3"],
    ["earlier-records?"]
  ],
  [
    "two deletions, if the point before them cannot be read",
    { a: { points: ["t=0-0 u=0-0", "t=0-4 u=0-4", "!t=2-4 u=2-4"], damaged: [2] } },
    ["a3"],
    ["earlier-records?"]
  ],
  [
    "a deletion after a checkpoint, if an earlier point cannot be read",
    { a: { points: ["t=0-1", "t=0-1", "t=0-1", "!t=0-4", "t=2-4"], damaged: [3] } },
    ["a5"],
    ["deleted-records t 2/2 a4"]
  ],
  [
    "the last point of a topic, which has deleted records",
    { a: ["t=0-4", "t=0-4", "t=0-4", "t=0-4", "t=2-4", ""] },
    ["a5"],
    ["deleted-records t 2/2 a4"]
  ]
])("the restore of %s", async (_, timelines, request, expected) => {
  expect((await restore(timelines, ...request)).lines).toEqual(expected)
})

it("does not take the entry of a writer that has lost its place for a topic's last point", async () => {
  const store = await Effect.runPromise(sketched({ a: ["", "t=0-2", ""] }))
  const rival = formatEntryName({ sequence: 2, timeMs: 10_001, kind: "point", writer: "b", id: "b", parent: "1" })
  store.objects.set(keyOf("000000000000000a", "journal", rival), new Uint8Array(1))
  expect((await Effect.runPromise(restoring(store, "a3"))).lines).toEqual(["absent-topic t 2 a2"])
})

it("advises a new name only if the name is taken, and a timeline only if the time would choose another", async () => {
  const long = "t".repeat(249)
  const commandsOf = async (timelines: Timelines, point: string) =>
    (await restore(timelines, point)).omissions.map(
      (one) => "command" in one && one.command.replace("restore s3://memory ", "")
    )
  expect(await commandsOf({ a: [`${long}=0-1`, `${long}=0-2 u=0-1`] }, "a1")).toEqual([
    `--topic ${long}=${"t".repeat(200)}-10002 --at 1970-01-01T00:00:10.002Z`,
    "--topic u --at 1970-01-01T00:00:10.002Z"
  ])
  expect(await commandsOf({ a: ["t=0-1"], b: ["u=0-1"], c: [""] }, "c1")).toEqual([
    "--topic u --timeline 000000000000000b --at 1970-01-01T00:00:11.001Z",
    "--topic t --at 1970-01-01T00:00:10.001Z"
  ])
})

it("fails if the store is unavailable for any one request, instead of listing less", async () => {
  const timelines = { a: ["t1=0-3", "t1=0-4 u=0-1", "t1=2-6"], b: { from: "a2", points: ["t2=0-4"] } }
  const store = await Effect.runPromise(sketched(timelines))
  store.requests.length = 0
  await Effect.runPromise(restoring(store, "b1"))
  const requests = store.requests.splice(0).length
  for (let failing = 1; failing <= requests; failing++) {
    let count = 0
    store.fault = (_, perform) => (++count === failing ? storeFailure("unavailable") : perform)
    await expect(Effect.runPromise(restoring(store, "b1")), `request ${failing}`).rejects.toMatchObject({
      reason: "unavailable"
    })
  }
})

const NAMES = [..."abcdefghijklmnopqrstuvwxyz", ..."ABCDEFGHIJKLMN"]

/** Restores the newest point of one timeline, and counts the listings. */
async function restoreLast(points: ReadonlyArray<string>, named?: ReadonlyArray<string>) {
  const store = await Effect.runPromise(sketched({ a: points }))
  store.requests.length = 0
  const { lines } = await Effect.runPromise(restoring(store, `a${points.length}`, named && "named", named))
  return { lines, listings: store.requests.filter(({ operation }) => operation === "list").length }
}

it("lists nothing for the deleted topics whose last points it does not read", async () => {
  const listingsFor = async (more: number) =>
    (await restoreLast(NAMES.slice(0, OPTIONAL_CATALOGS_MAX + more).map((name) => `!${name}=0-1`))).listings
  expect(await listingsFor(3)).toBe(await listingsFor(1))
})

it("reads a bounded number of points for deleted records, and says that it has stopped", async () => {
  // Each topic has its only record at one point.
  const pointOf = (at: number) => NAMES.map((name, own) => `${name}=${own < at ? 1 : 0}-${own <= at ? 1 : 0}`).join(" ")
  const points = Array.from({ length: NAMES.length + 1 }, (_, at) => `!${pointOf(at)}`)
  const { lines, listings } = await restoreLast(points)
  expect(lines.slice(0, 2)).toEqual(["deleted-records a 1/1 a1", "deleted-records b 1/1 a2"])
  expect(lines.at(-1)).toBe("earlier-records?")
  expect((await restoreLast(points, NAMES.slice(0, -2))).listings).toBe(listings)
})

it("names a timeline in its flags unless the operator has named that one", () => {
  const place = { name: "t", timeline: "a", lastPoint: { sequence: 1, timeMs: 1 } }
  expect(["a", "b"].map((named) => flagsFor([], place, named)["--timeline"])).toEqual([false, "a"])
})

it.each([2, 4])(
  "needs no more requests for many topics that have changed after point %i than for one",
  async (last) => {
    const requestsFor = async (names: string) => {
      const pointOf = (range: string) => [...names].map((name) => `${name}=${range}`).join(" ")
      const ranges = Array.from({ length: 8 }, (_, at) => (at < last ? "0-9" : "5-9"))
      const store = await Effect.runPromise(sketched({ a: [...ranges.map(pointOf), ""] }))
      store.requests.length = 0
      const { lines } = await Effect.runPromise(restoring(store, "a9"))
      expect(lines).toContain(`deleted-records ${names.at(-1)} 5/5 a${last}`)
      return store.requests.length
    }
    expect(await requestsFor("tuv")).toBe(await requestsFor("t"))
  }
)
