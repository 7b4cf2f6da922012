/** Node 1 of three, as a survey of groups sees it. Its tunnels lead to scripted brokers. */
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import type { ClientSocketHandlers, Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { Layer } from "effect"
import { NodeConfig } from "../../src/config/NodeConfig.ts"
import { ClusterPeers } from "../../src/peer/PeerRpc.ts"
import { creation, registration } from "../metadata/MetadataHarness.ts"

/** The leader, or -1, and the in-sync replicas. */
export type Placement = readonly [leader: number, ...isr: ReadonlyArray<number>]

export function imageOf(topics: Readonly<Record<string, ReadonlyArray<Placement>>>): MetadataImage {
  const creations = Object.entries(topics).map(([name, placements], at) => ({
    ...creation(name, at + 1),
    partitions: placements.map(([leader, ...isr]) => ({ replicas: [...new Set([1, 2, 3, ...isr])], isr, leader }))
  }))
  return [...[1, 2, 3].map((node) => registration(node)), ...creations].reduce(
    (image, command) => replay(image, command, image.offset).image,
    emptyImage("cluster")
  )
}

export function layerPeers(connect: Connect): Layer.Layer<NodeConfig | ClusterPeers> {
  const open = (port: number, _: string, handlers: ClientSocketHandlers) =>
    connect({ host: "node", port, timeoutMs: 1 }, handlers)
  const peers = { tunnels: { open } } as unknown as ClusterPeers["Service"]
  return Layer.merge(Layer.orDie(NodeConfig.layer({ nodeId: 1 })), Layer.succeed(ClusterPeers, peers))
}
