/** Which names the node regards as its own, across crashes, and what it does with those that are garbage. */
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { CHECKPOINT_FILE, RECENT_WRITES_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { encodeCheckpoint } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import {
  decodeRecentWrites,
  encodeRecentWrites,
  readRecentWrites
} from "@chronik-effect/server/storage/manifest/RecentWrites.ts"
import { sizeOnDisk } from "@chronik-effect/server/storage/segment/FileCheck.ts"
import { segmentName } from "@chronik-effect/server/storage/segment/Names.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { DATA, openStream } from "../log/PartitionStoreWorld.ts"
import { SimulatedDisk, type SimulatedNode, simulatedNode, turns, until } from "../SimulatedNode.ts"

const TOPICS = `${DATA}/topics`
const RECENT = `${DATA}/${RECENT_WRITES_FILE}`
const FOLDER = `${TOPICS}/a`
const nameOf = (baseOffset: number, folder = "a") => `${folder}/${segmentName({ baseOffset, id: 0 })}`
const fileOf = (baseOffset: number, suffix = ".log") => `${TOPICS}/${nameOf(baseOffset)}${suffix}`
const recentOf = ({ disk }: SimulatedNode) => readRecentWrites(disk.service, RECENT)
const recorded = ({ journal }: SimulatedNode) =>
  Effect.map(Effect.andThen(turns(3), journal.durable), () => [...journal.claims!])

describe("a claim", () => {
  it.effect("covers a segment's indexes but not its tail, and scratch files need none", () =>
    Effect.gen(function* () {
      const { claims, journal } = yield* simulatedNode()
      claims.add(fileOf(0))
      const own = [fileOf(0), fileOf(0, ".index"), fileOf(0).replace("/a/", "/a\\"), `${FOLDER}/replica-failed.json`]
      expect([...own, FOLDER, fileOf(1), `${FOLDER}/notes`].filter((path) => claims.has(path))).toEqual(own)
      expect(claims.hasTail(fileOf(0))).toBe(false)
      claims.addTail(fileOf(0))
      expect([claims.hasTail(fileOf(0)), journal.claims?.has(`${nameOf(0)}+`)]).toEqual([true, true])
      claims.giveUp(fileOf(0))
      expect([claims.has(fileOf(0)), journal.claims?.has(nameOf(0))]).toEqual([false, false])
    })
  )

  it.effect("survives a kill at once, unless it was released", () =>
    Effect.gen(function* () {
      const { claims, disk } = yield* simulatedNode()
      claims.add(fileOf(0))
      claims.save()
      for (const n of [1, 2]) claims.add(fileOf(n))
      atOnce(claims.releasing([fileOf(1)]))
      expect(yield* recorded(yield* simulatedNode(disk.crash("killed", 1)))).toEqual([nameOf(0), nameOf(2)])
    })
  )

  it.effect("leaves recent-writes only when it would survive a power failure", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      const names = Array.from({ length: 16 }, (_, n) => nameOf(n))
      for (const name of names) node.claims.add(`${TOPICS}/${name}`)
      node.claims.save()
      expect([node.claims.recent, recentOf(node).names]).toEqual([names, names])
      yield* node.journal.durable
      expect([node.claims.recent, node.wal.stats().frames]).toEqual([[], 2])
      expect(yield* recorded(yield* simulatedNode(node.disk.snapshot("lost", 1)))).toEqual(names)
      node.claims.add(FOLDER)
      expect(recentOf(node).names).toEqual(["a"])
    })
  )

  it.effect("writes nothing if it changes nothing", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      const { claims, wal, disk } = node
      yield* node.journal.proven
      claims.adopt(FOLDER)
      expect(yield* recorded(node)).toEqual(["a"])
      const end = wal.endAddress()
      claims.add(FOLDER)
      claims.adopt(fileOf(0))
      atOnce(claims.releasing([fileOf(0), fileOf(1)]))
      claims.save()
      expect([wal.endAddress(), disk.service.exists(RECENT)]).toEqual([end, false])
    })
  )

  it.effect("waits in recent-writes while the WAL is full", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      node.wal.withholdSpace(() => {})
      expect(node.wal.relocate(1, 100)).toBe(-1)
      node.claims.add(FOLDER)
      expect([yield* recorded(node), recentOf(node).names]).toEqual([[], ["a"]])
      node.wal.withholdSpace(undefined)
      yield* node.journal.proven
      expect(yield* recorded(node)).toEqual(["a"])
    })
  )

  it.effect("reaches the WAL if recent-writes cannot be written, with one warning", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      node.disk.reject = (_, path) => (path === RECENT ? "EIO" : undefined)
      for (const n of [0, 1, 2]) node.claims.add(fileOf(n))
      expect(yield* recorded(node)).toEqual([nameOf(0), nameOf(1), nameOf(2)])
      expect(node.logged).toEqual([expect.stringContaining("A crash may now leave unused files")])
    })
  )

  it.effect("is released with its tail or its folder, but not while one of its files exists", () =>
    Effect.gen(function* () {
      const node = yield* simulatedNode()
      const { claims } = node
      const other = `${TOPICS}/b`
      for (const path of [FOLDER, fileOf(0), fileOf(1), other, `${TOPICS}/${nameOf(0, "b")}`]) claims.add(path)
      claims.addTail(fileOf(1))
      claims.add(fileOf(2))
      node.create(fileOf(0, ".index"))
      expect(claims.missing((path) => path.startsWith(other))).toEqual([fileOf(1, ""), fileOf(2, "")])
      atOnce(claims.releasing([FOLDER, fileOf(0), fileOf(1), other]))
      expect(claims.missing(() => false)).toEqual([fileOf(2, "")])
      expect(yield* recorded(node)).toEqual(["a", nameOf(0), nameOf(2)])
    })
  )
})

