/**
 * Counts the work per produce request in the simulator, summed over all nodes, and prints it as JSON.
 * `cost.test.ts` runs this program with the V8 flags that it needs, and without the costly assertions of tests.
 */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { PeerSwitch } from "@chronik-effect/server/peer/PeerSwitch.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect } from "effect"
import { checkResponse, PARTITIONS, requestsOfRound, TOPIC } from "../../benchmark/cost/Round.ts"
import { countCalls } from "../../support/CallCount.ts"
import { ServerCluster } from "../server/ServerCluster.ts"
import { KAFKA_PORT, type ServerNode } from "../server/ServerNode.ts"
import { EPOCH_MS } from "../server/SimProcess.ts"
import { addressOf } from "../server/SimTcpNetwork.ts"
import { Scene } from "../server/scenes/Scene.ts"
import { allocationsOf } from "./Allocations.ts"

export interface Cost {
  readonly counts: Readonly<Record<string, number>>
  /** The heap bytes by function, largest first. */
  readonly allocations: ReadonlyArray<readonly [string, number]>
}

const ROUNDS = 16
const REQUESTS = ROUNDS * PARTITIONS
const FRAMES = requestsOfRound(EPOCH_MS)

const sum = <A>(items: Iterable<A>, count: (item: A) => number): number =>
  [...items].reduce((total, item) => total + count(item), 0)

const startCluster = (nodes: number): Scene => {
  const timers = nodes === 1 ? {} : { "broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": "2000" }
  const broker = { ...timers, "log.retention.check.interval.ms": "300000" }
  const scene = new Scene(nodes, undefined, ["jitterMs=0", "fsyncJitterMs=0", "clockDrift=0"], broker)
  // All rounds fit into one WAL segment, so that no flush starts during them.
  for (const node of scene.cluster.nodes) node.sizes = { wal: { chunkBytes: 2 ** 21, blockBytesMax: 2 ** 20 } }
  scene.begin()
  scene.pass(500)
  const assignments = FRAMES.map(() => scene.cluster.nodes.map(({ node }) => node))
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments }))
  scene.pass(500)
  return scene
}

/** Returns a function that plays the rounds. It runs no code of the product in the client, where it would be counted. */
const connectClient = (scene: Scene, responses: Array<Uint8Array>): (() => void) => {
  const client = scene.cluster.makeClient()
  const connections = Effect.forEach(FRAMES, () => {
    let received = Buffer.alloc(0)
    const data = (bytes: Uint8Array): void => {
      received = Buffer.concat([received, bytes])
      if (received.length < 4 || received.length < 4 + received.readInt32BE()) return
      responses.push(received.subarray(4))
      received = Buffer.alloc(0)
    }
    const closed = (reason: string): void => scene.must(`the connection stays open, but ${reason}`, false)
    return connectSocket({ host: addressOf(1), port: KAFKA_PORT, timeoutMs: 1_000 }, { data, closed })
  })
  const sockets = Effect.runSync(scene.ended("connecting", scene.start(connections, client)))
  return () => {
    for (let round = 0; round < ROUNDS; round++) {
      const expected = responses.length + PARTITIONS
      for (const [i, socket] of sockets.entries()) client.process.call(() => socket.write([FRAMES[i]!]))
      scene.until("all responses arrive", () => responses.length === expected)
    }
  }
}

/** Starts to count, and returns a function that reads the totals. */
const watch = (scene: Scene, responses: ReadonlyArray<Uint8Array>): (() => Cost["counts"]) => {
  const { nodes } = scene.cluster
  let messages = 0
  for (const { services } of nodes.length === 1 ? [] : nodes) {
    const subscribed = Context.getUnsafe(services!, PeerSwitch).subscribe("replica", { tell: () => void messages++ })
    scene.start(Effect.andThen(subscribed, Effect.never))
  }
  const inputsOf = ({ services }: ServerNode): number =>
    sum(Context.get(services!, Fibers).entries, ({ options }) => options.actor?.handled ?? 0)
  return () => ({
    actorInputs: sum(nodes, inputsOf),
    replicaMessages: messages,
    peerBytes: sum(nodes, ({ process }) => process!.sockets.readBytes) - responses.length * FRAMES[0]!.length,
    walRecords: sum(nodes, ({ services }) => Context.get(services!, Wal).stats().frames),
    socketWrites: sum(nodes, ({ process }) => process!.sockets.writes),
    socketReads: sum(nodes, ({ process }) => process!.sockets.reads),
    fileWrites: sum(nodes, ({ disk }) => disk.counts.get("write") ?? 0),
    syncs: sum(nodes, ({ node, disk }) => scene.cluster.disk(node).synced + (disk.counts.get("syncDirectory") ?? 0))
  })
}

const costOn = (nodes: number): Cost => {
  const scene = startCluster(nodes)
  const responses: Array<Uint8Array> = []
  const play = connectClient(scene, responses)
  const totals = watch(scene, responses)
  play()
  const before = totals()
  const allocations = [...allocationsOf(play)].map(([name, bytes]) => [name, bytes / REQUESTS] as const)
  const counts = {
    ...Object.fromEntries(Object.entries(totals()).map(([name, total]) => [name, (total - before[name]!) / REQUESTS])),
    functionCalls: countCalls(play) / REQUESTS,
    heapBytes: sum(allocations, ([, bytes]) => bytes)
  }
  responses.forEach(checkResponse)
  return { counts, allocations: allocations.sort((a, b) => b[1] - a[1]) }
}

console.log(JSON.stringify(ServerCluster.simulated(() => [costOn(1), costOn(3)])))
