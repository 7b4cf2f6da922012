/** A small data directory that a real node has written to an in-memory disk, and the means to salvage and serve it. */

import assert from "node:assert/strict"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { defaultNodeConfig, NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { layerStandaloneNode } from "@chronik-effect/server/Standalone.ts"
import { salvage } from "@chronik-effect/server/salvage/Salvage.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect, Exit, Layer, Scope } from "effect"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  deleteTopic,
  fetchOne,
  NOW,
  produce,
  sequenced,
  type Topic,
  utf8
} from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"

export const SOURCE = "/source"
export const TARGET = "/target"
export const GEOMETRY = { chunkBytes: 32 * 1024, segmentChunks: 4 }
/** A batch of this size goes straight to a segment file, and takes the earlier batches of its partition along. */
const DIRECT_BYTES = 3000

export const startNode = async (image: DiskMemory.MemoryImage, dataDir: string) => {
  const platform = {
    disk: Layer.succeed(Disk, DiskMemory.make(image)),
    locks: false,
    memoryBytes: 1 << 30,
    descriptors: undefined,
    wal: GEOMETRY,
    directBytesMin: DIRECT_BYTES,
    shutdown: { drainMs: 0, lingerMs: 0 }
  }
  const broker = new Map([
    ["transaction.state.log.num.partitions", "1"],
    ["authorizer.class.name", ""]
  ])
  const values = { ...defaultNodeConfig, kafkaPort: 0, dataDir, broker, logLevel: "error" as const }
  const node = Layer.unwrap(Effect.map(NodeConfig, (config) => layerStandaloneNode(config, platform))).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    Layer.provide(layerLogging(values))
  )
  const scope = Scope.makeUnsafe()
  const close = () => Effect.runPromise(Scope.close(scope, Exit.void))
  const services = await Effect.runPromise(
    Effect.onError(Scope.provide(Layer.build(node), scope), () => Effect.promise(close))
  )
  const peer = await Peer.connect(Context.get(services, KafkaListener).port)
  return {
    peer,
    services,
    metadata: Context.get(services, MetadataStore),
    [Symbol.asyncDispose]: async () => {
      peer[Symbol.dispose]()
      await close()
    }
  }
}
export type Node = Awaited<ReturnType<typeof startNode>>

export const salvageImage = (disk: Disk["Service"], directory = SOURCE, target = TARGET) =>
  Effect.runPromise(Effect.provideService(salvage({ directory, target, geometry: GEOMETRY }), Disk, disk))

/** Fetches a partition from its log start. Leaves out the empty batches that cover missing offsets. */
export const fetchAll = async (peer: Peer, topic: Topic, partition: number, start: number, end: number) => {
  const batches: Array<Uint8Array> = []
  for (let offset = start; offset < end; offset = RecordBatch.endOffset(batches.at(-1)!, 0)) {
    const response = await fetchOne(peer, topic, { partition, offset })
    assert.equal(response.errorCode, ErrorCode.NONE, `${topic.name}-${partition} at ${offset}`)
    batches.push(...batchesIn(response))
  }
  return batches.filter((batch) => RecordBatch.recordsCount(batch, 0) > 0)
}

export interface StoredBatch {
  readonly topic: string
  readonly partition: number
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: Uint8Array
}

export interface World {
  readonly clean: DiskMemory.MemoryImage
  readonly crashed: DiskMemory.MemoryImage
  readonly metadata: MetadataImage
  /** The batches that clients could read at the end. */
  readonly batches: ReadonlyArray<StoredBatch>
}

/** Each value is unique. The values of aborted transactions start with "aborted", and deleted ones with "deleted". */
const write = async ({ peer }: Node, topic: Topic, partition: number, value: string, size = 0): Promise<void> => {
  const batch = batchOf([`${value} a`.padEnd(size, "."), `${value} b`])
  assert.equal((await produce(peer, topic, batch, { partition })).errorCode, ErrorCode.NONE)
}

const transact = async (client: TransactionClient, topic: Topic, values: ReadonlyArray<string>): Promise<void> => {
  assert.equal(await client.add(topic), ErrorCode.NONE)
  for (const value of values) assert.equal(await client.send(topic, value), ErrorCode.NONE)
  assert.equal(await client.end(!values[0]!.startsWith("aborted")), ErrorCode.NONE)
  // This waits for the marker.
  assert.equal(await client.add({ ...topic, name: "tiny" }), ErrorCode.NONE)
}

const commitOffset = async ({ peer }: Node, committedOffset: number): Promise<void> => {
  await peer.call(FindCoordinatorApi, 3, { key: "billing", keyType: 0 })
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 1, committedOffset }] }]
  const response = await peer.call(OffsetCommitApi, 7, { groupId: "billing", generationIdOrMemberEpoch: -1, topics })
  assert.equal(response.topics[0]!.partitions[0]!.errorCode, ErrorCode.NONE)
}

