/**
 * Short histories in which segment files are ahead of the write-ahead log, or one log succeeds another under the same
 * name.
 */
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import {
  saveLeaderProducers,
  saveProducers,
  writeSnapshot
} from "@chronik-effect/server/storage/log/PartitionStoreSnapshots.ts"
import { segmentName } from "@chronik-effect/server/storage/log/SegmentFile.ts"
import { Effect } from "effect"
import { describe, expect, it, vi } from "vitest"
import { append, openStream, readAll, SETTINGS } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { type Loss, SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { seenIn } from "./LogComparison.ts"
import { NOW_MILLIS } from "./LogModel.ts"
import { DIRECT_BYTES_MIN, type Layers, StorageProcess } from "./StorageProcess.ts"

const timestamp = NOW_MILLIS
/** Enough for anything that is not held back. */
const TURNS = 200

const by = (producerId: number, baseSequence = 0, transactional = false) => ({
  producerId,
  producerEpoch: 0,
  baseSequence,
  transactional
})

/** Its key is the first letter of its name. */
const record = (name: string, producer: Partial<ReturnType<typeof by>> = {}, bytes = 0) =>
  buildBatch([{ timestamp, key: Buffer.from(name[0]!), value: Buffer.from(`${name} `.padEnd(bytes)) }], producer)

const marker = (producerId: number, committed: boolean) =>
  buildMarkerBatch({ producerId, producerEpoch: 0, committed, coordinatorEpoch: 3, timestamp })

class Replica {
  readonly settings = { ...SETTINGS, fileDeleteDelayMs: 60_000, maxCompactionLagMs: 1e12, minCleanableDirtyRatio: 0 }
  readonly disk: SimulatedDisk
  readonly process: StorageProcess
  readonly layers: Layers
  readonly usually: SimulatedDisk["later"]

  static on(disk = new SimulatedDisk(1), flushes = true): Replica {
    const process = new StorageProcess(disk)
    const replica = new Replica(disk, process, process.start())
    if (replica.store.hostedAt === 0) replica.store.noteHosted(1)
    if (flushes) replica.layers.flusher.start()
    replica.put()
    return replica
  }

  constructor(disk: SimulatedDisk, process: StorageProcess, layers: Layers) {
    this.disk = disk
    this.process = process
    this.layers = layers
    this.usually = disk.later
  }

  get store() {
    return openStream(this.layers, 1, this.settings)
  }

  put(...batches: ReadonlyArray<Uint8Array>) {
    for (const batch of batches) expect(append(this.store, batch)).toBeDefined()
    return this.process.run("a flush", this.layers.wal.awaitDurable)
  }

  flushed(...batches: ReadonlyArray<Uint8Array>) {
    this.put(...batches)
    this.process.run("a flush to segment files", this.layers.flusher.flushNow(this.store))
  }

  compaction() {
    this.settings.compacts = true
    this.layers.stores.context.uncleaned.add(this.store)
    return this.layers.cleaner.round
  }

  turns(count = TURNS) {
    let left = count
    return this.process.until("some turns", () => left-- === 0)
  }

  /**
   * Holds back future syncs of files with this suffix. Each completes when its function in the returned list is called.
   */
  hold(suffix: string): Array<() => void> {
    const { disk } = this
    const later = this.usually
    const held: Array<() => void> = []
    let isMeant = false
    disk.onOperation = (_, path) => {
      isMeant = path.endsWith(suffix)
    }
    disk.later = (operation, done) => (operation === "datasync" && isMeant ? held.push(done) : later(operation, done))
    return held
  }

  leaveAndReturn() {
    this.layers.stores.drop(this.store, 2)
    this.layers.stores.noteDropped(1, 2)
    this.store.noteHosted(3)
  }

  reset(offset: number, producerId: number) {
    const given = new ProducerState()
    given.appended(record("given", by(producerId)), 0, 0, timestamp)
    this.store.truncateTo(this.store.logStartOffset)
    this.store.startAt(offset)
    this.store.producers.decode(given.encode())
    saveLeaderProducers(this.store)
  }

  crashed(loss: Loss = "lost", seed = 1) {
    const left = this.disk.crash(loss, seed)
    this.process.abandon()
    return Replica.on(left)
  }

  get producers() {
    return Array.from(this.store.producers.entries(), ({ producerId }) => producerId).sort()
  }

  /** Returns the names of the records that a read_committed consumer gets. */
  names() {
    const { store } = this
    const bytes = this.process.run("a read", readAll(store, store.logStartOffset, store.logEndOffset, 1e6))
    const seen = [...seenIn(store, bytes).values()]
    return seen.filter(({ name, isDropped }) => !isDropped && !name.includes("/")).map(({ name }) => name)
  }
}

/** The replica is added again: its log has nothing of the former one, also after a checkpoint and a crash. */
const expectNewLog = (replica: Replica): void => {
  replica.store.noteHosted(3)
  replica.put(record("new"))
  replica.process.run("a checkpoint", replica.layers.stores.context.journal.checkpoint())
  expect(replica.crashed().names()).toEqual(["new"])
}

describe("a replica that leaves the node", () => {
  it("stays removed after a crash that lost the WAL record of its removal but not the removal of its files", () => {
    const replica = Replica.on()
    replica.flushed(record("a"))
    replica.process.run("a checkpoint", replica.layers.stores.context.journal.checkpoint())
    replica.leaveAndReturn()
    const next = replica.crashed()
    next.layers.stores.sweep(() => true)
    next.turns()
    expect(next.crashed("killed").store).toMatchObject({ hostedAt: 2, logEndOffset: 0 })
  })

  it.each([true, false])(
    "leaves nothing to its next log after a crash that undid the removal of its files (recorded: %s)",
    (noted) => {
      const replica = Replica.on()
      replica.flushed(record("old"), record("older"))
      const { store } = replica
      replica.layers.stores.drop(store, 2)
      if (noted) replica.layers.stores.noteDropped(1, 2)
      replica.put()
      const disk = replica.disk.crash("lost", 1)
      replica.process.abandon()
      const process = new StorageProcess(disk)
      const next = new Replica(disk, process, process.start())
      expect(disk.service.exists(store.segments.directory)).toBe(true)
      next.layers.stores.dropRemains(store.identity, 2)
      next.layers.stores.sweep(() => true)
      expect(disk.service.exists(store.segments.directory)).toBe(false)
      next.store.noteHosted(3)
      next.put()
      expect(next.crashed().names()).toEqual([])
    }
  )

  it("leaves nothing to its next log after a crash that lost the WAL record of its removal but not a checkpoint", () => {
    const replica = Replica.on()
    replica.put(record("old"), record("older"))
    replica.layers.stores.drop(replica.store, 2)
    replica.process.run("a checkpoint", replica.layers.stores.context.journal.checkpoint())
    const next = replica.crashed()
    expect(next.names()).toEqual([])
    expectNewLog(next)
  })

  it("leaves nothing to a next log that is checkpointed before either is recorded in the WAL", () => {
    const replica = Replica.on()
    replica.put(record("old"), record("older"))
    replica.layers.stores.drop(replica.store, 2)
    expect(replica.store.logEndOffset).toBe(0)
    replica.process.run("a checkpoint", replica.layers.stores.context.journal.checkpoint())
    const next = replica.crashed()
    expect(next.names()).toEqual([])
    expectNewLog(next)
  })

  it("leaves nothing to its next log if a start had no space to record the removal, and reports that", () => {
    const replica = Replica.on()
    replica.flushed(record("old"), record("older"))
    replica.put(record("oldest"))
    replica.store.notePromise(7)
    replica.put()
    const disk = replica.disk.crash("lost", 1)
    replica.process.abandon()
    const process = new StorageProcess(disk)
    const next = new Replica(disk, process, process.start())
    const { stores, wal } = next.layers
    const said = vi.spyOn(stores.context, "warn").mockImplementation(() => {})
    vi.spyOn(wal, "reserve").mockReturnValueOnce(-1)
    stores.dropRemains(replica.store.identity, 2)
    expect(said).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("until the next start"))
    stores.sweep(() => true)
    expectNewLog(next)
    expect(next.store.promised).toBe(7)
  })

  it("adds nothing to its next log's files through a write that was waiting for space", () => {
    const replica = Replica.on()
    const large = () => record("old", {}, DIRECT_BYTES_MIN)
    replica.put(large())
    replica.put(large())
    const { store } = replica
    replica.layers.stores.drop(store, 2)
    const { directory } = replica.store.segments
    expect(append(store, large())).toBeDefined()
    saveLeaderProducers(store)
    expect(replica.disk.service.exists(directory)).toBe(false)
    replica.layers.stores.noteDropped(1, 2)
    expectNewLog(replica)
  })

  it("loses no file of its next log to a pending removal for the old log", () => {
    const replica = Replica.on()
    replica.flushed(record("old"))
    replica.store.startAt(1)
    replica.leaveAndReturn()
    replica.flushed(record("new"))
    replica.layers.stores.context.removals.hurry()
    replica.turns()
    expect(replica.names()).toEqual(["new"])
  })

  it("loses no file to a flush of the old log, and reports nothing", () => {
    const replica = Replica.on()
    replica.put(record("old"))
    const held = replica.hold(".log")
    replica.process.fork(replica.layers.flusher.flushNow(replica.store))
    replica.process.until("a sync", () => held.length > 0)
    replica.disk.later = replica.usually
    replica.leaveAndReturn()
    for (const name of ["a", "b"]) replica.put(record(name, {}, DIRECT_BYTES_MIN))
    held[0]!()
    replica.turns()
    expect(replica.names()).toEqual(["a", "b"])
  })
})

