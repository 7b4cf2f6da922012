/**
 * Short histories in which segment files are ahead of the write-ahead log, or one log succeeds another on the same
 * node.
 */
import { segmentName } from "@chronik-effect/server/storage/segment/Names.ts"
import { Effect } from "effect"
import { describe, expect, it, vi } from "vitest"
import { append, SETTINGS } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { by, marker, Replica, record } from "./ScriptedReplica.ts"
import { DIRECT_BYTES_MIN } from "./StorageProcess.ts"
import { openLog, readLog, TOPICS } from "./StoredLog.ts"

/** The replica is added again: its log has nothing of the former one, also after a checkpoint and a crash. */
const expectNewLog = (replica: Replica): void => {
  replica.store.noteHosted(3)
  replica.put(record("new"))
  replica.checkpoint()
  expect(replica.crashed().names()).toEqual(["new"])
}

describe("a replica that leaves the node", () => {
  it.each([true, false])("stays removed after a crash before its files were removed (recorded: %s)", (isRecorded) => {
    const replica = Replica.on()
    replica.flushed(record("old"), record("older"))
    replica.checkpoint()
    const { directory } = replica.store.segments
    replica.layers.stores.drop(replica.store, 2)
    if (isRecorded) replica.put()
    const next = new Replica(replica.disk.crash("lost", 1))
    expect(next.disk.service.exists(directory)).toBe(true)
    next.sweep(false, 2)
    next.turns()
    expect(next.disk.service.exists(directory)).toBe(false)
    const last = next.crashed()
    expect(last.store.manifest.state).toMatchObject({ hostedAt: 2, endOffset: 0 })
    expectNewLog(last)
  })

  it("loses no file if it leaves again after a crash has undone its removal", () => {
    const replica = Replica.on()
    replica.leaveAndReturn()
    replica.store.segments.makeDirectory()
    replica.disk.service.syncDirectory(TOPICS)
    const next = replica.crashed()
    expect(next.store.manifest.state.incarnation).toBe(0)
    next.sweep(true, 1)
    next.leaveAndReturn()
    next.put(record("new", {}, DIRECT_BYTES_MIN))
    next.turns()
    expect(next.crashed("killed").names()).toEqual(["new"])
  })

  it("leaves nothing to its next log after a checkpoint that follows its removal at once", () => {
    const replica = Replica.on()
    replica.put(record("old"), record("older"))
    replica.layers.stores.drop(replica.store, 2)
    replica.checkpoint()
    const next = replica.crashed()
    expect(next.names()).toEqual([])
    expectNewLog(next)
  })

  it("leaves nothing to a next log that is checkpointed before it is hosted", () => {
    const replica = Replica.on()
    replica.put(record("old"), record("older"))
    replica.layers.stores.drop(replica.store, 2)
    expect(replica.store.logEndOffset).toBe(0)
    replica.checkpoint()
    const next = replica.crashed()
    expect(next.names()).toEqual([])
    expectNewLog(next)
  })

  it("leaves nothing to its next log if a start had no space to record the removal", () => {
    const replica = Replica.on()
    replica.flushed(record("old"), record("older"))
    replica.put(record("oldest"))
    replica.store.notePromise(7)
    replica.put()
    const next = new Replica(replica.disk.crash("lost", 1))
    vi.spyOn(next.layers.wal, "reserve").mockReturnValueOnce(-1)
    next.sweep(false, 2)
    expectNewLog(next)
    expect(next.store.manifest.state.promised).toBe(7)
  })

  it("adds nothing to any file through a write that was waiting for space", () => {
    const replica = Replica.on()
    const large = () => record("old", {}, DIRECT_BYTES_MIN)
    replica.put(large())
    const { store } = replica
    replica.layers.stores.drop(store, 2)
    const writes = replica.disk.counts.get("write")
    expect(() => append(store, large())).toThrow("a deleted log must not be appended to")
    expect(replica.disk.counts.get("write")).toBe(writes)
    expectNewLog(replica)
  })

  it("loses no file of its next log to a pending removal for the old log", () => {
    const replica = Replica.on()
    replica.flushed(record("old"))
    replica.store.startAt(1)
    replica.leaveAndReturn()
    replica.flushed(record("new"))
    replica.layers.stores.context.garbage.hurry()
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
    replica.put()
    replica.reset(9, 6)
    expect(replica.crashed().producers).toEqual([8])
  })

  it("survives a kill during one snapshot and a power failure during the next", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const replica = Replica.on()
      replica.reset(5, 8)
      replica.put(record("a", by(7)))
      replica.process.fork(replica.store.storedProducers.write())
      replica.turns(seed % 5)
      const next = replica.crashed("killed")
      next.put(record("b", by(6)))
      next.process.fork(next.store.storedProducers.write())
      next.turns(seed >> 2)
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
    replica.store.storedProducers.save()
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
    replica.checkpoint()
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
    replica.process.stop()
    expect(replica.crashed().names()).toEqual([])
  })

  it("keeps the producer state of deleted records, wherever a crash interrupts it", () => {
    for (let turns = 0; turns < 12; turns++) {
      const replica = Replica.on()
      replica.reset(5, 8)
      replica.flushed(record("a", by(7)))
      replica.flushed(record("b", by(7, 1)))
      replica.store.truncateTo(5)
      replica.turns(turns)
      const next = replica.crashed("killed")
      expect(next.producers).toEqual(next.store.logEndOffset === 5 ? [8] : [7, 8])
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

it("records committed by other replicas are not listed in a file before this WAL has them", () => {
  const replica = Replica.on()
  replica.flushed(record("a"))
  replica.hold(".wal")
  append(replica.store, record("b"))
  replica.process.fork(replica.layers.flusher.flushNow(replica.store))
  replica.turns()
  expect(replica.crashed().names()).toEqual(["a"])
})

it("a segment of the write-ahead log stays until the deletion of its records is durable", () => {
  const replica = Replica.on()
  const { wal, flusher } = replica.layers
  const held = replica.hold(".log")
  while (!wal.segments()[0]!.sealed) replica.put(record("a", {}, 9000))
  replica.process.fork(flusher.idle)
  replica.process.until("a sync", () => held.length > 0)
  replica.checkpoint()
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
  const path = `${replica.store.segments.directory}/${segmentName({ baseOffset: 0, id: 0 })}.log`
  replica.disk.service.open(path, "write").write(new Uint8Array(20), 0, 20, 0)
  const next = replica.crashed("killed")
  next.turns()
  expect(next.store.failure).toBeUndefined()
  expect(next.disk.service.exists(path)).toBe(false)
})

it("a batch that was relocated and then flushed alone does not lose the batches after it", () => {
  const replica = Replica.on(new SimulatedDisk(1), false)
  const { wal, flusher } = replica.layers
  const other = openLog(replica.layers, 2, SETTINGS)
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
    replica.put()
    expect(replica.crashed().names()).toEqual([change === "cut" ? "a" : "z", "m2", "y"])
  }
})

it("a file of an unfinished flush that a power failure brings back after a clean stop does not become part of the log", () => {
  const replica = Replica.on()
  replica.flushed(record("a"))
  const { directory } = replica.store.segments
  replica.process.stop()
  replica.disk.service.open(`${directory}/${segmentName({ baseOffset: 2, id: 0 })}.log`, "create").datasyncNow()
  replica.disk.service.syncDirectory(directory)
  const next = replica.crashed()
  next.flushed(record("b"), record("c"))
  next.checkpoint()
  expect(next.crashed().names()).toEqual(["a", "b", "c"])
})

describe("a disk error", () => {
  it("that is a lack of descriptors only delays a direct write", () => {
    const replica = Replica.on()
    let rejections = 2
    replica.disk.reject = (operation) => (operation === "syncDirectory" && rejections-- > 0 ? "EMFILE" : undefined)
    replica.put(record("a", {}, DIRECT_BYTES_MIN))
    expect(rejections).toBeLessThan(0)
    expect(replica.crashed().names()).toEqual(["a"])
  })

  it("at one start does not lose the producer state of deleted records", () => {
    const replica = Replica.on()
    replica.reset(5, 8)
    replica.put()
    const disk = replica.disk.crash("lost", 1)
    disk.reject = (_, path) => (path.endsWith(".snapshot") ? "EIO" : undefined)
    const next = Replica.on(disk, true, true)
    expect(next.store.failure?.kind).toBe("damaged")
    expect(Replica.on(disk.crash("lost", 1), true, true).producers).toEqual([8])
  })

  it("during a reset leaves no unfinished snapshot", () => {
    const replica = Replica.on(new SimulatedDisk(1), true, true)
    replica.disk.reject = (operation, path) => (operation === "write" && path.endsWith(".tmp") ? "ENOSPC" : undefined)
    replica.reset(5, 8)
    replica.turns()
    expect(replica.disk.service.list(replica.store.segments.directory)).toEqual([])
  })
})

it("a flipped bit in a timestamp makes only its batch unreadable", () => {
  const replica = Replica.on()
  replica.put(record("a", {}, DIRECT_BYTES_MIN), record("b", {}, DIRECT_BYTES_MIN))
  replica.process.within(100)
  const disk = replica.disk.crash("lost", 1)
  disk.service.open(replica.store.segments.files[0]!.logPath, "write").write(Uint8Array.of(32), 0, 1, 35)
  const next = Replica.on(disk, true, true)
  expect([...next.process.run("a read", readLog(next.store, true)).errors.keys()]).toEqual([0])
})

it("an unreadable file below the log start fails the replica if its producer state is in no snapshot", () => {
  const replica = Replica.on(new SimulatedDisk(1), false)
  replica.put(record("a", by(7), DIRECT_BYTES_MIN))
  replica.store.startAt(1)
  replica.process.within(100)
  const disk = replica.disk.crash("lost", 1)
  disk.reject = (operation, path) => (operation === "read" && path.endsWith(".log") ? "EIO" : undefined)
  expect(Replica.on(disk, false, true).store.failure?.kind).toBe("damaged")
})

it("a flipped bit in a producer id fails the replica at startup, and does not become producer state", () => {
  const replica = Replica.on()
  replica.put(record("a", by(7), DIRECT_BYTES_MIN))
  replica.process.within(100)
  const disk = replica.disk.crash("lost", 1)
  disk.service.open(replica.store.segments.files[0]!.logPath, "write").write(Uint8Array.of(6), 0, 1, 50)
  const next = Replica.on(disk, true, true)
  expect([next.store.failure?.kind, next.producers]).toEqual(["damaged", []])
})
