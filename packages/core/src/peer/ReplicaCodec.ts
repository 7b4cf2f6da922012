/**
 * The wire encoding of replication messages between two nodes: the sender and the receiver, followed by any number of
 * messages for any number of partitions. Each message is a header in Kafka's primitive types, followed by batches in
 * their log format.
 *
 * Small batches are copied, which is cheaper than adding a buffer to the vectored write. Larger batches are passed as
 * slices. The decoder returns views of the received bytes.
 *
 * The decoder throws only `ProtocolError`, whatever the input.
 */

import { unreachable } from "../base/Assert.ts"
import { ProtocolError } from "../protocol/codec/ProtocolError.ts"
import { Reader } from "../protocol/codec/Reader.ts"
import type { Writer } from "../protocol/codec/Writer.ts"
import type { AppendRequest, Batch, EpochStartRecord, ReplicaId } from "../replication/AppendRequest.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"
import type { ProposalEntry, ReplicationMessage } from "../replication/Proposal.ts"

const TAGS = [
  "Frame",
  "Acknowledgement",
  "Mismatch",
  "Refusal",
  "NotYet",
  "Proposal",
  "ProposalAcknowledgement"
] as const

/** The value of the `bulk` byte that encodes `AppendRequest.acknowledged`. */
const ACKNOWLEDGED = 2
/** The position of the `AppendRequest.bulk` byte, relative to the session field. */
const BULK_AT = 60

const BATCH_HEADER_BYTES = 24
const ENTRY_HEADER_BYTES = 64
const EPOCH_START_BYTES = 13
const COPIED_BYTES_MAX = 2 * 1024

const writeId = (out: Writer, id: ReplicaId): void => {
  out.int32(id.node)
  out.string(id.directoryId)
}

const readId = (input: Reader): ReplicaId => ({ node: input.int32(), directoryId: input.string() })

const writePosition = (out: Writer, position: OffsetAndEpoch): void => {
  out.int32(position.epoch)
  out.int64(position.offset)
}

/** `Reader.int64` returns a bigint beyond 2^53. */
const readOffset = (input: Reader): number => {
  const offset = input.int64()
  if (typeof offset !== "number") throw new ProtocolError("an offset is out of range")
  return offset
}

const readPosition = (input: Reader): OffsetAndEpoch => ({ epoch: input.int32(), offset: readOffset(input) })

/** Writes the sender and receiver of all following messages. Call this before the first message. */
export const encodeSenderAndReceiver = (
  out: Writer,
  { from, to }: Pick<ReplicationMessage<Uint8Array>, "from" | "to">
): void => {
  writeId(out, from)
  writeId(out, to)
}

/**
 * Appends a message. `out.finish()` returns the buffers of all messages, with large batches as slices of the caller's
 * memory.
 */
export const encodeReplicaMessage = (out: Writer, message: ReplicationMessage<Uint8Array>): void => {
  out.int8(TAGS.indexOf(message._tag))
  if (message._tag === "Proposal" || message._tag === "ProposalAcknowledgement") {
    out.int64(message.incarnation)
    out.int64(message.first)
    return message._tag === "Proposal" ? writeEntries(out, message.entries) : out.int64(message.end)
  }
  out.uuid(message.topicId)
  out.int32(message.partition)
  out.int32(message.epoch)
  switch (message._tag) {
    case "Frame":
      return writeAppendRequest(out, message)
    case "Acknowledgement":
      out.int32(message.session)
      writePosition(out, message.verified)
      out.int64(message.highWatermark)
      return out.int64(message.logStartOffset)
    case "Mismatch":
      out.int32(message.session)
      writePosition(out, message.previous)
      return writePosition(out, message.hint)
    case "Refusal":
      return out.int32(message.promised)
    case "NotYet":
      return out.int32(message.session)
    default:
      return unreachable(message)
  }
}

const writeAppendRequest = (out: Writer, request: AppendRequest<Uint8Array>): void => {
  out.int32(request.session)
  writePosition(out, request.previous)
  writePosition(out, request.end)
  out.int64(request.logStartOffset)
  out.int32(request.logStartEpoch)
  out.int64(request.highWatermark)
  out.int64(request.heldByAll)
  out.int32(request.uncleanEpoch)
  out.int8(request.acknowledged ? ACKNOWLEDGED : Number(request.bulk))
  out.nullableByteString(request.startState ?? null)
  out.arrayLength(request.markers.length)
  for (const epochStart of request.markers) {
    writePosition(out, epochStart)
    out.bool(epochStart.unclean)
  }
  writeBatches(out, request.batches)
}

const writeEntries = (out: Writer, entries: ReadonlyArray<ProposalEntry<Uint8Array>>): void => {
  out.arrayLength(entries.length)
  for (const entry of entries) {
    out.uuid(entry.topicId)
    out.int32(entry.partition)
    out.int32(entry.epoch)
    out.int32(entry.session)
    out.int64(entry.baseOffset)
    out.int64(entry.endOffset)
    out.int64(entry.highWatermark)
    out.int64(entry.heldByAll)
    writeBatches(out, entry.batches)
  }
}

const writeBatches = (out: Writer, batches: ReadonlyArray<Batch<Uint8Array>>): void => {
  out.arrayLength(batches.length)
  for (const { epoch, baseOffset, endOffset, data } of batches) {
    out.int32(epoch)
    out.int64(baseOffset)
    out.int64(endOffset)
    out.int32(data.length)
  }
  // The batches follow all headers, so that the receiver gets them contiguously, as they will be in its log.
  for (const { data } of batches) {
    if (data.length <= COPIED_BYTES_MAX) out.copy(data)
    else out.slice(data)
  }
}

