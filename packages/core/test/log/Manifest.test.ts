import { expect, it } from "vitest"
import { AssertionError } from "../../src/base/Assert.ts"
import { Prng } from "../../src/base/Prng.ts"
import { atOnce } from "../../src/base/Work.ts"
import { decodeEdit, type Edit, encodeEdit, type FileEntry } from "../../src/log/Edit.ts"
import { LogManifest, unchangedCount } from "../../src/log/LogManifest.ts"
import { Manifest } from "../../src/log/Manifest.ts"
import { buildBatch } from "../../src/record/BatchBuilder.ts"
import * as RecordBatch from "../../src/record/RecordBatch.ts"

/** All batches have two records, so they start at even offsets. */
const batchAt = (baseOffset: number, epoch: number, hasProducer: boolean): Uint8Array => {
  const record = { timestamp: 1000 + baseOffset, value: null }
  const batch = buildBatch([record, record], hasProducer ? { producerId: 1, producerEpoch: 0, baseSequence: 0 } : {})
  RecordBatch.setBaseOffset(batch, 0, baseOffset)
  RecordBatch.setPartitionLeaderEpoch(batch, 0, epoch)
  return batch
}

const fileOf = (baseOffset: number, endOffset: number, id = 0, isClosed = false): FileEntry => {
  const times = { firstTimestamp: 10, maxTimestamp: 11, maxTimestampOffset: baseOffset }
  return { baseOffset, id, endOffset, size: 10 * (endOffset - baseOffset), ...times, isClosed }
}

const snapshotAt = (offset: number) => ({ fromOffset: offset, endOffset: offset, bytes: Uint8Array.of(offset) })

const batchesOf = ({ index }: LogManifest) =>
  Array.from({ length: index.size }, (_, i) => [
    index.baseOffset(i),
    index.endOffsetOf(i),
    index.address(i),
    index.length(i),
    index.maxTimestamp(i)
  ])

const LOGS = [1, 2]

/** Describes a manifest without its encoding, so that a field that is not encoded makes a difference. */
const contentOf = (manifest: Manifest) => ({
  sequence: manifest.sequence,
  logs: LOGS.map((logId) => manifest.log(logId)).map((log) => ({
    ...log.state,
    epochs: log.epochs.toPairs(),
    batches: batchesOf(log)
  }))
})

/** Log 1 has the closed file [0, 4), the open file [4, 8), and two batches in the WAL. */
const example = (): Manifest => {
  const manifest = new Manifest()
  manifest.apply(1, { _tag: "Drop", at: 20, kept: { name: "t-0", at: 19 } })
  manifest.apply(1, { _tag: "Promise", epoch: 5 })
  for (let offset = 0; offset < 12; offset += 2) manifest.log(1).append(batchAt(offset, 3, true), 0, 512 * offset, 75)
  manifest.apply(1, { _tag: "ExtendFile", file: fileOf(0, 4, 0, true), fromOffset: 0 })
  manifest.apply(1, { _tag: "ExtendFile", file: fileOf(4, 8), fromOffset: 4 })
  manifest.apply(1, { _tag: "Snapshot", snapshot: snapshotAt(10) })
  manifest.apply(1, { _tag: "BeginEpoch", epoch: 4, isUnclean: true })
  manifest.apply(1, { _tag: "HighWatermark", offset: 6 })
  manifest.apply(1, { _tag: "AdvanceStart", offset: 2 })
  manifest.apply(1, { _tag: "Cleaned", offset: 4, deleteHorizonMillis: 77 })
  return manifest
}

/** These bytes are on users' disks. A change to them needs a new data format. */
const GOLDEN = [
  "0000000000002240 01000000 39000000 02000000",
  "9f 01 14 92a3742d3013 05 02 0c 06 940302fb0c 92 98000004280a0b00c3 98040008280a0b04c2 05 04 4d 940a0ac4010ac0 cb7ff0000000000000 0a",
  "0000000000002040 000000000000b040 0000000000808f40 02000000 4b000000",
  "0000000000002440 000000000000b440 0000000000908f40 02000000 4b000000"
]
  .join("")
  .replaceAll(" ", "")

