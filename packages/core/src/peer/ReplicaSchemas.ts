/**
 * The schema of the `Replicate` call. `ReplicaCodec` is its serialization: a property test checks that every value of
 * the schema survives the codec, and that the codec decodes nothing else.
 */
import * as Schema from "effect/Schema"
import { Uint8Array as Bytes, Boolean as Flag, Int, Array as List, Struct, TaggedStruct } from "effect/Schema"
import type { PeerLanes } from "./PeerMessage.ts"
import type { Same } from "./PeerSchemas.ts"

const Int32 = Int.check(Schema.isBetween({ minimum: -(2 ** 31), maximum: 2 ** 31 - 1 }))
/** 16 bytes in base64url. */
const Uuid = Schema.String.check(Schema.isPattern(/^[A-Za-z0-9_-]{21}[AQgw]$/))
const ReplicaId = Struct({ node: Int32, directoryId: Schema.String })
const Position = Struct({ epoch: Int32, offset: Int })
const Batches = List(Struct({ epoch: Int32, baseOffset: Int, endOffset: Int, data: Bytes }))

const partitionEpoch = { topicId: Uuid, partition: Int32, epoch: Int32 }
const envelope = { from: ReplicaId, to: ReplicaId, ...partitionEpoch }
const numbered = { from: ReplicaId, to: ReplicaId, incarnation: Int, first: Int }

const ProposalEntry = TaggedStruct("ProposalEntry", {
  ...partitionEpoch,
  session: Int32,
  baseOffset: Int,
  endOffset: Int,
  batches: Batches,
  highWatermark: Int,
  heldByAll: Int
})

const AppendRequest = TaggedStruct("Frame", {
  ...envelope,
  session: Int32,
  previous: Position,
  end: Position,
  markers: List(Struct({ ...Position.fields, unclean: Flag })),
  batches: Batches,
  logStartOffset: Int,
  logStartEpoch: Int32,
  highWatermark: Int,
  heldByAll: Int,
  uncleanEpoch: Int32,
  startState: Schema.UndefinedOr(Bytes),
  bulk: Flag,
  acknowledged: Schema.optionalKey(Schema.Literal(true))
}).check(Schema.makeFilter(({ bulk, acknowledged }) => !(bulk && acknowledged) || "a probe cannot be a bulk transfer"))

export const ReplicaMessageSchema = Schema.Union([
  TaggedStruct("Proposal", { ...numbered, entries: List(ProposalEntry) }),
  TaggedStruct("ProposalAcknowledgement", { ...numbered, end: Int }),
  AppendRequest,
  TaggedStruct("Acknowledgement", {
    ...envelope,
    session: Int32,
    verified: Position,
    highWatermark: Int,
    logStartOffset: Int
  }),
  TaggedStruct("Mismatch", { ...envelope, session: Int32, previous: Position, hint: Position }),
  TaggedStruct("Refusal", { ...envelope, promised: Int32 }),
  TaggedStruct("NotYet", { ...envelope, session: Int32 })
])

void (true satisfies Same<PeerLanes["replica"], typeof ReplicaMessageSchema.Type>)
