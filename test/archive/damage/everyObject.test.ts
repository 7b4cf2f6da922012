/** Removes and damages each object of an archive in turn, and runs every command that reads it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName, packKey, pageKeys, spareOf } from "@chronik-effect/core/archive/Names.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { walk } from "@chronik-effect/transfer/archive/Walk.ts"
import type { LostOffsets } from "@chronik-effect/transfer/import/Losses.ts"
import { Effect } from "effect"
import { expect, onTestFinished, test } from "vitest"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"
import { commandLine } from "../../support/CommandLine.ts"
import { pointOf } from "../ArchivingNode.ts"
import { bootstrapOf, contentsOf, start, writeSmallArchive } from "./SmallArchive.ts"

const { store: intact, disk, contents } = await writeSmallArchive()
const { timeline, catalog, name: point } = await pointOf(intact)
const uses: Array<{ key: string; topic: string; extent: Extent }> = []
await Effect.runPromise(
  walk(intact, timeline, catalog.logs, {
    onUnreadable: Effect.die,
    visit: (extent, { topicId }) => {
      const topic = catalog.state.topics.find((one) => one.topicId === topicId)!.name
      for (const key of extent.page ? pageKeys(timeline, extent) : [packKey(timeline, extent)])
        uses.push({ key, topic, extent })
      return undefined
    }
  })
)

type Harm = (bytes: Uint8Array) => Uint8Array | undefined

/** Returns the offsets of the point's batches that differ in the harmed object. Each batch has one offset. */
const touched = (key: string, harmed: Uint8Array | undefined): ReadonlyArray<string> =>
  uses
    .filter((use) => use.key === key && use.extent.page === undefined)
    .flatMap(({ topic, extent: { position, bytes } }) => {
      const [pack, offsets] = [intact.objects.get(key)!, [] as Array<string>]
      for (let pos = position, end = 0; pos < position + bytes; pos = end) {
        end = pos + RecordBatch.sizeInBytes(pack, pos)
        if (!harmed || Buffer.compare(pack.subarray(pos, end), harmed.subarray(pos, end)) !== 0)
          offsets.push(`${topic} ${RecordBatch.baseOffset(pack, pos)}`)
      }
      return offsets
    })

const offsetsOf = ({ topic, firstOffset, lastOffset }: LostOffsets): ReadonlyArray<string> =>
  Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => `${topic} ${firstOffset + i}`)

const copyWith = (key: string, harmed: Uint8Array | undefined): MemoryStore => {
  const store = new MemoryStore()
  for (const [other, bytes] of intact.objects) if (other !== key) store.objects.set(other, bytes)
  if (harmed !== undefined) store.objects.set(key, harmed)
  return store
}

const directoryOf = ({ objects }: MemoryStore): string => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-damage-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  for (const [key, bytes] of objects) {
    mkdirSync(dirname(join(directory, key)), { recursive: true })
    writeFileSync(join(directory, key), bytes)
  }
  return directory
}

const keysIn = (folder: string) => [...intact.objects.keys()].filter((key) => key.startsWith(`${timeline}/${folder}/`))
/** A crash between the two copies of a document can leave the archive without these. */
const unfinished = [
  ...keysIn("checkpoints"),
  ...keysIn("spare/checkpoints").slice(0, -1).slice(0, 1),
  ...keysIn("journal")
    .slice(-1)
    .filter((key) => !intact.objects.has(key.replace("journal", "checkpoints")))
]

