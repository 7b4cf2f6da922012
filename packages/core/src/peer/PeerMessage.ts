/**
 * What the nodes of a cluster say to each other, by lane. All of it is one-way: a message may be lost when a connection breaks,
 * is never changed on its way, and within a lane arrives in the order in which it was sent. The machines ask again.
 *
 * Answers are messages of their own and name what they answer, so that the simulator and the server share the code that sends
 * and understands them (`core/node`).
 */
import type { HeartbeatAnswer, NodeHeartbeat, PromiseAnswer, PromiseRequest } from "../controller/Messages.ts"
import type { Command } from "../metadata/Command.ts"
import type { CommandResult } from "../metadata/MetadataImage.ts"
import type { ErrorCode } from "../model/ErrorCode.ts"
import type { Member } from "../raft/Entry.ts"
import type { Message } from "../raft/Message.ts"
import type { ReplicaMessage } from "../replication/Frame.ts"

/** Where a node listens for the others. */
export interface PeerAddress {
  readonly node: number
  readonly host: string
  readonly port: number
}

/** A write on its way to the controller, and the answer to it. */
export type ForwardMessage =
  | { readonly _tag: "ForwardWrite"; readonly id: number; readonly command: Command }
  | {
      readonly _tag: "ForwardAnswer"
      readonly id: number
      readonly errorCode: ErrorCode
      /** Null unless the command was applied. */
      readonly result: CommandResult | null
      /** The metadata offset behind the command; whoever asked waits until its own image has come so far. */
      readonly endOffset: number
    }

/**
 * What an operator may ask of the cluster. Begun when it is answered without an error, not finished: then the metadata says it, and
 * whoever is the controller goes on with it.
 */
export type OperatorOrder =
  | {
      readonly _tag: "Reassign"
      readonly topicId: string
      readonly partition: number
      readonly target: ReadonlyArray<number>
    }
  | { readonly _tag: "CancelReassignment"; readonly topicId: string; readonly partition: number }
  | { readonly _tag: "ElectPreferred"; readonly topicId: string; readonly partition: number }
  | { readonly _tag: "ElectUnclean"; readonly topicId: string; readonly partition: number }
  | { readonly _tag: "AddLearner"; readonly member: Member }
  | { readonly _tag: "PromoteLearner"; readonly member: Member }
  | { readonly _tag: "RemoveMember"; readonly member: Member }
  | { readonly _tag: "TransferLeadership"; readonly member: Member }

/** Between a node and the controller. */
export type ControllerMessage =
  | { readonly _tag: "Heartbeat"; readonly heartbeat: NodeHeartbeat }
  | {
      readonly _tag: "HeartbeatAnswer"
      readonly answer: HeartbeatAnswer
      /** Of the process that asked, and when it did: as it said. */
      readonly incarnation: number
      readonly askedMs?: number
      /** End offset of the metadata that the controller has applied. Like `askedMs` not said by the first release. */
      readonly metadataOffset?: number
      /** The controller acts on `NodeHeartbeat.disk`. Older releases do not. */
      readonly knowsDisks?: boolean
    }
  | { readonly _tag: "Promise"; readonly request: PromiseRequest }
  | { readonly _tag: "Promised"; readonly answers: ReadonlyArray<PromiseAnswer> }
  | {
      readonly _tag: "HandOver"
      readonly topicId: string
      readonly partition: number
      readonly epoch: number
      readonly target: number
    }
  /** Does the node lead what it should of this topic, having applied as much as is named? `epoch` comes back in the answer. */
  | {
      readonly _tag: "AskServing"
      readonly id: number
      readonly topicId: string
      readonly epoch: number
      readonly metadataOffset: number
    }
  | { readonly _tag: "Serving"; readonly id: number; readonly epoch: number }
  /** A node without a cluster or without a leader, to everybody whom it can reach; carried on to the controller. */
  | { readonly _tag: "Knock"; readonly caller: PeerAddress }
  /** The answer to it. `verdict`: of the controller, where the node is not taken in. */
  | {
      readonly _tag: "Acquainted"
      readonly peers: ReadonlyArray<PeerAddress>
      readonly verdict: "gone" | "unknown" | null
    }
  | { readonly _tag: "Order"; readonly id: number; readonly order: OperatorOrder }
  | { readonly _tag: "OrderAnswer"; readonly id: number; readonly errorCode: ErrorCode }

/** Partitions of one node that a transaction joins or ends in. */
interface OfTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  readonly topics: ReadonlyArray<{ readonly name: string; readonly partitions: ReadonlyArray<number> }>
}

/** To the coordinator: may they join, or do they take part already? From the coordinator: the transaction has ended, mark it. */
export type TransactionQuestion =
  | (OfTransaction & { readonly _tag: "Join"; readonly transactionalId: string })
  | (OfTransaction & { readonly _tag: "Verify"; readonly transactionalId: string })
  | (OfTransaction & {
      readonly _tag: "End"
      readonly committed: boolean
      readonly coordinatorEpoch: number
      /** Of the transactions protocol that the producer speaks. */
      readonly transactionVersion: number
    })

/** An answer has a code for each partition, in their order. */
export type TransactionMessage =
  | { readonly _tag: "TransactionQuestion"; readonly id: number; readonly question: TransactionQuestion }
  | { readonly _tag: "TransactionCodes"; readonly id: number; readonly errorCodes: ReadonlyArray<ErrorCode> }

export type ControlMessage = ControllerMessage | ForwardMessage | TransactionMessage

/** The lanes and what travels on each. A batch is its bytes as the log holds them. */
export interface PeerLanes {
  readonly raft: Message
  readonly control: ControlMessage
  readonly replica: ReplicaMessage<Uint8Array>
}

export type PeerLane = keyof PeerLanes
