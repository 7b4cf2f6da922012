/** The context that a replica gives its leader or follower role: its identity, its log and its outputs. */

import type { Acknowledgement, AppendRequest, Mismatch, NotYet, Rejection, ReplicaId } from "./AppendRequest.ts"
import type { ReplicaOptions } from "./Assignment.ts"
import type { Discard, ReplicaEvent, SaveState } from "./Output.ts"
import type { PeerChannel } from "./PeerChannel.ts"
import type { ReplicaLog } from "./ReplicaLog.ts"

type Response = Acknowledgement | Mismatch | Rejection | NotYet
type WithoutEnvelope<M> = M extends unknown ? Omit<M, "topicId" | "partition" | "from" | "to"> : never

/** A response without its addressing fields. */
export type ResponseBody = WithoutEnvelope<Response>

export interface ReplicaContext<D> {
  readonly topicId: string
  readonly partition: number
  readonly self: ReplicaId
  readonly options: ReplicaOptions
  readonly log: ReplicaLog<D>
  readonly event: (event: ReplicaEvent) => void
  readonly save: (discard: Discard, frame: AppendRequest<D>) => SaveState
  readonly senderTo: (peer: number) => PeerChannel<D> | undefined
  readonly respond: (to: ReplicaId, body: ResponseBody) => void
}
