/**
 * The health of a cluster: its metadata, combined with the health report of every node (`core/node/HealthReport`).
 * `cluster status`, `doctor` and the console all show this result.
 *
 * A broker without such a report, such as Apache Kafka, is assessed from the metadata alone.
 */

import {
  type NodeRelease,
  type Survey,
  type UpgradeStatus,
  upgradeStatus
} from "@chronik-effect/core/metadata/Upgrade.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type DiskUse, HEALTH_KEY, type HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import * as Effect from "effect/Effect"
import { type ClusterStatus, clusterStatus, type NodeStatus, type PartitionStatus } from "../admin/ClusterAdmin.ts"
import { RESOURCE_TYPES } from "../admin/ConfigAdmin.ts"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type ArchiveHealth, archiveHealth } from "./ArchiveHealth.ts"
import { clusterWarnings } from "./ClusterWarnings.ts"

export interface NodeProblem {
  readonly node: number
  /** A value of `PROBLEM_KINDS`, or `down` or `unreachable` for a node that returned no report. */
  readonly kind: string
  readonly message: string
  readonly topic?: string
  readonly partition?: number
}

export interface PartitionTrouble extends PartitionStatus {
  /** Whether the partition rejects writes. A partition without a leader does. */
  readonly rejectsWrites: boolean
  readonly behind: ReadonlyArray<number>
}

export interface ClusterHealth extends ClusterStatus {
  /** A node that returned no report has no `disk` and no `release`. An older node's `release` is null. */
  readonly nodes: ReadonlyArray<NodeStatus & { readonly disk?: DiskUse; readonly release?: NodeRelease | null }>
  /** Whether there is a controller, no node has a problem, and every replica has caught up. */
  readonly healthy: boolean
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

/** For Apache Kafka and older releases, whose report has no disk use. It counts only the partitions' records. */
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

const readReport = Effect.fnUntraced(function* (client: KafkaClient, { node, host, port, alive }: NodeStatus) {
  const connection = yield* client.dedicated(client.reach({ nodeId: node, host, port }))
  const resource = { resourceType: RESOURCE_TYPES.broker, resourceName: `${node}`, configurationKeys: [HEALTH_KEY] }
  const [result] = (yield* connection.request(DescribeConfigsApi, { resources: [resource] })).results
  const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (result === undefined || code !== ErrorCode.NONE) {
    return yield* brokerError(code, "Reading its health report", result?.errorMessage)
  }
  const entries = result.configs.filter(({ name }) => name === HEALTH_KEY)
  const items = entries.map(({ value }) => JSON.parse(value ?? "{}") as HealthItem)
  return !alive || items.some(({ item }) => item === "disk") ? items : [...items, ...(yield* readLogDirs(connection))]
}, Effect.scoped)

const requestReport = (client: KafkaClient, node: NodeStatus) => {
  const duration = Math.min(client.timeoutMs, node.alive ? LIVE_NODE_TIMEOUT_MS : FENCED_NODE_TIMEOUT_MS)
  const orElse = () => Effect.fail(clientError("timeout", `It did not respond within ${duration} ms.`))
  return Effect.result(Effect.timeoutOrElse(readReport(client, node), { duration, orElse }))
}

/** Adds the nodes' releases, and derives the state of an upgrade from them in the same way as the controller. */
const withReleases = (
  nodes: ClusterHealth["nodes"],
  reports: ReadonlyMap<number, ReadonlyArray<HealthItem>>
): Pick<ClusterHealth, "nodes" | "upgrade"> => {
  const items = [...reports.values()].flat().filter((one) => one.item === "release")
  if (items.length === 0) return { nodes }
  const releaseItemOf = (node: number) => reports.get(node)?.find((one) => one.item === "release")
  const described = nodes.map((node) =>
    reports.has(node.node) ? { ...node, release: releaseItemOf(node.node)?.release ?? null } : node
  )
  const survey: Survey = new Map([
    ...items.flatMap(({ members }) => members.map((node) => [node, undefined] as const)),
    ...described.map(({ node, alive, release }) => [node, alive ? release : undefined] as const)
  ])
  const status = upgradeStatus(Math.max(...items.map((one) => one.clusterFormat)), survey)
  const full = [...reports.keys()].filter((node) => releaseItemOf(node)?.lacksSpace)
  const unknown = [...new Set([...status.unknown, ...full])].sort((a, b) => a - b)
  return { nodes: described, upgrade: { ...status, unknown } }
}

const DOWN = "The controller receives no heartbeats from it. Start the node, or check its log and its network."

export const clusterHealth: (client: KafkaClient) => Effect.Effect<ClusterHealth, ClientError> = Effect.fnUntraced(
  function* (client) {
    const status = yield* clusterStatus(client)
    const reports = yield* Effect.forEach(status.nodes, (node) => requestReport(client, node), {
      concurrency: NODES_AT_ONCE
    })
    const problems: Array<NodeProblem> = []
    const unchecked: Array<number> = []
    const reported = new Map<string, Extract<HealthItem, { readonly item: "partition" }>>()
    for (const [i, { node, alive, host, port }] of status.nodes.entries()) {
      const report = reports[i]!
      const before = problems.length
      for (const found of report._tag === "Success" ? report.success : []) {
        if (found.item === "partition") reported.set(`${node}/${found.partition}/${found.topic}`, found)
        if (found.item !== "problem") continue
        const { item: _, ...problem } = found
        problems.push({ node, ...problem })
      }
      if (!alive && problems.length === before) problems.push({ node, kind: "down", message: DOWN })
      if (!alive || report._tag === "Success") continue
      const message = `Its health cannot be checked at ${host}:${port}. ${report.failure.message}`
      if (report.failure.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) unchecked.push(node)
      else problems.push({ node, kind: "unreachable", message })
    }
    const trouble = status.partitions.flatMap((one): ReadonlyArray<PartitionTrouble> => {
      const report = reported.get(`${one.leader}/${one.partition}/${one.topic}`)
      const outOfSync = one.replicas.filter((node) => !one.inSync.includes(node))
      const behind = [...new Set([...outOfSync, ...(report?.behind ?? [])])]
      const rejectsWrites = one.leader < 0 || report?.rejectsWrites === true
      return rejectsWrites || behind.length > 0 ? [{ ...one, rejectsWrites, behind }] : []
    })
    // Count `reported` too: if a partition's leader has changed since the metadata was read, its report is missing from
    // `trouble`, but the cluster is still unhealthy.
    const healthy = status.controller >= 0 && problems.length + trouble.length + reported.size === 0
    const nodes = status.nodes.map((node, i) => {
      const report = reports[i]!
      const found = report._tag === "Success" ? report.success.find((one) => one.item === "disk") : undefined
      if (found === undefined) return node
      const { item: _, ...disk } = found
      return { ...node, disk }
    })
    const responses = reports.flatMap((report, i) =>
      report._tag === "Success" ? [[status.nodes[i]!.node, report.success] as const] : []
    )
    const archive = archiveHealth(new Map(responses), status.controller)
    const releases = withReleases(nodes, new Map(responses))
    const warnings = clusterWarnings(new Map(responses), status.controller)
    const optional = { ...(archive && { archive }), ...(warnings.length > 0 && { warnings }) }
    return { ...status, ...releases, healthy, problems, trouble, unchecked, ...optional }
  }
)
