/** An archiving node with the tiered topic `orders`. By default, each round offloads all of its records. */
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { newDisk, startNode } from "./ArchivingNode.ts"

export const TIERED = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "0",
  "retention.ms": "-1",
  "segment.bytes": "1048576"
}
/** One such record fills a segment. */
export const LARGE = 600_000

export const startTieredNode = async (configs = {}, broker = {}, partitions = 1, tuning = {}) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const node = await startNode(store, broker, disk, {}, tuning)
  const topic = await createTopic(node.peer, "orders", { ...TIERED, ...configs }, partitions)
  await node.sync()
  return { ...node, store, disk, topic, log: Context.get(node.services, Partitions).find("orders", 0)! }
}
