/** What may join a tier or replace its extents, in states that a running node reaches only in a race. */
import { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import { Draft, type DraftCut } from "@chronik-effect/core/archive/Draft.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { packName } from "@chronik-effect/core/archive/Names.ts"
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import type { AdvanceTiers } from "@chronik-effect/core/metadata/Command.ts"
import { APPLIED } from "@chronik-effect/core/metadata/Outcome.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { expect, test } from "vitest"
import { Findings } from "../../../src/archive/journal/Findings.ts"
import type { JournalWriter } from "../../../src/archive/journal/JournalWriter.ts"
import type { Cut } from "../../../src/archive/journal/Nodes.ts"
import { Offload, type OffloadParts } from "../../../src/archive/rounds/Offload.ts"
import { Pack } from "../../../src/archive/upload/Pack.ts"

const LOG = { topicId: "t", partition: 0, leaderEpoch: 0, startOffset: 0 }
const PLACE = { pack: packName(1, "a"), packBytes: HEADER_BYTES, position: 0, bytes: HEADER_BYTES, crc32c: 0 }
const EXTENTS = [0, 10, 20, 30].map(
  (baseOffset, epoch): Extent => ({ ...PLACE, baseOffset, endOffset: baseOffset + 10, epoch, maxTimestamp: 0 })
)

/** Plans a merge of all extents, and then offloads. Returns the tier's new end, and the number of merges that remain. */
const offloadUpTo = async (offloadOffset: number, epoch = 3) => {
  const catalog = new Catalog()
  catalog.apply({ name: "", packsFrom: 1, logs: [{ ...LOG, extents: EXTENTS }] })
  const tiered = { localOffset: 0, offloadOffset, stableOffset: 40, retentionMs: -1 }
  const logs: Array<DraftCut> = [{ ...LOG, leader: 1, endOffset: 40, epoch, isImporting: false, tiered }]
  const draft = new Draft(catalog)
  draft.begin(logs, new Set([LOG.topicId]), new Set())
  atOnce(draft.planRewrites(2))
  let tierEnd: number | undefined
  const propose = ({ tiers }: AdvanceTiers) => {
    tierEnd = tiers[0]?.end?.endOffset
    return Effect.succeed(APPLIED)
  }
  const image = { topicById: () => ({}) }
  const prove: OffloadParts["prove"] = ({ proofs, tasks }) =>
    Effect.sync(() => tasks.map((one) => proofs.confirm(one, 0)))
  // The casts are safe because `Offload` uses nothing else.
  // The parts and the cut have only the fields that an offload reads.
  const parts = {
    prove,
    nowMs: () => 0,
    proofMs: 0,
    lagMaxMs: 0,
    metadata: { image: () => image, propose }
  } as unknown as OffloadParts
  const intact = { lost: {}, findings: new Findings(), check: () => Effect.void, keepSpares: () => Effect.void }
  const ownership = { timeline: "l", location: "", writers: [] }
  // An offload uses only these members of the journal.
  const journal = { ...intact, catalog, draft, timeline: { id: "l" }, ownership } as unknown as JournalWriter
  // An offload reads only these two fields of a cut.
  await Effect.runPromise(new Offload(parts, journal).run({ logs, image } as unknown as Cut))
  return { tierEnd, merges: draft.optionalTasks().length }
}

test("an offload cancels a merge that would span the tier's end", async () => {
  expect(await offloadUpTo(0)).toEqual({ tierEnd: undefined, merges: 1 })
  expect(await offloadUpTo(15)).toEqual({ tierEnd: 20, merges: 0 })
})

test("a copy from which the log has diverged joins no tier", async () => {
  expect((await offloadUpTo(15, 4)).tierEnd).toBeUndefined()
})

const merge = (stored: ReadonlyArray<Extent>, read: (extent: Extent) => Uint8Array | undefined) => {
  const pack = new Pack(new Uint8Array(1_000), 1_000)
  const range = { ...LOG, baseOffset: 0, endOffset: 40, stored }
  const rest = Effect.runSync(Effect.gen(() => pack.addStored((one) => Effect.succeed(read(one)), range, 0)))
  return typeof rest === "string" ? rest : pack.piecesOf([range])[0]!.extent
}
const batchOf = ({ baseOffset, endOffset, epoch }: Extent) => fillerBatch(baseOffset, endOffset, epoch)

test("a merged extent has the epoch and the open transactions of its last part", () => {
  const open = [{ producerId: 7, firstOffset: 35 }]
  expect(merge(EXTENTS.with(3, { ...EXTENTS[3]!, open }), batchOf)).toMatchObject({ endOffset: 40, epoch: 3, open })
})

test.each([
  ["is lost", undefined],
  ["overlaps the one before it", fillerBatch(5, 20, 1)]
])("a merge fails if a part %s", (_, bytes) => {
  expect(merge(EXTENTS, (one) => (one === EXTENTS[1] ? bytes : batchOf(one)))).toBe("unreadable")
})