/** Returns whether the encoded message is a full copy, with no reference to the caller's memory. */
export const isCopied = (message: ReplicationMessage<Uint8Array>): boolean => {
  if (message._tag === "Proposal") return message.entries.every(hasSmallBatches)
  return message._tag !== "Frame" || hasSmallBatches(message)
}

const hasSmallBatches = ({ batches }: Pick<AppendRequest<Uint8Array>, "batches">): boolean => {
  for (const { data } of batches) if (data.length > COPIED_BYTES_MAX) return false
  return true
}

/**
 * Decodes the messages in `bytes[start, end)`, passing each to the callback before reading the next. Their batches are
 * views of `bytes`.
 */
export const decodeReplicaMessages = (
  bytes: Uint8Array,
  start: number,
  end: number,
  onMessage: (message: ReplicationMessage<Uint8Array>) => void
): void => {
  const input = new Reader(bytes, start, end)
  const from = readId(input)
  const to = readId(input)
  while (input.remaining > 0) onMessage(readMessage(input, from, to))
}

/** Copies batches, for a caller that keeps them after the decode callback returns. */
export const ownedBatches = (batches: ReadonlyArray<Batch<Uint8Array>>): ReadonlyArray<Batch<Uint8Array>> =>
  batches.map((batch) => ({ ...batch, data: new Uint8Array(batch.data) }))

export const ownedAppendRequest = (request: AppendRequest<Uint8Array>): AppendRequest<Uint8Array> => ({
  ...request,
  batches: ownedBatches(request.batches)
})

/**
 * Reads one message. Each is built as a single object literal, because merging partial objects costs more than reading
 * the fields.
 */
const readMessage = (input: Reader, from: ReplicaId, to: ReplicaId): ReplicationMessage<Uint8Array> => {
  const tag = TAGS[input.int8()]
  if (tag === "Proposal" || tag === "ProposalAcknowledgement") {
    const incarnation = readOffset(input)
    const first = readOffset(input)
    return tag === "Proposal"
      ? { _tag: tag, from, to, incarnation, first, entries: readEntries(input) }
      : { _tag: tag, from, to, incarnation, first, end: readOffset(input) }
  }
  const topicId = input.uuid()
  const partition = input.int32()
  const epoch = input.int32()
  switch (tag) {
    case "Frame":
      return readAppendRequest(input, topicId, partition, from, to, epoch)
    case "Acknowledgement":
      return {
        _tag: tag,
        topicId,
        partition,
        from,
        to,
        epoch,
        session: input.int32(),
        verified: readPosition(input),
        highWatermark: readOffset(input),
        logStartOffset: readOffset(input)
      }
    case "Mismatch": {
      const session = input.int32()
      const previous = readPosition(input)
      return { _tag: tag, topicId, partition, from, to, epoch, session, previous, hint: readPosition(input) }
    }
    case "Refusal":
      return { _tag: tag, topicId, partition, from, to, epoch, promised: input.int32() }
    case "NotYet":
      return { _tag: tag, topicId, partition, from, to, epoch, session: input.int32() }
    default:
      throw new ProtocolError("unknown replica message type")
  }
}

const readAppendRequest = (
  input: Reader,
  topicId: string,
  partition: number,
  from: ReplicaId,
  to: ReplicaId,
  epoch: number
): AppendRequest<Uint8Array> => {
  const kind = input.bytes[input.pos + BULK_AT]
  const request: AppendRequest<Uint8Array> = {
    _tag: "Frame",
    topicId,
    partition,
    from,
    to,
    epoch,
    session: input.int32(),
    previous: readPosition(input),
    end: readPosition(input),
    logStartOffset: readOffset(input),
    logStartEpoch: input.int32(),
    highWatermark: readOffset(input),
    heldByAll: readOffset(input),
    uncleanEpoch: input.int32(),
    bulk: input.bool() && kind !== ACKNOWLEDGED,
    startState: input.nullableByteString()?.slice(),
    markers: readEpochStarts(input),
    batches: readBatches(input)
  }
  return kind === ACKNOWLEDGED ? { ...request, acknowledged: true } : request
}

const readEpochStarts = (input: Reader): ReadonlyArray<EpochStartRecord> => {
  const markers: Array<EpochStartRecord> = []
  for (let left = input.arrayLength(EPOCH_START_BYTES); left > 0; left--) {
    markers.push({ epoch: input.int32(), offset: readOffset(input), unclean: input.bool() })
  }
  return markers
}

const readEntries = (input: Reader): ReadonlyArray<ProposalEntry<Uint8Array>> => {
  const entries: Array<ProposalEntry<Uint8Array>> = []
  for (let left = input.arrayLength(ENTRY_HEADER_BYTES); left > 0; left--) {
    entries.push({
      _tag: "ProposalEntry",
      topicId: input.uuid(),
      partition: input.int32(),
      epoch: input.int32(),
      session: input.int32(),
      baseOffset: readOffset(input),
      endOffset: readOffset(input),
      highWatermark: readOffset(input),
      heldByAll: readOffset(input),
      batches: readBatches(input)
    })
  }
  return entries
}

const readBatches = (input: Reader): ReadonlyArray<Batch<Uint8Array>> => {
  const batches = new Array<Batch<Uint8Array>>(input.arrayLength(BATCH_HEADER_BYTES))
  const start = input.pos + batches.length * BATCH_HEADER_BYTES
  let at = start
  for (let i = 0; i < batches.length; i++) {
    const epoch = input.int32()
    const baseOffset = readOffset(input)
    const endOffset = readOffset(input)
    const length = input.int32()
    if (length < 0) throw new ProtocolError("a batch has a negative length")
    batches[i] = { epoch, baseOffset, endOffset, data: input.bytes.subarray(at, at + length) }
    at += length
  }
  // This throws if the batches reach beyond the message.
  input.advance(at - start)
  return batches
}
