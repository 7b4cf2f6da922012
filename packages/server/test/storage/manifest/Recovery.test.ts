/** The rows of `core/log/RecoveryCases` that ordinary crashes rarely reach, each on a whole data directory. */

import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import {
  type Checkpoint,
  encodeCheckpoint,
  readCheckpoint
} from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { sizeOnDisk } from "@chronik-effect/server/storage/segment/FileCheck.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { Disk, readWhole, writeWhole } from "../../../src/io/disk/Disk.ts"
import { run, until } from "../../replication/PartitionHarness.ts"
import {
  append,
  appendWaiting,
  DATA,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  start
} from "../log/PartitionStoreWorld.ts"

/** Starts a node with one log. `put` appends to the log and the model, and waits for the disk. */
const nodeOn = Effect.fnUntraced(function* (disk: SimulatedDisk, model = new ModelLog()) {
  const world = yield* Effect.acquireRelease(start(disk.service, { directBytesMin: 10_000 }), ({ close }) => close)
  const store = openStream(world, 1)
  const put = Effect.fnUntraced(function* (bytes = 100) {
    const epoch = Math.max(0, store.epochs.latestEpoch)
    model.add(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes }), epoch))
    yield* world.wal.awaitDurable
  })
  const checkpoint = Effect.map(
    Effect.andThen(store.context.journal.checkpoint(), Effect.provideService(readCheckpoint(DATA), Disk, disk.service)),
    (found) => found!
  )
  return { disk, world, store, model, put, checkpoint }
})

const putCheckpoint = ({ service }: SimulatedDisk, checkpoint: Checkpoint) =>
  writeWhole(service, DATA, CHECKPOINT_FILE, encodeCheckpoint(checkpoint, service))

const expectLog = Effect.fnUntraced(function* (store: PartitionStore, model: ModelLog, from = 0) {
  expect(store.logEndOffset).toBe(model.end)
  expect(Buffer.compare(yield* readAll(store, from, model.end, 1e6), model.from(from))).toBe(0)
})

const startError = (disk: SimulatedDisk) => Effect.map(Effect.flip(start(disk.service)), String)

describe("the checkpoint", () => {
  /** Returns a disk whose WAL has the first of the two batches in its checkpoint. */
  const withShortWal = Effect.fnUntraced(function* (wasSynced: boolean) {
    const { disk, model, put, checkpoint } = yield* nodeOn(new SimulatedDisk(1))
    yield* put()
    const short = disk.snapshot("uneven", 1)
    yield* put()
    putCheckpoint(short, { ...(yield* checkpoint), wasSynced })
    model.truncateTo(1)
    return { short, model }
  })

  it("that is ahead of a WAL without fsync loses the missing batches, and hides no later one", () =>
    run(
      Effect.gen(function* () {
        const { short, model } = yield* withShortWal(false)
        const { store, put } = yield* nodeOn(short, model)
        expect(store.failure).toBeUndefined()
        yield* expectLog(store, model)
        for (let i = 0; i < 2; i++) yield* put()
        yield* expectLog((yield* nodeOn(short.snapshot("uneven", 1))).store, model)
      })
    ))

  it("that is ahead of a synced WAL stops the start", () =>
    run(
      Effect.gen(function* () {
        expect(yield* startError((yield* withShortWal(true)).short)).toContain("It ends before the checkpoint")
      })
    ))

  it.each(["is missing", "is older than the write-ahead log"])(
    "that %s stops the start, and no file is removed",
    (reason) =>
      run(
        Effect.gen(function* () {
          const { disk, world, store, put, checkpoint } = yield* nodeOn(new SimulatedDisk(1))
          yield* put()
          const old = yield* checkpoint
          world.flusher.start()
          for (let i = 0; i < 100; i++) yield* put(9_000)
          yield* world.flusher.idle
          yield* world.close
          const names = disk.service.list(store.segments.directory)
          if (reason === "is missing") disk.service.remove(`${DATA}/${CHECKPOINT_FILE}`)
          else putCheckpoint(disk, old)
          expect(yield* startError(disk)).toContain(`${CHECKPOINT_FILE} ${reason}`)
          expect(disk.service.list(store.segments.directory)).toEqual(names)
        })
      )
  )

  it("that lacks an edit from before its address stops the start", () =>
    run(
      Effect.gen(function* () {
        const { disk, store, put, checkpoint } = yield* nodeOn(new SimulatedDisk(1))
        const { manifest } = yield* checkpoint
        store.notePromise(1)
        const later = yield* checkpoint
        store.notePromise(2)
        yield* put()
        const left = disk.snapshot("uneven", 1)
        putCheckpoint(left, { ...later, manifest })
        expect(yield* startError(left)).toContain("1 edits are missing")
      })
    ))

  it("that lists a batch in a missing WAL segment fails only that replica, which keeps its offsets", () =>
    run(
      Effect.gen(function* () {
        const [disk, model] = [new SimulatedDisk(1), new ModelLog()]
        for (let life = 0; life < 2; life++) {
          const { world, put } = yield* nodeOn(disk, model)
          yield* put()
          if (life === 1) append(openStream(world, 2), makeBatch({ records: 1, bytes: 10 }))
          yield* world.close
        }
        disk.service.remove(`${DATA}/wal/${liveName(0)}`)
        for (let life = 0; life < 2; life++) {
          const { world, store } = yield* nodeOn(disk)
          expect(store.failure).toEqual({
            kind: "damaged",
            reason: expect.stringContaining("Offsets 0 to 0 are missing")
          })
          yield* expectLog(store, model, 1)
          expect(() => store.read(0, 2, 1e6, true)).toThrow("neither in a segment file nor in the WAL")
          expect(openStream(world, 2)).toMatchObject({ failure: undefined, logEndOffset: 1 })
          yield* world.close
        }
      })
    ))
})

