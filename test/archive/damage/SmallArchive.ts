/** A small archive that real nodes write: tiered and untiered topics, transactions, a group, pages and two timelines. */

import { storedOffsets, storeOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect, type Scope } from "effect"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"
import { lastStableOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { createTopic } from "../../support/raw/Requests.ts"
import { TransactionClient } from "../../support/raw/TransactionClient.ts"
import { eventually } from "../../support/Until.ts"
import { newDisk, startNode } from "../ArchivingNode.ts"
import { TIERED } from "../TieredNode.ts"

export const TOPICS = ["tiered", "plain"]
const GROUP = { groupId: "app", isShare: false }

export const start = (store: MemoryStore, settings: Partial<NodeConfigValues> = {}, disk = newDisk()) =>
  startNode(store, { "offsets.topic.num.partitions": "1" }, disk, settings, { pageExtents: 2 })

type Node = Awaited<ReturnType<typeof start>>

export const bootstrapOf = ({ services }: Node): string => `127.0.0.1:${Context.get(services, KafkaListener).port}`

const on = <A, E>(node: Node, call: (client: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: bootstrapOf(node) }), call)))

/** Returns the committed records, the ends of the logs, and the group's offset. */
export const contentsOf = (node: Node) =>
  on(
    node,
    Effect.fnUntraced(function* (client) {
      const ends = yield* Effect.forEach(TOPICS, (topic) => lastStableOffset(client, topic, 0))
      const logs = yield* Effect.forEach(TOPICS, (topic, i) => readPartition(client, topic, 0, 0, ends[i]!))
      const records = TOPICS.flatMap((topic, i) =>
        logs[i]!.map(({ offset, value }) => ({ topic, offset, value: Buffer.from(value!).toString() }))
      )
      return { records, ends, position: (yield* storedOffsets(client, GROUP))[0]?.offset }
    })
  )

/** One producer writes all transactions, and each has its marker in a later pack than its first record. */
export const writeTransactions = async (node: Node, outcomes: ReadonlyArray<boolean>): Promise<void> => {
  const topics = TOPICS.map((name) => Context.get(node.services, MetadataStore).image().topic(name)!)
  const logs = TOPICS.map((name) => Context.get(node.services, Partitions).find(name, 0)!)
  const writer = new TransactionClient(node.peer, "writer", 2)
  await writer.initialize()
  for (const commits of outcomes) {
    for (const topic of topics) await writer.send(topic, commits ? "committed" : "aborted")
    await node.sync()
    await writer.end(commits)
    await eventually("the markers", () => logs.every((log) => log.lastStableOffset === log.logEndOffset))
    for (const topic of topics) await node.write(topic, "single")
  }
  await on(node, (client) =>
    storeOffsets(client, GROUP, [{ topic: "plain", partition: 0, offset: logs[1]!.logEndOffset, metadata: "" }])
  )
  await node.sync()
  await node.sync()
}

export const startWithTopics = async (store: MemoryStore): Promise<Node> => {
  const node = await start(store)
  await createTopic(node.peer, "tiered", TIERED)
  await createTopic(node.peer, "plain", { "retention.ms": "-1" })
  return node
}

export const writeSmallArchive = async () => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  await using parent = await startWithTopics(store)
  await writeTransactions(parent, [false, true, false, true])
  await parent.stop()
  await using child = await start(store, { restore: { from: store.location } }, disk)
  await writeTransactions(child, [false, true])
  return { store, disk, contents: await contentsOf(child) }
}