describe("a startup", () => {
  it.effect.each(["a proof", "a checkpoint", "a new segment"])(
    "notices a WAL from before %s, and drops recent claims",
    (event) =>
      Effect.gen(function* () {
        const node = yield* simulatedNode()
        const older = node.disk.snapshot("lost", 1)
        if (event === "a new segment") node.claims.examined()
        node.claims.add(FOLDER)
        yield* recorded(node)
        if (event !== "a new segment") yield* event === "a proof" ? node.journal.proven : node.journal.checkpoint()
        const bytes = encodeRecentWrites(older.service, { ...recentOf(node), names: ["a"] })
        older.service.open(RECENT, "create").write(bytes, 0, bytes.length, 0)
        const behind = yield* simulatedNode(older)
        expect([behind.claims.isWalBehind, behind.claims.has(FOLDER)]).toEqual([true, false])
        behind.claims.examined()
        expect(recentOf(behind)).toEqual({ address: -1, names: [] })
        expect((yield* simulatedNode(node.disk.crash("killed", 1))).claims.isWalBehind).toBe(false)
      })
  )

  it.effect("is an upgrade until the files of a manifest without claims have been examined", () =>
    Effect.gen(function* () {
      const { disk, close, create } = yield* simulatedNode()
      yield* close
      const manifest = new Manifest(new Map(), 0, null)
      create(`${DATA}/${CHECKPOINT_FILE}`, encodeCheckpoint({ address: 0, wasSynced: true, manifest }, disk.service))
      for (const isUpgrade of [true, false]) {
        const node = yield* simulatedNode(disk)
        node.claims.adopt(FOLDER)
        expect([node.claims.isUpgrade, node.claims.missing(() => false)]).toEqual([isUpgrade, [FOLDER]])
        atOnce(node.claims.releasing([FOLDER]))
        node.claims.examined()
        expect(yield* recorded(node)).toEqual([])
        yield* node.close
      }
    })
  )

  it.each([[[]], [["a", "b"]]])("reads the names %j from recent-writes, and nothing from a torn file", (names) => {
    const { service } = new SimulatedDisk(1)
    const bytes = encodeRecentWrites(service, { address: 2 ** 40, names })
    for (const found of [bytes, Buffer.concat([bytes, Buffer.from("older names")])])
      expect(decodeRecentWrites(service, found)).toEqual({ address: 2 ** 40, names })
    for (let at = 0; at < bytes.length; at++) {
      for (const torn of [bytes.subarray(0, at), bytes.with(at, bytes[at]! ^ 1)])
        expect(decodeRecentWrites(service, torn)).toEqual({ address: -1, names: [] })
    }
  })
})

