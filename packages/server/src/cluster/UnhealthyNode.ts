/**
 * Transfers leadership of the metadata log to a healthy voter while this node's disk is full or stalled. This is a part
 * of the controller actor.
 */
import { majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { isUnhealthy } from "@chronik-effect/core/metadata/UnhealthyNodes.ts"
import type { DiskProblem } from "@chronik-effect/core/model/Registration.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { Effect } from "effect"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedLog } from "../metadata/SharedLog.ts"
import { Peers } from "../peer/Peers.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { ClusterHost } from "./ClusterHost.ts"

const CHECK_MS = 200
/** The log accepts no entries during a transfer, so a failed transfer is not retried immediately. */
const RETRY_MS = 1_500

export interface UnhealthyNode {
  /** Returns the disk's current problem, and schedules a check. Call it when the problem may have changed. */
  readonly changed: () => DiskProblem | undefined
  /** Returns the voter that should take over the log now, if any. */
  readonly tick: () => Member | undefined
  readonly nextDeadline: () => number
}

export const makeUnhealthyNode = Effect.fnUntraced(function* (log: SharedLog) {
  const host = yield* ClusterHost
  const wal = yield* Wal
  const peers = yield* Peers
  const { image } = yield* MetadataStore
  const { quorum } = yield* MetadataLog
  /**
   * The end offset of this leader's log at the last check. A voter that has not reached this offset by now may be
   * unhealthy too, even if the metadata does not show that.
   */
  let earlierEnd = Number.POSITIVE_INFINITY
  let attempts = 0
  let dueMs = Number.POSITIVE_INFINITY

  const successor = (): Member | undefined => {
    const { configuration, endOffsetOf } = quorum()
    // Ignore the health in the metadata if this node's disk is stalled. A stalled leader applies no entries, so its
    // metadata would not show that another node has recovered.
    const isKnownUnhealthy = (node: number) => wal.problem() !== "stalled" && isUnhealthy(image().brokers, node)
    const healthy = configuration.voters.filter(
      (voter) =>
        voter.node !== host.node &&
        peers.isConnected(voter.node) &&
        !isKnownUnhealthy(voter.node) &&
        (endOffsetOf(voter) ?? 0) >= earlierEnd
    )
    earlierEnd = endOffsetOf(host) ?? 0
    // Keep the leadership unless a majority is healthy. Otherwise no successor would do better, and there might be no
    // successor at all.
    if (healthy.length < majorityOf(configuration.voters.length)) return undefined
    return healthy[attempts++ % healthy.length]
  }
  return {
    changed: () => {
      earlierEnd = Number.POSITIVE_INFINITY
      dueMs = host.nowMs()
      return wal.problem()
    },
    tick: () => {
      if (host.nowMs() < dueMs) return undefined
      dueMs = Number.POSITIVE_INFINITY
      if (wal.problem() === undefined) return undefined
      const next = log.leads() ? successor() : undefined
      dueMs = host.nowMs() + (next === undefined ? CHECK_MS : RETRY_MS)
      return next
    },
    nextDeadline: () => dueMs
  } satisfies UnhealthyNode
})
