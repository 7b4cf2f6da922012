/**
 * The interfaces between the parts of a simulation.
 *
 * There is one event heap and one seed. Time is in virtual milliseconds, including fractions. All randomness comes from
 * the simulation's generators, so a seed determines the run. Nothing here uses Effect, sockets or files.
 */
import type { Prng } from "../../packages/core/src/base/Prng.ts"
import type { MetadataImage } from "../../packages/core/src/metadata/MetadataImage.ts"
import type { Entry, HardState, Snapshot } from "../../packages/core/src/raft/Entry.ts"
import type { Raft } from "../../packages/core/src/raft/Raft.ts"
import type { ReplicaWrite } from "../../packages/core/src/replication/Output.ts"
import type { Replica } from "../../packages/core/src/replication/Replica.ts"
import type { Observation } from "./Observation.ts"

export interface Timer {
  readonly dueMs: number
}

export interface World {
  readonly seed: number
  readonly random: Prng
  readonly nowMs: () => number
  /** Runs `action` after a delay. Simultaneous events run in the order in which they were scheduled. */
  readonly after: (delayMs: number, label: string, action: () => void) => Timer
  readonly cancel: (timer: Timer) => void
  readonly observe: (observation: Observation) => void
  /**
   * Adds a line to the trace in the column of `node` (-1 for the simulator or a client). Costs nothing if no trace is
   * recorded.
   */
  readonly trace: (node: number, text: () => string) => void
  /** Counts an occurrence of a state, for the coverage table. */
  readonly cover: (state: string) => void
  readonly network: Network
}

export type Lane = "raft" | "replica" | "control" | "client"

/** The callbacks from the network to a node. Only one runs at a time. */
export interface Endpoint {
  readonly onMessage: (from: number, lane: Lane, message: unknown) => void
  /**
   * Signals that the connection to `peer` broke, so messages in flight in either direction may be lost. It is only a
   * hint, and may come late or never.
   */
  readonly onDisconnect: (peer: number) => void
}

export interface Network {
  /**
   * Sends a message, which the current faults may lose, duplicate, delay or reorder. The message must not be changed
   * afterward.
   */
  readonly send: (from: number, to: number, lane: Lane, message: unknown, bytes: number) => void
  /** Starts listening under a node number. Nodes and clients share the numbers below 4,096. */
  readonly attach: (node: number, endpoint: Endpoint) => void
  /** Signals that the process is gone. Peers that can reach it are notified shortly afterward. */
  readonly detach: (node: number) => void
}

/** A batch as simulated nodes keep it. */
export interface SimBatch {
  readonly ids: ReadonlyArray<string>
  readonly hash: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly bytes: number
  /** The number of compacted offsets that follow its records. */
  readonly gap?: number
}

/** A record in a node's write-ahead log. */
export type DiskRecord =
  | { readonly _tag: "HardState"; readonly hardState: HardState }
  | { readonly _tag: "Entries"; readonly entries: ReadonlyArray<Entry> }
  /** `installed`: it came from the leader and replaces the whole log; otherwise it covers a prefix of the log. */
  | { readonly _tag: "RaftSnapshot"; readonly snapshot: Snapshot; readonly installed: boolean }
  | {
      readonly _tag: "Replica"
      readonly topicId: string
      readonly partition: number
      readonly write: ReplicaWrite<SimBatch>
    }
  /** The node was added to an existing partition by the metadata entry that ends at `at`; older removals do not concern this log. */
  | { readonly _tag: "Hosted"; readonly topicId: string; readonly partition: number; readonly at: number }
  /**
   * The metadata entry that ends at `at` removed this replica from the node. Its log is gone, but its promise stays
   * (rule 11).
   */
  | { readonly _tag: "Dropped"; readonly topicId: string; readonly partition: number; readonly at: number }

/**
 * A node's disk. `append` adds records at the end. They become durable with a later sync, which calls `onDurable` with
 * the number of durable records. At most two syncs are in progress, and they complete in order. A crash keeps the
 * durable records and an arbitrary prefix of the rest.
 */
export interface Disk {
  readonly append: (record: DiskRecord) => number
  readonly records: ReadonlyArray<DiskRecord>
  readonly durableCount: number
  readonly crash: () => void
  /** Replaces the disk with an empty one. */
  readonly wipe: () => void
  /** Sets the durability listener until the next crash. */
  readonly attach: (onDurable: (count: number) => void) => void
}

/** The view of a node that checkers and workloads may inspect. */
export interface NodeView {
  readonly node: number
  readonly up: boolean
  readonly paused: boolean
  readonly incarnation: number
  readonly directoryId: string
  readonly disk: Disk
  /** Undefined while the node is down. */
  readonly raft: Raft | undefined
  readonly image: MetadataImage
  readonly replica: (topicId: string, partition: number) => Replica<SimBatch> | undefined
  readonly replicas: () => Iterable<Replica<SimBatch>>
  /** Returns the partition's current log on this node, in order, including batches that are not yet durable. */
  readonly log: (topicId: string, partition: number) => ReadonlyArray<LoggedBatch>
  /** Returns the part of the log that is durable and survives any crash. */
  readonly durableLog: (
    topicId: string,
    partition: number
  ) => {
    readonly batches: ReadonlyArray<LoggedBatch>
    readonly position: { readonly epoch: number; readonly offset: number }
  }
  readonly pendingWaiters: number
}

export interface LoggedBatch {
  readonly baseOffset: number
  readonly endOffset: number
  readonly epoch: number
  readonly batch: SimBatch
}
