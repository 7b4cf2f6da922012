/**
 * Derives the list of lasting conditions from a cluster's metadata and its nodes' health reports. A client passes every
 * report that it could read. For its metrics, a node passes only its own.
 */
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { isLow } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { sharedAddresses } from "@chronik-effect/core/metadata/SharedAddresses.ts"
import {
  type ClusterStatus,
  movesByPartition,
  type NodeStatus,
  type PartitionStatus,
  settledReplicas
} from "../admin/ClusterAdmin.ts"
import { problemCondition, reportedCondition } from "../compatibility/HealthItems.ts"
import { archiveConditions } from "./ArchiveHealth.ts"
import { type Reports, warningConditions } from "./ClusterWarnings.ts"
import { hasFewReplicas } from "./FewReplicas.ts"
import { upgradeConditions } from "./UpgradeHealth.ts"

export interface ClusterState extends Pick<ClusterStatus, "controller" | "partitions" | "moves"> {
  readonly nodes: ReadonlyArray<Pick<NodeStatus, "node" | "host" | "port" | "alive">>
}

export interface PartitionTrouble extends PartitionStatus {
  /** Whether the partition rejects writes. A partition without a leader does. */
  readonly rejectsWrites: boolean
  readonly behind: ReadonlyArray<number>
}

/** Returns the nodes' problems. A fenced node that reports no problem of its own is `down`. */
export const problemConditions = ({ nodes }: ClusterState, reports: Reports): ReadonlyArray<Condition> =>
  nodes.flatMap(({ node, alive }) => {
    const problems = reports.get(node)?.filter((one) => one.item === "problem") ?? []
    if (!alive && problems.length === 0) return [conditionOf({ _tag: "down" }, node)]
    return problems.map((problem) => problemCondition(problem, node))
  })

export const troubleOf = (state: ClusterState, reports: Reports): ReadonlyArray<PartitionTrouble> => {
  const moveOf = movesByPartition(state.moves)
  const reported = new Map(
    [...reports].flatMap(([node, report]) =>
      report.filter((one) => one.item === "partition").map((one) => [`${node}/${one.partition}/${one.topic}`, one])
    )
  )
  return state.partitions.flatMap((one): ReadonlyArray<PartitionTrouble> => {
    const report = reported.get(`${one.leader}/${one.partition}/${one.topic}`)
    // A removed replica is listed until its reassignment ends. If it still exists and lags, the leader reports it.
    const removing = moveOf(one)?.removing ?? []
    const outOfSync = one.replicas.filter((node) => !one.inSync.includes(node) && !removing.includes(node))
    const behind = [...new Set([...outOfSync, ...(report?.behind ?? [])])]
    const rejectsWrites = one.leader < 0 || report?.rejectsWrites === true
    return rejectsWrites || behind.length > 0 ? [{ ...one, rejectsWrites, behind }] : []
  })
}

/** Each topic gets only its worst condition. */
const topicConditions = (trouble: ReadonlyArray<PartitionTrouble>): ReadonlyArray<Condition> =>
  Array.from(
    Map.groupBy(trouble, ({ topic }) => topic),
    ([topic, all]) => {
      const leaderless = all.filter(({ leader }) => leader < 0).length
      const rejecting = all.filter(({ rejectsWrites }) => rejectsWrites).length
      if (leaderless > 0) return conditionOf({ _tag: "leaderless", topic, partitions: leaderless })
      if (rejecting > 0) return conditionOf({ _tag: "rejecting-writes", topic, partitions: rejecting })
      return conditionOf({ _tag: "under-replicated", topic, partitions: all.length })
    }
  )

/**
 * Returns the partitions that have one or two replicas in a cluster. Their `replicas` leave out an unfinished copy and
 * one that may be deleted already, because neither would save the records. A reassignment that starts and ends with
 * enough replicas does not count.
 */
export const withFewReplicas = (state: ClusterState): ReadonlyArray<PartitionStatus> => {
  const moveOf = movesByPartition(state.moves)
  return state.partitions.flatMap((one) => {
    const move = moveOf(one)
    const { adding = [], removing = [] } = move ?? {}
    const before = one.replicas.filter((node) => !adding.includes(node))
    const after = settledReplicas(one.replicas, move)
    const isChanging = (node: number): boolean => adding.includes(node) || removing.includes(node)
    const replicas = one.replicas.filter((node) => one.inSync.includes(node) || !isChanging(node))
    const count = Math.max(replicas.length, Math.min(before.length, after.length))
    return hasFewReplicas(count, state.nodes.length) ? { ...one, replicas: one.leader < 0 ? before : replicas } : []
  })
}

const replicaConditions = (state: ClusterState): ReadonlyArray<Condition> =>
  Array.from(
    Map.groupBy(withFewReplicas(state), ({ replicas }) => replicas.length),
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
  unread: ReadonlyArray<Condition>
): ReadonlyArray<Condition> => [
  ...addressConditions(state),
  ...(state.controller < 0 ? [conditionOf({ _tag: "no-quorum" })] : []),
  ...problemConditions(state, reports),
  ...unread,
  ...topicConditions(troubleOf(state, reports)),
  ...warningConditions(reports, state.controller),
  ...replicaConditions(state),
  ...archiveConditions(reports, state.controller),
  ...upgradeConditions(state.nodes, reports),
  ...otherConditions(reports)
]
