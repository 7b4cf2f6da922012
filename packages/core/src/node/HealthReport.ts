/**
 * A node's health report: its problems, its disk use, and the partitions that it leads that reject writes or are
 * under-replicated.
 *
 * Kafka's protocol has no request for this. A node returns the report from DescribeConfigs when a client asks for the
 * key `HEALTH_KEY` by name, with one entry per item, each a JSON object. Other Kafka brokers return no entry for that
 * key.
 */

import type { ArchiveStatus } from "../archive/Status.ts"
import type { Condition } from "../conditions/Conditions.ts"
import type { Expiring } from "../conditions/Expiring.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import type { NodeRelease } from "../metadata/Upgrade.ts"
import type { Problem } from "../model/Problem.ts"
import type { HostedReplica } from "./HostedReplica.ts"

export const HEALTH_KEY = "chronik.health"

/** The state of the tiered partitions that a node leads. */
export interface TierHealth {
  /** The size of the segments that are beyond the local retention, but cannot leave the disk yet. */
  readonly backlogBytes: number
  /** Why a recent read from the archive has failed. */
  readonly readFailure: string | null
}

/**
 * The maximum lag of a healthy follower. A follower that lags more would delay writes noticeably if the quorum came to
 * depend on it.
 */
export const FOLLOWER_LAG_MS_MAX = 2_000

export interface PartitionHealth {
  /** Whether a produce request with acks=all would fail or time out. */
  readonly rejectsWrites: boolean
  /** Nodes that should hold the log and are down, lagging, or still waiting for their copy. */
  readonly behind: ReadonlyArray<number>
}

export interface DiskUse {
  /** The node's segment files and write-ahead log. */
  readonly usedBytes: number
  /** These two describe the file system, and are null if the node has none. */
  readonly freeBytes: number | null
  readonly totalBytes: number | null
}

export type HealthItem =
  | ({ readonly item: "disk" } & DiskUse & Expiring)
  /** The status is null if the cluster has had an archive, and the node lacks the setting. */
  | { readonly item: "archive"; readonly status: ArchiveStatus | null; readonly tiers?: TierHealth }
  /** `members` includes the nodes that have not registered, which no Metadata response lists. */
  | {
      readonly item: "release"
      readonly release: NodeRelease
      /** Whether the node's disk is too full for the upgrade to end. */
      readonly lacksSpace: boolean
      readonly clusterFormat: number
      readonly members: ReadonlyArray<number>
      /** The number of nodes of a standalone node or of `cluster dev`. Absent in a cluster that other nodes may join. */
      readonly nodesMax?: number | undefined
    }
  /** The node's `broker.session.timeout.ms`, and the time that false alarms have added to it. */
  | { readonly item: "session"; readonly timeoutMs: number; readonly extensionMs: number }
  /** Unlike a problem, a warning leaves the node healthy. */
  | ({ readonly item: "warning" } & Condition)
  /** A condition of the whole cluster, from the controller. */
  | ({ readonly item: "condition" } & Condition)
  /** The client may not describe all topics. Their other trouble is in their leaders' reports. */
  | { readonly item: "topics-hidden"; readonly lacksLeader: boolean }
  | ({ readonly item: "problem" } & Problem)
  | ({ readonly item: "partition"; readonly topic: string; readonly partition: number } & PartitionHealth)

/** A value of a config has at most 32,767 bytes, and a character takes up to three. */
const ITEM_LENGTH_MAX = 10_000

/** A long item leaves out the parts of its messages, which repeat them. A client then shows the messages whole. */
export function encodeHealthItem(item: HealthItem): string {
  const json = JSON.stringify(item)
  if (json.length <= ITEM_LENGTH_MAX) return json
  return JSON.stringify(item, function (this: object, key, value) {
    const isPart = "observation" in this && (key === "observation" || key === "advice")
    return isPart ? undefined : value
  })
}

/**
 * Returns the leader's current view of a partition. The in-sync set in the metadata can be up to
 * `replica.lag.time.max.ms` older.
 */
export const partitionHealth = <D>(
  { replica, partitionImage }: HostedReplica<D>,
  fenced: ReadonlySet<number>,
  nowMs: number
): PartitionHealth => {
  if (partitionImage === undefined || replica.role !== "leader") return { rejectsWrites: true, behind: [] }
  const inSync = replica.isr.filter((node) => !fenced.has(node))
  const isCurrent = (node: number): boolean => {
    const progress = replica.progress(node)
    // The leader itself.
    if (progress === undefined) return true
    // A new partition has nothing that a follower could lack, and may not have probed it yet.
    if (progress.awaitsFirstProbe) return true
    // Count a follower as lagging if it has not responded in this epoch, or since its connection broke.
    if (progress.mode === "probe" || progress.match?.epoch !== replica.epoch) return false
    return progress.match.offset === replica.logEndOffset || nowMs - progress.lastCaughtUpMs <= FOLLOWER_LAG_MS_MAX
  }
  // A lost replica is removed before its replacement is added. In between, only the target shows that a replica is
  // missing.
  const { replicas, target } = partitionImage
  const isShort = target.length > 0 && countedReplicas(partitionImage).length < target.length
  const wanted = isShort ? [...new Set([...replicas, ...target])] : replicas
  return {
    rejectsWrites: inSync.length < replica.quorum || replica.lacksReplicas,
    behind: wanted.filter((node) => !inSync.includes(node) || !isCurrent(node))
  }
}
