/** Scenarios in which empty nodes start together with different peer lists. */
import { membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { PEER_PORT, ServerNode } from "../ServerNode.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import type { Play, Scene } from "./Scene.ts"

/** Starts a new node on the host of one of the scenario's nodes. */
const started = ({ kernel, cluster, must }: Scene, node: number, peers: ReadonlyArray<number>): ServerNode => {
  const made = new ServerNode({
    kernel,
    network: cluster.network,
    node,
    peers: peers.map((peer) => ({ node: peer, host: addressOf(peer), port: PEER_PORT })),
    broker: new Map(),
    disk: new SimulatedDisk(node),
    machineDisk: cluster.disk(node),
    clockRate: 1,
    onEnd: (reason) => must(`node ${node} keeps running, but ${reason}`, false),
    onError: (message) => must(`node ${node} logs no error, but ${message}`, false)
  })
  made.start()
  return made
}

const play = (founders: ReadonlyArray<number>) => (scene: Scene) => {
  for (const node of scene.cluster.nodes) node.crash("killed")
  const first = started(scene, 1, founders)
  const joiner = started(scene, 4, [1, 4])
  scene.pass(1_000)
  const nodes = [first, joiner, ...founders.slice(1).map((node) => started(scene, node, founders))]
  scene.until("the cluster bootstraps", () => first.services !== undefined)
  const takeIn = Context.get(first.services!, MetadataStore).propose(membershipCommand(4, "member"))
  first.process!.call(() => scene.cluster.network.run(first.process!, takeIn))
  const knowsAll = ({ services }: ServerNode) =>
    services !== undefined && Context.get(services, MetadataStore).image().brokers.size === nodes.length
  scene.until("all are in one cluster", () => nodes.every(knowsAll))
}

export const BOOTSTRAP_SCENES: ReadonlyArray<Play> = [
  { name: "a joining node waits for a cluster that has not bootstrapped", nodes: 4, play: play([1, 2, 3]) },
  { name: "a joining node waits for a node that bootstraps alone", nodes: 4, play: play([1]) }
]
