/** The time by which the nodes of a cluster judge each other: elections, sessions and the lag of replicas. */
import type { ReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import { Context } from "effect"

export interface ClusterTiming {
  /** Converts a recent value of `monotonicMicros` to the clock of the cluster's state machines. */
  readonly msAt: (micros: number) => number
  /** The timeouts of the metadata log. */
  readonly raft: { readonly electionTimeoutMs: number; readonly heartbeatMs: number }
  /** The most that false alarms add to the timeouts, as a number of session timeouts. */
  readonly extensionSessionsMax: number
  /** Overrides the defaults of the partitions' replicas. */
  readonly replicas?: Partial<ReplicaOptions>
  /** How long a new node without peers waits for a connection from an existing cluster. */
  readonly listenMs: number
}

/** Real time, unless a test cluster replaces it. */
export const ClusterTiming: Context.Reference<ClusterTiming> = Context.Reference("chronik/ClusterTiming", {
  defaultValue: (): ClusterTiming => ({
    msAt: (micros) => micros / 1000,
    // This timeout paces the campaigns while there is no leader. The wait for a silent leader follows the session timeout.
    raft: { electionTimeoutMs: 500, heartbeatMs: 100 },
    extensionSessionsMax: 4,
    // The nodes of a cluster try to reconnect to a missing peer at least once per second.
    listenMs: 1_250
  })
})