const firstRun = async (node: Node) => {
  const { peer } = node
  const orders = await createTopic(peer, "orders", { "retention.ms": "86400001" }, 2)
  const [tiny, gone] = [await createTopic(peer, "tiny"), await createTopic(peer, "gone")]
  const ledger = await createTopic(peer, "ledger")
  const schemas = await createTopic(peer, "_schemas", { "cleanup.policy": "compact" })
  const key = utf8('{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}')
  await produce(peer, schemas, buildBatch([{ key, value: utf8("a schema"), timestamp: NOW }]))
  await write(node, orders, 0, "deleted by DeleteRecords")
  await write(node, gone, 0, "deleted with its topic", DIRECT_BYTES)
  await write(node, tiny, 0, "tiny 1")
  for (const partition of [0, 1]) {
    for (const n of [1, 2, 3])
      await write(node, orders, partition, `order ${partition}.${n}`, n === 2 ? DIRECT_BYTES : 0)
  }
  const client = new TransactionClient(peer, "teller", 1)
  await client.initialize()
  await transact(client, ledger, ["committed 1", "committed 2"])
  await transact(client, ledger, ["aborted 1"])
  await transact(client, ledger, ["committed 3".padEnd(DIRECT_BYTES, ".")])
  await client.end(true)
  await commitOffset(node, 2)
  const acl = { resourceType: 2, patternType: 3, resourceName: "orders", principal: "User:alice", host: "*" }
  await Effect.runPromise(
    node.metadata.propose({ _tag: "CreateAcls", acls: [{ ...acl, operation: 3, permission: 3 }] })
  )
  return { orders, tiny, gone, ledger }
}

const secondRun = async (node: Node, { orders, tiny, gone, ledger }: Awaited<ReturnType<typeof firstRun>>) => {
  const { peer } = node
  await write(node, gone, 0, "deleted with its topic, from the WAL")
  await deleteTopic(peer, gone)
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, offset: 2 }] }]
  await peer.call(DeleteRecordsApi, 1, { topics, timeoutMs: 10_000 })
  const [late, later] = [
    await createTopic(peer, "late", { "retention.ms": "86400002" }),
    await createTopic(peer, "later")
  ]
  // Two clients may ask for the same topic at once. Both entries are then in the log, and replay rejects the second.
  const again = { name: "late", topicId: "AAAAAAAAQACAAAAAAAAAAQ", internal: false, configs: [] }
  const partitions = [{ replicas: [1], isr: [1], leader: 1 }]
  await Effect.runPromise(node.metadata.propose({ _tag: "CreateTopic", ...again, partitions }))
  const credential = { salt: utf8("salt"), storedKey: utf8("stored"), serverKey: utf8("server"), iterations: 4096 }
  const changes = [{ mechanism: 1 as const, credential }]
  await Effect.runPromise(node.metadata.propose({ _tag: "AlterScramCredentials", user: "alice", changes }))
  // The CRC of a block does not cover a batch of this size.
  await write(node, late, 0, "late 1", 2100)
  await write(node, orders, 1, "order 1.4", DIRECT_BYTES)
  // These share a block.
  await Promise.all([late, later, tiny, late].map((topic, i) => write(node, topic, 0, `together ${i}`, 200)))
  const client = new TransactionClient(peer, "teller", 1)
  await client.initialize()
  await transact(client, ledger, ["aborted 2", "aborted 3"])
  await transact(client, ledger, ["committed 4"])
  await client.initialize()
  await produce(peer, tiny, sequenced(77, 0))
  await commitOffset(node, 4)
  await write(node, orders, 0, "order 0.4")
}

/** With `erases`, no recycled WAL segment keeps second copies of the first run's batches and metadata. */
export const buildWorld = async (erases: boolean): Promise<World> => {
  const clean = DiskMemory.emptyImage()
  const topics = await (async () => {
    await using node = await startNode(clean, SOURCE)
    return await firstRun(node)
  })()
  await using node = await startNode(clean, SOURCE)
  await Effect.runPromise(Context.get(node.services, Flusher).idle)
  if (erases) await Effect.runPromise(Context.get(node.services, Wal).erase)
  await secondRun(node, topics)
  const metadata = node.metadata.image()
  const batches: Array<StoredBatch> = []
  for (const topic of metadata.topics()) {
    for (const { partition } of topic.partitions) {
      const start = topic.name === "orders" && partition === 0 ? 2 : 0
      const { highWatermark } = await fetchOne(node.peer, topic, { partition, offset: start })
      for (const bytes of await fetchAll(node.peer, topic, partition, start, highWatermark)) {
        const offsets = { baseOffset: RecordBatch.baseOffset(bytes, 0), endOffset: RecordBatch.endOffset(bytes, 0) }
        batches.push({ topic: topic.name, partition, ...offsets, bytes })
      }
    }
  }
  return { clean, crashed: DiskMemory.copyImage(clean), metadata, batches }
}
