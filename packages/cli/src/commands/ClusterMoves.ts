/**
 * `cluster rebalance | reassign`: partition leadership and replica placement, for any Kafka-compatible cluster.
 */

import { findTopic } from "@chronik-effect/client/Admin.ts"
import * as ClusterAdmin from "@chronik-effect/client/ClusterAdmin.ts"
import { defaultFactors, growCluster } from "@chronik-effect/client/ClusterGrowth.ts"
import type { TopicMetadata } from "@chronik-effect/client/KafkaClient.ts"
import { factorProblem } from "@chronik-effect/client/MemberAdmin.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED, usage } from "../CliFailure.ts"
import { print, stderr, warn } from "../render/Output.ts"
import { nodeList, plural } from "../render/plural.ts"
import { readInt } from "../settings/Setting.ts"
import { isSet } from "./Flags.ts"
import { withClient } from "./WithClient.ts"

const NODE_MAX = 2_147_483_647
const PARTITION_MAX = 1_000_000
const FACTOR_MAX = 1_000
const PROGRESS_MS = 5_000

/** Prints the outcome. Returns 1 if any partition was rejected. */
function report(parsed: Parsed, rejected: ReadonlyArray<ClusterAdmin.Rejected>, done: string): number {
  if (isSet(parsed, "json")) {
    print(JSON.stringify({ done: rejected.length === 0, refused: rejected }))
    return rejected.length > 0 ? EXIT_FAILED : 0
  }
  for (const { topic, partition, reason } of rejected) print(`${topic}-${partition}  ${reason}`)
  if (rejected.length > 0) return EXIT_FAILED
  print(done)
  return 0
}

/** Describes the outcome of spreading replicas. */
export const describeSpread = (count: number): string =>
  count === 0
    ? "The replicas are already spread evenly."
    : `Reassigning or reordering the replicas of ${plural(count, "partition")}. "cluster status" shows the progress.`

const readFactor = (text: string): number =>
  readInt(text, "--replication-factor", 1, FACTOR_MAX, "a number of replicas")

/** Gives all topics, and future ones, at least `factor` replicas. Returns when the replicas and leaders are spread. */
async function grow(parsed: Parsed, factor: number): Promise<number> {
  let printedMs = Number.NEGATIVE_INFINITY
  const onProgress = (moves: number): void => {
    if (moves === 0 || performance.now() - printedMs < PROGRESS_MS) return
    printedMs = performance.now()
    stderr.print(`Waiting for ${plural(moves, "reassignment")}. "cluster status" shows the progress.`)
  }
  const defaults = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const problem = factorProblem(yield* ClusterAdmin.clusterStatus(client), "A topic", factor)
      if (problem !== undefined) return yield* Effect.fail(new CliFailure(problem, EXIT_FAILED))
      return yield* defaultFactors(client, yield* growCluster(client, factor, onProgress))
    })
  )
  const lower = defaults.filter((one) => one.factor < factor)
  for (const one of lower) {
    warn(
      `Topics that are created through node ${one.node} still get ${plural(one.factor, "replica")}. ` +
        `Restart that node with default.replication.factor=${factor}.`
    )
  }
  const subject = lower.length === 0 ? "All topics, and new ones," : "All topics"
  return report(parsed, [], `${subject} have at least ${plural(factor, "replica")}. Replicas and leaders are spread.`)
}

export async function rebalance(parsed: Parsed): Promise<number> {
  const factor = parsed.flags.get("replication-factor")?.[0]
  if (factor !== undefined) return grow(parsed, readFactor(factor))
  if (isSet(parsed, "spread")) {
    const { moves, refused: rejected } = await withClient(parsed, (client) => ClusterAdmin.spreadReplicas(client))
    return report(parsed, rejected, describeSpread(moves.length))
  }
  return report(
    parsed,
    await withClient(parsed, ClusterAdmin.electPreferred),
    "Every partition is led by its preferred replica."
  )
}