describe("the producer state that a leader sends to a reset log", () => {
  it("survives a crash, even as the first write to a data directory", () => {
    const replica = Replica.on()
    replica.reset(5, 8)
    replica.put()
    expect(replica.crashed().producers).toEqual([8])
  })

  it("does not replace the only durable snapshot", () => {
    const replica = Replica.on()
    replica.reset(5, 8)
    const unsynced = replica.process.run("a snapshot", writeSnapshot(replica.store))
    unsynced.close()
    replica.reset(9, 6)
    expect(replica.crashed().producers).toEqual([8])
  })

  it("survives a kill during one snapshot and a power failure during the next", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const replica = Replica.on()
      replica.reset(5, 8)
      replica.put(record("a", by(7)))
      replica.process.run("a snapshot", writeSnapshot(replica.store))
      const next = replica.crashed("killed")
      next.put(record("b", by(6)))
      next.process.run("a snapshot", writeSnapshot(next.store))
      expect(next.crashed("some", seed).producers).toEqual([6, 7, 8])
    }
  })

  it("is not mistaken for the state of the old log, which a crash has brought back", () => {
    const replica = Replica.on()
    replica.flushed(record("a", by(7)))
    replica.reset(5, 8)
    const next = replica.crashed("killed")
    expect([next.names(), next.producers]).toEqual([["a"], [7]])
  })
})

