import { type Edit, encodeEdit } from "@chronik-effect/core/log/Edit.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind as Kind } from "@chronik-effect/core/wal/Block.ts"
import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { encodeCheckpoint } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { obsoleteDamageCheck } from "@chronik-effect/server/storage/manifest/ObsoleteDamage.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { Disk, writeWhole } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { DATA, makeBatch } from "../log/PartitionStoreWorld.ts"

/** A WAL record as it is found. `apply` is what it did to the manifest when it was written. */
interface WalRecord {
  readonly kind: number
  readonly logId: number
  readonly bytes: Uint8Array
  readonly apply?: (manifest: Manifest, address: number) => void
}
interface Block {
  readonly records: ReadonlyArray<WalRecord>
  readonly isDamaged: boolean
}
type History = ReadonlyArray<Block | "checkpoint" | "damaged checkpoint">

const FIELDS = { offset: 7, length: 11, epoch: 15, magic: 16, count: 60, value: 80 }
const BLOCK_BYTES = 10_000

const batch = (offset: number, flipped?: keyof typeof FIELDS): WalRecord => {
  const written = makeBatch({ records: 1, bytes: 50 })
  RecordBatch.setBaseOffset(written, 0, offset)
  RecordBatch.setPartitionLeaderEpoch(written, 0, 0)
  const bytes = flipped === undefined ? written : written.with(FIELDS[flipped], written[FIELDS[flipped]]! ^ 1)
  return {
    kind: Kind.Batch,
    logId: 1,
    bytes,
    apply: (manifest, at) => manifest.log(1).append(written, 0, at, bytes.length)
  }
}
const copy = (offset: number, flipped?: keyof typeof FIELDS): WalRecord => ({
  kind: Kind.Relocated,
  logId: 1,
  bytes: batch(offset, flipped).bytes
})
const edit = (sequence: number, change: Edit): WalRecord => ({
  kind: Kind.Edit,
  logId: 1,
  bytes: encodeEdit(sequence, change),
  apply: (manifest) => manifest.apply(1, change)
})
const raw = (kind: number, ...bytes: ReadonlyArray<number>): WalRecord => ({
  kind,
  logId: 1,
  bytes: Uint8Array.from(bytes)
})
const good = (...records: ReadonlyArray<WalRecord>): Block => ({ records, isDamaged: false })
const bad = (...records: ReadonlyArray<WalRecord>): Block => ({ records, isDamaged: true })

const mayStart = (history: History): boolean => {
  const disk = DiskMemory.make()
  disk.makeDirectory(DATA)
  const blocks = history
    .filter((step) => typeof step !== "string")
    .map((block, n) => ({ ...block, start: n * BLOCK_BYTES, end: (n + 1) * BLOCK_BYTES }))
  const records = blocks.flatMap(({ records, start }) =>
    records.map((one, i) => ({ ...one, at: start + 200 * (i + 1) }))
  )
  const address = history.findIndex((step) => typeof step === "string") * BLOCK_BYTES
  if (address >= 0) {
    const manifest = new Manifest()
    for (const { at, apply } of records) if (at < address) apply?.(manifest, at)
    const bytes = encodeCheckpoint({ address, wasSynced: true, manifest }, disk)
    writeWhole(disk, DATA, CHECKPOINT_FILE, history.includes("checkpoint") ? bytes : bytes.subarray(1))
  }
  const check = Effect.runSync(Effect.provideService(obsoleteDamageCheck(DATA), Disk, disk))
  return check(
    blocks.filter(({ isDamaged }) => isDamaged),
    (ranges = blocks, visit) => {
      for (const { kind, logId, at, bytes } of records) {
        if (!ranges.some(({ start, end }) => start <= at && at < end)) continue
        visit(kind, logId, at, Buffer.concat([Buffer.alloc(9), bytes, Buffer.alloc(99)]), 9, bytes.length)
      }
    }
  )
}

const deleteFirst = edit(1, { _tag: "AdvanceStart", offset: 1 })
const DAMAGED = batch(0, "value")

it.each<[string, History]>([
  ["a batch that was deleted later", [bad(DAMAGED), good(deleteFirst)]],
  ["a batch that was deleted before the checkpoint", [bad(batch(0, "count"), deleteFirst), "checkpoint"]],
  ["the length of a deleted batch", [bad(batch(0, "length")), good(deleteFirst)]],
  ["a batch that was relocated", [bad(DAMAGED), good(copy(0))]],
  ["a copy that was relocated again", [good(batch(0)), bad(copy(0, "value")), good(copy(0))]],
  ["a deleted batch next to intact records", [bad(DAMAGED, batch(1), raw(Kind.Mark)), good(deleteFirst, batch(2))]],
  [
    "edits that the checkpoint has",
    [good(batch(0)), bad(edit(1, { _tag: "Noop" }), raw(Kind.Edit, 0x9f)), "checkpoint", good(batch(1))]
  ]
])("a startup passes over damage to %s", (_, history) => {
  expect(mayStart(history)).toBe(true)
})

it.each<[string, History]>([
  ["a listed batch", [bad(DAMAGED)]],
  ["a listed copy", [good(batch(0)), bad(copy(0, "value"))]],
  ["a listed batch in a second block", [bad(DAMAGED), good(deleteFirst, batch(1)), bad(batch(2, "value"))]],
  ...(["offset", "length", "epoch", "magic", "value"] as const).map((field): [string, History] => [
    `the ${field} of a batch that the checkpoint lists`,
    [bad(batch(0, field)), "checkpoint"]
  ]),
  ["a block that no batch's checksum explains", [bad(batch(0)), good(deleteFirst)]],
  ["a batch whose offsets the replay needs", [bad(batch(0, "count")), good(deleteFirst)]],
  ["an edit after the checkpoint", [bad(DAMAGED, deleteFirst)]],
  ["metadata", [bad({ ...copy(0), kind: Kind.Metadata }), "checkpoint"]],
  ["a vote among obsolete records", [bad(raw(Kind.Vote), raw(Kind.Mark), DAMAGED, deleteFirst), "checkpoint"]],
  ["a batch with the metadata's log id", [bad({ ...copy(0), logId: 0 }), "checkpoint"]],
  ["a record that is too short for a batch", [bad(raw(Kind.Batch, 1)), "checkpoint"]],
  ["a mark that is not empty", [bad(raw(Kind.Mark, 1)), "checkpoint"]],
  ["an edit with too few fields", [bad(raw(Kind.Edit, 0x91)), "checkpoint"]],
  ["an edit that is no array", [bad(raw(Kind.Edit, 0xa0)), "checkpoint"]],
  ["a WAL that does not continue its logs", [bad(DAMAGED), good(deleteFirst, batch(5))]],
  [
    "a batch that only a repeated edit would delete",
    [bad(edit(1, { _tag: "Noop" }), DAMAGED), "checkpoint", good(deleteFirst)]
  ],
  ["the checkpoint too", [bad(DAMAGED), good(deleteFirst), "damaged checkpoint"]]
])("a startup stops at damage to %s", (_, history) => {
  expect(mayStart(history)).toBe(false)
})
