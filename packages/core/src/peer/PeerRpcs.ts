/**
 * The RPC contract between nodes: three one-way calls, and the calls with a response (`RequestRpcs`).
 *
 * The one-way calls carry the messages of the pure state machines (`PeerMessage`). Those match responses and retry on
 * their own, so the simulator tests that logic under lost messages. A fiber that awaited a response would hide it.
 *
 * A one-way call has no duration and therefore no span of its own. It only carries the span of its sender.
 */

import { Rpc, RpcGroup } from "effect/rpc"
import { ControlMessageSchema, RaftMessage } from "./PeerSchemas.ts"
import { ReplicaMessageSchema } from "./ReplicaSchemas.ts"
import { RequestRpcs } from "./RequestRpcs.ts"

/**
 * The version of the calls and their payloads. Nodes with different versions reject each other with an error that names
 * both versions.
 */
export const PEER_PROTOCOL_VERSION = 2

/** Counts the compatible changes of the protocol. `revisionProblem` decides which revisions may be peers. */
export const PEER_REVISION = 7

/** The revision of release 0.2.0. */
export const OLDEST_PEER_REVISION = 6

export const Raft = Rpc.make("Raft", { payload: { message: RaftMessage } })
export const Control = Rpc.make("Control", { payload: { message: ControlMessageSchema } })
const Replicate = Rpc.make("Replicate", { payload: { message: ReplicaMessageSchema } })

export const MessageRpcs = RpcGroup.make(Raft, Control, Replicate).annotateRpcs(Rpc.TracingEnabled, "none")

export class PeerRpcs extends MessageRpcs.merge(RequestRpcs) {}
