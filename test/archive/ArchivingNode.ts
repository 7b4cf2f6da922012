/** A real node with an archive in memory. By default, a round runs only when a test asks for one. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { openJournal } from "@chronik-effect/server/archive/timeline/Opening.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { defaultNodeConfig, NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { layerStandaloneNode } from "@chronik-effect/server/Standalone.ts"
import { choosePoint, type PointRequest } from "@chronik-effect/transfer/archive/Points.ts"
import { committedBatches } from "@chronik-effect/transfer/import/ArchivedBatches.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Context, Effect, Exit, Layer, Scope, Stream } from "effect"
import { expect } from "vitest"
import type { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic, NOW, produce, type Topic, utf8 } from "../support/raw/Requests.ts"

/** The flags with which `serve` keeps as much as these nodes do. */
export const KEEPING_FLAGS = ["--set", "log.cleaner.enable=false"]

export const newDisk = () => DiskMemory.emptyImage()

export const startNode = async (
  store: ObjectStore,
  configs: Record<string, string> = {},
  disk = newDisk(),
  settings: Partial<NodeConfigValues> = {},
  tuning: Partial<Tuning> = {},
  createdMs = 0,
  otherStores: ReadonlyArray<MemoryStore> = []
) => {
  const platform = {
    disk: Layer.succeed(Disk, { ...DiskMemory.make(disk), identify: () => ({ device: "0", createdMs }) }),
    locks: false,
    memoryBytes: 1 << 30,
    descriptors: undefined,
    wal: { chunkBytes: 2 * 1024 * 1024, segmentChunks: 2 },
    shutdown: { drainMs: 0, lingerMs: 0 },
    objectStore: (location: string) => otherStores.find((one) => one.location === location) ?? store
  }
  const defaults = { "transaction.state.log.num.partitions": "1", "archive.lag.max.ms": "3600000" }
  const broker = new Map(Object.entries({ ...defaults, "log.cleaner.enable": "false", ...configs }))
  const values = { ...defaultNodeConfig, kafkaPort: 0, dataDir: "/data", broker, archive: store.location, ...settings }
  const node = Layer.unwrap(Effect.map(NodeConfig, (config) => layerStandaloneNode(config, platform))).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    // Compaction must wait for the next round even if the lag exceeds this limit.
    Layer.provide(Layer.succeed(Tuning, { ...Tuning.defaultValue(), compactionWaitMs: 0, ...tuning })),
    Layer.provide(layerLogging({ ...values, logLevel: settings.logLevel ?? "error" }))
  )
  const scope = Scope.makeUnsafe()
  const services = await Effect.runPromise(Scope.provide(Layer.build(node), scope))
  const peer = await Peer.connect(Context.get(services, KafkaListener).port)
  const archive = Context.get(services, Archive)!
  const stop = () => {
    peer[Symbol.dispose]()
    return Effect.runPromise(Scope.close(scope, Exit.void))
  }
  return {
    peer,
    services,
    archive,
    stop,
    [Symbol.asyncDispose]: stop,
    sync: () => Effect.runPromise(archive.sync),
    failedSync: () => Effect.runPromise(Effect.flip(archive.sync)).then(({ message }) => message),
    /** Opens the journal as the next controller would. */
    takeOver: () =>
      Effect.runPromise(
        openJournal(
          { store, metadata: Context.get(services, MetadataStore) },
          new Map([[values.nodeId, undefined]]),
          Context.get(services, Partitions)
        )
      ),
    write: async (topic: Topic, value: string | null, { key = "k", partition = 0, timestamp = NOW } = {}) => {
      const batch = buildBatch([{ timestamp, key: utf8(key), value: value === null ? null : utf8(value) }])
      expect((await produce(peer, topic, batch, { partition })).errorCode).toBe(ErrorCode.NONE)
    },
    deleteBelow: ({ name }: Topic, offset: number) =>
      peer.call(DeleteRecordsApi, 1, {
        topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }],
        timeoutMs: 10_000
      })
  }
}

/** Starts a cluster that already has a topic with another cluster's archive. A new cluster would not start. */
export const startBesideArchive = async (store: ObjectStore, tuning: Partial<Tuning> = {}) => {
  const disk = newDisk()
  const first = await startNode(store, {}, disk, { archive: undefined })
  await createTopic(first.peer, "earlier").then(first.stop)
  return startNode(store, {}, disk, {}, tuning)
}

export const pointOf = (store: ObjectStore, request: PointRequest = {}) =>
  Effect.runPromise(choosePoint(store, request))

/** Returns a partition's committed records at a restore point, as "offset value". */
export const archived = async (store: ObjectStore, { topicId }: Topic, partition = 0, point = pointOf(store)) => {
  const { timeline, catalog } = await point
  const batches = committedBatches(store, timeline, [catalog.log({ topicId, partition })])
  return (await Effect.runPromise(Stream.runCollect(batches)))
    .flatMap(({ batch }) => readAllRecords(batch, 0, decompress, batch.length)!)
    .map(({ offset, value }) => `${offset} ${value && Buffer.from(value).toString().trimEnd()}`)
}

export const keysIn = (store: MemoryStore, folder: string) =>
  [...store.objects.keys()].filter((key) => key.includes(`${folder}/`)).sort()
