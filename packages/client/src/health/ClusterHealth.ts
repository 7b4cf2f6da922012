/**
 * The health of a cluster: its metadata, combined with the health report of every node (`core/node/HealthReport`).
 * `cluster status`, `doctor` and the console all show this result.
 *
 * A broker without such a report, such as Apache Kafka, is assessed from the metadata alone.
 */

import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { withCauses } from "@chronik-effect/core/conditions/Causes.ts"
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeRelease, UpgradeStatus } from "@chronik-effect/core/metadata/Upgrade.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type DiskUse, HEALTH_KEY, type HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import * as Effect from "effect/Effect"
import { askingFirst } from "../admin/AskingFirst.ts"
import { type ClusterStatus, clusterStatus, type NodeStatus } from "../admin/ClusterAdmin.ts"
import { RESOURCE_TYPES } from "../admin/ConfigAdmin.ts"
import { ifAllowed, mayDescribeConfigs } from "../admin/Permitted.ts"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type ArchiveHealth, archiveHealth } from "./ArchiveHealth.ts"
import { checkPartitions, clusterConditions, type PartitionTrouble, problemConditions } from "./ClusterConditions.ts"
import { clusterWarnings } from "./ClusterWarnings.ts"
import { releaseOf, upgradeOf } from "./UpgradeHealth.ts"

export interface NodeProblem {
  readonly node: number
  /** A value of `PROBLEM_KINDS`, or `down` or `unreachable` for a node that returned no report. */
  readonly kind: string
  readonly message: string
  readonly topic?: string
  readonly partition?: number
}

export type { PartitionTrouble }

export interface ClusterHealth extends ClusterStatus {
  /** A node that returned no report has no `disk` and no `release`. */
  readonly nodes: ReadonlyArray<NodeStatus & { readonly disk?: DiskUse; readonly release?: NodeRelease }>
  /**
   * Whether there is a controller, no node has a problem, and every replica has caught up. Null if that holds for all
   * that the user may see, but the user may not read every node's report.
   */
  readonly healthy: boolean | null
  /** All lasting conditions. The fields below describe some of them in other forms. */
  readonly conditions: ReadonlyArray<Condition>
  readonly problems: ReadonlyArray<NodeProblem>
  readonly trouble: ReadonlyArray<PartitionTrouble>
  /** Nodes whose report this client is not authorized to read. That requires DescribeConfigs on the cluster. */
  readonly unchecked: ReadonlyArray<number>
  /** Absent if there are none. They do not affect `healthy`. */
  readonly warnings?: ReadonlyArray<string>
  readonly archive?: ArchiveHealth
  /** Absent if no node has reported its release. */
  readonly upgrade?: UpgradeStatus
}

const LIVE_NODE_TIMEOUT_MS = 5_000
/**
 * The timeout for a fenced node. It is short, because such a node is usually down. A fenced node that is up responds
 * after waiting one second for newer metadata.
 */
const FENCED_NODE_TIMEOUT_MS = 1_500
const NODES_AT_ONCE = 16
const LOG_DIRS_TIMEOUT_MS = 1_000

/** For Apache Kafka, which has no health report. It counts only the partitions' records. */
const readLogDirs = (connection: Connection): Effect.Effect<ReadonlyArray<HealthItem>> =>
  connection.request(DescribeLogDirsApi, { topics: null }).pipe(
    Effect.map(({ results }): ReadonlyArray<HealthItem> => {
      if (results.length === 0 || results.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) return []
      const replicas = results.flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
      const usedBytes = replicas.reduce((sum, { partitionSize }) => sum + partitionSize, 0)
      // Several directories may or may not share a file system.
      const space = results.length === 1 && results[0]!.totalBytes > 0 ? results[0] : undefined
      return [{ item: "disk", usedBytes, freeBytes: space?.usableBytes ?? null, totalBytes: space?.totalBytes ?? null }]
    }),
    Effect.timeout(LOG_DIRS_TIMEOUT_MS),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot read a node's disk use.", error), []))
  )

const readItems = Effect.fnUntraced(function* (connection: Connection, node: number) {
  const resource = { resourceType: RESOURCE_TYPES.broker, resourceName: `${node}`, configurationKeys: [HEALTH_KEY] }
  const [result] = (yield* connection.request(DescribeConfigsApi, { resources: [resource] })).results
  const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (result === undefined || code !== ErrorCode.NONE) {
    return yield* brokerError(code, "Reading its health report", result?.errorMessage)
  }
  const entries = result.configs.filter(({ name }) => name === HEALTH_KEY)
  return entries.map(({ value }) => JSON.parse(value ?? "{}") as HealthItem)
})

/** Returns the report of any node. It is empty without the permission to ask. */
const itemsOfAny = Effect.fnUntraced(function* (client: KafkaClient) {
  if (!(yield* mayDescribeConfigs(client))) return []
  const node = yield* client.anyNodeId()
  const items: ReadonlyArray<HealthItem> = yield* ifAllowed(
    client.at(toBroker(node), (connection) => readItems(connection, node)),
    []
  )
  return items
})

