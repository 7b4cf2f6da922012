/**
 * The facts that simulated nodes and clients report to the checkers, at the moment they become true. A checker trusts
 * nothing else: it keeps its own model and never asks a state machine about its own state, although it may read the
 * logs on the simulated disks.
 *
 * `node` and `incarnation` identify one process run. Hashes cover contents: a batch's `hash` covers its records, not
 * its offset.
 */
import type { Entry } from "../../packages/core/src/raft/Entry.ts"
import type { OffsetAndEpoch } from "../../packages/core/src/replication/OffsetAndEpoch.ts"

interface AtNode {
  readonly node: number
  readonly incarnation: number
}

interface AtPartition extends AtNode {
  readonly topicId: string
  readonly partition: number
}

export interface ClientRecord {
  /** Unique within a run: the producer and its record number. */
  readonly id: string
  readonly offset: number
}

export type Observation =
  // processes
  | ({ readonly _tag: "Started"; readonly directoryId: string; readonly wiped: boolean } & AtNode)
  | ({ readonly _tag: "Crashed" } & AtNode)
  // raft
  | ({ readonly _tag: "RaftRole"; readonly role: string; readonly term: number; readonly lastIndex: number } & AtNode)
  | ({ readonly _tag: "RaftAppended"; readonly entries: ReadonlyArray<Entry>; readonly previousTerm: number } & AtNode)
  | ({ readonly _tag: "RaftSnapshot"; readonly index: number; readonly term: number } & AtNode)
  /** Entries are applied in order. */
  | ({ readonly _tag: "RaftApplied"; readonly entry: Entry } & AtNode)
  | ({ readonly _tag: "RaftCommit"; readonly index: number } & AtNode)
  | ({ readonly _tag: "RaftVoteDurable"; readonly term: number; readonly candidate: number | null } & AtNode)
  // partitions
  | ({ readonly _tag: "Leads"; readonly epoch: number; readonly markerOffset: number } & AtPartition)
  | ({ readonly _tag: "LeftEpoch"; readonly epoch: number } & AtPartition)
  | ({
      readonly _tag: "Appended"
      readonly epoch: number
      readonly baseOffset: number
      readonly endOffset: number
      readonly hash: number
      readonly byLeader: boolean
    } & AtPartition)
  | ({
      readonly _tag: "MarkerAppended"
      readonly epoch: number
      readonly offset: number
      readonly unclean: boolean
    } & AtPartition)
  | ({ readonly _tag: "Truncated"; readonly to: OffsetAndEpoch; readonly unclean: boolean } & AtPartition)
  | ({ readonly _tag: "Reset"; readonly to: OffsetAndEpoch } & AtPartition)
  | ({
      readonly _tag: "HighWatermark"
      readonly offset: number
      readonly role: string
      readonly epoch: number
    } & AtPartition)
  /** A majority has deleted the records below this offset. */
  | ({ readonly _tag: "LogStartHeld"; readonly offset: number } & AtPartition)
  /** The leader's epoch start record is committed. Its log starts at `logStartOffset`. */
  | ({ readonly _tag: "EpochCommitted"; readonly epoch: number; readonly logStartOffset: number } & AtPartition)
  | ({ readonly _tag: "Confirmed"; readonly epoch: number; readonly configVersion: number } & AtPartition)
  /** The controller's election command was applied. Checkers use the report of the first node that applies it. */
  | {
      readonly _tag: "Elected"
      readonly topicId: string
      readonly partition: number
      readonly epoch: number
      readonly leader: number
      readonly unclean: boolean
      readonly counted: ReadonlyArray<number>
    }
  // clients
  | {
      readonly _tag: "ProduceSent"
      readonly client: number
      readonly topicId: string
      readonly partition: number
      readonly acks: number
      readonly ids: ReadonlyArray<string>
      readonly idempotent: boolean
    }
  | {
      readonly _tag: "ProduceAcked"
      readonly client: number
      readonly topicId: string
      readonly partition: number
      readonly acks: number
      readonly records: ReadonlyArray<ClientRecord>
      readonly idempotent: boolean
      readonly node: number
      readonly epoch: number
    }
  | {
      readonly _tag: "ProduceFailed"
      readonly client: number
      readonly ids: ReadonlyArray<string>
      readonly reason: string
    }
  | {
      readonly _tag: "Fetched"
      readonly client: number
      readonly topicId: string
      readonly partition: number
      readonly node: number
      /** The requested offset. */
      readonly offset: number
      readonly records: ReadonlyArray<ClientRecord>
      readonly highWatermark: number
    }
  /** One metadata operation as its client saw it. Without a response, it may or may not have taken effect. */
  | {
      readonly _tag: "MetadataCall"
      readonly client: number
      readonly operation: number
      readonly kind: string
      readonly key: string
      readonly value: string | null
    }
  | {
      readonly _tag: "MetadataReturn"
      readonly client: number
      readonly operation: number
      readonly outcome: "ok" | "refused" | "unknown"
      readonly value: string | null
    }
  // world
  | { readonly _tag: "Fault"; readonly what: string }
  | { readonly _tag: "Healed" }
