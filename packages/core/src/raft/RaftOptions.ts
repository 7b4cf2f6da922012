/** The settings of one Raft participant. Durations are in milliseconds on its own monotonic clock. */
import type { Configuration, Entry, HardState, Member, Snapshot } from "./Entry.ts"

export interface RaftOptions {
  readonly self: Member
  /**
   * A follower that hears nothing from a leader campaigns after a random time between this value and twice this value.
   */
  readonly electionTimeoutMs: number
  readonly heartbeatMs: number
  /**
   * How long a connected leader or follower may be silent, if that is longer than the election timeout (`Patience`).
   * With 0, only the election timeout applies.
   */
  readonly silenceMs: number
  /** The longest time for which other traffic can stand in for a node's Raft messages. */
  readonly silenceMsMax: number
  /**
   * Whether the leader serves reads without contacting the voters while they are bound not to elect another leader (its
   * lease, rule 28). If off, each read is confirmed by a ReadIndex round.
   */
  readonly lease: boolean
  /** The maximum clock drift between two nodes, as a fraction. The lease is shortened by this fraction. */
  readonly clockDriftMax: number
  /** The maximum entry bytes per Append message. One entry is always allowed. Only a whole message is a sign of life. */
  readonly appendBytesMax: number
  /** The maximum unacknowledged bytes per peer. Heartbeats and the controller's messages wait behind them. */
  readonly inflightBytesMax: number
  /** The maximum bytes of uncommitted entries. Beyond this, `propose` returns `busy`. */
  readonly uncommittedBytesMax: number
  /** The maximum bytes of applied entries to cache for lagging peers. A peer that lags further gets a snapshot. */
  readonly cacheBytesMax: number
  readonly snapshotChunkBytes: number
  /** The receiver rejects a snapshot larger than this. */
  readonly snapshotBytesMax: number
  readonly pendingReadsMax: number
  readonly pendingProposalsMax: number
}

export const defaultRaftOptions = (self: Member): RaftOptions => ({
  self,
  electionTimeoutMs: 150,
  heartbeatMs: 50,
  silenceMs: 0,
  silenceMsMax: 0,
  lease: false,
  clockDriftMax: 0.1,
  appendBytesMax: 64 * 1024,
  inflightBytesMax: 512 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  cacheBytesMax: 16 * 1024 * 1024,
  snapshotChunkBytes: 64 * 1024,
  snapshotBytesMax: 1024 * 1024 * 1024,
  pendingReadsMax: 10_000,
  pendingProposalsMax: 65_536
})

/** The state recovered from disk. All of it is durable. */
export interface Recovered {
  readonly hardState: HardState
  readonly snapshot: Snapshot | undefined
  /** Consecutive entries, starting at or before `snapshot.index + 1`. */
  readonly entries: ReadonlyArray<Entry>
  /**
   * The cluster's initial configuration. Pass it at every start on the nodes that bootstrapped the cluster
   * (`Bootstrap`). It is empty on all other nodes, which learn it from the log.
   */
  readonly bootstrap: Configuration
}

/**
 * The source from which the leader reads the latest snapshot for a lagging peer. The caller saves snapshots and reports
 * them with `snapshotSaved`.
 */
export interface SnapshotSource {
  /** Returns the payload of the snapshot at `index`, which must never change, or undefined if it was deleted. */
  readonly read: (index: number) => Uint8Array | undefined
}
