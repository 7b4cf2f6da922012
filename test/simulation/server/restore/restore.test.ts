/** Nodes that start with `--restore-from`. */

import { readFileSync } from "node:fs"
import { brotliDecompressSync } from "node:zlib"
import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { createTopic, EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { loadMarks } from "@chronik-effect/client/letters/RedriveLog.ts"
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { ARCHIVE_FORMAT, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName } from "@chronik-effect/core/archive/Names.ts"
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { RestoreSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import * as Creation from "@chronik-effect/server/metadata/TopicCreation.ts"
import { Started } from "@chronik-effect/server/Started.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { importBatches, importedEnd } from "@chronik-effect/transfer/import/Importer.ts"
import { Context, Effect, Scope } from "effect"
import { expect, it } from "vitest"
import { MemoryStore, storeFailure } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { lastStableOffset, listOffset } from "../../../support/Offsets.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { ServerCluster } from "../ServerCluster.ts"
import { EPOCH_MS, takeRan } from "../SimProcess.ts"
import { Scene } from "../scenes/Scene.ts"
import {
  DAY_MS,
  FIRST_MS,
  LAST_PACK,
  recordingOf,
  SETTINGS,
  sampleArchive,
  TIERED_RECORDS,
  TIMELINE
} from "./SampleArchive.ts"

const NEWEST = { from: "s3://memory" }
const FIRST = { ...NEWEST, atMs: FIRST_MS }
const EMPTY = { from: "s3://empty" }

class RestoreScene extends Scene {
  readonly store = sampleArchive()
  readonly exits: Array<string> = []
  archive: MemoryStore | undefined

  restart(id: number, restore?: RestoreSetting): void {
    const node = this.cluster.node(id)
    this.cluster.onExit = (_, reason) => void this.exits.push(reason)
    if (node.up) node.crash("lost")
    node.settings = {
      ...(restore && { restore }),
      ...(this.archive ? { archive: this.archive.location } : { isArchiveOff: true })
    }
    node.sizes = {
      ...node.sizes,
      objectStore: (at) =>
        at === this.archive?.location ? this.archive : at === EMPTY.from ? new MemoryStore(at) : this.store
    }
    node.start()
  }

  ready(): void {
    this.until("all nodes are ready", () => this.cluster.serves || this.exits.length > 0, 60_000)
    expect(this.exits).toEqual([])
  }

  failureOf(restore?: RestoreSetting): string {
    this.restart(1, restore)
    this.until("the start fails", () => this.exits.length > 0, 60_000)
    return this.exits.pop()!
  }

  /** Lets the restore run until it needs a pack that the store withholds. */
  stallAt(suffix: string): void {
    const { store } = this
    store.fault = ({ key }, perform) => (key.endsWith(suffix) ? storeFailure("unavailable") : perform)
    this.until("the store fails", () => store.requests.some(({ key }) => key.endsWith(suffix)))
  }

  get metadata(): MetadataStore["Service"] {
    return Context.get(this.cluster.node(1).services!, MetadataStore)
  }

  get orders(): string {
    return this.ask("the records", (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, "orders", 0), (end) => readPartition(kafka, "orders", 0, 100, end))
    )
      .map(({ offset, value }) => offset + utf8Text(value!))
      .join(" ")
  }

  expectNewest(): void {
    this.ready()
    expect(this.orders).toBe("100a 101b 102c 103d 104e")
    const offsets = ["app", "ahead", "workers"].flatMap((groupId) =>
      this.ask("the offsets", (kafka) => storedOffsets(kafka, { groupId, isShare: groupId === "workers" }))
    )
    expect(offsets).toMatchObject([{ offset: 101, metadata: "note" }, { offset: 105 }, { offset: 101 }])
    expect(clusterStateOf(this.metadata.image(), this.metadata.brokerConfig())).toMatchObject(SETTINGS)
  }
}

const play = (nodes: number, steps: (scene: RestoreScene) => void, broker: Record<string, string> = {}): void =>
  ServerCluster.simulated(() => {
    takeRan()
    const scene = new RestoreScene(nodes, undefined, [], {
      "offsets.retention.check.interval.ms": "500",
      "authorizer.class.name": "",
      ...broker
    })
    steps(scene)
    expect(scene.cluster.complaints).toEqual([])
  })

it("restores a node whose records, groups and jobs outlast their old retention", () =>
  play(1, (scene) => {
    scene.restart(1, NEWEST)
    scene.ready()
    expect(
      scene
        .ask("the groups", listGroups)
        .map(({ groupId, groupType }) => `${groupId} ${groupType}`)
        .sort()
    ).toEqual(["ahead classic", "app consumer", "workers share"])
    scene.pass(2_000)
    scene.expectNewest()
    const { configs, topicId } = scene.metadata.image().topic("orders")!
    expect([...configs.keys()].sort()).toEqual(["max.message.bytes", "retention.ms"])
    expect(Number(configs.get("retention.ms")) / DAY_MS).toBeCloseTo(7 + 30 + 1)
    expect(scene.metadata.image().nextProducerId).toBeGreaterThan(2 ** 32)
    const redriven = scene.ask("the redrives", (kafka) => loadMarks(kafka, "workers", "orders"))
    expect(redriven.remaining({ topic: "orders", partition: 0, from: 100, end: 110 })).toMatchObject([
      { from: 102 },
      { from: 105 }
    ])
    const limits = { maxWaitMs: 500, minBytes: 1, maxBytes: 10_000, maxRecords: 10, batchSize: 10 }
    const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }]
    const request = { ...limits, groupId: "workers", memberId: topicId, shareSessionEpoch: 0, topics }
    const { responses } = scene.ask("a job", (kafka) => kafka.at(toAny(), (at) => at.request(ShareFetchApi, request)))
    expect(responses[0]!.partitions[0]!.acquiredRecords).toEqual([
      { firstOffset: 101, lastOffset: 101, deliveryCount: 3 }
    ])
  }))

