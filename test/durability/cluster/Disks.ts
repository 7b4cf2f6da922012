/**
 * Compares the disks of stopped nodes. Their metadata, logs and producer state must be equal, byte for byte. Each
 * replica compacts on its own schedule, so for a compacted log only the newest record of each key and its offset must
 * be equal.
 *
 * The server's own recovery code reads the directories without starting a node, so nothing registers, elects or
 * appends.
 */
import { createHash } from "node:crypto"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { NO_ROW } from "@chronik-effect/core/log/ProducerTable.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { decodeSnapshot, encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { EMPTY_CONFIGURATION, EntryKind } from "@chronik-effect/core/raft/Entry.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskNode from "@chronik-effect/server/io/disk/DiskNode.ts"
import { applyEntry } from "@chronik-effect/server/metadata/MetadataState.ts"
import { recoverLog } from "@chronik-effect/server/metadata/RaftRecovery.ts"
import * as SnapshotFile from "@chronik-effect/server/metadata/SnapshotFile.ts"
import * as BatchProposer from "@chronik-effect/server/replication/BatchProposer.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import * as PartitionStores from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import * as WalLayer from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Effect, Layer } from "effect"
import { withAmbient } from "../../../packages/server/test/Ambient.ts"

const BROKER = defaultBrokerConfig("cluster")
const READ_BYTES = 4 * 1024 * 1024
/** The number of batches per digest, which is the precision with which a difference is located. */
const DIGEST_BATCHES = 256

interface Digest {
  readonly offset: number
  readonly hash: string
}

export interface FoundLog {
  readonly start: number
  readonly end: number
  readonly digests: ReadonlyArray<Digest>
  /**
   * For a compacted log, the offset and value of each key's newest record. Tombstones are omitted, because they expire.
   */
  readonly newest: ReadonlyMap<string, string> | undefined
  /** Each producer's epoch, last sequence and last offset. */
  readonly producers: ReadonlyMap<number, string>
}

interface FoundDisk {
  /** Returns a snapshot of the metadata at this end offset. */
  readonly imageAt: (endOffset: number) => Uint8Array
  readonly metadataEnd: number
  readonly logs: ReadonlyMap<string, FoundLog>
}

const layerOn = (dataDir: string) =>
  PartitionStores.layer({ dataDir, decompress }).pipe(
    Layer.provideMerge(WalLayer.layer({ directory: `${dataDir}/wal`, durability: "unsafe-no-fsync" })),
    Layer.provideMerge(Layer.mergeAll(DiskNode.layer, BatchProposer.layer))
  )

const DECOMPRESSED_BYTES_MAX = 1 << 26

const noteNewest = (newest: Map<string, string>, slice: Uint8Array, at: number): void => {
  for (const { key, value, offset } of readAllRecords(slice, at, decompress, DECOMPRESSED_BYTES_MAX) ?? []) {
    const name = Buffer.from(key ?? []).toString("hex")
    if (value === null) newest.delete(name)
    else newest.set(name, `${offset}: ${Buffer.from(value).toString("hex")}`)
  }
}

const producersOf = ({ producers }: PartitionStore): ReadonlyMap<number, string> => {
  const found = new Map<number, string>()
  for (const table of producers.tables) {
    for (const row of table.rows()) {
      const last = table.newest(row)
      if (last === NO_ROW) continue
      found.set(table.producerId(row), `${table.epoch(row)}, ${table.lastSequence(last)}, ${table.endOffset(last)}`)
    }
  }
  return found
}

const readLog = Effect.fnUntraced(function* (store: PartitionStore) {
  const newest = store.identity.settings().compacts ? new Map<string, string>() : undefined
  const { logStartOffset: start, logEndOffset: end } = store
  const digests: Array<Digest> = []
  let hash = createHash("sha1")
  let batches = 0
  let offset = start
  const note = () => {
    digests.push({ offset, hash: hash.digest("hex") })
    hash = createHash("sha1")
  }
  while (offset < end) {
    let read = store.read(offset, end, READ_BYTES, true)
    if (read.cold !== undefined) read = yield* store.readCold(read.cold)
    if (read.bytes === 0) return yield* Effect.die(new Error(`a read at ${offset} of ${end} returned nothing`))
    for (const slice of read.slices) {
      for (let at = 0; at < slice.length; at += RecordBatch.sizeInBytes(slice, at)) {
        if (newest !== undefined) noteNewest(newest, slice, at)
        hash.update(slice.subarray(at, at + RecordBatch.sizeInBytes(slice, at)))
        offset = RecordBatch.endOffset(slice, at)
        if (++batches % DIGEST_BATCHES === 0) note()
      }
    }
    for (const lease of read.leases) lease.release()
  }
  note()
  return { start, end, digests, newest, producers: producersOf(store) }
})

