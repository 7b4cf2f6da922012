/**
 * Records an archive in the current format, which `test/simulation/server/restore` restores in all later releases.
 *
 *   node test/archive/recordFormat.ts
 */
import assert from "node:assert/strict"
import { writeFileSync } from "node:fs"
import { brotliCompressSync } from "node:zlib"
import { storeOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ARCHIVE_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { SHARD_ENTRIES } from "@chronik-effect/core/archive/Names.ts"
import { finalCommands } from "@chronik-effect/core/archive/StateCommands.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { commit } from "@chronik-effect/server/restore/Plan.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Context, Effect } from "effect"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { recordingOf, SETTINGS, TIERED_RECORDS } from "../simulation/server/restore/SampleArchive.ts"
import { createTopic, deleteTopic, NOW } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"
import { TIERED } from "./TieredNode.ts"

const run = Effect.runPromise
const store = new MemoryStore()
const configs = { "offsets.topic.num.partitions": "3" }

// The recorded timeline inherits a tier with pages.
const parent = await startNode(store, configs, newDisk(), {}, { pageExtents: 4 })
const tiered = await createTopic(parent.peer, "tiered", TIERED)
for (let i = 0; i < TIERED_RECORDS; i++) await parent.write(tiered, "old").then(parent.sync)
await parent.stop()
const node = await startNode(store, configs, newDisk(), { restore: { from: store.location } })
const { peer, services } = node

// The shards begin between the checkpoint and the newest point.
const filler = await createTopic(peer, "filler")
for (let i = 0; i < SHARD_ENTRIES - 25; i++) await node.write(filler, "x").then(() => run(node.archive.trySync()))
await deleteTopic(peer, filler)

// So many logs give the checkpoint a second line.
const wide = await createTopic(peer, "deleted", {}, 260)
for (let partition = 0; partition < 260; partition++) await node.write(wide, "x", { partition })
const orders = await createTopic(peer, "orders")
const begin = async (value: string): Promise<TransactionClient> => {
  const client = new TransactionClient(peer, value, 2)
  await client.initialize()
  await client.send(orders, value)
  await node.sync()
  return client
}
for (const value of ["deleted", "plain"]) await node.write(orders, value)
const table = await createTopic(peer, "table", { "cleanup.policy": "compact", "segment.ms": "60000" })
await node.write(table, "compacted", { timestamp: NOW - 600_000 })
await node.sync()
const journal = await node.takeOver()
await run(Effect.gen(() => journal.writeCheckpoint()))
await sweepOnce(store, node, journal)

// Compaction overtakes the copy, so an entry replaces it.
for (const value of ["compacted", "kept"]) await node.write(table, value, { timestamp: NOW - 600_000 })
await node.write(table, null, { key: "gone" })
const cleaner = Context.get(services, LogCleaner)
cleaner.limitTo(() => Number.POSITIVE_INFINITY)
await run(cleaner.round)

const [aborted, committed] = [await begin("aborted"), await begin("committed")]
await begin("open")
const committing = await begin("committing")
await aborted.end(false)
await committed.end(true)
await node.deleteBelow(orders, 1)
for (let i = 0; i < Tuning.defaultValue().mergeInterval; i++) await node.write(wide, "x").then(node.sync)
await deleteTopic(peer, wide)

await Effect.gen(function* () {
  const metadata = Context.get(services, MetadataStore)
  yield* commit(metadata, finalCommands({ ...journal.catalog.state, ...SETTINGS }, metadata.image()))
  const { port } = Context.get(services, KafkaListener)
  const kafka = yield* makeKafkaClient({ bootstrap: `127.0.0.1:${port}` })
  yield* storeOffsets(kafka, { groupId: "app", isShare: false }, [{ topic: "orders", partition: 0, offset: 2 }])
  yield* storeOffsets(kafka, { groupId: "workers", isShare: true }, [{ topic: "orders", partition: 0, offset: 3 }])
}).pipe(Effect.scoped, run)

const { markerHold } = Context.get(services, TransactionCoordinator)
markerHold.hold()
markerHold.release = () => {}
await committing.end(true)
await node.sync()

const { name, catalog } = await pointOf(store)
assert(name.isSharded, "The point must have a sharded name.")
assert(
  catalog.logs.some(({ extents }) => extents.some(({ page, timeline }) => page && timeline)),
  "The point must use a page of its parent."
)
const objects = Array.from(store.objects, ([key, bytes]) => [key, Buffer.from(bytes).toString("hex")])
writeFileSync(recordingOf(ARCHIVE_FORMAT), brotliCompressSync(JSON.stringify(objects)), { flag: "wx" })
await node.stop()
