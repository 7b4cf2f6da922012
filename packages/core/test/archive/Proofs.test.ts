import { expect, test } from "vitest"
import type { ArchivedLog } from "../../src/archive/Catalog.ts"
import type { DraftCut } from "../../src/archive/Draft.ts"
import type { Extent } from "../../src/archive/Format.ts"
import { KnownDamage, RANGES_PER_LOG_MAX, rangeOf } from "../../src/archive/KnownDamage.ts"
import { packName } from "../../src/archive/Names.ts"
import { inReadingOrder, Proofs, type ProofTask } from "../../src/archive/Proofs.ts"
import { headBefore, intactHead, replacementOf } from "../../src/archive/Replacement.ts"
import { isPassDue } from "../../src/archive/ScrubPlan.ts"
import { crc32c } from "../../src/base/Crc32c.ts"
import { Prng } from "../../src/base/Prng.ts"
import { fillerBatch } from "../../src/log/CleanBatch.ts"

const LOG = { topicId: "t", partition: 0, startOffset: 0 }
const VALID_MS = 30
const PLACE = { epoch: 0, maxTimestamp: 0, packBytes: 9, position: 0, bytes: 9, crc32c: 0 }

const extentOf = (baseOffset: number, endOffset: number, sequence = 1): Extent => ({
  ...PLACE,
  baseOffset,
  endOffset,
  pack: packName(sequence, "a")
})

/** One log, a store that rots, a slow reader, and archivers that come and go. Each step takes 1 ms. */
class RottingArchive {
  readonly extents: Array<Extent> = [extentOf(0, 5)]
  readonly tiered = { localOffset: 0, offloadOffset: 0, stableOffset: 0, retentionMs: -1 }
  readonly rotten = new Set<Extent>()
  readonly readMs = new Map<Extent, number>()
  /** By offset, when it became due. */
  readonly dueMs: Array<number> = []
  damage = new KnownDamage()
  proofs = new Proofs(this.damage, VALID_MS)
  tasks: Array<ProofTask> = []
  tierEnd = 0
  nowMs = 0

  get endOffset(): number {
    return this.extents.at(-1)!.endOffset
  }

  letGo(stableOffset: number, offloadOffset: number): void {
    Object.assign(this.tiered, { stableOffset, offloadOffset })
    while (this.dueMs.length < offloadOffset) this.dueMs.push(this.nowMs)
  }

  read(): void {
    const task = this.tasks.shift()
    if (task === undefined || !this.proofs.isNeeded(task, this.nowMs)) return
    if (this.rotten.has(task.extent)) return this.damage.add(rangeOf("l", LOG, task.extent))
    this.readMs.set(task.extent, this.nowMs)
    this.proofs.confirm(task, this.nowMs)
  }

  rewrite(index: number): void {
    const { baseOffset, endOffset } = this.extents[index]!
    this.extents[index] = extentOf(baseOffset, endOffset, this.nowMs)
    this.damage.clear(LOG, baseOffset, endOffset)
  }

  round(): void {
    const { tiered, tierEnd, endOffset } = this
    const log: ArchivedLog = { ...LOG, extents: this.extents }
    const cut: DraftCut = {
      ...LOG,
      leader: 1,
      leaderEpoch: 0,
      epoch: 0,
      isImporting: false,
      endOffset,
      tiered,
      tierEnd
    }
    const plan = this.proofs.plan(log, cut, this.nowMs)
    this.tasks = inReadingOrder([plan])
    this.tierEnd = plan.last?.endOffset ?? tierEnd
    for (let offset = tierEnd; offset < this.tierEnd; offset++) this.#mustBeProven(offset, 0)
    for (; tiered.localOffset < plan.releasedOffset; tiered.localOffset++)
      this.#mustBeProven(tiered.localOffset, this.dueMs[tiered.localOffset]!)
  }

  #mustBeProven(offset: number, sinceMs: number): void {
    const readMs = this.readMs.get(this.extents.find(({ endOffset }) => endOffset > offset)!)!
    const isProven =
      readMs >= Math.max(sinceMs, this.nowMs - VALID_MS) && !this.damage.overlaps(LOG, offset, offset + 1)
    if (!isProven) throw new Error(`Offset ${offset} was read at ${readMs} ms, and is trusted at ${this.nowMs} ms.`)
  }
}

