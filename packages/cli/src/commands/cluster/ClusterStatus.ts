/**
 * `cluster status`: shows the nodes, the controller and any problems of a Kafka-compatible cluster.
 */

import { openListeners, type Reassignment, settledReplicas } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { underReplicated, withFewReplicas } from "@chronik-effect/client/health/ClusterConditions.ts"
import {
  type ClusterHealth,
  clusterHealth,
  type NodeProblem,
  type PartitionTrouble
} from "@chronik-effect/client/health/ClusterHealth.ts"
import { fewReplicasRemedy } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { type ConditionCode, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { isFullLimit } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { SAFE_REPLICAS } from "@chronik-effect/core/metadata/Replicas.ts"
import { nodeList } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { withClient } from "../../connect/WithClient.ts"
import { changeOf, firstLines, nameOf, renderCodes, renderDiagnosis, renderProblems } from "../../render/problems.ts"
import { renderTable } from "../../render/table.ts"
import { releaseText, renderUpgrade } from "../../render/upgrade.ts"

export async function status(parsed: Parsed): Promise<number> {
  const { found, open } = await withClient(parsed, (client) =>
    Effect.flatMap(clusterHealth(client), (found) =>
      Effect.map(openListeners(client, found.nodes), (open) => ({ found, open }))
    )
  )
  if (isSet(parsed, "json")) {
    const { healthy, partitions, trouble, ...rest } = found
    const leaderless = partitions.filter(({ leader }) => leader < 0)
    const rejectingWrites = trouble.filter(({ rejectsWrites }) => rejectsWrites)
    const behind = trouble.filter(({ behind }) => behind.length > 0)
    print(
      JSON.stringify({
        healthy,
        ...rest,
        open,
        partitions: partitions.length,
        leaderless,
        rejectingWrites,
        behind,
        fewReplicas: withFewReplicas(found)
      })
    )
  } else {
    const lines = open.map(({ node, listener }) => `Node ${node} accepts unauthenticated clients on ${listener}.`)
    const codes = renderCodes(found.conditions.map(({ code }) => code))
    print([...renderNodes(found), "", ...renderFindings(found), ...renderUpgrade(found), ...lines, ...codes])
  }
  return found.healthy === false ? EXIT_FAILED : 0
}

function renderNodes({ clusterId, controller, nodes, problems, upgrade }: ClusterHealth): ReadonlyArray<string> {
  const rows = nodes.map(({ node, host, port, alive, leads, replicas, disk, release }) => {
    const kinds = new Set(problems.filter((one) => one.node === node && one.kind !== "down").map(({ kind }) => kind))
    const presence = alive ? "up" : kinds.size > 0 ? "fenced" : "down"
    const state = [presence, ...(node === controller ? ["controller"] : []), ...kinds].join(", ")
    const sizes = [disk?.usedBytes, disk?.freeBytes, disk?.totalBytes].map((bytes) =>
      typeof bytes === "number" ? sizeText(bytes) : "-"
    )
    return [
      `${node}`,
      `${host}:${port}`,
      state,
      `${leads}`,
      `${replicas}`,
      ...sizes,
      ...(upgrade ? [releaseText(release)] : [])
    ]
  })
  const columns = [{ title: "NODE" }, { title: "ADDRESS" }, { title: "STATE" }] as const
  const counts = ["LEADS", "REPLICAS", "DISK-USED", "FREE", "TOTAL"].map((title) => ({
    title,
    align: "right" as const
  }))
  return [
    `Cluster ${clusterId}`,
    ...renderTable([...columns, ...counts, ...(upgrade ? [{ title: "VERSION" }] : [])], rows)
  ]
}

const NO_COPY =
  "If a partition stays without a leader although all nodes are up, its last copy may be in a previous data directory. " +
  'Start its node on that directory, or see "A partition that lost all replicas" in docs/failures.md.'

/** The conditions that have their own lines, as the nodes' problems do. */
const DETAILED: ReadonlySet<string> = new Set<ConditionCode>([
  "no-quorum",
  "leaderless",
  "rejecting-writes",
  "under-replicated",
  "few-replicas",
  "unfinished-upgrade",
  "unchecked"
])

function renderOtherConditions({ conditions, problems }: ClusterHealth): ReadonlyArray<string> {
  const kinds = new Set(problems.map(({ kind }) => kind))
  const others = conditions.filter(({ code }) => !DETAILED.has(code) && !kinds.has(code))
  return renderDiagnosis(others, (_, text) => text)
}

function renderFindings(health: ClusterHealth): ReadonlyArray<string> {
  const { controller, nodes, topics, partitions, moves, problems, trouble, unchecked } = health
  const leaderless = trouble.filter(({ leader }) => leader < 0)
  const rejecting = trouble.filter(({ rejectsWrites }) => rejectsWrites)
  const behind = underReplicated(trouble, moves)
  const fragile = withFewReplicas(health)
  const holds = (code: ConditionCode): boolean => health.conditions.some((one) => one.code === code)
  // Without a node's report, a client does not learn whether the node knows of further topics.
  const mayLackTopics = holds("unchecked") || holds("topics-hidden")
  const isPartial = mayLackTopics || holds("unreachable")
  const countText = ({ length }: ReadonlyArray<unknown>): string =>
    !isPartial ? `${length}` : length > 0 ? `at least ${length}` : "an unknown number"
  const crowded = health.conditions.flatMap(({ reason, node }) =>
    isFullLimit(reason, "producers") ? (node ?? []) : []
  )
  const rejections = [
    ...(rejecting.length > 0 || crowded.length === 0 ? [`${countText(rejecting)} rejecting writes`] : []),
    ...(crowded.length > 0 ? [`new producers are rejected on ${nodeList(crowded)}`] : [])
  ]
  return [
    ...(controller < 0 ? [conditionOf({ _tag: "no-quorum" }).message] : []),
    `Topics${mayLackTopics ? " that you may see" : ""}: ${topics}, partitions: ${partitions.length}; ` +
      `${leaderless.length} without a leader, ${countText(behind)} under-replicated, ${rejections.join(", ")}`,
    ...renderProblems(problems),
    ...firstLines(rejecting, (partition) => `${nameOf(partition)}  ${rejectionOf(partition)}`),
    ...(leaderless.length > 0 && controller >= 0 && nodes.every(({ alive }) => alive) ? [NO_COPY] : []),
    ...firstLines(behind, (partition) => `${nameOf(partition)}  out of sync on ${nodeList(partition.behind)}`),
    ...firstLines(
      moves ?? [],
      (move) => `${nameOf(move)}  ${changeOf(move)}; waiting for ${findObstacle(move, health)}`
    ),
    ...(fragile.length === 0
      ? []
      : [
          `Partitions with fewer than ${SAFE_REPLICAS} replicas: ${fragile.length}. They reject writes while one of their nodes is down.`,
          ...firstLines(fragile, (partition) => `${nameOf(partition)}  only on ${nodeList(partition.replicas)}`),
          fewReplicasRemedy(nodes.length)
        ]),
    ...renderOtherConditions(health),
    ...(unchecked.length === 0
      ? []
      : [
          `The disks and replicas of ${nodeList(unchecked)} were not checked, because that needs the ` +
            "DescribeConfigs permission on the cluster."
        ])
  ]
}

const rejectionOf = ({ leader, replicas, inSync }: PartitionTrouble): string =>
  leader < 0
    ? `no leader; replicas on ${nodeList(replicas)}`
    : `rejects writes; leader ${leader}, in sync: ${inSync.join(", ")}`

/** Returns whether the problem keeps its node from taking part in the reassignment. */
const blocks = (problem: NodeProblem, move: Reassignment): boolean =>
  problem.kind === "replica-failed"
    ? nameOf(problem) === nameOf(move) && !move.adding.includes(problem.node)
    : ["down", "no-controller", "disk-full", "disk-stalled"].includes(problem.kind)

/**
 * Returns what a reassignment is waiting for. The controller does not publish that, so this function infers the first
 * obstacle from the metadata and the health reports.
 */
function findObstacle(move: Reassignment, { controller, nodes, partitions, problems, trouble }: ClusterHealth): string {
  const isMoved = (one: Pick<Reassignment, "topic" | "partition">) =>
    one.topic === move.topic && one.partition === move.partition
  const { leader = -1, replicas = [] } = partitions.find(isMoved) ?? {}
  if (controller < 0) return "a controller"
  if (leader < 0) return "a leader"
  const staying = settledReplicas(replicas, move)
  const obstacleOn = (node: number): ReadonlyArray<string> => {
    const kind = nodes.some((one) => one.node === node)
      ? problems.find((one) => one.node === node && blocks(one, move))?.kind
      : "not registered"
    return kind === undefined ? [] : [`node ${node} (${kind})`]
  }
  const newReplicaObstacles = move.adding.flatMap(obstacleOn)
  if (newReplicaObstacles.length > 0) return newReplicaObstacles.join(", ")
  const behind = trouble.find(isMoved)?.behind ?? []
  const others = staying.flatMap(obstacleOn)
  const copying = move.adding.filter((node) => behind.includes(node) || !replicas.includes(node))
  if (copying.length > 0) return [`the copy on ${nodeList(copying)}`, ...others].join(", ")
  if (others.length > 0) return others.join(", ")
  const lagging = staying.filter((node) => behind.includes(node))
  if (lagging.length > 0) return `${nodeList(lagging)} to catch up`
  return "the controller's next step (in a rolling upgrade, a removal waits for the last node)"
}
