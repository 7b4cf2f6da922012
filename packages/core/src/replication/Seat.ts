/** The context that a replica gives its leader or follower role: its identity, its log and its outputs. */
import type { ReplicaOptions } from "./Assignment.ts"
import type { Acknowledgement, Frame, Mismatch, NotYet, Refusal, ReplicaId } from "./Frame.ts"
import type { Discard, ReplicaEvent, SaveState } from "./Output.ts"
import type { ReplicaLog } from "./ReplicaLog.ts"

type Answer = Acknowledgement | Mismatch | Refusal | NotYet
type WithoutEnvelope<M> = M extends unknown ? Omit<M, "topicId" | "partition" | "from" | "to"> : never

/** A response without its addressing fields. */
export type AnswerBody = WithoutEnvelope<Answer>

export interface Seat<D> {
  readonly topicId: string
  readonly partition: number
  readonly self: ReplicaId
  readonly options: ReplicaOptions
  readonly log: ReplicaLog<D>
  readonly event: (event: ReplicaEvent) => void
  readonly save: (discard: Discard, frame: Frame<D>) => SaveState
  readonly answer: (to: ReplicaId, body: AnswerBody) => void
}

export const sameReplica = (a: ReplicaId, b: ReplicaId): boolean => a.node === b.node && a.directoryId === b.directoryId