it("after a torn direct write, only the log's promise and the records of other logs are kept", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, model, put } = yield* nodeOn(new SimulatedDisk(1))
      yield* put(20_000)
      const { logPath, size } = store.segments.files[0]!
      append(store, makeBatch({ records: 1, bytes: 20_000 }))
      store.notePromise(3)
      store.beginEpoch(3)
      for (const bytes of [10, 20_000, 10]) append(store, makeBatch({ records: 1, bytes }), 3)
      append(openStream(world, 2), makeBatch({ records: 1, bytes: 10 }))
      yield* world.wal.awaitDurable
      // No later block proves that this commit was durable, so damage to it counts as a torn write.
      let left = disk.snapshot("uneven", 1)
      left.damage(logPath, size + 1_000, 1)
      for (let life = 0; life < 2; life++) {
        const next = yield* nodeOn(left, model)
        yield* expectLog(next.store, model)
        expect([next.store.failure, next.store.manifest.state.promised, next.store.epochs.latestEpoch]).toEqual([
          undefined,
          3,
          0
        ])
        expect(openStream(next.world, 2).logEndOffset).toBe(1)
        yield* next.put(20_000)
        left = left.snapshot("uneven", 1)
      }
    })
  ))

describe("a log's directory", () => {
  const UNLISTED = ["00000000000000000099.log", "00000000000000000000.5.log", "producers.5.snapshot"]

  /** Stops a node with two files, resizes them, adds unlisted files, and starts the node again. */
  const resized = Effect.fnUntraced(function* (changes: readonly [first: number, last: number]) {
    const { disk, world, store, model, put } = yield* nodeOn(new SimulatedDisk(1))
    yield* put(20_000)
    store.closeFile()
    yield* put(20_000)
    yield* world.close
    const { directory, files } = store.segments
    for (const name of [...UNLISTED, "notes.txt"]) writeWhole(disk.service, directory, name, Uint8Array.of(1))
    for (const [i, { logPath, size }] of files.entries()) {
      const bytes = Buffer.concat([readWhole(disk.service, logPath)], size + changes[i]!)
      writeWhole(disk.service, directory, logPath.slice(directory.length + 1), bytes)
    }
    const next = yield* nodeOn(disk, model)
    yield* next.put(20_000)
    yield* until("the garbage is removed", () => next.store.context.garbage.size === 0)
    const unlisted = [...UNLISTED, "notes.txt"].filter((name) => disk.service.exists(`${directory}/${name}`))
    const strays = disk.service.list(directory).filter((name) => name.endsWith(".stray")).length
    return {
      ...next,
      unlisted,
      strays,
      excess: files.map(({ logPath, size }) => sizeOnDisk(disk.service, logPath) - size)
    }
  })

  it("has the bytes and files that the broker did not write set aside", () =>
    run(
      Effect.gen(function* () {
        const { store, model, unlisted, strays, excess } = yield* resized([7, 7])
        expect([store.failure, unlisted, strays, excess]).toEqual([undefined, ["notes.txt"], 5, [0, 0]])
        yield* expectLog(store, model)
      })
    ))

  it("loses nothing if a listed file is short, which fails the replica", () =>
    run(
      Effect.gen(function* () {
        const { store, model, unlisted, strays, excess } = yield* resized([-1, 7])
        expect([store.failure?.kind, unlisted, strays, excess]).toEqual([
          "damaged",
          [...UNLISTED, "notes.txt"],
          0,
          [-1, 7]
        ])
        yield* expectLog(store, model, 1)
      })
    ))
})