/** Returns what one node knows about the archive. Returns undefined without an archive, or without the permission to ask. */
export const archiveStatus = (client: KafkaClient) =>
  Effect.map(itemsOfAny(client), (items) => items.find((one) => one.item === "archive")?.status ?? undefined)

/** Returns the number of nodes, if a node states that no others will join. */
export const statedNodesMax = (client: KafkaClient) =>
  Effect.map(itemsOfAny(client), (items) => items.find((one) => one.item === "release")?.nodesMax)

const readReport = Effect.fnUntraced(function* (client: KafkaClient, { node, host, port, alive }: NodeStatus) {
  const connection = yield* client.dedicated(client.reach({ nodeId: node, host, port }))
  const items = yield* askingFirst(readItems(connection, node))
  return !alive || items.some(({ item }) => item === "disk") ? items : [...items, ...(yield* readLogDirs(connection))]
}, Effect.scoped)

const requestReport = (client: KafkaClient, node: NodeStatus) => {
  const duration = Math.min(client.timeoutMs, node.alive ? LIVE_NODE_TIMEOUT_MS : FENCED_NODE_TIMEOUT_MS)
  const orElse = () => Effect.fail(clientError("timeout", `It did not respond within ${duration} ms.`))
  return Effect.result(Effect.timeoutOrElse(readReport(client, node), { duration, orElse }))
}

/** Adds the nodes' releases and the state of an upgrade. */
const withReleases = (
  nodes: ClusterHealth["nodes"],
  reports: ReadonlyMap<number, ReadonlyArray<HealthItem>>
): Pick<ClusterHealth, "nodes" | "upgrade"> => {
  const upgrade = upgradeOf(nodes, reports)
  if (upgrade === undefined) return { nodes }
  const described = nodes.map((node) => {
    const release = releaseOf(reports, node.node)
    return release === undefined ? node : { ...node, release }
  })
  return { nodes: described, upgrade }
}

/** Takes a condition that belongs to a node. */
export const nodeProblemOf = ({ node, code, message, reason: { topic, partition } }: Condition): NodeProblem => ({
  node: node!,
  kind: code,
  message,
  ...(typeof topic === "string" && { topic }),
  ...(typeof partition === "number" && { partition })
})

const unreadCondition = ({ node, host, port }: NodeStatus, { code, message }: ClientError): Condition =>
  code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    ? conditionOf({ _tag: "unchecked" }, node)
    : conditionOf({ _tag: "unreachable", address: `${host}:${port}`, cause: message }, node)

export const clusterHealth: (client: KafkaClient) => Effect.Effect<ClusterHealth, ClientError> = Effect.fnUntraced(
  function* (client) {
    const status = yield* clusterStatus(client)
    const results = yield* Effect.forEach(status.nodes, (node) => requestReport(client, node), {
      concurrency: NODES_AT_ONCE
    })
    const reports = new Map<number, ReadonlyArray<HealthItem>>()
    const unread: Array<Condition> = []
    for (const [i, node] of status.nodes.entries()) {
      const result = results[i]!
      if (result._tag === "Success") reports.set(node.node, result.success)
      else if (node.alive) unread.push(unreadCondition(node, result.failure))
    }
    const problems = [...problemConditions(status, reports), ...unread.filter(({ code }) => code === "unreachable")]
      .map(nodeProblemOf)
      .sort((a, b) => a.node - b.node)
    const unchecked = unread.filter(({ code }) => code === "unchecked").map(({ node }) => node!)
    const check = atOnce(checkPartitions(status, reports))
    const { trouble } = check
    // If a partition's leader has changed since the metadata was read, its report is missing from `trouble`, but the
    // cluster is still unhealthy.
    const reportsTrouble = [...reports.values()].some((report) =>
      report.some((one) => one.item === "partition" || (one.item === "topics-hidden" && one.lacksLeader))
    )
    const seemsHealthy = status.controller >= 0 && problems.length + trouble.length === 0 && !reportsTrouble
    const nodes = status.nodes.map((node) => {
      const found = reports.get(node.node)?.find((one) => one.item === "disk")
      if (found === undefined) return node
      const { item: _, ...disk } = found
      return { ...node, disk }
    })
    const conditions = withCauses(clusterConditions(status, reports, unread, check))
    const healthy = seemsHealthy && (unchecked.length === 0 || null)
    const archive = archiveHealth(reports, status.controller)
    const warnings = clusterWarnings(reports, status.controller)
    const optional = { ...(archive && { archive }), ...(warnings.length > 0 && { warnings }) }
    return {
      ...status,
      ...withReleases(nodes, reports),
      healthy,
      conditions,
      problems,
      trouble,
      unchecked,
      ...optional
    }
  }
)
