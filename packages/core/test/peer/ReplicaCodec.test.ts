import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { PeerLanes } from "../../src/peer/PeerMessage.ts"
import { decodeReplicaMessages, encodeReplicaMessage, encodeSenderAndReceiver } from "../../src/peer/ReplicaCodec.ts"
import { ProtocolError } from "../../src/protocol/ProtocolError.ts"
import { Writer } from "../../src/protocol/Writer.ts"

type Message = PeerLanes["replica"]

const int = fc.integer({ min: -1, max: 2 ** 31 - 1 })
const offset = fc.integer({ min: -1, max: Number.MAX_SAFE_INTEGER })
const flag = fc.boolean()
const point = fc.record({ epoch: int, offset })
const id = fc.record({ node: int, directoryId: fc.string({ maxLength: 30 }) })
const topicId = fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => Buffer.from(bytes).toString("base64url"))
const bytes = fc.uint8Array({ maxLength: 300 })
const envelope = { topicId, partition: int, from: id, to: id, epoch: int }

const message: fc.Arbitrary<Message> = fc.oneof(
  fc
    .record({
      _tag: fc.constant("Frame" as const),
      ...envelope,
      session: int,
      previous: point,
      end: point,
      markers: fc.array(fc.record({ epoch: int, offset, unclean: flag }), { maxLength: 4 }),
      batches: fc.array(fc.record({ epoch: int, baseOffset: offset, endOffset: offset, data: bytes }), {
        maxLength: 5
      }),
      logStartOffset: offset,
      logStartEpoch: int,
      highWatermark: offset,
      heldByAll: offset,
      uncleanEpoch: int,
      startState: fc.option(bytes, { nil: undefined }),
      bulk: flag
    })
    .map((frame) => (frame.bulk || frame.epoch % 2 === 0 ? frame : { ...frame, acknowledged: true as const })),
  fc.record({
    _tag: fc.constant("Acknowledgement" as const),
    ...envelope,
    session: int,
    verified: point,
    highWatermark: offset,
    logStartOffset: offset
  }),
  fc.record({ _tag: fc.constant("Mismatch" as const), ...envelope, session: int, previous: point, hint: point }),
  fc.record({ _tag: fc.constant("Refusal" as const), ...envelope, promised: int }),
  fc.record({ _tag: fc.constant("NotYet" as const), ...envelope, session: int })
)

const encode = (values: ReadonlyArray<Message>): Uint8Array => {
  const out = new Writer()
  encodeSenderAndReceiver(out, values[0]!)
  for (const value of values) encodeReplicaMessage(out, value)
  return out.finishBytes()
}

const decode = (bytes: Uint8Array, start: number, end: number): Array<Message> => {
  const came: Array<Message> = []
  decodeReplicaMessages(bytes, start, end, (message) => came.push(message))
  return came
}

/** Messages from one node to one other node. */
const flight = fc
  .tuple(fc.array(message, { minLength: 1, maxLength: 4 }), id, id)
  .map(([messages, from, to]) => messages.map((one) => ({ ...one, from, to })))

describe("messages between replicas", () => {
  it("round-trip at any buffer position", () => {
    fc.assert(
      fc.property(flight, fc.nat(20), (values, shift) => {
        const encoded = encode(values)
        const memory = new Uint8Array(shift + encoded.length + 5).fill(0xee)
        memory.set(encoded, shift)
        const came = decode(memory, shift, shift + encoded.length)
        expect(encode(came)).toEqual(encoded)
        expect(came.length).toBe(values.length)
        for (const [i, decoded] of came.entries()) {
          const value = values[i]!
          expect(decoded._tag).toBe(value._tag)
          if (decoded._tag === "Frame" && value._tag === "Frame") {
            expect(decoded.batches.map(({ data }) => [...data])).toEqual(value.batches.map(({ data }) => [...data]))
            expect(decoded.markers).toEqual(value.markers)
          } else expect(decoded).toEqual(value)
        }
      })
    )
  })

  it("are rejected if truncated anywhere", () => {
    fc.assert(
      fc.property(message, fc.double({ min: 0, max: 0.999, noNaN: true }), (value, share) => {
        const encoded = encode([value])
        const ends = new Writer()
        encodeSenderAndReceiver(ends, value)
        const end = Math.floor(encoded.length * share)
        // A header that is complete but has no messages decodes to nothing.
        if (end === ends.length) return
        expect(() => decode(encoded, 0, end)).toThrow(ProtocolError)
      })
    )
  })

  it("do not copy large batches", () => {
    const data = new Uint8Array(100_000)
    const out = new Writer()
    encodeReplicaMessage(out, {
      _tag: "Frame",
      topicId: "AAAAAAAAAAAAAAAAAAAAAQ",
      partition: 0,
      from: { node: 1, directoryId: "a" },
      to: { node: 2, directoryId: "b" },
      epoch: 1,
      session: 1,
      previous: { epoch: 1, offset: 0 },
      end: { epoch: 1, offset: 1 },
      markers: [],
      batches: [{ epoch: 1, baseOffset: 0, endOffset: 1, data }],
      logStartOffset: 0,
      logStartEpoch: 1,
      highWatermark: 0,
      heldByAll: 0,
      uncleanEpoch: -1,
      startState: undefined,
      bulk: false
    })
    expect(out.finish()).toContain(data)
  })
})
