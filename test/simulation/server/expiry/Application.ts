/** Writes every kind of data that can expire, with a client whose clock is right, and enters it into the ledger. */
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { EXPIRED } from "@chronik-effect/core/log/ProducerState.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { fetchRequest } from "../../../support/raw/Requests.ts"
import { recordOf } from "../archive/ArchiveClients.ts"
import type { SimObjectStore } from "../archive/SimObjectStore.ts"
import type { Scene } from "../scenes/Scene.ts"
import { type Configs, configsOf } from "../tier/TierClients.ts"
import type { Hosts } from "./Hosts.ts"
import { DAY_MS, type Item, type Ledger } from "./Ledger.ts"

export const RETENTION_MS = 2 * DAY_MS

export const BROKER: Readonly<Record<string, string>> = {
  "archive.lag.max.ms": "400",
  "archive.retention.ms": String(RETENTION_MS),
  "log.cleaner.backoff.ms": "500",
  "offsets.retention.check.interval.ms": "500",
  "offsets.retention.minutes": String(RETENTION_MS / 60_000),
  "offsets.topic.num.partitions": "1",
  "producer.id.expiration.ms": String(RETENTION_MS)
}

const TIERS: Configs = { "remote.storage.enable": true, "local.retention.bytes": 0 }
const HOLDS: Configs = { "retention.unfinished": "keep" }
const STREAMS: Readonly<Record<string, Configs>> = {
  events: {},
  tiered: TIERS,
  jobs: HOLDS,
  "tiered-jobs": { ...TIERS, ...HOLDS }
}
const TABLE = "table"
const TABLE_CONFIGS: Configs = {
  "cleanup.policy": "compact",
  "delete.retention.ms": RETENTION_MS,
  "min.cleanable.dirty.ratio": 0
}
const WORKERS = "workers"

export class Application {
  readonly #scene: Scene
  readonly #hosts: Hosts
  readonly #ledger: Ledger
  /** All streams have the same offsets. */
  #endOffset = 0
  #finishedOffset = 0
  #states = 0

  constructor(scene: Scene, hosts: Hosts, ledger: Ledger) {
    this.#scene = scene
    this.#hosts = hosts
    this.#ledger = ledger
  }

  createTopics(): void {
    const nodes = this.#scene.cluster.nodes.map(({ node }) => node)
    for (const [i, [name, own]] of Object.entries({ ...STREAMS, [TABLE]: TABLE_CONFIGS }).entries()) {
      // Each batch is a segment, and the topics have different leaders.
      const configs = configsOf({ "segment.ms": 1, "retention.ms": RETENTION_MS, ...own })
      const assignments = [nodes.map((_, at) => nodes[(at + i) % nodes.length]!)]
      this.#scene.ask("a topic", (kafka) => createTopic(kafka, { name, assignments, configs }))
    }
  }

