/** Starts the storage layers on the image of a format 7 disk, as a node does, and describes the log that they find. */
import { crc32 } from "node:zlib"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Disk, writeWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import * as BatchProposer from "@chronik-effect/server/replication/BatchProposer.ts"
import { openNodeFile, reachedFormat, writeNodeFile } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import * as Flusher from "@chronik-effect/server/storage/flush/Flusher.ts"
import { expectedOldWalEnd, importDirectory } from "@chronik-effect/server/storage/legacy/Import.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import * as PartitionStores from "@chronik-effect/server/storage/log/PartitionStores.ts"
import * as WalLayer from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Context, Effect, Layer } from "effect"
import { DATA, readAll, SETTINGS, topicIdOf } from "../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { SimulatedDisk } from "./SimulatedDisk.ts"

/** The content of each file by its path. A directory has none. */
export type Image = ReadonlyMap<string, Uint8Array | undefined>

const WAL = { chunkBytes: 32 * 1024, segmentChunks: 4, blockBytesMax: 32 * 1024, metadataReserveBytes: 8 * 1024 }
const NAMES = new Map([1, 2].map((logId) => [logId, { topic: "t", topicId: topicIdOf(logId), partition: logId }]))

export const diskOf = (image: Image): SimulatedDisk => {
  const disk = new SimulatedDisk(1)
  for (const [path, bytes] of image) {
    const [directory, name] = [path.slice(0, path.lastIndexOf("/")), path.slice(path.lastIndexOf("/") + 1)]
    if (bytes === undefined) disk.service.makeDirectory(path)
    else writeWhole(disk.service, directory, name, bytes)
    disk.service.syncDirectory(directory)
  }
  return disk
}

/** Gives the directory a `node.json` of format 7. */
export const markOld = (disk: Disk["Service"]): void => {
  const file = { format: 7, clusterId: "cluster", nodeId: 1, directoryId: "directory", incarnation: 1 }
  Effect.runSync(Effect.provideService(writeNodeFile(DATA, file), Disk, disk))
}

/** Imports the directory if necessary, and opens both logs. Returns the first. The node stops with the scope. */
export const startImported = Effect.fnUntraced(
  function* (_: Disk["Service"], hasPeers: boolean) {
    const file = yield* openNodeFile(DATA, { nodeId: 1 })
    const expectedEnd = yield* expectedOldWalEnd(DATA, hasPeers)
    const wal = WalLayer.layer({ directory: `${DATA}/wal`, durability: "durable", expectedEnd, ...WAL })
    const names = { partitions: NAMES, nextLogId: 3 }
    const { producerExpirationMs } = SETTINGS
    const imported = importDirectory({ directory: DATA, names, hasPeers, syncs: true, producerExpirationMs })
    const built = yield* Flusher.layer.pipe(
      Layer.provideMerge(PartitionStores.layer({ dataDir: DATA, decompress, hasPeers })),
      Layer.provide(reachedFormat(file) < FORMAT_BASE ? Layer.effectDiscard(imported) : Layer.empty),
      Layer.provide(Layer.provide(wal, BatchProposer.layer)),
      Layer.build
    )
    const stores = Context.get(built, PartitionStores.PartitionStores)
    const [store] = Array.from(NAMES, ([logId, name]) => stores.open({ ...name, logId, settings: () => SETTINGS }))
    stores.sweep(
      Array.from(NAMES, ([logId, name]) => ({ ...name, logId, isAssigned: true })),
      0
    )
    return { store: store!, stores, flusher: Context.get(built, Flusher.Flusher) }
  },
  (effect, disk) => Effect.provideService(effect, Disk, disk)
)

/** Describes everything that a client or another replica can learn from a log. */
export const summaryOf = Effect.fnUntraced(function* (store: PartitionStore) {
  const { logStartOffset, logEndOffset, producers, failure } = store
  const { transactions } = producers
  const { state } = store.manifest
  const records = failure === undefined ? yield* readAll(store, logStartOffset, logEndOffset, 1e6) : undefined
  return {
    offsets: [logStartOffset, logEndOffset],
    replica: [state.highWatermark, state.promised, state.hostedAt, state.cleanedOffset, `${state.deleteHorizonMillis}`],
    failure: failure?.kind ?? null,
    recordsCrc: records === undefined ? null : crc32(records),
    epochs: store.epochs.toPairs(),
    producers: Array.from(producers.entries(), ({ producerId, epoch, lastSequence }) => [
      producerId,
      epoch,
      lastSequence,
      producers.lastBatchBelow(producerId, logEndOffset),
      transactions.firstOffsetOf(producerId),
      transactions.coordinatorEpochOf(producerId)
    ]).sort((a, b) => a[0]! - b[0]!),
    aborted: Array.from(transactions.abortedBetween(logStartOffset, logEndOffset), (one) => [
      one.producerId,
      one.firstOffset
    ])
  }
})
