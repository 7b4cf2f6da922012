import { Arbitrary, Effect, Schema } from "effect"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { PeerLanes } from "../../src/peer/PeerMessage.ts"
import { decodeReplicaMessages, encodeReplicaMessage, encodeSenderAndReceiver } from "../../src/peer/ReplicaCodec.ts"
import { ReplicaMessageSchema } from "../../src/peer/ReplicaSchemas.ts"
import { ProtocolError } from "../../src/protocol/codec/ProtocolError.ts"
import { Writer } from "../../src/protocol/codec/Writer.ts"

type Message = PeerLanes["replica"]

/** Values of the schema, except those with a lone surrogate, which UTF-8 cannot represent. */
const samples = Effect.runSync(
  Arbitrary.sampleEffect(Arbitrary.schema(ReplicaMessageSchema), { count: 400, seed: 1 })
).filter(({ from, to }) => from.directoryId.isWellFormed() && to.directoryId.isWellFormed())
const message: fc.Arbitrary<Message> = fc.constantFrom(...samples)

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
  .array(message, { minLength: 1, maxLength: 4 })
  .map((messages) => messages.map((one) => ({ ...one, from: messages[0]!.from, to: messages[0]!.to })))

describe("messages between replicas", () => {
  it("are unchanged by the codec if the schema accepts them", () => {
    expect(new Set(samples.map(({ _tag }) => _tag)).size).toBe(ReplicaMessageSchema.members.length)
    for (const value of samples) {
      const encoded = Uint8Array.from(encode([value]))
      expect(decode(encoded, 0, encoded.length)).toEqual([value])
    }
  })

  it("are rejected by the codec unless the schema accepts them", async () => {
    const validate = Schema.decodeUnknownSync(ReplicaMessageSchema, { onExcessProperty: "error" })
    const changed = fc.property(message, fc.nat(), fc.nat(255), (value, at, byte) => {
      const encoded = Uint8Array.from(encode([value]))
      encoded[at % encoded.length] = byte
      try {
        decodeReplicaMessages(encoded, 0, encoded.length, validate)
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error
      }
    })
    await fc.assert(changed, { numRuns: 1_000 })
  })

  it("round-trip at any buffer position", async () => {
    await fc.assert(
      fc.property(flight, fc.nat(20), (values, shift) => {
        const encoded = encode(values)
        const memory = new Uint8Array(shift + encoded.length + 5).fill(0xee)
        memory.set(encoded, shift)
        const came = decode(memory, shift, shift + encoded.length)
        expect(came).toEqual(values)
      })
    )
  })

  it("are rejected if truncated anywhere", async () => {
    await fc.assert(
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
