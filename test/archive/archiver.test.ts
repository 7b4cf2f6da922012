/** The archiver on one node. The names cite the reports of other brokers' faults that a test guards against. */

import { redriveLogOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { CutStep } from "@chronik-effect/core/archive/Calls.ts"
import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import { oldestNeeded } from "@chronik-effect/core/archive/Expiry.ts"
import { plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { TRANSACTIONS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Deadlines } from "@chronik-effect/server/actor/Deadlines.ts"
import { inFlightHandlers } from "@chronik-effect/server/admin/traces/InFlight.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { Participant } from "@chronik-effect/server/archive/upload/Participant.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { copyImage } from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect, Latch } from "effect"
import { describe, expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic, deleteTopic, NOW } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"
import { archived, keysIn, newDisk, pointOf, startBesideArchive, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"

const run = Effect.runPromise
const large = (value: string) => value.padEnd(900_000)

const setUp = async (topicConfigs = {}, partitions = 1, configs = {}) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const node = await startNode(store, configs, disk)
  const topic = await createTopic(node.peer, "orders", topicConfigs, partitions)
  await node.sync()
  const failPuts = (folder: string, isStored = false) => {
    store.fault = ({ operation, key }, perform) =>
      operation === "put" && key.includes(folder)
        ? Effect.andThen(isStored ? perform : Effect.void, storeFailure("unavailable"))
        : perform
  }
  const heal = () => {
    store.fault = undefined
    return node.sync()
  }
  const log = async () => (await pointOf(store)).catalog.log({ ...topic, partition: 0 })
  /** Expires everything before the newest point. */
  const expire = async () => {
    const journal = await node.takeOver()
    await run(Effect.gen(() => journal.writeCheckpoint()))
    await sweepOnce(store, node, journal)
  }
  /** Returns a second participant, which has been polled for the round "round". */
  const participant = () => {
    const [partitions, deadlines] = [Context.get(node.services, Partitions), Context.get(node.services, Deadlines)]
    const markers = Context.get(node.services, TransactionCoordinator).markerHold
    const made = new Participant({ nodeId: 1, partitions, deadlines, markers, compactionWaitMs: 0, nowMs: () => 0 })
    made.poll("round")
    return made
  }
  return { ...node, participant, store, disk, topic, failPuts, heal, log, expire, read: () => archived(store, topic) }
}

describe("a round", () => {
  test("makes the same requests for 1 and 300 partitions", async () => {
    await using node = await setUp({}, 300)
    for (const count of [1, 300]) {
      for (let partition = 0; partition < count; partition++) await node.write(node.topic, "a", { partition })
      node.store.requests.length = 0
      await run(node.archive.trySync())
      expect(
        node.store.requests.filter(({ operation }) => operation === "put").map(({ key }) => key.split("/")[1])
      ).toEqual(["packs", "spare", "journal"])
      expect(node.store.requests.length).toBeLessThanOrEqual(6)
    }
    expect(await archived(node.store, node.topic, 299)).toEqual(["0 a"])
  })

  test("runs before a shutdown, and uploads nothing after a restart (KAFKA-15351)", async () => {
    await using node = await setUp()
    await node.write(node.topic, "a")
    await node.stop()
    expect(await node.read()).toEqual(["0 a"])
    node.store.requests.length = 0
    await using again = await startNode(node.store, {}, node.disk)
    await again.sync()
    await again.sync()
    expect(node.store.requests.filter(({ operation }) => operation === "put")).toEqual([])
    await again.write(node.topic, "b")
    await again.sync()
    expect(await node.read()).toEqual(["0 a", "1 b"])
  })

  test("runs before a topic is deleted", async () => {
    await using node = await setUp()
    await node.write(node.topic, "a")
    await deleteTopic(node.peer, node.topic)
    expect(await node.read()).toEqual(["0 a"])
  })

  test("archives a change that touches no topic", async () => {
    await using node = await setUp()
    const resources = [{ resourceType: 4, resourceName: "", configs: [{ name: "max.connections", value: "500" }] }]
    await node.peer.call(AlterConfigsApi, 1, { resources })
    await node.sync()
    expect((await pointOf(node.store)).catalog.state.brokerConfigs).toEqual({ "max.connections": "500" })
  })

  test("leaves no gap if a later pack is stored and an earlier one is not", async () => {
    await using node = await setUp()
    for (let i = 0; i < 25; i++) await node.write(node.topic, large(`v${i}`))
    let packs = 0
    node.store.fault = ({ key }, perform) =>
      key.includes("packs") && ++packs === 2 ? Effect.andThen(Effect.yieldNow, storeFailure("unavailable")) : perform
    await node.sync()
    expect(await node.read()).toEqual(Array.from({ length: 25 }, (_, i) => `${i} v${i}`))
  })

  test("keeps DeleteRecords in effect, and the earlier point whole (Redpanda 27952)", async () => {
    await using node = await setUp()
    for (const value of "abc") await node.write(node.topic, value)
    await node.sync()
    const before = await pointOf(node.store)
    await node.deleteBelow(node.topic, 2)
    await node.sync()
    expect(await node.read()).toEqual(["2 c"])
    expect(await archived(node.store, node.topic, 0, Promise.resolve(before))).toHaveLength(3)
    for (const value of "de") await node.write(node.topic, value)
    await node.deleteBelow(node.topic, 4)
    await node.sync()
    await node.expire()
    expect(await node.read()).toEqual(["4 e"])
  })

  test("takes a new cut if records are deleted before their upload", async () => {
    await using node = await setUp()
    for (const value of "ab") await node.write(node.topic, value)
    const deletion = Effect.promise(() => node.deleteBelow(node.topic, 1))
    node.store.fault = ({ operation }, perform) => (operation === "get" ? Effect.andThen(deletion, perform) : perform)
    await node.sync()
    await node.heal()
    expect([await node.read(), (await pointOf(node.store)).warnings]).toEqual([["1 b"], []])
  })

  test("first uploads a log whose consumer deletes what it has read", async () => {
    await using node = await setUp()
    const purged = await createTopic(node.peer, "purged")
    for (const topic of [node.topic, purged, purged]) await node.write(topic, "a")
    await node.deleteBelow(purged, 1)
    await node.sync()
    const { catalog } = await pointOf(node.store)
    expect(catalog.log({ ...purged, partition: 0 }).extents).toMatchObject([{ baseOffset: 1, position: 0 }])
  })

  test("follows the log's own retention, and never adds to its size (KAFKA-20091, KAFKA-20732)", async () => {
    await using node = await setUp({ "retention.bytes": "2000000", "segment.bytes": "1048576" })
    await node.write(node.topic, large("expired"), { timestamp: 1 })
    await node.write(node.topic, large("a"), { timestamp: NOW })
    await node.write(node.topic, large("b"), { timestamp: NOW })
    await node.sync()
    await run(Context.get(node.services, Retention).round)
    await node.sync()
    expect(await node.read()).toEqual(["1 a", "2 b"])
  })

  test("merges small extents, and keeps their aborted transactions", async () => {
    await using node = await setUp()
    const client = new TransactionClient(node.peer, "teller", 2)
    await client.initialize()
    for (let i = 0; i < 2 * Tuning.defaultValue().mergeInterval + 5; i++) {
      await client.send(node.topic, `v${i}`.padEnd(i < 20 ? 60_000 : 0))
      if (i % 23 === 22) await client.end(i !== 45)
      await node.sync()
    }
    const expected = Array.from({ length: 69 }, (_, i) => `${i + Math.floor(i / 23)} v${i}`).toSpliced(23, 23)
    expect(await node.read()).toEqual(expected)
    expect((await node.log()).extents.length).toBeLessThan(16)
  })

  test("reads the marks of redriven dead letters a step before their jobs", async () => {
    await using node = await setUp()
    const topics = [node.topic, await createTopic(node.peer, redriveLogOf("workers"))]
    const participant = node.participant()
    for (const step of CutStep.literals.slice(0, -1)) {
      for (const topic of topics) await node.write(topic, step)
      participant.cut("round", step)
    }
    const ends = new Map(participant.cut("round", "release").map(({ topicId, endOffset }) => [topicId, endOffset]))
    expect(topics.map(({ topicId }) => ends.get(topicId))).toEqual([3, 2])
  })

  test("never replaces a good copy with bytes that the disk has damaged since", async () => {
    await using node = await setUp()
    // A large batch goes straight to a segment file.
    for (const value of "abcd") await node.write(node.topic, value.padEnd(300_000)).then(node.sync)
    const [, file] = [...node.disk.files].find(([path]) => /orders.*\.log$/.test(path))!
    file.write(Uint8Array.of(0), 0, 1, 1_000)
    const other = await createTopic(node.peer, "other")
    for (let i = 0; i < Tuning.defaultValue().mergeInterval; i++) await node.write(other, "x").then(node.sync)
    expect(await node.read()).toEqual(["0 a", "1 b", "2 c", "3 d"])
  })
})

describe("transactions", () => {
  test("count in a cut only as far as their coordinator has applied its log", async () => {
    await using node = await setUp()
    await new TransactionClient(node.peer, "teller", 2).initialize()
    const log = Context.get(node.services, Partitions).find(TRANSACTIONS_TOPIC, 0)!
    await run(log.appendBatch(buildBatch([{ timestamp: NOW, key: Uint8Array.of(0), value: null }])))
    const participant = node.participant()
    const logs = CutStep.literals.flatMap((step) => participant.cut("round", step))
    expect([log.highWatermark, logs.find(({ topicId }) => topicId === log.topicId)?.endOffset]).toEqual([2, 1])
  })

  test.each([1, 2] as const)("of version %i count only once they are decided (KAFKA-17801)", async (version) => {
    await using node = await setUp({}, 2)
    const { markerHold } = Context.get(node.services, TransactionCoordinator)
    const client = new TransactionClient(node.peer, "teller", version)
    await client.initialize()
    const both = async () => {
      await node.sync()
      return [await node.read(), await archived(node.store, node.topic, 1)]
    }
    const send = async (value: string) => {
      for (const partition of [0, 1]) {
        await client.add(node.topic, partition)
        expect(await client.send(node.topic, value, partition)).toBe(0)
      }
    }
    await send("aborted")
    await node.write(node.topic, "plain")
    expect(await both()).toEqual([["1 plain"], []])
    await client.end(false)
    await send("committed")
    // No marker can be written, so only the coordinator knows of the commit.
    markerHold.hold()
    const release = markerHold.release
    markerHold.release = () => {}
    await client.end(true)
    const expected = [["1 plain", "3 committed"], ["2 committed"]]
    expect(await both()).toEqual(expected)
    expect((await node.log()).committing).toEqual([client.producerId])
    markerHold.release = release
    markerHold.release()
    await send("open")
    expect(await both()).toEqual(expected)
  })
})

describe("a compacted log", () => {
  const COMPACTED = {
    "cleanup.policy": "compact",
    "segment.bytes": "1048576",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "0"
  }

  test("is compacted only after its upload, and its copy then shrinks too", async () => {
    await using node = await setUp(COMPACTED)
    const { round } = Context.get(node.services, LogCleaner)
    for (const value of "abcdef") await node.write(node.topic, large(value))
    expect(await run(round)).toBe(0)
    await node.sync()
    expect(await run(round)).toBe(1)
    const other = await createTopic(node.peer, "other")
    for (let i = 0; i < Tuning.defaultValue().mergeInterval; i++) await node.write(other, "x").then(node.sync)
    expect(await node.read()).toEqual(["4 e", "5 f"])
    expect(bytesOf((await node.log()).extents)).toBeLessThan(2_000_000)
  })

  test("is copied again if a tombstone has come and gone", async () => {
    await using node = await setUp(COMPACTED)
    const { round, limitTo } = Context.get(node.services, LogCleaner)
    await node.write(node.topic, "deleted", { key: "gone" })
    await node.sync()
    await node.write(node.topic, null, { key: "gone" })
    for (const key of "ab") await node.write(node.topic, large(key), { key })
    limitTo(() => Number.POSITIVE_INFINITY)
    await expect.poll(() => run(round).then(() => committedValues(node.peer, node.topic))).not.toContain("")
    await node.sync()
    expect(await node.read()).toEqual(["2 a", "3 b"])
  })
})

describe("a failing store", () => {
  test("that hangs delays no producer, transaction or consumer, and shows in trace", async () => {
    await using node = await setUp()
    const [reached, open] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
    node.store.fault = ({ operation }, perform) =>
      operation === "put" ? Effect.andThen(reached.open, open.whenOpen(perform)) : perform
    await node.write(node.topic, "a")
    const syncing = node.sync()
    await run(reached.await)
    const client = new TransactionClient(node.peer, "teller", 2)
    await client.initialize()
    await client.send(node.topic, "b")
    await client.end(true)
    await expect.poll(() => committedValues(node.peer, node.topic)).toEqual(["a", "b"])
    const { InFlight } = await run(Effect.provide(inFlightHandlers, node.services))
    expect((await run(InFlight({}))).requests.map(({ heldBy, waitsFor }) => `${heldBy}: ${waitsFor}`).sort()).toEqual([
      "archive uploader: s3://memory has not stored a pack",
      "archiver: s3://memory lacks the next restore point"
    ])
    open.openUnsafe()
    await syncing
    expect(await node.read()).toEqual(["0 a"])
  })

  test("makes the lag grow, and costs no second upload (KAFKA-19530)", async () => {
    await using node = await setUp({}, 1, { "archive.lag.max.ms": "100" })
    node.failPuts("journal")
    await node.write(node.topic, "a")
    expect(await node.failedSync()).toContain("made this request fail")
    await expect.poll(() => node.archive.status().lagMs).toBeGreaterThan(300)
    expect(node.archive.status().problem).toContain("made this request fail")
    expect((await node.heal()).problem).toBeNull()
    expect([await node.read(), keysIn(node.store, "packs").length]).toEqual([["0 a"], 1])
  })

  test("that has lost a pack gets its records again", async () => {
    await using node = await setUp({}, 1, { "archive.lag.max.ms": "100", "archive.retention.ms": "1000" })
    await node.write(node.topic, "a")
    await node.sync()
    node.store.objects.delete(keysIn(node.store, "packs")[0]!)
    await expect.poll(node.read).toEqual(["0 a"])
  })

  test("that is an unmounted directory gets nothing until it is back", async () => {
    const store = new MemoryStore("/mnt/archive")
    await using node = await startNode(store, { "archive.lag.max.ms": "100" })
    const topic = await createTopic(node.peer, "orders")
    await node.write(topic, "a").then(node.sync)
    const mounted = [...store.objects]
    store.objects.clear()
    await node.write(topic, "b")
    await expect.poll(() => node.archive.status().problem).toMatch(/mount/i)
    await expect.poll(node.failedSync).toContain("Mount its disk")
    expect(keysIn(store, "packs")).toEqual([])
    for (const [key, bytes] of mounted) store.objects.set(key, bytes)
    await node.sync()
    expect(await archived(store, topic)).toEqual(["0 a", "1 b"])
  })

  test.each(["/", "packs/", "timelines/", "packs/|timelines/", "journal/0+2-|checkpoints/"])(
    "that has lost the objects %s gets them again before a sync succeeds",
    async (pattern) => {
      await using node = await setUp()
      for (const value of "ab") await node.write(node.topic, value).then(node.sync)
      for (const key of node.store.objects.keys()) if (key.match(pattern)) node.store.objects.delete(key)
      await node.sync()
      expect(await node.read()).toEqual(["0 a", "1 b"])
    }
  )

  test("that keeps no pack fails a sync", async () => {
    await using node = await setUp()
    node.store.fault = ({ operation, key }, perform) =>
      operation === "put" && key.includes("packs")
        ? Effect.tap(
            perform,
            Effect.sync(() => node.store.objects.delete(key))
          )
        : perform
    await node.write(node.topic, "a")
    expect(await node.failedSync()).toContain("keeps losing objects")
  })

  test("is searched only for the packs of the newest point", async () => {
    await using node = await setUp()
    for (const value of "abcdefgh") await node.write(node.topic, value).then(node.sync)
    await node.deleteBelow(node.topic, 6)
    node.store.pageObjects = 1
    node.store.requests.length = 0
    await node.sync()
    const requests = node.store.requests.filter(({ key }) => key.includes("packs"))
    expect(requests.map(({ operation }) => operation)).toEqual(["list", "list", "get", "get"])
  })
})

describe("the sweeper", () => {
  test.each(["packs", "journal"])("keeps expired points while the newest one lacks an object in %s", async (folder) => {
    await using node = await setUp()
    await node.write(node.topic, "a").then(node.sync)
    const older = await pointOf(node.store)
    await node.deleteBelow(node.topic, 1)
    await node.write(node.topic, "b").then(node.sync)
    const journal = await node.takeOver()
    await run(Effect.gen(() => journal.writeCheckpoint()))
    // The checkpoint would replace its own entry.
    await run(journal.append({ kind: "point", timeMs: journal.head!.timeMs, state: journal.catalog.state }))
    const { objects } = node.store
    const last = keysIn(node.store, folder).at(-1)!
    const lost = [...objects].filter(([key]) => key === last || key === last.replace("spare/", ""))
    for (const [key] of lost) objects.delete(key)
    const before = [...objects.keys()]
    await sweepOnce(node.store, node, journal)
    expect(before.filter((key) => !objects.has(key))).toEqual([])
    expect(await archived(node.store, node.topic, 0, Promise.resolve(older))).toEqual(["0 a"])
    for (const [key, bytes] of lost) objects.set(key, bytes)
    await node.expire()
    expect([keysIn(node.store, "packs").length, await node.read()]).toEqual([1, ["1 b"]])
  })

  test.each([
    ["a steady clock", [-9, -8, -6], 1],
    ["a clock that was behind", [-9, -6, -365, -5], 0],
    ["a clock that was ahead", [-9, 365, -8, -6], 2]
  ])("keeps seven days with %s", (_, days, expected) => {
    const names = days.map((day, sequence) => ({
      sequence,
      timeMs: (1_000 + day) * 86_400_000,
      kind: "point" as const,
      writer: "a",
      id: "a",
      parent: "a"
    }))
    expect(oldestNeeded(names, 7 * 86_400_000, plainTime(1_000 * 86_400_000))?.sequence).toBe(expected)
  })

  test("deletes unfinished uploads and deleted topics, and nothing else (KAFKA-17062, Redpanda 9072)", async () => {
    await using node = await setUp({}, 1, { "archive.lag.max.ms": "100" })
    const gone = await createTopic(node.peer, "gone")
    await node.write(gone, "x").then(node.sync)
    await deleteTopic(node.peer, gone)
    node.failPuts("packs", true)
    await node.write(node.topic, "a")
    expect(await node.failedSync()).toContain("cannot upload")
    const { timeline } = await node.heal()
    node.store.objects.set(`${timeline}/packs/0-notes.txt`, new Uint8Array(1))
    node.store.pageObjects = 2
    await node.expire()
    expect(["packs", "journal", "checkpoints"].map((folder) => keysIn(node.store, folder).length)).toEqual([2, 2, 2])
    expect(await node.read()).toEqual(["0 a"])
  })

  test.each(["-1", "9223372036854775807"])("deletes nothing with a retention of %s (KAFKA-17995)", async (ms) => {
    await using node = await setUp()
    await node.write(node.topic, "a").then(node.sync)
    const journal = await node.takeOver()
    await run(Effect.gen(() => journal.writeCheckpoint()))
    await node.stop()
    const keys = [...node.store.objects.keys()]
    await using again = await startNode(
      node.store,
      { "archive.lag.max.ms": "100", "archive.retention.ms": ms },
      node.disk
    )
    await expect.poll(() => node.store.requests.some(({ key }) => key.endsWith("/packs/"))).toBe(true)
    await again.sync()
    expect(keys.filter((key) => !node.store.objects.has(key))).toEqual([])
    expect((await pointOf(node.store)).catalog.terms?.retentionMs).not.toBe(journal.terms.retentionMs)
  })
})

describe("other writers", () => {
  test("a deposed archiver commits nothing, and its entry is passed over (KAFKA-15168)", async () => {
    await using node = await setUp()
    const deposed = await node.takeOver()
    await node.sync()
    const state = { ...deposed.catalog.state, topics: [] }
    const append = deposed.append({ kind: "point", timeMs: 1, state })
    expect((await run(Effect.flip(append)))._tag).toBe("Unconfirmed")
    for (const value of "ab") await node.write(node.topic, value).then(node.sync)
    expect(await node.read()).toEqual(["0 a", "1 b"])
  })

  test("another cluster writes nothing", async () => {
    await using node = await setUp()
    const keys = [...node.store.objects.keys()]
    await using other = await startBesideArchive(node.store)
    expect(await other.failedSync()).toContain("is the archive of another cluster")
    expect([other.archive.status().lagMs, [...node.store.objects.keys()]]).toEqual([null, keys])
  })

  test("a rehearsal does not replace an idle cluster's points", async () => {
    await using node = await setUp()
    await node.write(node.topic, "a").then(node.sync)
    await using rehearsal = await startNode(node.store, {}, newDisk(), { restore: { from: node.store.location } })
    await rehearsal.sync()
    const { timeMs } = (await pointOf(node.store)).name
    await expect.poll(Date.now).toBeGreaterThan(timeMs)
    await node.sync()
    expect((await pointOf(node.store)).timeline).toBe((await node.sync()).timeline)
    const { size } = node.store.objects
    await node.sync()
    expect(node.store.objects.size).toBe(size)
  })

  test("a copy of the data directory writes only to its own timeline", async () => {
    await using node = await setUp()
    await node.stop()
    const disk = copyImage(node.disk)
    await using original = await startNode(node.store, {}, node.disk)
    await original.write(node.topic, "a").then(original.sync)
    await using copy = await startNode(node.store, {}, disk)
    await copy.write(node.topic, "wrong")
    const statuses = [await copy.sync(), await original.write(node.topic, "b").then(original.sync)]
    const points = statuses.map(({ timeline }) => pointOf(node.store, { timeline: timeline! }))
    const records = await Promise.all(points.map((point) => archived(node.store, node.topic, 0, point)))
    expect(records).toEqual([["0 wrong"], ["0 a", "1 b"]])
  })
})