it.each(Array.from({ length: ARCHIVE_FORMAT }, (_, i) => i + 1))("restores a recorded archive of format %i", (format) =>
  play(1, (scene) => {
    scene.store.objects.clear()
    for (const [key, hex] of JSON.parse(brotliDecompressSync(readFileSync(recordingOf(format))).toString()))
      scene.store.objects.set(key, Buffer.from(hex, "hex"))
    expect(scene.finish("the verification", verifyArchive(scene.store, {})).problems).toEqual([])
    scene.restart(1, NEWEST)
    scene.ready()
    const logOf = (topic: string) => {
      const start = scene.ask("the start", (kafka) => listOffset(kafka, topic, 0, EARLIEST))
      const end = scene.ask("the end", (kafka) => lastStableOffset(kafka, topic, 0))
      const records = scene.ask("the records", (kafka) => readPartition(kafka, topic, 0, start, end))
      return [start, ...records.map(({ offset, value }) => `${offset} ${value && utf8Text(value)}`), end]
    }
    expect(logOf("orders")).toEqual([1, "1 plain", "3 committed", "5 committing", 8])
    expect(logOf("table")).toEqual([0, "2 kept", "3 null", 4])
    const tiered = format >= PAGED_FORMAT ? [{ name: "tiered" }] : []
    for (const { name } of tiered)
      expect(logOf(name)).toEqual([0, ...Array.from({ length: TIERED_RECORDS }, (_, i) => `${i} old`), TIERED_RECORDS])
    const offsets = ["app", "workers"].flatMap((groupId) =>
      scene.ask("the offsets", (kafka) => storedOffsets(kafka, { groupId, isShare: groupId === "workers" }))
    )
    expect(offsets).toMatchObject([{ offset: 2 }, { offset: 3 }])
    expect(clusterStateOf(scene.metadata.image(), scene.metadata.brokerConfig())).toMatchObject({
      ...SETTINGS,
      topics: [
        { name: "__consumer_offsets" },
        { name: "orders" },
        { name: "table", configs: { "segment.ms": "60000" } },
        ...tiered
      ]
    })
  })
)

