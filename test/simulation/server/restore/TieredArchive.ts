/** An archive with two points of a tiered topic with transactions, and of a plain one. Each extent has its own pack. */
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { type Extent, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName, keyOf, packName, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { putDocument } from "@chronik-effect/transfer/archive/Documents.ts"
import { writePage } from "@chronik-effect/transfer/archive/PageStore.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Array as Arrays, Effect } from "effect"
import { type MixedLog, mixedLog } from "../../../../packages/core/test/archive/MixedLog.ts"
import { TIMELINE, topicOf } from "../../../../packages/transfer/test/import/HandMadeArchive.ts"

export const START = 2 ** 33
export const PARTITIONS = 4
const EXTENTS = 12
const CONFIGS = { "remote.storage.enable": "true", "local.retention.bytes": "700", "retention.ms": "-1" }

export interface SampleLog extends MixedLog {
  readonly topic: string
  readonly partition: number
}

/** The first point has no records of `plain`, and is at `timeMs`. In format 3, the pages reach further in each partition. */
export const writeTieredArchive = Effect.fnUntraced(function* (store: ObjectStore, timeMs: number, format: number) {
  const [random, packs] = [new Prng(3), new Map<string, Uint8Array>()]
  let count = 0
  const nextName = (): string => packName(1, (++count).toString(16))
  const save = (bytes: Uint8Array): string => {
    const name = nextName()
    packs.set(name, bytes)
    return name
  }
  const logOf = (topic: string, partition: number, producers: ReadonlyArray<number>): SampleLog => ({
    topic,
    partition,
    ...mixedLog(random, { baseOffset: START, extents: EXTENTS, producers, timestamp: timeMs, save })
  })
  const seal = (all: ReadonlyArray<Extent>) =>
    Effect.forEach(Arrays.chunksOf(all, 2), (extents) => writePage(store, TIMELINE, { name: nextName(), extents }))
  const samples = [
    ...Arrays.makeBy(PARTITIONS, (partition) => logOf("tiered", partition, [1, 2, 3])),
    logOf("plain", 0, [])
  ]
  for (const [name, bytes] of packs) yield* store.put(keyOf(TIMELINE, "packs", name), [bytes])
  const changes = []
  for (const { topic: topicId, partition, committing, extents: all } of samples) {
    const sealed = format < PAGED_FORMAT ? 0 : [0, 4, EXTENTS - 1, EXTENTS][partition]!
    const extents = [...(yield* seal(yield* seal(all.slice(0, sealed)))), ...all.slice(sealed)]
    changes.push({ topicId, partition, startOffset: START, committing, extents })
  }
  const topics = [topicOf("plain"), topicOf("tiered", { partitions: PARTITIONS, configs: CONFIGS })]
  const state = { ...clusterStateOf(emptyImage(""), defaultBrokerConfig()), topics }
  yield* putDocument(store, format, TIMELINES + TIMELINE, { id: TIMELINE, clusterId: "source" })
  for (const [i, logs] of [changes.slice(0, -1), changes.slice(-1)].entries()) {
    const chain = { sequence: i + 1, id: String(i + 1), parent: String(i) }
    const name = formatEntryName({ ...chain, timeMs: timeMs + i, kind: "point", writer: "a" })
    yield* putDocument(store, format, keyOf(TIMELINE, "journal", name), { name, state, logs, packsFrom: 1 })
  }
  return samples
})