  writeRecords(): void {
    const offset = this.#endOffset++
    for (const [topic, configs] of Object.entries(STREAMS)) {
      this.#scene.must(`${topic} has no duplicate`, this.#put(topic, "key", "value") === offset)
      this.#ledger.add({
        kind: "record",
        name: `${topic}@${offset}`,
        retentionMs: RETENTION_MS,
        isHeld: () => "retention.unfinished" in configs && offset >= this.#finishedOffset,
        copies: () => this.#replicas(topic).map(({ logStartOffset }) => logStartOffset <= offset)
      })
    }
  }

  /** Finishes all jobs but the newest. */
  finishJobs(): void {
    const offset = Math.max(0, this.#endOffset - 1)
    const offsets = ["jobs", "tiered-jobs"].map((topic) => ({ topic, partition: 0, offset }))
    this.#finishedOffset = offset
    this.#scene.ask("the jobs", (kafka) => setShareOffsets(kafka, WORKERS, offsets))
  }

  /** Writes what a node stamps with its own clock, which must therefore be right. */
  writeState(): void {
    const number = this.#states++
    const name = `state-${number}`
    const item = { name, retentionMs: RETENTION_MS }
    const scene = this.#scene
    scene.ask("an offset", (kafka) => setGroupOffsets(kafka, name, [{ topic: TABLE, partition: 0, offset: 0 }]))
    const hasOffset = () => scene.ask("the offset", (kafka) => groupOffsets(kafka, name)).length > 0
    this.#ledger.add({ ...item, kind: "offset", copies: () => [hasOffset()] })
    const offset = this.#put(TABLE, name, null)
    this.#ledger.add({ ...item, kind: "tombstone", copies: () => [this.#hasRecordAt(offset)] })
    // This batch also ends the tombstone's segment.
    this.#putAs(number, name)
    const knows = ({ store }: Partition): boolean => store.producers.ageOf(number, 0) !== EXPIRED
    this.#ledger.add({ ...item, kind: "producer", copies: () => this.#replicas(TABLE).map(knows) })
  }

  /** Enters each journal entry. It goes when the next checkpoint of a point, if its time was right, has expired. */
  watchArchive(store: SimObjectStore): void {
    const entries = new Map<number, Item>()
    const checkpoints: Array<number> = []
    store.onStored = (key) => {
      const [, folder, text = ""] = /^\w+\/(journal|checkpoints)\/(.*)/.exec(key) ?? []
      const name = parseEntryName(text)
      if (name === undefined) return
      const isRight = Math.abs(name.timeMs - this.#hosts.trueMs) < DAY_MS
      if (folder === "checkpoints" && name.kind === "point" && isRight) checkpoints.push(name.sequence)
      if (folder !== "journal" || entries.has(name.sequence)) return
      const item: Item = {
        kind: "restore point",
        name: String(name.sequence),
        retentionMs: RETENTION_MS,
        copies: () => [store.objects.has(key)],
        goesWith: () => entries.get(checkpoints.find((sequence) => sequence > name.sequence) ?? -1) ?? null
      }
      entries.set(name.sequence, item)
      this.#ledger.add(item)
    }
  }

  #replicas(topic: string): ReadonlyArray<Partition> {
    return this.#scene.cluster.nodes.flatMap(({ node }) => this.#scene.partition(node, topic) ?? [])
  }

  #put(topic: string, key: string, value: string | null): number {
    const record = { ...recordOf(key, value), timestamp: this.#hosts.trueMs }
    this.#scene.leaderOf(topic)
    return this.#scene.ask("a record", (kafka) =>
      Effect.flatMap(makeProducer(kafka), (producer) => producer.send(topic, 0, [record]))
    ).baseOffset
  }

  #putAs(producerId: number, key: string): void {
    const record = { ...recordOf(`after ${key}`, "value"), timestamp: this.#hosts.trueMs + 10 }
    const records = buildBatch([record], { producerId, producerEpoch: 0, baseSequence: 0 })
    const request = { acks: -1, timeoutMs: 5_000, topicData: [{ name: TABLE, partitionData: [{ index: 0, records }] }] }
    const sending = Effect.flatMap(this.#scene.connection(this.#scene.leaderOf(TABLE)), (connection) =>
      connection.requestIn(ProduceApi, 9, request)
    )
    const { errorCode } = this.#scene.finish("a batch", sending).responses[0]!.partitionResponses[0]!
    this.#scene.must(`the batch is accepted, but gets error ${errorCode}`, errorCode === 0)
  }

  #hasRecordAt(offset: number): boolean {
    const leader = this.#scene.leaderOf(TABLE)
    const request = fetchRequest([{ name: TABLE, topicId: this.#scene.partition(leader, TABLE)!.topicId }], { offset })
    const fetching = Effect.flatMap(this.#scene.connection(leader), (one) => one.request(FetchApi, request))
    const { records, errorCode } = this.#scene.finish("a fetch", fetching).responses[0]!.partitions[0]!
    this.#scene.must(`the fetch succeeds, but gets error ${errorCode}`, errorCode === 0)
    return RecordBatch.baseOffset(records!, 0) === offset && RecordBatch.recordsCount(records!, 0) > 0
  }
}