it("keeps its encoding, which omits untouched logs", () => {
  const manifest = example()
  manifest.log(2)
  manifest.apply(0, { _tag: "Claim", names: ["a", "b"] })
  manifest.apply(0, { _tag: "Release", names: ["a"] })
  const bytes = manifest.encode()
  expect(Buffer.from(bytes).toString("hex")).toBe(`${GOLDEN.replace("2240", "2640")}ffffffff04000000000000009191a162`)
  expect(Manifest.decode(bytes).claims).toEqual(new Set(["b"]))
})

it("reads and keeps the encoding of format 10, which has no claims", () => {
  const manifest = example()
  const old = Manifest.decode(Buffer.from(GOLDEN, "hex"))
  expect([old.claims, Buffer.from(old.encode()).toString("hex")]).toEqual([undefined, GOLDEN])
  expect(contentOf(Manifest.decode(Buffer.from(GOLDEN, "hex")))).toEqual(contentOf(manifest))
})

it.each<[string, Edit]>([
  ["a flush that skips a batch", { _tag: "ExtendFile", file: fileOf(10, 12), fromOffset: 10 }],
  ["a flush that is listed already", { _tag: "ExtendFile", file: fileOf(4, 8), fromOffset: 4 }],
  ["a flush that ends inside a batch", { _tag: "ExtendFile", file: fileOf(4, 9), fromOffset: 8 }],
  ["a flush beyond the log end", { _tag: "ExtendFile", file: fileOf(4, 14), fromOffset: 8 }],
  ["a flush into an earlier file", { _tag: "ExtendFile", file: fileOf(0, 10), fromOffset: 8 }],
  ["a flush into another file with the same base", { _tag: "ExtendFile", file: fileOf(4, 10, 9), fromOffset: 8 }],
  ["a replacement that starts inside a file", { _tag: "ReplaceFiles", file: fileOf(2, 8, 9) }],
  ["a replacement that ends inside a file", { _tag: "ReplaceFiles", file: fileOf(0, 6, 9) }],
  ["a replacement under a listed name", { _tag: "ReplaceFiles", file: fileOf(0, 8) }],
  ["a truncation beyond the log end", { _tag: "Truncate", offset: 14, epoch: -1 }],
  ["a truncation that omits the rest of its file", { _tag: "Truncate", offset: 6, epoch: -1 }],
  ["a truncation that leaves its file open", { _tag: "Truncate", offset: 6, epoch: -1, file: fileOf(4, 6) }],
  ["a truncation with another file", { _tag: "Truncate", offset: 6, epoch: -1, file: fileOf(4, 6, 9, true) }],
  ["a truncation whose file ends elsewhere", { _tag: "Truncate", offset: 6, epoch: -1, file: fileOf(4, 8, 0, true) }],
  ["a flush without new bytes", { _tag: "ExtendFile", file: { ...fileOf(4, 10), size: 40 }, fromOffset: 8 }],
  ["a snapshot that ends before it starts", { _tag: "Snapshot", snapshot: { fromOffset: 4, endOffset: 2 } }],
  ["a snapshot beyond the log end", { _tag: "Snapshot", snapshot: snapshotAt(14) }],
  ["the creation of a log that has records", { _tag: "Host", at: 30 }]
])("rejects %s, and changes nothing", (_, edit) => {
  const manifest = example()
  expect(manifest.log(1).accepts(edit)).toBe(false)
  expect(() => manifest.apply(1, edit)).toThrow(AssertionError)
  expect(contentOf(manifest)).toEqual(contentOf(example()))
})

