import { packName } from "@chronik-effect/core/archive/Names.ts"
import { setBaseOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { verifyArchive } from "../../src/archive/Verify.ts"
import { parseBookmark, VerifyRun } from "../../src/archive/VerifyRun.ts"
import { storeFailure } from "../objects/MemoryStore.ts"
import { archiveOf, TestArchive } from "./TestArchive.ts"

const verify = (store: TestArchive) => Effect.runPromise(verifyArchive(store, {}))
const sample = () => archiveOf("10 25x 20c 30e 40c 50")
const altered = (alter: (batch: Uint8Array) => void) => new TestArchive().timeline("a", "10", undefined, alter)

it("reads each pack of the point once, and ignores an entry beside the chain", async () => {
  const store = sample()
  expect(await verify(store)).toMatchObject({ isPointIntact: true, batches: 3, problems: [] })
  expect(store.requests.filter(({ operation, key }) => operation === "get" && key.includes("packs"))).toHaveLength(3)
})

it.each([
  ["4-40 is missing. This affects offsets 3 to 3 of orders-0", false, () => sample().without(/packs.*-40/)],
  ["4-40 is truncated", false, () => sample().truncating(/packs.*-40/)],
  ["has a corrupt batch", false, () => altered((batch) => batch.fill(7, -2))],
  ["has a batch with wrong offsets", false, () => altered((batch) => setBaseOffset(batch, 0, 1))],
  ["2-20 is missing", true, () => sample().without(/packs.*-20/)],
  ["2-20 is truncated", true, () => sample().truncating(/packs.*-20/)],
  ["1-10 is missing", true, () => sample().without(/\/0+1-10/)],
  ["lacks entry 2", true, () => sample().without(/journal.*-20-point/)],
  ["30-20 is truncated or has a wrong checksum", true, () => sample().truncating(/-30-point/)],
  ["checkpoints/000000000004", true, () => sample().truncating(/checkpoints.*-40-/)]
])("reports: %s", async (problem, isPointIntact, make) => {
  expect(await verify(make())).toMatchObject({ isPointIntact, problems: [expect.stringContaining(problem)] })
})

it("names a damaged object and its records in a reason", async () => {
  const { problems, findings } = await verify(sample().without(/packs.*-40/))
  const affects = { topic: "orders", partition: 0, baseOffset: 3, endOffset: 4 }
  const reason = { _tag: "object-damaged", key: expect.stringMatching(/packs.*4-40$/), affects }
  expect(findings).toMatchObject([{ level: "problem", reason, message: problems[0] }])
})

it("does not take a store that is down for damage", async () => {
  const store = sample()
  store.fault = ({ key }, perform) => (/packs\/./.test(key) ? storeFailure("unavailable") : perform)
  await expect(verify(store)).rejects.toThrow("(unavailable)")
})

it("does not take a directory that loses its mount for damage", async () => {
  const store = sample()
  store.fault = ({ key }, perform) => {
    if (/packs\/./.test(key)) store.objects.clear()
    return perform
  }
  await expect(verify(store)).rejects.toThrow("Check the store or the mount")
})

it("finds no damage, whenever the sweeper deletes the point", async () => {
  for (let before = 0, hasSwept = true; hasSwept; before++) {
    const store = archiveOf("10 20c 30")
    let requests = 0
    store.fault = (_, perform) => {
      if (requests++ === before) store.timeline("a", "10 20c 30 40ec").without(/\/0+[123]-/)
      return perform
    }
    expect((await verify(store)).problems).toEqual([])
    hasSwept = requests > before
  }
})

it("does not take a pack that a listing leaves out for damage", async () => {
  const store = sample()
  const listed = sample().without(/packs.*-20/)
  const { problems } = await Effect.runPromise(verifyArchive({ ...store, list: listed.list }, {}))
  expect(problems).toEqual([])
})

const TEN = "10 20 30 40 50 60 70 80 90 100"
const packsRead = ({ requests }: TestArchive): ReadonlyArray<number> =>
  requests
    .flatMap(({ operation, key }) => (operation === "get" ? (/packs.*-(\d+)$/.exec(key)?.slice(1) ?? []) : []))
    .map(Number)

/** Returns a run that has failed at the seventh pack, after it has started the later ones. */
const interrupted = async (store: TestArchive): Promise<VerifyRun> => {
  const run = new VerifyRun()
  const late = Effect.andThen(Effect.yieldNow, storeFailure("unavailable"))
  store.fault = ({ key }, perform) => (/packs.*-70$/.test(key) ? late : perform)
  await expect(Effect.runPromise(verifyArchive(store, {}, undefined, run))).rejects.toThrow("(unavailable)")
  store.fault = undefined
  store.requests.length = 0
  return run
}

const resume = (store: TestArchive, bookmark: string | undefined) =>
  Effect.runPromise(verifyArchive(store, {}, undefined, new VerifyRun(parseBookmark(bookmark!)!)))

it("resumes its point at the first unread pack, with the totals of a whole run", async () => {
  const store = archiveOf(TEN)
  const { name, bytes, batches } = await verify(store)
  const { bookmark } = await interrupted(store)
  store.timeline("a", `${TEN} 110`)
  expect(await resume(store, bookmark)).toMatchObject({ name, bytes, batches, problems: [] })
  expect(packsRead(store)).toEqual([70, 80, 90, 100])
})

it("keeps the damage that it found before a failure, and finds it again when it resumes", async () => {
  const store = archiveOf(TEN).truncating(/packs.*-30$/)
  const run = await interrupted(store)
  expect([run.isConfirmed, run.problems.found.length]).toEqual([true, 1])
  expect(await resume(store, run.bookmark)).toMatchObject({ isPointIntact: false })
})

it("rejects a mistyped bookmark, and one whose point has expired", async () => {
  const store = archiveOf(TEN)
  const { bookmark } = await interrupted(store)
  await expect(resume(store, bookmark!.replace("6-60", "9-60"))).rejects.toThrow("The bookmark is mistyped")
  store.timeline("a", `${TEN} 110ec`).without(/\/0+([1-9]|10)-/)
  await expect(resume(store, bookmark)).rejects.toThrow("Cannot resume the check")
})

it("skips no pack of its own timeline after a bookmark among the inherited packs", async () => {
  const point = await verify(archiveOf("10"))
  const own = point.catalog.logs[0]!.extents[0]!
  const inherited = { ...own, timeline: "0".repeat(16), pack: packName(9, "90") }
  const first = new VerifyRun()
  first.begin(point)
  first.open(inherited)
  first.close(inherited, 1)
  const second = new VerifyRun(parseBookmark(first.bookmark!))
  expect([second.begin(point), second.open(inherited), second.open(own)]).toEqual([true, false, true])
})