describe("garbage", () => {
  /** A node with a claimed folder that holds two claimed files. */
  const withFiles = Effect.tap(
    Effect.suspend(() => simulatedNode()),
    (node) => {
      for (const path of [FOLDER, fileOf(0), fileOf(1)]) node.claims.add(path)
      for (const n of [0, 1]) node.create(fileOf(n))
      return recorded(node)
    }
  )

  it.effect("is deleted only after a proof, and its claim is released only after the deletion is durable", () =>
    Effect.gen(function* () {
      const node = yield* withFiles
      const { disk, garbage } = node
      const { handles } = node.stores.context
      const open = handles.size
      for (const n of [0, 1]) handles.get(fileOf(n))
      disk.manualSyncs = true
      openStream(node, 1).notePromise(1)
      garbage.remove(fileOf(0))
      yield* turns(10)
      expect([disk.service.exists(fileOf(0)), garbage.size]).toEqual([true, 1])
      node.resumeSyncs()
      yield* until("the claim is released", () => !node.claims.has(fileOf(0)))
      expect(disk.snapshot("lost", 1).service.exists(fileOf(0))).toBe(false)
      garbage.remove(FOLDER)
      yield* node.collected
      expect([handles.size, node.logged]).toEqual([open, []])
    })
  )

  it.effect.each(["now", "later"].flatMap((when) => [true, false].map((isMixed) => ({ when, isMixed }))))(
    "that is a folder is removed $when, but never a file without a claim (present: $isMixed)",
    ({ when, isMixed }) =>
      Effect.gen(function* () {
        const node = yield* withFiles
        if (isMixed) node.create(`${FOLDER}/notes`)
        if (when === "now") node.garbage.removeFolderNow("a")
        else node.garbage.remove(FOLDER)
        yield* node.collected
        const { list } = node.disk.snapshot("lost", 1).service
        expect([...list(TOPICS), ...node.disk.service.list(`${FOLDER}.stray`)]).toEqual(
          isMixed ? ["a.stray", "notes"] : []
        )
        expect(yield* recorded(node)).toEqual([])
      })
  )

  it.effect("without a claim is set aside, and garbage that is already gone is ignored", () =>
    Effect.gen(function* () {
      const node = yield* withFiles
      node.create(fileOf(2))
      node.disk.reject = (_, path) => (path === `${TOPICS}/gone` ? "ENOENT" : undefined)
      for (const path of [fileOf(2), `${TOPICS}/gone/file`]) node.garbage.remove(path)
      yield* node.collected
      expect(node.logged).toEqual([expect.stringContaining(`was renamed to ${fileOf(2)}.stray`)])
    })
  )

  it.effect("at the end of a file is cut off, and a shorter file is not extended", () =>
    Effect.gen(function* () {
      const { garbage, claims, disk, collected } = yield* withFiles
      garbage.trim(fileOf(0), 9)
      garbage.trim(fileOf(1), 11)
      expect(claims.hasTail(fileOf(0))).toBe(true)
      yield* collected
      expect([0, 1].map((n) => sizeOnDisk(disk.service, fileOf(n)))).toEqual([9, 10])
    })
  )

  it.effect.each([
    { failing: "remove", warning: `Cannot remove ${fileOf(0)}` },
    { failing: "syncDirectory", warning: "Deleted files may return after a power loss" }
  ])("keeps its claim if $failing fails", ({ failing, warning }) =>
    Effect.gen(function* () {
      const { garbage, claims, disk, logged, collected } = yield* withFiles
      disk.reject = (operation, path) => (operation === failing && path.startsWith(FOLDER) ? "EIO" : undefined)
      garbage.remove(fileOf(0))
      yield* collected
      expect([claims.has(fileOf(0)), logged]).toEqual([true, [expect.stringContaining(warning)]])
    })
  )

  it.effect("waits for its own delay while a tenth of the disk is free, also after an earlier hurry", () =>
    Effect.gen(function* () {
      const { garbage, disk, collected } = yield* withFiles
      disk.space = () => ({ totalBytes: 1e12, usableBytes: 1e11 })
      yield* TestClock.adjust(5_000)
      garbage.hurry()
      for (const n of [0, 1]) garbage.remove(fileOf(n), 1_000 * (n + 1))
      for (const [ms, left] of [
        [0, 2],
        [999, 2],
        [1, 1]
      ] as const) {
        yield* Effect.andThen(TestClock.adjust(ms), turns(20))
        expect(disk.service.list(FOLDER)).toHaveLength(left)
      }
      garbage.hurry()
      yield* collected
    })
  )
})