it("rejects a batch that does not continue the log, and a copy of an unknown batch", () => {
  const manifest = example()
  const log = manifest.log(1)
  for (const offset of [10, 14])
    expect(() => log.append(batchAt(offset, 4, false), 0, 9000, 75)).toThrow(AssertionError)
  expect(() => log.relocate(6, 9000, 75)).toThrow(AssertionError)
  expect(() => log.relocate(8, 9000, 76)).toThrow(AssertionError)
  expect(contentOf(manifest)).toEqual(contentOf(example()))
})

const NEVER = Number.POSITIVE_INFINITY
const startAt = (offset: number): Edit => ({ _tag: "AdvanceStart", offset })
const truncate = (offset: number, epoch = -1, file?: FileEntry): Edit => ({ _tag: "Truncate", offset, epoch, file })
const SAVE_ALL: Edit = { _tag: "Snapshot", snapshot: snapshotAt(12) }
const DIRECT = { directory: "t", position: 0, headersCrc: 0, epoch: 6, hasProducer: true }

const exampleAfter = (...edits: ReadonlyArray<Edit>): LogManifest => {
  const log = example().log(1)
  for (const edit of edits) log.apply(edit)
  return log
}

it.each<[string, ReadonlyArray<Edit>, object]>([
  ["a file is unlisted when the log start reaches its end", [startAt(4)], { firstOffset: 4, awaitsSnapshot: false }],
  ["a deleted batch stays until a snapshot covers it", [startAt(12)], { firstOffset: 10, awaitsSnapshot: true }],
  [
    "a snapshot frees deleted batches",
    [startAt(12), SAVE_ALL],
    { firstOffset: 12, awaitsSnapshot: false, unsavedFrom: NEVER }
  ],
  [
    "a start beyond the end discards the producers",
    [startAt(20)],
    { firstOffset: 20, snapshot: undefined, generation: 1, highWatermark: 2 }
  ],
  [
    "a reset replaces the epochs and the snapshot",
    [{ _tag: "Reset", offset: 0, epoch: 1, isUnclean: true, snapshot: snapshotAt(0) }],
    { endOffset: 0, cleanedOffset: 0, epochs: [~1, 0], snapshot: snapshotAt(0) }
  ],
  ["a truncation at the end removes only epochs", [truncate(12)], { epochs: [3, 2], generation: 0 }],
  ["a truncation keeps the epoch that it names", [truncate(12, 4)], { epochs: [3, 2, ~4, 12] }],
  ["a truncation to the snapshot leaves nothing unsaved", [truncate(10)], { rewoundTo: NEVER, unsavedFrom: NEVER }],
  [
    "a truncation within the snapshot rewinds it",
    [truncate(6, 3, fileOf(4, 6, 0, true))],
    { rewoundTo: 6, unsavedFrom: 0, files: [{ endOffset: 4 }, { endOffset: 6 }] }
  ],
  [
    "a direct write extends the log",
    [SAVE_ALL, { _tag: "ExtendFile", file: fileOf(4, 14), fromOffset: 8, direct: DIRECT }],
    { endOffset: 14, unsavedFrom: 12, epochs: [3, 2, ~4, 12, 6, 12] }
  ],
  [
    "a direct write of listed batches adds nothing",
    [SAVE_ALL, { _tag: "ExtendFile", file: fileOf(4, 12), fromOffset: 8, direct: DIRECT }],
    { unsavedFrom: NEVER }
  ],
  [
    "a truncation between two files needs no new entry",
    [truncate(4, 3)],
    { endOffset: 4, highWatermark: 4, epochs: [3, 2], files: [{ endOffset: 4 }] }
  ],
  [
    "a replacement leaves the other files",
    [{ _tag: "ReplaceFiles", file: fileOf(4, 8, 9) }],
    { files: [{ id: 0 }, { id: 9 }] }
  ],
  ["a kept directory can be released", [{ _tag: "ReleaseKept" }], { kept: undefined, isDeleted: false }],
  ["a deleted log lists nothing", [{ _tag: "Delete" }], { firstOffset: 12, isDeleted: true }]
])("%s", (_, edits, expected) => {
  const { state, epochs, firstOffset, awaitsSnapshot, generation, isDeleted } = exampleAfter(...edits)
  expect({ ...state, epochs: epochs.toPairs(), firstOffset, awaitsSnapshot, generation, isDeleted }).toMatchObject(
    expected
  )
})

