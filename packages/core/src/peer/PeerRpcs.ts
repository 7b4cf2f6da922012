/**
 * The RPC contract between nodes.
 *
 * `Raft` and `Control` run over `effect/rpc`. `Replicate` is declared here but uses its own connection with a custom
 * encoding (`ReplicaCodec`), because `effect/rpc` copies the bytes three times in each direction. No call returns a
 * result. Responses are separate messages (`PeerMessage`), so a lost connection has the same effect on all calls.
 *
 * A one-way call has no duration and therefore no span of its own. It only carries the span of its sender.
 */

import { Rpc, RpcGroup } from "effect/rpc"
import { ControlMessageSchema, RaftMessage } from "./PeerSchemas.ts"
import { ReplicaMessageSchema } from "./ReplicaSchemas.ts"

/**
 * The version of the calls and their payloads. Nodes with different versions reject each other with an error that names
 * both versions.
 */
export const PEER_PROTOCOL_VERSION = 2

/** Counts the compatible additions to the protocol. A node sends a peer only what the peer's revision knows. */
export const PEER_REVISION = 1

export class PeerRpcs extends RpcGroup.make(
  Rpc.make("Raft", { payload: { message: RaftMessage } }),
  Rpc.make("Control", { payload: { message: ControlMessageSchema } }),
  Rpc.make("Replicate", { payload: { message: ReplicaMessageSchema } })
).annotateRpcs(Rpc.TracingEnabled, "none") {}
