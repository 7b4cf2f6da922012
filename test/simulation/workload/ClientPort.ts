/**
 * The requests that a virtual client can send to a simulated node, which are its only view of the cluster.
 *
 * `ask` sends a request on a connection. It is handled at most once and gets at most one response, later or never: a
 * lost request, a lost response and a dead node look alike. Requests from one client to one node may be reordered.
 * Nothing is retried below this port. Responses use Kafka's error names, and `NONE` is success.
 *
 * The clients generate every id (topics, commands, producers, records), so that the nodes need no randomness for them.
 */
import type { Command } from "../../../packages/core/src/metadata/Command.ts"
import type { CommandResult, MetadataImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import type { ErrorCode } from "../../../packages/core/src/model/ErrorCode.ts"
import type { AdminRequest } from "../../../packages/core/src/peer/PeerMessage.ts"
import type { Configuration } from "../../../packages/core/src/raft/Entry.ts"
import type { SimBatch } from "../World.ts"

export type { AdminRequest }
export type ErrorName = keyof typeof ErrorCode

/**
 * Accepted only by the leader. `acks` 0 gets no response, 1 waits until the batch is durable on the leader, and -1
 * until it is below the high watermark.
 */
export interface ProduceRequest {
  readonly _tag: "Produce"
  readonly topicId: string
  readonly partition: number
  readonly acks: 0 | 1 | -1
  /** `producerId` -1: not idempotent. */
  readonly batch: SimBatch
}

/**
 * Served only by the leader, immediately and below its high watermark. Returns about `bytesMax` of whole batches, the
 * first of which contains `offset`, and at least one if `offset` is below the high watermark. An empty response means
 * that `offset` is at or beyond the high watermark.
 */
export interface FetchRequest {
  readonly _tag: "Fetch"
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  readonly bytesMax: number
}

/** A linearizable read of one topic by name, at any node. It uses ReadIndex, or the lease if enabled. */
export interface ReadTopicRequest {
  readonly _tag: "ReadTopic"
  readonly name: string
}

/** Accepted by any node, which forwards it to the controller. Retries carry the same `command.commandId`. */
export interface ProposeRequest {
  readonly _tag: "Propose"
  readonly command: Command
}

/** Accepted by any node, which forwards it to the controller or the Raft leader. It may be rejected there. */
export interface OperatorRequest {
  readonly _tag: "Operator"
  readonly order: AdminRequest
}

/** Returns the node's own current view immediately. It may be stale. */
export interface WhereRequest {
  readonly _tag: "Where"
}

export type ClientRequest =
  ProduceRequest | FetchRequest | ReadTopicRequest | ProposeRequest | OperatorRequest | WhereRequest

export type ClientResponse =
  | {
      readonly _tag: "Produce"
      readonly error: ErrorName
      /** -1 after an error. For a duplicate, the offset of the original. */
      readonly baseOffset: number
      /** The responding leader's epoch, or -1 after an error. */
      readonly epoch: number
    }
  | {
      readonly _tag: "Fetch"
      readonly error: ErrorName
      readonly batches: ReadonlyArray<{ readonly baseOffset: number; readonly batch: SimBatch }>
      readonly highWatermark: number
    }
  /** `minInSync`: the topic's own `min.insync.replicas` as it is set, null when it is not. `topicId` null: no such topic. */
  | {
      readonly _tag: "ReadTopic"
      readonly error: ErrorName
      readonly topicId: string | null
      readonly minInSync: string | null
    }
  /**
   * With `NONE`, the command (or an earlier one with its id) was applied, and this is its result, which may be
   * `Rejected`. After an error the outcome is unknown: it may have been applied, or may still be.
   */
  | { readonly _tag: "Propose"; readonly error: ErrorName; readonly result: CommandResult | undefined }
  /** `NONE` means that the operation has started, not that it has finished. */
  | { readonly _tag: "Operator"; readonly error: ErrorName }
  | {
      readonly _tag: "Where"
      readonly image: MetadataImage
      readonly configuration: Configuration
      readonly raftLeader: number | undefined
    }

export interface ClientPort {
  /** Ids of all nodes, up or down, in order. */
  readonly nodes: ReadonlyArray<number>
  /** Sends a request. There is one connection per `client` and node. */
  readonly ask: (
    client: number,
    node: number,
    request: ClientRequest,
    onResponse: (response: ClientResponse) => void
  ) => void
}