const check = async (key: string, harm: Harm): Promise<void> => {
  const harmed = harm(intact.objects.get(key)!)
  const directory = directoryOf(copyWith(key, harmed))
  await using target = await start(new MemoryStore(), { archive: undefined })
  const restore = (...flags: Array<string>) =>
    commandLine("restore", directory, "--json", "-b", bootstrapOf(target), ...flags)
  const strict = await restore()
  if (strict.code !== 0) expect(strict.stdout + strict.stderr).toContain("add --skip-damaged")
  const summary = JSON.parse((strict.code === 0 ? strict : await restore("--skip-damaged")).stdout)
  expect(summary).toMatchObject({ timeline, time: new Date(point.timeMs).toISOString() })
  const lost: ReadonlyArray<string> = summary.lost.flatMap(offsetsOf)
  expect(touched(key, harmed)).toEqual(expect.arrayContaining([...lost]))
  expect(strict.code).toBe(lost.length > 0 ? 1 : 0)
  const restored = await contentsOf(target)
  const records = contents.records.filter(({ topic, offset }) => !lost.includes(`${topic} ${offset}`))
  const { position } = lost.some((one) => one.startsWith("__consumer_offsets")) ? restored : contents
  expect(restored).toEqual({ ...contents, records, position })

  // With an archive, the new cluster serves the tier from the damaged objects instead of copying it.
  for (const archive of [undefined, intact.location]) {
    const setting = { from: intact.location, skipsDamaged: lost.length > 0 }
    await using node = await start(copyWith(key, harmed), { archive, isArchiveOff: !archive, restore: setting })
    expect(await contentsOf(node)).toEqual(restored)
  }

  if (lost.length === 0) {
    await using restarted = await start(copyWith(key, harmed), {}, copyImage(disk))
    expect(await contentsOf(restarted)).toEqual(contents)
  }

  const status = await commandLine("archive", "status", directory, "--json")
  expect(JSON.parse(status.stdout).point).toMatchObject({ timeline, time: summary.time })
  if (lost.length > 0 && harmed?.length !== intact.objects.get(key)!.length) expect(status.code, "status").toBe(1)
  const isUsed = key.includes("/packs/")
    ? touched(key, harmed).length > 0
    : key.includes("/pages/")
      ? uses.some((use) => use.key === key)
      : key.includes(timeline) && !key.includes("/notices/")
  if (!isUsed) return
  const verified = await commandLine("archive", "verify", directory)
  if (harmed === undefined && unfinished.includes(key))
    expect(verified).toMatchObject({ code: 0, stderr: expect.stringContaining(`interrupted write or sweep: ${key}`) })
  else expect(verified.code, "verify").toBe(1)
}

const objects = [...intact.objects.keys()].map((key, i) => [
  `${i} (${key.match(/[a-z]*[g-z][a-z]*/g)!.join(" ")})`,
  key
])

test("the archive is intact, and has pages, inherited packs and only the committed records", async () => {
  expect(uses.some(({ extent }) => extent.page !== undefined)).toBe(true)
  expect(uses.some(({ extent }) => extent.timeline !== undefined)).toBe(true)
  expect(contents.records.filter(({ value }) => value !== "single").map(({ value }) => value)).toEqual(
    Array(6).fill("committed")
  )
  for (const command of ["status", "verify"])
    expect(await commandLine("archive", command, directoryOf(intact))).toMatchObject({ code: 0 })
})

test("a sweep that has deleted only the spares of expired documents leaves no damage", async () => {
  const store = copyWith("", undefined)
  const { state, logs, packsFrom } = catalog
  for (const copy of [timeline, spareOf(timeline)])
    await Effect.runPromise(
      writeEntry(store, 3, copy, "checkpoints", { name: formatEntryName(point), state, logs, packsFrom })
    )
  for (const key of [...keysIn("spare/checkpoints"), ...keysIn("spare/journal")])
    if (!key.endsWith(formatEntryName(point))) store.objects.delete(key)
  expect(await commandLine("archive", "verify", directoryOf(store))).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("interrupted write or sweep")
  })
})

test.each(objects)("object %s is missing", (_, key) => check(key, () => undefined))

test.each(objects)("object %s has a flipped bit", { tags: ["full"] }, (_, key) =>
  check(key, (bytes) => bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1))
)

test.each(objects)("object %s is truncated", { tags: ["full"] }, (_, key) =>
  check(key, (bytes) => bytes.subarray(0, -20))
)