it.each([NEWEST, { ...NEWEST, atMs: EPOCH_MS }])(
  "extends the retention of a recent point only for a chosen time: %o",
  (setting) =>
    play(1, (scene) => {
      const name = formatEntryName({ sequence: 3, id: "3", parent: "2", timeMs: EPOCH_MS, kind: "point", writer: "a" })
      Effect.runSync(writeEntry(scene.store, ARCHIVE_FORMAT, TIMELINE, "journal", { name, logs: [], packsFrom: 3 }))
      scene.restart(1, setting)
      scene.ready()
      expect(scene.metadata.image().topic("orders")!.configs.has("retention.ms")).toBe("atMs" in setting)
    })
)

it("reports the end of an import only after its pending batches are committed", () =>
  play(1, (scene) => {
    scene.begin()
    scene.ask("a topic", (kafka) => createTopic(kafka, { name: "t", configs: new Map([["import.source", "mine"]]) }))
    const log = scene.partition(scene.leaderOf("t"), "t")!
    const target = { topic: "t", topicId: log.topicId, partition: 0, source: "mine" }
    const batches = [buildBatch([{ timestamp: EPOCH_MS }])]
    scene.cluster.disk(1).stall()
    scene.start(
      Effect.flatMap(scene.kafka, (kafka) => importBatches(kafka, target, batches, { offset: 0, endOffset: 1 }))
    )
    scene.until("the batch is appended", () => log.logEndOffset === 1)
    const end = scene.start(Effect.flatMap(scene.kafka, (kafka) => importedEnd(kafka, target)))
    scene.pass(100)
    scene.cluster.disk(1).cure()
    expect(scene.ended("the request", end)).toMatchObject({ value: 1 })
  }))

it("fails on a wrong or damaged archive, and then accepts only the corrected settings", () =>
  play(1, (scene) => {
    expect(scene.failureOf(EMPTY)).toContain("There is no archive in s3://empty")
    scene.store.fault = () => storeFailure("unavailable")
    expect(scene.failureOf(NEWEST)).toContain("made this request fail (unavailable)")
    scene.store.fault = undefined
    scene.store.objects.get(LAST_PACK)!.fill(0)
    expect(scene.failureOf(NEWEST)).toMatch(/wrong checksum.*another --restore-at/)
    expect(scene.failureOf()).toContain("The restore from s3://memory is unfinished")
    for (const restore of [FIRST, undefined, { ...FIRST, from: "s3://moved" }]) {
      scene.restart(1, restore)
      scene.ready()
      expect(scene.orders).toBe("100a 101b 102c")
      expect(scene.metadata.brokerConfig().isSet("log.retention.bytes")).toBe(false)
    }
    for (const other of [NEWEST, { ...FIRST, ...EMPTY }, { ...FIRST, timeline: "f".repeat(16) }])
      expect(scene.failureOf(other)).toMatch(/already restored from s3:..memory .* --restore-at 2029-12-02T/)
  }))

it("continues a restore that damage has stopped, with the flag that its error names", () =>
  play(1, (scene) => {
    scene.store.objects.delete(LAST_PACK)
    expect(scene.failureOf(NEWEST)).toMatch(/offsets 103 to 104 of orders-0.*--restore-skip-damaged/)
    scene.restart(1, { ...NEWEST, skipsDamaged: true })
    scene.ready()
    expect(scene.orders).toBe("100a 101b 102c")
    expect(scene.ask("the end", (kafka) => lastStableOffset(kafka, "orders", 0))).toBe(105)
  }))

it.each(["the same", "another"])("does not repeat an earlier restore over the newer data in %s archive", (which) =>
  play(1, (scene) => {
    scene.archive = which === "another" ? new MemoryStore("s3://next") : scene.store
    const setting = which === "another" ? NEWEST : FIRST
    scene.restart(1, setting)
    scene.ready()
    expect([...scene.cluster.node(1).warnings].join().includes("For a rehearsal")).toBe(which === "the same")
    scene.ask("a write", (kafka) =>
      Effect.flatMap(makeProducer(kafka), (producer) => producer.send("orders", 0, [{ value: Uint8Array.of(1) }]))
    )
    scene.pass(6_000)
    scene.cluster.node(1).crash("killed")
    scene.cluster.node(1).wipe()
    expect(scene.failureOf(setting)).toMatch(/with data until 2030.*give --archive an empty prefix/)
    scene.archive = new MemoryStore("s3://unused")
    scene.restart(1, setting)
    scene.ready()
  })
)

