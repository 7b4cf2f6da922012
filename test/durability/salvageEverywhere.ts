/**
 * Damages every region of a small data directory, one at a time, and checks what `salvage` makes of it.
 *
 * `node test/durability/salvageEverywhere.ts STEP [SHARD SHARDS]` damages every STEP-th byte in each way, or every
 * field if STEP is 0. With SHARDS, it runs only that share of the cases.
 */
import assert from "node:assert/strict"
import { parseArgs } from "node:util"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { BLOCK_ALIGNMENT, MAGIC, RECORD_HEADER_BYTES } from "@chronik-effect/core/wal/Block.ts"
import { type Disk, readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import type { SalvageReport } from "@chronik-effect/server/salvage/Report.ts"
import { HashMap } from "effect"
import { batchOf, produce } from "../support/raw/Requests.ts"
import { committedValues } from "../support/raw/TransactionClient.ts"
import {
  buildWorld,
  fetchAll,
  SOURCE,
  type StoredBatch,
  salvageImage,
  startNode,
  TARGET,
  type World
} from "./SalvageWorld.ts"

export interface Damage {
  readonly kind: "flip" | "overwrite" | "zero" | "truncate" | "remove"
  /** Only `remove` takes a folder. */
  readonly path: string
  readonly from: number
  readonly end: number
}

const bytesOf = (image: DiskMemory.MemoryImage, path: string) => Buffer.from(readWhole(DiskMemory.make(image), path))
const filesIn = (image: DiskMemory.MemoryImage, root: string) =>
  [...image.files.keys()].filter((path) => path.startsWith(`${root}/`)).sort()
/** Identifies a batch by all that its CRC covers. */
const bodyOf = (batch: Uint8Array): string => Buffer.from(batch).toString("latin1", RecordBatch.CRC_AT)

export const damage = (image: DiskMemory.MemoryImage, { kind, path, from, end }: Damage): void => {
  if (kind === "remove") return DiskMemory.make(image).remove(path)
  const file = image.files.get(path)!
  if (kind === "truncate") return file.truncate(from)
  const changed = bytesOf(image, path)
    .subarray(from, end)
    .map((byte, i) => (kind === "zero" ? 0 : kind === "flip" ? byte ^ (1 << (from % 8)) : byte ^ (0xa5 + i)))
  file.write(changed, 0, changed.length, from)
}

/** Returns the positions of the fields in a file: those of each block header, record header and batch header. */
const fieldsOf = (path: string, bytes: Buffer): ReadonlyArray<number> => {
  const batchFields = (at: number, size: number) => [0, 7, 11, 15, 16, 18, 26, 60, size - 1].map((field) => at + field)
  const fields: Array<number> = []
  if (path.endsWith(".log")) {
    for (let at = 0; at < bytes.length; at += RecordBatch.sizeInBytes(bytes, at)) {
      fields.push(...batchFields(at, RecordBatch.sizeInBytes(bytes, at)))
    }
  } else if (/\.(wal|free)$/.test(path)) {
    for (let block = 0; block < bytes.length; block += BLOCK_ALIGNMENT) {
      if (bytes.readUInt32LE(block + 4) !== MAGIC) continue
      fields.push(...[0, 4, 8, 10, 12, 16, 24, 32, 40, 44, 48, 56].map((field) => block + field))
      for (let at = block + 64; at < block + bytes.readUInt32LE(block + 40);) {
        const [payload, size] = [at + RECORD_HEADER_BYTES, bytes.readUInt32LE(at + 5)]
        fields.push(at, at + 1, at + 5, ...(size > RecordBatch.HEADER_BYTES ? batchFields(payload, size) : [payload]))
        at = payload + size
      }
    }
  } else
    fields.push(
      ...[0, 3, 4, 8, 16, 20, 32, bytes.length >> 1, bytes.length - 1].filter((at) => at >= 0 && at < bytes.length)
    )
  return fields
}

/** Lists the removal of each file and folder, and each kind of damage at each field, or at each `step`-th used byte. */
export const damagesOf = (image: DiskMemory.MemoryImage, step?: number): ReadonlyArray<Damage> => {
  const all = Number.POSITIVE_INFINITY
  const folders = [...image.directories].filter((path) => path.startsWith(`${SOURCE}/`)).sort()
  const removals = [...folders, ...filesIn(image, SOURCE)].map(
    (path): Damage => ({ kind: "remove", path, from: 0, end: all })
  )
  const changes = filesIn(image, SOURCE).flatMap((path) => {
    const bytes = bytesOf(image, path)
    const isUsed = (at: number) =>
      bytes.subarray(Math.max(0, at - 16), at + 16).some((byte) => byte !== 0 && byte !== 0x2e)
    const positions =
      step === undefined ? fieldsOf(path, bytes) : [...bytes.keys()].filter((at) => at % step === 0 && isUsed(at))
    const sectors = [...new Set(positions.map((at) => at - (at % BLOCK_ALIGNMENT)))]
    return [
      ...sectors.map((from): Damage => ({ kind: "zero", path, from, end: from + BLOCK_ALIGNMENT })),
      ...positions.flatMap(
        (from): ReadonlyArray<Damage> => [
          { kind: "flip", path, from, end: from + 1 },
          { kind: "overwrite", path, from, end: from + 12 },
          { kind: "zero", path, from, end: from + 100 },
          { kind: "truncate", path, from, end: all }
        ]
      )
    ]
  })
  return [...removals, ...changes]
}

/** Returns whether the damage overlaps a copy of the batch. In the WAL, that includes its record header. */
const touches = (image: DiskMemory.MemoryImage, { path, from, end }: Damage, batch: Uint8Array): boolean =>
  [...image.files.keys()].some((file) => {
    if (file !== path && !file.startsWith(`${path}/`)) return false
    const bytes = bytesOf(image, file)
    const header = file.endsWith(".log") ? 0 : RECORD_HEADER_BYTES
    for (let at = bytes.indexOf(batch); at >= 0; at = bytes.indexOf(batch, at + 1)) {
      if (at - header < end && from < at + batch.length) return true
    }
    return false
  })

const salvagedBatches = (image: DiskMemory.MemoryImage): ReadonlyArray<StoredBatch> =>
  filesIn(image, `${TARGET}/topics`).flatMap((path) => {
    const [, topic, partition] = /topics\/(.+)-(\d+)\.[\w-]{22}\//.exec(path)!
    const batches: Array<StoredBatch> = []
    for (let rest = bytesOf(image, path); rest.length > 0; rest = rest.subarray(RecordBatch.sizeInBytes(rest, 0))) {
      const bytes = rest.subarray(0, RecordBatch.sizeInBytes(rest, 0))
      const offsets = { baseOffset: RecordBatch.baseOffset(bytes, 0), endOffset: RecordBatch.endOffset(bytes, 0) }
      if (RecordBatch.recordsCount(bytes, 0) > 0)
        batches.push({ topic: topic!, partition: Number(partition), ...offsets, bytes })
    }
    return batches
  })

/** Fails on any change to the source. */
export const withReadOnlySource = (disk: Disk["Service"]): Disk["Service"] => {
  const writable = (path: string): string => {
    assert(!path.startsWith(SOURCE), `${path} is changed`)
    return path
  }
  return {
    ...disk,
    open: (path, mode) => disk.open(mode === "read" ? path : writable(path), mode),
    makeDirectory: (path) => disk.makeDirectory(writable(path)),
    rename: (from, to) => disk.rename(writable(from), writable(to)),
    remove: (path) => disk.remove(writable(path)),
    removeLater: (path, done) => disk.removeLater(writable(path), done)
  }
}

const hasLaterBlock = (wal: Buffer, position: number): boolean => {
  const sequenceAt = (at: number) => (wal.readUInt32LE(at + 4) === MAGIC ? wal.readUInt32LE(at + 16) : 0)
  for (let at = position + BLOCK_ALIGNMENT; at < wal.length; at += BLOCK_ALIGNMENT) {
    if (sequenceAt(at) > sequenceAt(position)) return true
  }
  return sequenceAt(position) === 0
}

/** After a crash, nothing records where the WAL ended, so a last block without its header looks like no block. */
const erasesEnd = (image: DiskMemory.MemoryImage, { kind, path, from }: Damage): boolean =>
  kind === "zero" && path.endsWith(".wal") && from % BLOCK_ALIGNMENT === 0 && !hasLaterBlock(bytesOf(image, path), from)

const checkBatches = (
  world: World,
  before: DiskMemory.MemoryImage,
  one: Damage,
  found: ReadonlyArray<StoredBatch>,
  report: SalvageReport
): void => {
  const has = (...kinds: ReadonlyArray<string>) => report.losses.some(({ kind }) => kinds.includes(kind))
  const unnamed = new Set(report.losses.filter(({ kind }) => kind === "name").map(({ topic }) => topic))
  const isIn = (place: { topic?: string; partition?: number }, batch: StoredBatch) =>
    unnamed.has(place.topic) || (place.topic === batch.topic && place.partition === batch.partition)
  const isCopy = (copy: StoredBatch, batch: StoredBatch) =>
    copy.baseOffset === batch.baseOffset && isIn(copy, batch) && bodyOf(copy.bytes) === bodyOf(batch.bytes)
  const missing = world.batches.filter((batch) => !found.some((copy) => isCopy(copy, batch)))
  const ranges = report.losses.filter(({ kind }) => kind === "records")
  for (const batch of missing) {
    const name = `${batch.topic}-${batch.partition} at ${batch.baseOffset}`
    assert(touches(before, one, batch.bytes), `${name} is missing, although the damage did not touch it`)
    if (
      ranges.some(
        (loss) => isIn(loss, batch) && loss.firstOffset! <= batch.baseOffset && batch.endOffset - 1 <= loss.lastOffset!
      )
    )
      continue
    // The checkpoint of a clean shutdown knows every offset.
    assert(
      before === world.crashed && (has("unknown") || erasesEnd(before, one)),
      `${name} is missing, but not reported`
    )
  }
  for (const loss of ranges) {
    for (let offset = loss.firstOffset!; offset <= loss.lastOffset!; offset++) {
      const isLost = missing.some(
        (batch) => isIn(loss, batch) && batch.baseOffset <= offset && offset < batch.endOffset
      )
      // Deleted records count as lost if the evidence of their deletion is gone too.
      assert(isLost || (has("unknown") && offset < 4), `${loss.message} is reported, but offset ${offset} is not lost`)
    }
  }
  for (const copy of found.filter((copy) => !world.batches.some((batch) => isCopy(copy, batch)))) {
    const name = `${copy.topic}-${copy.partition} at ${copy.baseOffset}`
    if (RecordBatch.isControl(copy.bytes, 0)) assert(!report.whole, `${name} has a new marker`)
    else
      assert(
        bodyOf(copy.bytes).includes("deleted") && has("unknown", "metadata"),
        `${name} has a batch that it should not have`
      )
  }
}

/** Starts a node on the result, and reads and writes as a client. */
const checkNode = async (
  world: World,
  image: DiskMemory.MemoryImage,
  found: ReadonlyArray<StoredBatch>,
  report: SalvageReport
): Promise<void> => {
  await using node = await startNode(image, TARGET)
  const metadata = node.metadata.image()
  for (const { topic: name, partition, startOffset, endOffset } of report.partitions.filter(
    (one) => one.endOffset > 0
  )) {
    const topic = metadata.topic(name)!
    const fetched = await fetchAll(node.peer, topic, partition, startOffset, endOffset)
    const expected = found.filter((batch) => batch.topic === name && batch.partition === partition)
    assert.deepEqual(
      fetched.slice(0, expected.length).map(bodyOf),
      expected.map(({ bytes }) => bodyOf(bytes))
    )
    if (name !== "orders") continue
    assert.equal((await produce(node.peer, topic, batchOf(["next"]), { partition })).baseOffset, endOffset)
  }
  const ledger = metadata.topic("ledger")
  if (ledger !== undefined && found.some(({ topic }) => topic === "ledger")) {
    const values = await committedValues(node.peer, ledger)
    assert.deepEqual(
      values.filter((value) => value.startsWith("aborted")),
      []
    )
    const undecided = report.losses.filter(({ kind, topic }) => kind === "transaction" && topic === "ledger")
    const kept = found.filter(({ topic, bytes }) => topic === "ledger" && bodyOf(bytes).includes("committed"))
    const visible = kept.filter(
      ({ baseOffset }) => !undecided.some((one) => one.firstOffset! <= baseOffset && baseOffset <= one.lastOffset!)
    )
    assert.equal(values.length, visible.length, "the committed records")
  }
  if (report.losses.some(({ kind }) => kind === "metadata")) return
  const summaryOf = ({ fields, clusterId, acls, scramUsers }: typeof metadata) => ({
    clusterId,
    topics: new Map(
      [...fields.topicsById].map(([id, { name, configs, partitions }]) => [id, [name, configs, partitions.length]])
    ),
    acls: [...HashMap.values(acls)],
    users: [...HashMap.keys(scramUsers)]
  })
  assert.deepEqual(summaryOf(metadata), summaryOf(world.metadata))
}

/**
 * A CRC can mistake other damage for one wrong byte, with the chance that `salvage/Source.ts` states. That depends on the
 * directory's random ids and its timestamps, and a sweep has enough cases to meet it.
 */
const isMiscorrected = ({ path, from, end }: Damage, report: SalvageReport | undefined): boolean =>
  report?.notes.some((note) => {
    const [, position, file] = /^Byte (\d+) of (\S+) is damaged/.exec(note) ?? []
    return file === path && (Number(position) < from || Number(position) >= end)
  }) === true

/** A sweep expects less than one. */
const MISCORRECTIONS_MAX = 8

export interface SweepResult {
  readonly cases: number
  readonly whole: number
  readonly starts: number
}

/** Checks each damage. A node is started once for each distinct outcome. */
export const sweep = async (
  world: World,
  before: DiskMemory.MemoryImage,
  damages: ReadonlyArray<Damage>
): Promise<SweepResult> => {
  const outcomes = new Set<string>()
  let [whole, miscorrections] = [0, 0]
  for (const one of damages) {
    const image = DiskMemory.copyImage(before)
    damage(image, one)
    let report: SalvageReport | undefined
    try {
      report = await salvageImage(withReadOnlySource(DiskMemory.make(image)))
      const found = salvagedBatches(image)
      checkBatches(world, before, one, found, report)
      whole += Number(report.whole)
      const losses = report.losses.map(({ message, ...loss }) => loss)
      const outcome = JSON.stringify([report.partitions, losses])
      if (!outcomes.has(outcome)) await checkNode(world, image, found, report)
      outcomes.add(outcome)
    } catch (cause) {
      if (one.kind !== "flip" && isMiscorrected(one, report) && ++miscorrections <= MISCORRECTIONS_MAX) continue
      throw new Error(`${JSON.stringify(one)} gave the losses ${JSON.stringify(report?.losses)}`, { cause })
    }
  }
  return { cases: damages.length, whole, starts: outcomes.size }
}

if (import.meta.filename === process.argv[1]) {
  const [step, shard = 0, shards = 1] = parseArgs({ allowPositionals: true }).positionals.map(Number)
  for (const erases of [true, false]) {
    const world = await buildWorld(erases)
    for (const stop of ["clean", "crashed"] as const) {
      const damages = damagesOf(world[stop], step || undefined).filter(
        ({ kind }, i) => kind === "remove" || i % shards === shard
      )
      console.log({ erases, stop, ...(await sweep(world, world[stop], damages)) })
    }
  }
}