it.each<Edit>([{ _tag: "CloseFile" }, { _tag: "LoseBatches", offset: 10 }])(
  "the last file cannot grow after $_tag",
  (edit) => {
    const log = exampleAfter(edit)
    const fromOffset = log.unflushedOffset
    const accepts = (file: FileEntry) => log.accepts({ _tag: "ExtendFile", file, fromOffset })
    expect([accepts(fileOf(4, 12)), accepts(fileOf(fromOffset, 12))]).toEqual([false, true])
  }
)

it("an empty log takes a batch that straddles its start, but none that it still lists", () => {
  const log = exampleAfter(startAt(21))
  expect([0, 20, 21, 22].map((offset) => log.continuesAt(offset))).toEqual([true, true, true, false])
  expect(exampleAfter(startAt(12)).continuesAt(10)).toBe(false)
  expect(exampleAfter({ _tag: "LoseBatches", offset: 12 }).continuesAt(10)).toBe(false)
})

it("the snapshot is outdated from the first batch that has a producer", () => {
  const log = new LogManifest()
  for (const offset of [0, 2, 4]) log.append(batchAt(offset, 0, offset > 0), 0, 512 * offset, 75)
  log.apply(truncate(4))
  expect(log.state.unsavedFrom).toBe(2)
})

it("a deleted log accepts nothing, and leaves the manifest", () => {
  const manifest = example()
  const log = manifest.log(1)
  manifest.apply(1, { _tag: "Delete" })
  manifest.apply(0, { _tag: "Noop" })
  expect([log.accepts({ _tag: "CloseFile" }), log.continuesAt(12), manifest.logs.size]).toEqual([false, false, 0])
})

it.each<[Edit, boolean]>([
  [{ _tag: "BeginEpoch", epoch: 0, isUnclean: false }, true],
  [{ _tag: "BeginEpoch", epoch: 1, isUnclean: false }, false],
  [startAt(2), false]
])("after %j, whether a log is blank is %s", (edit, isBlank) => {
  const log = new LogManifest()
  log.apply({ _tag: "Host", at: 7 })
  log.apply(edit)
  expect([log.state.hostedAt, log.isBlank]).toEqual([7, isBlank])
})

it("a relocation changes a batch's address, and closing a file changes no other file", () => {
  const log = exampleAfter()
  const { files } = log.state
  log.relocate(10, 9000, 75)
  log.apply({ _tag: "CloseFile" })
  expect([log.index.address(1), unchangedCount(files, log.state.files), unchangedCount(files, files)]).toEqual([
    9000, 1, 2
  ])
})

it("encodes logs in the order of their ids, and an old manifest gets claims with its first one", () => {
  const manifest = new Manifest(new Map(), 0, null)
  for (const logId of [2, 3, 1]) manifest.apply(logId, { _tag: "Snapshot", snapshot: snapshotAt(0) })
  for (const _tag of ["Release", "Claim"] as const) manifest.apply(0, { _tag, names: ["a"] })
  const { logs, claims } = Manifest.decode(manifest.encode(5).subarray(5))
  expect([[...logs.keys()], claims]).toEqual([[1, 2, 3], new Set(["a"])])
})

