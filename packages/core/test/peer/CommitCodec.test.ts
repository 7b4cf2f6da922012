import { Arbitrary, Effect, Schema } from "effect"
import * as fc from "fast-check"
import { expect, it } from "vitest"
import {
  type CommitMessage,
  decodeCommitMessage,
  encodeCommitMessage,
  isCommitMessage,
  startsCommitMessage
} from "../../src/peer/CommitCodec.ts"
import { ControlMessageSchema, RaftMessage } from "../../src/peer/PeerSchemas.ts"
import { ProtocolError } from "../../src/protocol/codec/ProtocolError.ts"
import { Writer } from "../../src/protocol/codec/Writer.ts"

const STARTED = { _tag: "TopicStarted", topicId: "MgB-hQkjQrGclOI0hgegNQ" } as const

/** The samples come from the schema, so a field that is added to a message and not to the codec fails the round trip. */
const samples: ReadonlyArray<CommitMessage> = [
  ...Effect.runSync(Arbitrary.sampleEffect(Arbitrary.schema(RaftMessage), { count: 1_000, seed: 1 })).filter(
    // UTF-8 cannot represent a lone surrogate.
    ({ from, to }) => from.directoryId.isWellFormed() && to.directoryId.isWellFormed()
  ),
  STARTED
].flatMap((message) => (isCommitMessage(message) ? [message] : []))

const encode = (message: CommitMessage): Uint8Array => {
  const out = new Writer()
  encodeCommitMessage(out, message)
  return out.finishBytes().slice()
}

it("returns every message that it covers unchanged, in bytes of its own", () => {
  expect(new Set(samples.map(({ _tag }) => _tag))).toEqual(new Set(["Append", "AppendResponse", "TopicStarted"]))
  for (const message of samples) {
    const bytes = Buffer.from([0xff, ...encode(message), 0xff])
    expect(startsCommitMessage(bytes[1]!)).toBe(true)
    const decoded = decodeCommitMessage(bytes, 1, bytes.length - 1)
    bytes.fill(0xff)
    expect(decoded).toEqual(message)
  }
})

it("rejects damaged bytes, unless the schema accepts the result", () => {
  const validate = Schema.decodeUnknownSync(Schema.Union([RaftMessage, ControlMessageSchema]))
  const damaged = fc.property(fc.constantFrom(...samples), fc.nat(), fc.nat(255), (message, at, byte) => {
    const bytes = encode(message)
    bytes[1 + (at % (bytes.length - 1))] = byte
    try {
      validate(decodeCommitMessage(bytes, 0, bytes.length))
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
    }
  })
  fc.assert(damaged, { numRuns: 1_000 })
  const longer = Uint8Array.of(...encode(STARTED), 0)
  expect(() => decodeCommitMessage(longer, 0, longer.length)).toThrow("ends before its frame")
})

it("keeps its bytes, because nodes of different releases exchange them", () => {
  const ends = { from: { node: 1, directoryId: "a" }, to: { node: 2, directoryId: "b" }, term: 3, round: 4 }
  const entries = [{ term: 3, index: 6, kind: 1, payload: Uint8Array.of(9) }] as const
  const int64 = (...values: ReadonlyArray<number>) => values.map((value) => String(value).padStart(16, "0")).join("")
  const head = `0000000100016100000002000162${int64(3, 4)}`
  const messages: ReadonlyArray<CommitMessage> = [
    { _tag: "Append", ...ends, previousIndex: 5, previousTerm: 2, commit: 1, entries },
    { _tag: "AppendResponse", ...ends, matchIndex: 6, mismatch: null },
    { _tag: "TopicStarted", topicId: "t" }
  ]
  expect(messages.map((message) => Buffer.from(encode(message)).toString("hex"))).toEqual([
    `00${head}${int64(5, 2, 1)}00000001${int64(3, 6)}010000000109`,
    `01${head}${int64(6)}`,
    "02000174"
  ])
})
