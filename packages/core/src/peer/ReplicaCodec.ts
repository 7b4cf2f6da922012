/**
 * What the replicas of one node say to those of another, as bytes: who speaks to whom, and then one message after another, of as
 * many partitions as there are. A message is a header in Kafka's primitive types and the batches as they lie in the log.
 *
 * Small batches are copied, which costs less than a part of its own in the write that follows; larger ones are handed out as slices.
 * The decoder hands out views of what was received.
 *
 * Decoding is total: damaged input throws a `ProtocolError` and nothing else.
 */
import { unreachable } from "../base/Assert.ts"
import { ProtocolError } from "../protocol/ProtocolError.ts"
import { Reader } from "../protocol/Reader.ts"
import type { Writer } from "../protocol/Writer.ts"
import type { Batch, Frame, Marker, ReplicaId, ReplicaMessage } from "../replication/Frame.ts"
import type { Point } from "../replication/Point.ts"

const TAGS = ["Frame", "Acknowledgement", "Mismatch", "Refusal", "NotYet"] as const

/** In the byte of `Frame.bulk`. Older nodes read it as true, which changes nothing for a frame without markers and batches. */
const ACKNOWLEDGED = 2
/** Where that byte is, counted from the session. */
const BULK_AT = 60

const BATCH_HEADER_BYTES = 24
const MARKER_BYTES = 13
const COPIED_BYTES_MAX = 2 * 1024

const writeId = (out: Writer, id: ReplicaId): void => {
  out.int32(id.node)
  out.string(id.directoryId)
}

const readId = (input: Reader): ReplicaId => ({ node: input.int32(), directoryId: input.string() })

const writePoint = (out: Writer, point: Point): void => {
  out.int32(point.epoch)
  out.int64(point.offset)
}

const readPoint = (input: Reader): Point => ({ epoch: input.int32(), offset: input.int64() })

/** Before the first message: whom all that follow are from, and for. */
export const encodeReplicaEnds = (out: Writer, { from, to }: Pick<ReplicaMessage<Uint8Array>, "from" | "to">): void => {
  writeId(out, from)
  writeId(out, to)
}

/** Appends a message; `out.finish()` gives the parts of all, large batches as slices of the caller's memory. */
export const encodeReplicaMessage = (out: Writer, message: ReplicaMessage<Uint8Array>): void => {
  out.int8(TAGS.indexOf(message._tag))
  out.uuid(message.topicId)
  out.int32(message.partition)
  out.int32(message.epoch)
  switch (message._tag) {
    case "Frame":
      return writeFrame(out, message)
    case "Acknowledgement":
      out.int32(message.session)
      writePoint(out, message.verified)
      out.int64(message.highWatermark)
      return out.int64(message.logStartOffset)
    case "Mismatch":
      out.int32(message.session)
      writePoint(out, message.previous)
      return writePoint(out, message.hint)
    case "Refusal":
      return out.int32(message.promised)
    case "NotYet":
      return out.int32(message.session)
    default:
      return unreachable(message)
  }
}

const writeFrame = (out: Writer, frame: Frame<Uint8Array>): void => {
  out.int32(frame.session)
  writePoint(out, frame.previous)
  writePoint(out, frame.end)
  out.int64(frame.logStartOffset)
  out.int32(frame.logStartEpoch)
  out.int64(frame.highWatermark)
  out.int64(frame.heldByAll)
  out.int32(frame.uncleanEpoch)
  out.int8(frame.acknowledged ? ACKNOWLEDGED : Number(frame.bulk))
  out.nullableByteString(frame.startState ?? null)
  out.arrayLength(frame.markers.length)
  for (const marker of frame.markers) {
    writePoint(out, marker)
    out.bool(marker.unclean)
  }
  out.arrayLength(frame.batches.length)
  for (const { epoch, baseOffset, endOffset, data } of frame.batches) {
    out.int32(epoch)
    out.int64(baseOffset)
    out.int64(endOffset)
    out.int32(data.length)
  }
  // Behind all headers, so that the receiver finds the batches in one piece, as they will lie in its log.
  for (const { data } of frame.batches) {
    if (data.length <= COPIED_BYTES_MAX) out.copy(data)
    else out.slice(data)
  }
}

