/**
 * Raises the replication factor of a whole cluster: of every topic, and of the topics that are created later.
 *
 * Each step derives from the cluster's current state, so a run can be interrupted and repeated, and can start while
 * other reassignments are in progress.
 */
import { ConfigSource, DEFAULT_FACTOR, REPLICAS_CONFIG } from "@chronik-effect/core/config/BrokerConfig.ts"
import { type PlacedPartition, spread } from "@chronik-effect/core/metadata/Spread.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type ClusterStatus, clusterStatus, electPreferred, type Rejected, startMoves } from "./ClusterAdmin.ts"
import { alterConfigs, describeConfigs } from "./ConfigAdmin.ts"

const POLL_MS = 250

export interface DefaultFactor {
  readonly node: number
  readonly factor: number
  /** Whether the factor is the node's own setting, and not the cluster's default. */
  readonly isSet: boolean
}

/** Returns the replication factor that a node gives new topics. */
export const defaultFactorOf = (client: KafkaClient, node: number): Effect.Effect<DefaultFactor, ClientError> =>
  Effect.map(describeConfigs(client, { kind: "broker", name: String(node) }), (configs) => {
    const found = configs.find(({ name }) => name === DEFAULT_FACTOR)
    return { node, factor: Number(found?.value ?? 1), isSet: found?.configSource !== ConfigSource.DEFAULT }
  })

/** Returns the nodes' default replication factors. */
export const defaultFactors = (
  client: KafkaClient,
  { nodes }: ClusterStatus
): Effect.Effect<ReadonlyArray<DefaultFactor>, ClientError> =>
  Effect.forEach(
    nodes.filter(({ alive }) => alive),
    ({ node }) => defaultFactorOf(client, node)
  )

const keyOf = ({ topic, partition }: Pick<PlacedPartition, "topic" | "partition">): string => `${topic}/${partition}`

const obstacleOf = ({ controller, nodes, partitions }: ClusterStatus, factor: number): string | undefined => {
  if (controller < 0) return "The cluster has no controller."
  const down = nodes.find(({ alive }) => !alive)
  if (down !== undefined) return `Node ${down.node} is down.`
  if (nodes.length < factor) return `The cluster has fewer than ${factor} nodes.`
  const offline = partitions.find(({ leader }) => leader < 0)
  return offline && `${offline.topic}-${offline.partition} has no leader to copy from.`
}

/**
 * Returns the reassignments to start. While other reassignments run, it only adds the missing replicas of the remaining
 * partitions, because the final placement is not known yet.
 */
const plan = ({ nodes, partitions }: ClusterStatus, moving: ReadonlySet<string>, factor: number) =>
  spread(
    nodes,
    partitions.filter((one) => moving.size === 0 || (!moving.has(keyOf(one)) && one.replicas.length < factor)),
    ({ replicas }) => Math.max(replicas.length, factor)
  )

const describeRejected = ([first]: ReadonlyArray<Rejected>): string | undefined =>
  first && `${first.topic}-${first.partition}: ${first.reason}`

/**
 * Gives every partition at least `factor` replicas, spreads the replicas and leaders, and returns the final state. It
 * waits as long as records are being copied, and fails if an obstacle lasts for the client's timeout. `onProgress` gets
 * the number of reassignments in progress.
 */
export const growCluster = Effect.fnUntraced(function* (
  client: KafkaClient,
  factor: number,
  onProgress: (moves: number) => void
): Effect.fn.Return<ClusterStatus, ClientError> {
  let before = yield* clusterStatus(client)
  const defaults = (yield* defaultFactors(client, before)).filter(({ isSet }) => !isSet)
  if (defaults.length === 0 || defaults.some((one) => one.factor < factor)) {
    const change = { _tag: "Set", name: REPLICAS_CONFIG, value: String(factor) } as const
    yield* alterConfigs(client, { kind: "broker", name: "" }, [change])
  }
  let unblockedMs = yield* Clock.currentTimeMillis
  while (true) {
    const status = yield* clusterStatus(client)
    // A status is not one snapshot: its replicas may be from the middle of a reassignment that it no longer lists.
    const moving = new Set([...(before.moves ?? []), ...(status.moves ?? [])].map(keyOf))
    let obstacle = obstacleOf(status, factor)
    const moves = obstacle === undefined ? plan(status, moving, factor) : []
    if (moves.length > 0) obstacle = describeRejected(yield* startMoves(client, moves))
    else if (obstacle === undefined && moving.size === 0) {
      const misled = status.partitions.find(({ leader, replicas }) => leader !== replicas[0])
      if (misled === undefined) return status
      obstacle =
        describeRejected(yield* electPreferred(client)) ??
        `Node ${misled.replicas[0]} has not become the leader of ${misled.topic}-${misled.partition}.`
    }
    const nowMs = yield* Clock.currentTimeMillis
    if (obstacle === undefined) unblockedMs = nowMs
    else if (nowMs - unblockedMs >= client.timeoutMs) {
      const advice = 'Check "cluster status", and then repeat this command. Reassignments in progress continue.'
      return yield* clientError("timeout", `The replicas and leaders are not spread yet. ${obstacle} ${advice}`)
    }
    onProgress((status.moves?.length ?? 0) + moves.length)
    before = status
    yield* Effect.sleep(POLL_MS)
  }
})