it("rejects a cluster that has other data, and leaves it usable", () =>
  play(1, (scene) => {
    scene.begin()
    scene.ask("a topic", (kafka) => createTopic(kafka, { name: "mine" }))
    expect(scene.failureOf(NEWEST)).toContain("needs a new cluster, but this one has the topic mine")
    scene.restart(1)
    scene.ready()
  }))

it("closes the nodes that lack the setting until the restore is complete", () =>
  play(3, (scene) => {
    scene.begin()
    const client = scene.cluster.makeClient()
    const early = scene.ended(
      "a connection",
      scene.start(Scope.provide(scene.connection(2), Scope.makeUnsafe()), client)
    )
    const { nodeRef } = Context.get(scene.cluster.node(2).services!, Started)
    scene.restart(1, NEWEST)
    scene.stallAt(LAST_PACK)
    scene.restart(3)
    scene.pass(2_000)
    for (const connection of [early, ...[1, 2, 3].map((node) => scene.connection(node))]) {
      const request = Effect.flatMap(connection, (at) => at.request(MetadataApi, { topics: null }))
      expect(String(scene.ended("a request", scene.start(request, client)))).toMatch(/closed|reset/i)
    }
    expect([nodeRef.node, scene.cluster.node(3).services].map(Boolean)).toEqual([false, false])
    scene.store.fault = undefined
    scene.expectNewest()
    expect(nodeRef.node).toBeDefined()
  }))

it.each(["before", "after"])("never skips a topic that a client creates just %s the restore begins", (moment) =>
  play(3, (scene) => {
    scene.begin()
    const other = Context.get(scene.cluster.node(2).services!, MetadataStore)
    let isHeld = false
    scene.store.fault = (_, perform) => {
      isHeld = other.image().topicCount === 0 && (moment === "before" || isRestoring(other.image()))
      return Effect.delay(perform, isHeld ? 500 : 5)
    }
    scene.restart(1, NEWEST)
    scene.until("the restore waits", () => isHeld)
    const process = scene.cluster.node(2).process!
    const topic = { name: "orders", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }
    process.call(() => scene.cluster.network.run(process, Creation.createTopic(other, topic)))
    scene.until("the start fails", () => scene.exits.length > 0)
    expect(scene.exits[0]).toContain("this one has the topic orders")
    scene.pass(200)
    expect(isRestoring(other.image())).toBe(moment === "after")
  })
)

it("replicates the topics of a single node, and needs no store for a replaced node", () =>
  play(3, (scene) => {
    for (const node of [1, 2, 3]) scene.restart(node, NEWEST)
    scene.expectNewest()
    for (const { partitions } of scene.metadata.image().topics()) expect(partitions[0]!.replicas).toHaveLength(3)
    scene.store.fault = () => storeFailure("rejected")
    scene.cluster.node(1).crash("killed")
    scene.cluster.node(1).wipe()
    scene.restart(1, NEWEST)
    scene.expectNewest()
  }))

it("starts no coordinator on a log that has only some of the groups", () => {
  // The groups follow the last pack. Each of their records is a batch of its own, and needs an fsync.
  for (let delayMs = 0, isDone = false; !isDone; delayMs += 3) {
    const crash = (scene: RestoreScene): void => {
      scene.restart(1, NEWEST)
      scene.until("the last pack is read", () => scene.store.requests.some(({ key }) => key === LAST_PACK))
      scene.pass(delayMs)
      isDone = scene.cluster.serves
      scene.restart(1, NEWEST)
      scene.expectNewest()
    }
    play(1, crash, { "message.max.bytes": "250" })
  }
})

it.each([1, 3])("continues after crashes at many moments, with %i nodes", (nodes) => {
  const stepMs = 25 * nodes
  for (let run = 0, isDone = false; !isDone; run++) {
    const crash = (scene: RestoreScene): void => {
      for (const { node } of scene.cluster.nodes) scene.restart(node, NEWEST)
      scene.until("the restore begins", () => scene.store.requests.length > 0)
      scene.pass(run * stepMs)
      isDone = scene.cluster.serves
      scene.restart(1 + (run % nodes), NEWEST)
      scene.expectNewest()
    }
    play(nodes, crash, nodes > 1 ? { "metadata.acks": "leader" } : {})
  }
})
