/** A node with the topic `orders`, and the means to damage and to check its archive. */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { SCRUB_RATE } from "@chronik-effect/core/archive/ScrubPlan.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import type { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { quickCheck } from "@chronik-effect/transfer/archive/QuickCheck.ts"
import { reportDamage, verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { Context, Effect } from "effect"
import { expect } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { archived, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { LARGE, TIERED } from "./TieredNode.ts"

const run = Effect.runPromise
export const FAST_SCRUB = { "archive.lag.max.ms": "100", [SCRUB_RATE]: "1000000000000" }
export const KEEPS_TWO = { ...TIERED, "local.retention.bytes": String(2 * LARGE) }

export const setUp = async (configs: Record<string, string> = TIERED, tuning: Partial<Tuning> = {}) => {
  const [store, disk] = [new MemoryStore(), newDisk()]
  const node = await startNode(store, {}, disk, {}, tuning)
  const topic = await createTopic(node.peer, "orders", configs)
  await node.sync()
  const site = {
    store,
    node,
    topic,
    [Symbol.asyncDispose]: (): Promise<void> => site.node.stop(),
    keys: (pattern: string) => [...store.objects.keys()].filter((key) => key.match(pattern)).sort(),
    localStart: () => Context.get(site.node.services, Partitions).find("orders", 0)!.localStartOffset,
    kinds: () => site.node.archive.status().warnings?.map(({ kind }) => kind) ?? [],
    read: async () => (await archived(store, topic)).join().replace(/[\d, ]/g, ""),
    /** Each word becomes a pack. */
    add: async (words: string, bytes = 0) => {
      for (const word of words.split(" ")) {
        for (const value of word) await site.node.write(topic, value.padEnd(bytes))
        await run(site.node.archive.trySync())
      }
    },
    /** A second call puts the object back. */
    flip: (key: string, at = -6) => {
      const bytes = store.objects.get(key)!
      store.objects.set(key, bytes.with(at, bytes.at(at)! ^ 1))
    },
    verify: () => run(verifyArchive(store, {})),
    report: async () => run(reportDamage(store, await site.verify())),
    offline: async () => run(quickCheck(store, await pointOf(store))),
    doctor: async () => {
      const bootstrap = `127.0.0.1:${Context.get(site.node.services, KafkaListener).port}`
      return (
        await run(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap }), clusterHealth)))
      ).archive!.problems.join()
    },
    configure: async (name: string, value: string) => {
      const resources = [{ resourceType: 2, resourceName: "orders", configs: [{ name, value, configOperation: 0 }] }]
      expect((await site.node.peer.call(IncrementalAlterConfigsApi, 1, { resources })).responses[0]!.errorCode).toBe(0)
    },
    restart: async (broker = {}, meanwhile = () => {}) => {
      await site.node.stop()
      meanwhile()
      site.node = await startNode(store, broker, disk, {}, tuning)
    }
  }
  return site
}