/** The groups' logs are omitted, because each node compacts them on its own schedule. */
const readDisk = (dataDir: string, clusterId: string): Promise<FoundDisk> =>
  Effect.runPromise(
    Effect.gen(function* () {
      const files = SnapshotFile.make(yield* Disk, `${dataDir}/metadata`)
      const { recovered } = yield* recoverLog(yield* Wal, files, { bootstrap: EMPTY_CONFIGURATION, isAlone: false })
      const { snapshot, entries } = recovered
      const imageBelow = (endOffset: number): MetadataImage => {
        let image = snapshot === undefined ? emptyImage(clusterId) : decodeSnapshot(snapshot.payload)
        for (const { index, kind, payload } of entries) {
          if (index >= endOffset) break
          image = applyEntry(image, {
            index,
            payload: kind === EntryKind.Command ? payload : undefined,
            ticket: undefined
          }).image
        }
        return image
      }
      const metadataEnd = (entries.at(-1)?.index ?? snapshot?.index ?? 0) + 1
      const stores = yield* PartitionStores.PartitionStores
      const logs = new Map<string, FoundLog>()
      for (const topic of imageBelow(metadataEnd).topics()) {
        if (topic.internal) continue
        for (const { partition, logId } of topic.partitions) {
          const { name, topicId } = topic
          const settings = () => topicSettings(topic, BROKER)
          const store = stores.open({ topic: name, topicId, partition, logId, settings })
          logs.set(`${name}-${partition}`, yield* readLog(store))
        }
      }
      return { imageAt: (endOffset: number) => encodeSnapshot(imageBelow(endOffset)), metadataEnd, logs }
    }).pipe(Effect.provide(layerOn(dataDir)), withAmbient, Effect.scoped)
  )

/**
 * Throws at the first difference, or returns what was compared. The nodes must be stopped, and must have been in sync
 * and idle before.
 */
export const compareDisks = async (dataDirs: ReadonlyArray<string>, clusterId: string) => {
  const disks: Array<FoundDisk> = []
  for (const dataDir of dataDirs) disks.push(await readDisk(dataDir, clusterId))
  const [first, ...others] = disks
  const end = Math.min(...disks.map(({ metadataEnd }) => metadataEnd))
  const image = first!.imageAt(end)
  for (const [i, other] of others.entries()) {
    if (Buffer.compare(image, other.imageAt(end)) !== 0) {
      throw new Error(`the metadata of nodes 1 and ${i + 2} differ at offset ${end}`)
    }
    for (const [name, log] of first!.logs) sameLog(name, log, other.logs.get(name), i + 2)
  }
  return { metadataEntries: end, logs: first!.logs }
}

const sameLog = (name: string, one: FoundLog, other: FoundLog | undefined, node: number): void => {
  if (other === undefined) throw new Error(`${name} is on node 1 and not on node ${node}`)
  if (one.start !== other.start || one.end !== other.end) {
    throw new Error(`${name} is ${one.start}..${one.end} on node 1 and ${other.start}..${other.end} on node ${node}`)
  }
  const where = `${name} on nodes 1 and ${node}`
  sameEntries(`the producers of ${where}`, one.producers, other.producers)
  if (one.newest !== undefined && other.newest !== undefined) {
    return sameEntries(`the newest records of ${where}`, one.newest, other.newest)
  }
  const at = one.digests.findIndex(({ offset, hash }, i) => {
    const beside = other.digests[i]
    return beside?.offset !== offset || beside.hash !== hash
  })
  if (at >= 0) {
    throw new Error(`${name} differs on nodes 1 and ${node} before offset ${one.digests[at]!.offset}`)
  }
}

const sameEntries = <K>(what: string, one: ReadonlyMap<K, string>, other: ReadonlyMap<K, string>): void => {
  for (const key of new Set([...one.keys(), ...other.keys()])) {
    if (one.get(key) === other.get(key)) continue
    throw new Error(
      `${what} differ: ${key} is ${one.get(key) ?? "unknown"} on the first node and ` +
        `${other.get(key) ?? "unknown"} on the second`
    )
  }
}
