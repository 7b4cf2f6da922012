/**
 * Derives the list of lasting conditions from a cluster's metadata and its nodes' health reports. A client passes every
 * report that it could read. For its metrics, a node passes only its own.
 */
import { atOnce, visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { isLow } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { sharedAddresses } from "@chronik-effect/core/metadata/SharedAddresses.ts"
import type { PartitionHealth } from "@chronik-effect/core/node/HealthReport.ts"
import {
  byPartition,
  type ClusterStatus,
  movesByPartition,
  type NodeStatus,
  type PartitionStatus,
  type Reassignment,
  settledReplicas
} from "../admin/ClusterAdmin.ts"
import { archiveConditions } from "./ArchiveHealth.ts"
import { type Reports, warningConditions } from "./ClusterWarnings.ts"
import { hasFewReplicas } from "./FewReplicas.ts"
import { problemCondition, reportedCondition } from "./HealthItems.ts"
import { upgradeConditions } from "./UpgradeHealth.ts"

export interface ClusterState extends Pick<ClusterStatus, "controller" | "moves"> {
  readonly partitions: Iterable<PartitionStatus>
  readonly nodes: ReadonlyArray<Pick<NodeStatus, "node" | "host" | "port" | "alive">>
}

export interface PartitionTrouble extends PartitionStatus {
  /** Whether the partition rejects writes. A partition without a leader does. */
  readonly rejectsWrites: boolean
  readonly behind: ReadonlyArray<number>
}

/** The partitions that need attention. The conditions of partitions derive from these lists alone. */
export interface PartitionCheck {
  readonly trouble: ReadonlyArray<PartitionTrouble>
  /** The partitions that have one or two replicas in a cluster. */
  readonly fragile: ReadonlyArray<PartitionStatus>
}

/** Returns the nodes' problems. A fenced node that reports no problem of its own is `down`. */
export const problemConditions = ({ nodes }: ClusterState, reports: Reports): ReadonlyArray<Condition> =>
  nodes.flatMap(({ node, alive }) => {
    const problems = reports.get(node)?.filter((one) => one.item === "problem") ?? []
    if (!alive && problems.length === 0) return [conditionOf({ _tag: "down" }, node)]
    return problems.map((problem) => problemCondition(problem, node))
  })

const asTrouble = (
  one: PartitionStatus,
  move: Reassignment | undefined,
  report: PartitionHealth | undefined
): PartitionTrouble | undefined => {
  // A removed replica is listed until its reassignment ends. If it still exists and lags, the leader reports it.
  const outOfSync = one.replicas.filter((node) => !one.inSync.includes(node) && !move?.removing.includes(node))
  const behind = report === undefined ? outOfSync : [...new Set([...outOfSync, ...report.behind])]
  const rejectsWrites = one.leader < 0 || report?.rejectsWrites === true
  return rejectsWrites || behind.length > 0 ? { ...one, rejectsWrites, behind } : undefined
}

/**
 * Returns the partitions that have fewer current replicas than they should. As in Kafka, a reassignment's additional
 * copies are no lack: a partition needs as many replicas as it has before or after it, whichever is less.
 */
export const underReplicated = (
  trouble: ReadonlyArray<PartitionTrouble>,
  moves: ClusterState["moves"]
): ReadonlyArray<PartitionTrouble> => {
  const moveOf = movesByPartition(moves)
  return trouble.filter((one) => {
    const move = moveOf(one)
    if (move === undefined || move.adding.length === 0) return one.behind.length > 0
    const current = one.inSync.filter((node) => !one.behind.includes(node))
    return one.behind.length > 0 && current.length < neededReplicas(one, move)
  })
}

const neededReplicas = ({ replicas }: PartitionStatus, move: Reassignment): number =>
  Math.min(replicas.filter((node) => !move.adding.includes(node)).length, settledReplicas(replicas, move).length)

/** Returns the nodes that keep a partition from working. */
const nodesAtFault = (
  { leader, replicas, behind }: PartitionTrouble,
  { nodes }: ClusterState
): ReadonlyArray<number> => {
  if (leader >= 0) return behind.length > 0 ? behind : [leader]
  const down = replicas.filter((replica) => !nodes.some(({ node, alive }) => node === replica && alive))
  return down.length > 0 ? down : replicas
}

/** Each topic gets only its worst condition. */
const topicConditions = (state: ClusterState, trouble: ReadonlyArray<PartitionTrouble>): ReadonlyArray<Condition> => {
  const topics = new Set<string>()
  const worstFirst = [
    ["leaderless", trouble.filter(({ leader }) => leader < 0)],
    ["rejecting-writes", trouble.filter(({ rejectsWrites }) => rejectsWrites)],
    ["under-replicated", underReplicated(trouble, state.moves)]
  ] as const
  return worstFirst.flatMap(([_tag, partitions]) =>
    [...Map.groupBy(partitions, ({ topic }) => topic)].flatMap(([topic, own]) => {
      if (topics.has(topic)) return []
      topics.add(topic)
      const nodes = [...new Set(own.flatMap((one) => nodesAtFault(one, state)))].sort((a, b) => a - b)
      return conditionOf({ _tag, topic, partitions: own.length, nodes })
    })
  )
}

/**
 * Returns the partition if it has too few replicas. Its `replicas` leave out an unfinished copy and one that may be
 * deleted already, because neither would save the records. A reassignment that starts and ends with enough replicas
 * does not count.
 */
const asFragile = (
  one: PartitionStatus,
  move: Reassignment | undefined,
  nodes: number
): PartitionStatus | undefined => {
  if (move === undefined) return hasFewReplicas(one.replicas.length, nodes) ? one : undefined
  const { adding, removing } = move
  const before = one.replicas.filter((node) => !adding.includes(node))
  const isChanging = (node: number): boolean => adding.includes(node) || removing.includes(node)
  const replicas = one.replicas.filter((node) => one.inSync.includes(node) || !isChanging(node))
  const count = Math.max(replicas.length, neededReplicas(one, move))
  return hasFewReplicas(count, nodes) ? { ...one, replicas: one.leader < 0 ? before : replicas } : undefined
}

/** Checks one partition per step. Only the report of a partition's leader counts. */
export function* checkPartitions(state: ClusterState, reports: Reports): Work<PartitionCheck> {
  const moveOf = movesByPartition(state.moves)
  const reportedBy = new Map(
    Array.from(reports, ([node, report]) => [node, byPartition(report.filter((one) => one.item === "partition"))])
  )
  const trouble: Array<PartitionTrouble> = []
  const fragile: Array<PartitionStatus> = []
  yield* visiting(state.partitions, (one) => {
    const move = moveOf(one)
    const troubled = asTrouble(one, move, reportedBy.get(one.leader)?.(one))
    if (troubled !== undefined) trouble.push(troubled)
    const weak = asFragile(one, move, state.nodes.length)
    if (weak !== undefined) fragile.push(weak)
  })
  return { trouble, fragile }
}

export const withFewReplicas = (state: ClusterState): ReadonlyArray<PartitionStatus> =>
  atOnce(checkPartitions(state, new Map())).fragile

const replicaConditions = (state: ClusterState, fragile: ReadonlyArray<PartitionStatus>): ReadonlyArray<Condition> =>
  Array.from(
    Map.groupBy(fragile, ({ replicas }) => replicas.length),
    ([replicas, partitions]) => {
      const topics = [...new Set(partitions.map(({ topic }) => topic))].sort()
      return conditionOf({ _tag: "few-replicas", topics, replicas, nodes: state.nodes.length })
    }
  )

const addressConditions = ({ nodes }: ClusterState): ReadonlyArray<Condition> => {
  const brokers = nodes.filter(({ alive }) => alive).map(({ node, host, port }) => ({ nodeId: node, host, port }))
  return sharedAddresses(brokers).map((shared) => conditionOf({ _tag: "shared-address", ...shared }))
}

/** The conditions in the report items that are neither problems nor warnings. */
const otherConditions = (reports: Reports): ReadonlyArray<Condition> =>
  [...reports].flatMap(([node, report]) =>
    report.flatMap((one) => {
      if (one.item === "condition") {
        const { node: _, ...ofCluster } = reportedCondition(one, node)
        return ofCluster
      }
      if (one.item !== "disk" || one.freeBytes === null || one.totalBytes === null) return []
      const space = { node, freeBytes: one.freeBytes, totalBytes: one.totalBytes }
      return isLow(space)
        ? conditionOf({ _tag: "low-disk-space", ...space, expiringBytes: one.expiringBytes }, node)
        : []
    })
  )

/** `unread` has a condition for each node that is up, but whose report could not be read. */
export const clusterConditions = (
  state: ClusterState,
  reports: Reports,
  unread: ReadonlyArray<Condition>,
  { trouble, fragile }: PartitionCheck = atOnce(checkPartitions(state, reports))
): ReadonlyArray<Condition> => [
  ...addressConditions(state),
  ...(state.controller < 0 ? [conditionOf({ _tag: "no-quorum" })] : []),
  ...problemConditions(state, reports),
  ...unread,
  ...([...reports.values()].some((report) => report.some(({ item }) => item === "topics-hidden"))
    ? [conditionOf({ _tag: "topics-hidden" })]
    : []),
  ...topicConditions(state, trouble),
  ...warningConditions(reports, state.controller),
  ...replicaConditions(state, fragile),
  ...archiveConditions(reports, state.controller),
  ...upgradeConditions(state.nodes, reports),
  ...otherConditions(reports)
]