test("a record leaves the disk only after a recent read, and does leave it in the end", () => {
  for (let seed = 1; seed <= 500; seed++) {
    const [random, world] = [new Prng(seed), new RottingArchive()]
    const { extents, tiered } = world
    const steps = [
      () => extents.push(extentOf(world.endOffset, world.endOffset + random.between(1, 9), world.nowMs)),
      () =>
        world.letGo(
          random.between(tiered.stableOffset, world.endOffset),
          random.between(tiered.offloadOffset, tiered.stableOffset)
        ),
      () => world.rotten.add(random.pick(extents)),
      () => world.damage.add(rangeOf("l", LOG, random.pick(extents))),
      () => world.rewrite(random.below(extents.length)),
      () =>
        world.rewrite(
          Math.max(
            0,
            extents.findIndex((one) => one.endOffset > tiered.localOffset)
          )
        ),
      () => Object.assign(world, random.chance(0.2) && { proofs: new Proofs(world.damage, VALID_MS), tasks: [] }),
      // An older release extends the tier without reading anything.
      () =>
        Object.assign(
          world,
          random.chance(0.2) && {
            tierEnd: extents.findLast((one) => one.endOffset <= tiered.stableOffset)?.endOffset ?? 0
          }
        ),
      () => world.round(),
      ...Array.from({ length: 3 }, () => () => world.read())
    ]
    for (; world.nowMs < 400; world.nowMs++) random.pick(steps)()
    world.letGo(world.endOffset, world.endOffset)
    for (const index of extents.keys()) world.rewrite(index)
    for (let i = 0; i <= extents.length; i++, world.nowMs += VALID_MS) {
      world.round()
      world.read()
    }
    expect(tiered.localOffset, `seed ${seed}`).toBe(world.endOffset)
  }
})

test("known damage stays bounded, and forgets no offset", () => {
  const random = new Prng(1)
  const [damage, offsets] = [new KnownDamage(), new Set<number>()]
  for (let step = 0; step < 2_000; step++) {
    const [from, adds] = [random.below(200), random.chance(0.5)]
    const end = from + random.between(1, 6)
    if (adds) damage.add(rangeOf("l", LOG, extentOf(from, end)))
    else damage.clear(LOG, from, end)
    for (let offset = from; offset < end; offset++) offsets[adds ? "add" : "delete"](offset)
    expect([...offsets].filter((offset) => !damage.overlaps(LOG, offset, offset + 1))).toEqual([])
    expect(damage.ranges.length).toBeLessThanOrEqual(RANGES_PER_LOG_MAX)
    if (!adds) expect(damage.overlaps(LOG, from, end)).toBe(false)
  }
  damage.clear(LOG, 0, Number.POSITIVE_INFINITY)
  expect(damage.isEmpty).toBe(true)
})

test("the checksum of a head follows from those of the whole and its tails", () => {
  const random = new Prng(2)
  for (let i = 0; i < 50; i++) {
    const bytes = random.bytes(random.between(3, 100_000))
    const part = (from: number, end: number) => ({ bytes: end - from, crc32c: crc32c(bytes, from, end) })
    const first = random.between(1, bytes.length - 2)
    const second = random.between(first + 1, bytes.length - 1)
    expect(headBefore(part(0, bytes.length), [part(first, second), part(second, bytes.length)])).toEqual(part(0, first))
  }
})

test("a stored head counts only if its batches are whole and end at the offset", () => {
  const bytes = Buffer.concat([0, 2, 4].map((offset) => fillerBatch(offset, offset + 2, 0)))
  const size = bytes.length / 3
  const headOf = (length: number, offset: number) =>
    intactHead(bytes.subarray(0, length), extentOf(0, 6), offset)?.bytes
  expect([headOf(2 * size + 1, 4), headOf(2 * size - 1, 4), headOf(size, 4), headOf(3 * size, 3)]).toEqual([
    2 * size,
    undefined,
    undefined,
    undefined
  ])
})

test("a split keeps the transactions that began in its head", () => {
  const [early, across] = [
    { producerId: 1, firstOffset: 0, lastOffset: 2 },
    { producerId: 2, firstOffset: 3, lastOffset: 7 }
  ]
  const open = [{ producerId: 3, firstOffset: 4 }]
  const fromDisk = { ...extentOf(5, 10), aborted: [{ ...across, firstOffset: 6 }] }
  expect(
    replacementOf({ ...extentOf(0, 10), aborted: [early, across], open }, [fromDisk], { bytes: 4, crc32c: 1 })
  ).toMatchObject([
    { endOffset: 5, bytes: 4, aborted: [early], open: [{ producerId: 2, firstOffset: 3 }, ...open] },
    { baseOffset: 5, aborted: [across], open }
  ])
})

test.each([
  [10e6, 3],
  [1e9, 265],
  [30e12, 720]
])("a scrub of %d bytes is repeated within %i hours", (bytes, hours) => {
  const last = { timeline: "l", startedMs: 0, endSequence: 1, stage: { _tag: "Ended" } as const, after: "", bytes }
  expect([hours - 1, hours].map((time) => isPassDue(last, 2 ** 20, time * 3_600_000))).toEqual([false, true])
})