it("a replica that restarts while it is being added keeps its records, even through the next crash", () => {
  const replica = Replica.on()
  replica.flushed(record("a"))
  replica.put(record("b"))
  const next = replica.crashed()
  next.store.noteHosted(5)
  next.put(record("c"))
  expect(next.crashed().names()).toEqual(["a", "b", "c"])
})

describe("aborted transactions", () => {
  it("stay hidden if a crash undoes the deletion of their records", () => {
    const replica = Replica.on()
    replica.put(record("aborted", by(7, 0, true)), marker(7, false), record("b"))
    replica.store.startAt(2)
    saveProducers(replica.store)
    expect(replica.crashed("killed").names()).toEqual(["b"])
  })

  it("that compaction has removed hide nothing later, though the write-ahead log still has them", () => {
    const replica = Replica.on()
    replica.settings.segmentBytes = 1.5 * DIRECT_BYTES_MIN
    replica.put(record("aborted", by(7, 0, true)), marker(7, false), record("b", by(7, 1, true)), marker(7, true))
    for (const name of ["c", "d", "e"]) {
      replica.settings.compacts = false
      replica.put(record(name, {}, DIRECT_BYTES_MIN))
      if (name !== "c") replica.process.run("compaction", replica.compaction())
    }
    expect(replica.crashed().names()).toEqual(["b", "c", "d", "e"])
  })
})

describe("a truncation", () => {
  it("reaches no file before its WAL record is durable, even if the flusher is waiting for another truncation", () => {
    const replica = Replica.on()
    replica.flushed(record("a"), record("b"), record("c"))
    replica.process.run("a checkpoint", replica.layers.stores.context.journal.checkpoint())
    const held = replica.hold(".wal")
    replica.store.truncateTo(2)
    replica.process.fork(replica.layers.flusher.flushNow(replica.store))
    replica.turns()
    const truncations = replica.disk.counts.get("truncate")
    replica.store.truncateTo(1)
    held[0]!()
    replica.turns()
    expect(replica.disk.counts.get("truncate")).toBe(truncations)
  })

  it("of a whole file that was truncated before leaves nothing to sync", () => {
    const replica = Replica.on()
    replica.flushed(record("a"), record("b"))
    replica.store.truncateTo(1)
    replica.flushed()
    replica.store.truncateTo(0)
    expect(replica.process.stop()).resolves.toBeUndefined()
  })

  it("keeps the producer state of deleted records, wherever a crash interrupts it", () => {
    for (let operations = 0; operations < 5; operations++) {
      const replica = Replica.on()
      replica.reset(5, 8)
      replica.flushed(record("a", by(7)))
      replica.flushed(record("b", by(7, 1)))
      let [left, disk] = [operations, replica.disk]
      replica.disk.onOperation = () => {
        if (left-- === 0) disk = disk.crash("killed", 1)
      }
      replica.store.truncateTo(5)
      expect(Replica.on(disk).producers).toEqual([7, 8])
    }
  })

  it("of more batches than are remembered keeps the state from a deleted transaction marker", () => {
    const replica = Replica.on()
    replica.put(marker(7, true), ...Array.from({ length: 6 }, (_, i) => record("a", by(7, i, true))))
    replica.store.startAt(1)
    replica.store.truncateTo(1)
    const { producers } = replica.store
    expect([producers.epochOf(7), producers.transactions.coordinatorEpochOf(7)]).toEqual([0, 3])
  })
})