/** Whether the encoded message needs nothing of the caller's memory. */
export const isCopied = (message: ReplicaMessage<Uint8Array>): boolean => {
  if (message._tag !== "Frame") return true
  for (const { data } of message.batches) if (data.length > COPIED_BYTES_MAX) return false
  return true
}

/** Hands out the messages in `bytes[start, end)`, each before the next one is looked at; their batches are views of `bytes`. */
export const decodeReplicaMessages = (
  bytes: Uint8Array,
  start: number,
  end: number,
  take: (message: ReplicaMessage<Uint8Array>) => void
): void => {
  const input = new Reader(bytes, start, end)
  const from = readId(input)
  const to = readId(input)
  while (input.remaining > 0) take(readMessage(input, from, to))
}

/** With bytes of their own, for who keeps them beyond the call that brought them. */
export const ownedBatches = (batches: ReadonlyArray<Batch<Uint8Array>>): ReadonlyArray<Batch<Uint8Array>> =>
  batches.map((batch) => ({ ...batch, data: new Uint8Array(batch.data) }))

export const ownedFrame = (frame: Frame<Uint8Array>): Frame<Uint8Array> => ({
  ...frame,
  batches: ownedBatches(frame.batches)
})

/** Each message is made at once, with all its fields: copying parts of it into a whole costs more than reading them. */
const readMessage = (input: Reader, from: ReplicaId, to: ReplicaId): ReplicaMessage<Uint8Array> => {
  const tag = TAGS[input.int8()]
  const topicId = input.uuid()
  const partition = input.int32()
  const epoch = input.int32()
  switch (tag) {
    case "Frame":
      return readFrame(input, topicId, partition, from, to, epoch)
    case "Acknowledgement":
      return {
        _tag: tag,
        topicId,
        partition,
        from,
        to,
        epoch,
        session: input.int32(),
        verified: readPoint(input),
        highWatermark: input.int64(),
        logStartOffset: input.int64()
      }
    case "Mismatch": {
      const session = input.int32()
      const previous = readPoint(input)
      return { _tag: tag, topicId, partition, from, to, epoch, session, previous, hint: readPoint(input) }
    }
    case "Refusal":
      return { _tag: tag, topicId, partition, from, to, epoch, promised: input.int32() }
    case "NotYet":
      return { _tag: tag, topicId, partition, from, to, epoch, session: input.int32() }
    default:
      throw new ProtocolError("a replica message of an unknown kind")
  }
}

const readFrame = (
  input: Reader,
  topicId: string,
  partition: number,
  from: ReplicaId,
  to: ReplicaId,
  epoch: number
): Frame<Uint8Array> => {
  const markers: Array<Marker> = []
  const batches: Array<Batch<Uint8Array>> = []
  const kind = input.bytes[input.pos + BULK_AT]
  const frame: Frame<Uint8Array> = {
    _tag: "Frame",
    topicId,
    partition,
    from,
    to,
    epoch,
    session: input.int32(),
    previous: readPoint(input),
    end: readPoint(input),
    logStartOffset: input.int64(),
    logStartEpoch: input.int32(),
    highWatermark: input.int64(),
    heldByAll: input.int64(),
    uncleanEpoch: input.int32(),
    bulk: input.bool() && kind !== ACKNOWLEDGED,
    startState: input.nullableByteString()?.slice(),
    markers,
    batches
  }
  for (let left = input.arrayLength(MARKER_BYTES); left > 0; left--) {
    markers.push({ epoch: input.int32(), offset: input.int64(), unclean: input.bool() })
  }
  const count = input.arrayLength(BATCH_HEADER_BYTES)
  const headers = new Reader(input.bytes, input.pos, input.end)
  input.take(count * BATCH_HEADER_BYTES)
  for (let i = 0; i < count; i++) {
    const batchEpoch = headers.int32()
    const baseOffset = headers.int64()
    const endOffset = headers.int64()
    const length = headers.int32()
    if (length < 0) throw new ProtocolError("a batch of a negative length")
    const at = input.take(length)
    batches.push({ epoch: batchEpoch, baseOffset, endOffset, data: input.bytes.subarray(at, at + length) })
  }
  return kind === ACKNOWLEDGED ? { ...frame, acknowledged: true } : frame
}
