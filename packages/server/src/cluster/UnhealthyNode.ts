/**
 * Reacts when this node's disk is full or stalled: notifies the controller, and transfers leadership of the metadata
 * log to a healthy voter.
 */
import { majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { type DiskProblem, isUnhealthy } from "@chronik-effect/core/metadata/UnhealthyNodes.ts"
import { WRITE_PROBLEMS } from "@chronik-effect/core/node/Problem.ts"
import { Effect } from "effect"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedLog } from "../metadata/SharedLog.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { Peers } from "../peer/Peers.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { ClusterHost } from "./ClusterHost.ts"

const CHECK_MS = 200
/** The log accepts no entries during a transfer, so a failed transfer is not retried immediately. */
const RETRY_MS = 1_500

export const watchLocalDisk = Effect.fnUntraced(function* (
  log: SharedLog,
  onChange: (problem: DiskProblem | undefined) => void
) {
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

  const transfer = (): boolean => {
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
    if (healthy.length < majorityOf(configuration.voters.length)) return false
    return log.transferLeadership(healthy[attempts++ % healthy.length]!) === "started"
  }
  const alarm = host.alarm(() => {
    if (wal.problem() === undefined) return
    alarm.set(host.nowMs() + (log.leads() && transfer() ? RETRY_MS : CHECK_MS))
  })
  const follow = (): void => {
    onChange(wal.problem())
    earlierEnd = Number.POSITIVE_INFINITY
    alarm.set(host.nowMs())
  }
  const unsubscribe = (yield* NodeHealth).listen(({ kind }) => {
    if (WRITE_PROBLEMS.includes(kind)) follow()
  })
  if (wal.problem() !== undefined) follow()
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unsubscribe()
      alarm.stop()
    })
  )
})
