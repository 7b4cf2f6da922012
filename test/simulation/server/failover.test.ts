/**
 * Measures how long partitions are leaderless after a node's process exits. Everything else is fast in this simulation,
 * so a long gap means that failover waited for a timeout, which it must not.
 */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { expect, it } from "vitest"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { Kernel } from "../kernel/Kernel.ts"
import { Trace } from "../kernel/Trace.ts"
import { ServerCluster } from "./ServerCluster.ts"
import type { ServerNode } from "./ServerNode.ts"

const NODES = 3
const PARTITIONS = 6
/** Long enough for all replicas to be in sync and for the preferred leaders to lead. */
const CALM_MS = 1_000
const EVENTS_MAX = 5_000_000
/** A round trip takes 1 ms here, and a write to the disk less. */
const LEADERLESS_MS_MAX = 40

const leadsMetadata = ({ services }: ServerNode): boolean =>
  services !== undefined && Context.get(services, MetadataLog).shared?.leads() === true

/** Counts the partitions whose leader has committed its epoch. */
const led = (nodes: ReadonlyArray<ServerNode>): number => {
  const found = new Set<number>()
  for (const { services } of nodes) {
    if (services === undefined) continue
    for (const one of Context.get(services, Partitions).all()) {
      if (one.topic === "t" && one.leads && one.isEpochCommitted) found.add(one.partition)
    }
  }
  return found.size
}

it.each([
  ["the controller", true],
  ["another node", false]
])("the partitions of a killed node fail over before any timeout: %s", (_, isController) => {
  const trace = new Trace()
  const kernel = new Kernel(7, drawOptions(7), trace)
  const tookMs = ServerCluster.simulated(() => {
    const cluster = new ServerCluster(kernel, NODES)
    cluster.network.calm()
    const until = (ms: number, reached: () => boolean): void => {
      const end = kernel.run(kernel.nowMs() + ms, EVENTS_MAX, () => (reached() ? "stop" : undefined))
      expect(end, trace.render(100)).toBe("stopped")
    }
    cluster.start()
    until(10_000, () => cluster.serves)
    const make = Effect.flatMap(makeKafkaClient({ bootstrap: cluster.bootstrap, waitForBroker: true }), (kafka) =>
      createTopic(kafka, { name: "t", partitions: PARTITIONS, replicationFactor: NODES })
    )
    cluster.makeClient().run(make)
    until(10_000, () => led(cluster.nodes) === PARTITIONS)
    kernel.run(kernel.nowMs() + CALM_MS, EVENTS_MAX, () => undefined)
    const victim = cluster.nodes.find((node) => leadsMetadata(node) === isController)!
    victim.crash("killed")
    const since = kernel.nowMs()
    expect(led(cluster.nodes)).toBeLessThan(PARTITIONS)
    until(10_000, () => led(cluster.nodes) === PARTITIONS)
    return kernel.nowMs() - since
  })
  expect(tookMs, trace.render(100)).toBeLessThan(LEADERLESS_MS_MAX)
})