it.each([0, 1, 2, 3, 4, 5])("an encoding shows no change that follows its step %i", (steps) => {
  const manifest = new Manifest(new Map([1, 2, 3].map((logId) => [logId, exampleAfter()])), 0, ["a"])
  const before = manifest.encode()
  const work = manifest.encoding(0)
  for (let step = 0; step < steps; step++) expect(work.next().done).toBe(false)
  manifest.log(1).relocate(10, 9000, 75)
  manifest.apply(2, { _tag: "Delete" })
  manifest.apply(3, { _tag: "Drop", at: 9 })
  for (const logId of [3, 4]) manifest.apply(logId, { _tag: "Promise", epoch: 99 })
  manifest.apply(0, { _tag: "Release", names: ["a"] })
  expect(atOnce(work)).toEqual(before)
})

/** Returns an edit that the owner of the log could make now. It may be offered later, when it no longer fits. */
const drawEdit = (random: Prng, log: LogManifest, id: number): Edit => {
  const { files, startOffset, endOffset } = log.state
  const even = (from: number, to: number) => from + 2 * random.below((to - from) / 2 + 1)
  const epoch = Math.max(0, log.epochs.latestEpoch)
  const extend = (end: number) => {
    const [last, fromOffset] = [files.at(-1), log.unflushedOffset]
    const grows = last?.isClosed === false && random.chance(0.6)
    const file = grows ? fileOf(last.baseOffset, end, last.id) : fileOf(fromOffset, end, id)
    return { _tag: "ExtendFile", file, fromOffset } as const
  }
  const direct = { directory: "t", position: 0, headersCrc: id, epoch, hasProducer: random.chance(0.5) }
  const offset = even(startOffset, endOffset)
  const cut = files.find((file) => file.baseOffset < offset && offset < file.endOffset)
  const first = random.below(Math.max(1, files.length))
  const group = files.slice(first, first + 1 + random.below(3))
  const rare: ReadonlyArray<Edit> = [
    { _tag: "Reset", offset: even(0, endOffset + 4), epoch, isUnclean: random.chance(0.5), snapshot: snapshotAt(0) },
    { _tag: "AdvanceStart", offset: endOffset + 4 },
    { _tag: "LoseBatches", offset },
    { _tag: "Drop", at: id, kept: random.chance(0.5) ? { name: "t", at: id } : undefined },
    { _tag: "Delete" }
  ]
  return random.pick<Edit>([
    extend(even(log.unflushedOffset, endOffset)),
    extend(even(log.unflushedOffset, endOffset)),
    { ...extend(endOffset + 2), direct },
    { _tag: "ReplaceFiles", file: fileOf(group[0]?.baseOffset ?? 0, group.at(-1)?.endOffset ?? 2, id, true) },
    { _tag: "Truncate", offset, epoch: -1, file: cut && fileOf(cut.baseOffset, offset, cut.id, true) },
    { _tag: "AdvanceStart", offset },
    { _tag: "Snapshot", snapshot: { fromOffset: offset, endOffset, stored: { id, size: 4, crc: 5 } } },
    { _tag: "Snapshot", snapshot: snapshotAt(endOffset) },
    files.length > 0 ? { _tag: "Cleaned", offset, deleteHorizonMillis: id } : { _tag: "Noop" },
    { _tag: "BeginEpoch", epoch: epoch + 1, isUnclean: random.chance(0.3) },
    { _tag: "Promise", epoch: random.below(50) },
    { _tag: "HighWatermark", offset },
    random.pick<Edit>([{ _tag: "Host", at: id }, { _tag: "CloseFile" }, { _tag: "ReleaseKept" }, { _tag: "Noop" }]),
    random.pick(rare)
  ])
}

const mayBeStale = ({ _tag }: Edit) => _tag === "ExtendFile" || _tag === "ReplaceFiles" || _tag === "Snapshot"

const listedOffsets = (log: LogManifest): ReadonlyArray<number> => [
  ...log.state.files.flatMap(({ baseOffset, endOffset }) =>
    Array.from({ length: (endOffset - baseOffset) / 2 }, (_, i) => baseOffset + 2 * i)
  ),
  ...batchesOf(log).map(([baseOffset]) => baseOffset!)
]