export async function reassign(parsed: Parsed): Promise<number> {
  const topic = parsed.arguments[0]!
  const cancel = isSet(parsed, "cancel")
  const text = parsed.flags.get("replicas")?.[0]
  const factor = parsed.flags.get("replication-factor")?.[0]
  if ([text !== undefined, factor !== undefined, cancel].filter((said) => said).length !== 1) {
    throw usage("Specify exactly one of --replicas (such as 1,2,3), --replication-factor and --cancel.")
  }
  if (factor !== undefined) return resize(parsed, topic, readFactor(factor))
  const replicas = text?.split(",").map((node) => readInt(node, "--replicas", 0, NODE_MAX, "a node ID")) ?? null
  const wanted = (parsed.flags.get("partition") ?? []).map((one) =>
    readInt(one, "--partition", 0, PARTITION_MAX, "a partition")
  )
  const { cancelled, refused: rejected } = await withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        const { partitions } = yield* findTopic(client, topic)
        const all = partitions.map(({ partitionIndex }) => partitionIndex)
        if (cancel && wanted.length === 0) return yield* ClusterAdmin.cancelReassignments(client, topic, all)
        const rejected = yield* ClusterAdmin.reassign(client, topic, wanted.length === 0 ? all : wanted, replicas)
        const isMoving = (index: number): boolean =>
          (wanted.length === 0 || wanted.includes(index)) && rejected.every(({ partition }) => partition !== index)
        if (replicas !== null)
          warnIfFewer(
            topic,
            partitions.filter(({ partitionIndex }) => isMoving(partitionIndex)),
            replicas
          )
        return { cancelled: wanted, refused: rejected }
      }),
    [topic]
  )
  const what = wanted.length === 0 ? topic : wanted.map((partition) => `${topic}-${partition}`).join(", ")
  return report(
    parsed,
    rejected,
    cancel ? describeCancelled(topic, cancelled) : `Reassigning ${what} to ${nodeList(replicas ?? [])}.`
  )
}

/** Warns if `--replicas` lowers the replication factor, because `--replicas 3` is easily taken for three replicas. */
function warnIfFewer(topic: string, moving: TopicMetadata["partitions"], replicas: ReadonlyArray<number>): void {
  const most = moving.reduce((count, { replicaNodes }) => Math.max(count, replicaNodes.length), 0)
  if (most <= replicas.length) return
  warn(
    `--replicas lists node IDs, so this leaves ${plural(replicas.length, "replica")} instead of ${most}. To ` +
      `undo that, run "chronik-effect cluster reassign ${topic}" with --cancel, or with --replication-factor ${most} ` +
      "once the reassignment has finished."
  )
}

const describeCancelled = (topic: string, partitions: ReadonlyArray<number>): string =>
  partitions.length === 0
    ? `${topic} has no reassignment to cancel. Nothing has changed.`
    : `Cancelled: ${partitions.map((partition) => `${topic}-${partition}`).join(", ")}. The original replicas are being restored; "cluster status" shows the progress.`

/** Changes the replication factor. Existing replicas stay; new ones go to the nodes that have the fewest. */
async function resize(parsed: Parsed, topic: string, factor: number): Promise<number> {
  if (parsed.flags.has("partition"))
    throw usage("--replication-factor applies to the whole topic and cannot be combined with --partition.")
  const { moves, refused: rejected } = await withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        yield* findTopic(client, topic)
        const problem = factorProblem(yield* ClusterAdmin.clusterStatus(client), topic, factor)
        if (problem !== undefined) return yield* Effect.fail(new CliFailure(problem, EXIT_FAILED))
        return yield* ClusterAdmin.spreadReplicas(client, { topic, factor })
      }),
    [topic]
  )
  return report(
    parsed,
    rejected,
    moves.length === 0 ? `${topic} already has replication factor ${factor}.` : describeSpread(moves.length)
  )
}