it("records committed by other replicas are not flushed before this WAL has them, or the files' end would be unknown", () => {
  const replica = Replica.on()
  replica.flushed(record("a"))
  const written: Array<string> = []
  replica.disk.onWrite = (path) => written.push(path)
  replica.hold(".wal")
  append(replica.store, record("b"))
  replica.process.fork(replica.layers.flusher.flushNow(replica.store))
  replica.turns()
  expect(written.filter((path) => path.endsWith(".log"))).toEqual([])
})

it("a segment of the write-ahead log stays until the deletion of its records is durable", () => {
  const replica = Replica.on()
  const { wal, stores, flusher } = replica.layers
  const held = replica.hold(".log")
  while (!wal.segments()[0]!.sealed) replica.put(record("a", {}, 9000))
  replica.process.fork(flusher.idle)
  replica.process.until("a sync", () => held.length > 0)
  replica.process.run("a checkpoint", stores.checkpoint)
  replica.hold(".wal")
  replica.store.startAt(replica.store.logEndOffset)
  held[0]!()
  replica.turns()
  expect(flusher.stats.segments).toBe(0)
})

it("a torn file whose records have since been deleted is not damage, and is removed", () => {
  const replica = Replica.on()
  replica.put(record("a"))
  const held = replica.hold(".log")
  replica.process.fork(replica.layers.flusher.flushNow(replica.store))
  replica.process.until("a sync", () => held.length > 0)
  replica.store.startAt(1)
  replica.put()
  const path = `${replica.store.segments.directory}/${segmentName(0)}.log`
  replica.disk.service.open(path, "write").write(new Uint8Array(20), 0, 20, 0)
  const next = replica.crashed("killed")
  next.process.stop()
  expect(next.disk.service.exists(path)).toBe(false)
})

it("a batch that was relocated and then flushed alone does not lose the batches after it", () => {
  const replica = Replica.on(new SimulatedDisk(1), false)
  const { wal, flusher } = replica.layers
  const other = openStream(replica.layers, 2)
  const fill = (sequence: number) =>
    replica.process.until("a full segment", () => {
      if (wal.segments().at(-1)!.sequence > sequence) return true
      append(other, record("other", {}, 9000))
      return false
    })
  replica.put(record("a"))
  fill(0)
  replica.put(record("b", {}, 9000), record("c", {}, 9000))
  fill(1)
  replica.put()
  // Runs between the two segments, when the copy of the first batch is in the third.
  flusher.dependent("a request", () => Effect.sync(() => replica.process.fork(flusher.flushNow(replica.store, 1))))
  flusher.start()
  replica.process.run("settling", flusher.idle)
  replica.put(record("d"))
  replica.turns()
  expect(replica.crashed().names()).toEqual(["a", "b", "c", "d"])
})

it.each(["deletion", "cut"])("compaction yields to a %s at any moment, and continues afterward", (change) => {
  for (let turns = 0; turns < 24; turns++) {
    const replica = Replica.on()
    replica.flushed(record("a"), record("k1"), record("k2"))
    replica.put(record("z"))
    replica.process.fork(replica.compaction())
    replica.turns(turns)
    if (change === "deletion") replica.store.startAt(3)
    else replica.store.truncateTo(1)
    replica.turns()
    replica.flushed(record("m1"), record("m2"))
    replica.put(record("y"))
    replica.process.run("compaction", replica.compaction())
    expect(replica.crashed().names()).toEqual([change === "cut" ? "a" : "z", "m2", "y"])
  }
})

it("a file of an unfinished flush that a power failure brings back after a clean stop does not become part of the log", () => {
  const replica = Replica.on()
  replica.flushed(record("a"))
  const { directory } = replica.store.segments
  replica.process.stop()
  replica.disk.service.open(`${directory}/${segmentName(2)}.log`, "create").datasyncNow()
  replica.disk.service.syncDirectory(directory)
  const next = replica.crashed()
  next.flushed(record("b"), record("c"))
  next.process.run("a checkpoint", next.layers.stores.context.journal.checkpoint())
  expect(next.crashed().names()).toEqual(["a", "b", "c"])
})