/** Applies an edit, and checks that it removes only the batches that it is meant to remove. */
const applyChecked = (manifest: Manifest, logId: number, edit: Edit): void => {
  const log = manifest.log(logId)
  const [before, { generation }, { endOffset }] = [listedOffsets(log), log, log.state]
  manifest.apply(logId, edit)
  const { state } = log
  if (state.endOffset < endOffset) expect(log.generation).toBeGreaterThan(generation)
  const clears = ["Reset", "Drop", "Delete", "LoseBatches"].includes(edit._tag) || state.startOffset > endOffset
  const from = Math.min(state.startOffset, state.unsavedFrom)
  const isNeeded = (offset: number) => !clears && offset >= from && offset < Math.min(endOffset, state.endOffset)
  const after = listedOffsets(log)
  expect(before.filter((offset) => isNeeded(offset) && !after.includes(offset))).toEqual([])
}

type WalRecord = (manifest: Manifest) => void

/** Changes the live manifest, and returns the record that repeats the change. */
const step = (random: Prng, live: Manifest, address: number, drawn: Array<Edit>, seen: Set<string>): WalRecord => {
  const logId = random.pick(LOGS)
  const log = live.log(logId)
  const both = (record: WalRecord) => {
    record(live)
    return record
  }
  if (random.chance(0.35)) {
    const batch = batchAt(
      log.state.endOffset,
      Math.max(0, log.epochs.latestEpoch) + random.below(2),
      random.chance(0.3)
    )
    return both((manifest) => manifest.log(logId).append(batch, 0, address, batch.length))
  }
  if (log.index.size > 0 && random.chance(0.1)) {
    const [baseOffset, , , length] = random.pick(batchesOf(log))
    return both((manifest) => manifest.log(logId).relocate(baseOffset!, address, length!))
  }
  const edit = drawn.length > 0 && random.chance(0.15) ? random.pick(drawn.slice(-5)) : drawEdit(random, log, address)
  if (mayBeStale(edit)) drawn.push(edit)
  if (!log.accepts(edit)) {
    const before = contentOf(live)
    expect(() => live.apply(logId, edit)).toThrow(AssertionError)
    expect(contentOf(live)).toEqual(before)
    seen.add(`rejected ${edit._tag}`)
    return () => {}
  }
  applyChecked(live, logId, edit)
  seen.add(edit._tag)
  const bytes = encodeEdit(live.sequence, edit)
  return (manifest) => {
    const decoded = decodeEdit(bytes)
    manifest.apply(logId, decoded.edit)
    expect(manifest.sequence).toBe(decoded.sequence)
  }
}

it("any checkpoint and the records after it give the live manifest", () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= Number(process.env.SEEDS ?? 40); seed++) {
    const [random, live] = [new Prng(seed), new Manifest()]
    const drawn: Array<Edit> = []
    const history = Array.from({ length: 80 }, (_, i) => ({
      checkpoint: live.encode(),
      before: contentOf(live),
      record: step(random, live, 512 * (i + 1), drawn, seen)
    }))
    // If each single step can be repeated from a checkpoint, so can any run of steps.
    for (const [i, { checkpoint, record }] of history.entries()) {
      const recovered = Manifest.decode(checkpoint)
      record(recovered)
      expect(contentOf(recovered), `seed ${seed}, step ${i}`).toEqual(history[i + 1]?.before ?? contentOf(live))
    }
    const from = random.below(history.length)
    const recovered = Manifest.decode(history[from]!.checkpoint)
    for (const { record } of history.slice(from)) record(recovered)
    expect(contentOf(recovered), `seed ${seed}, from step ${from}`).toEqual(contentOf(live))
  }
  // All 17 edits were applied, and the four that can be stale were also rejected.
  expect(seen.size).toBe(17 + 4)
})
