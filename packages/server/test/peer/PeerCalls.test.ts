import { Effect, Queue, Tracer } from "effect"
import { Packr } from "msgpackr/pack"
import { expect, it } from "vitest"
import { makeCalls, serveCalls } from "../../src/peer/PeerCalls.ts"

const MESSAGE = { _tag: "Serving", id: 7, epoch: 3 } as const
/** `MESSAGE` as a release without trace contexts sends it: an array (0x92) of the tag and the payload. */
const RELEASED = "92a7436f6e74726f6cc4191820a08ec1bc12110a7bff609381ae8dce1b0eb1dee5d66c06"
const IDS = { traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331" }
const hex = (value: string | Uint8Array) => Buffer.from(value).toString("hex")
/** The same two elements in an array of three (0x93). Older releases read only the first two. */
const traced = (sampled: boolean) =>
  `93${RELEASED.slice(2)}93d920${hex(IDS.traceId)}b0${hex(IDS.spanId)}${sampled ? "c3" : "c2"}`

const sent = (parent: Tracer.AnySpan | undefined) =>
  Effect.gen(function* () {
    const frames = yield* Queue.unbounded<string>()
    const calls = yield* makeCalls((bytes) => Queue.offerUnsafe(frames, hex(bytes)))
    calls.control(MESSAGE, parent)
    return yield* Queue.take(frames)
  }).pipe(Effect.withSpan("the request that opened the connection"), Effect.scoped, Effect.runPromise)

const received = (bytes: Uint8Array) =>
  Effect.gen(function* () {
    const calls = yield* Queue.unbounded<unknown>()
    const take = yield* serveCalls({
      raft: (_, message) => Queue.offerUnsafe(calls, message),
      control: (_, message, parent) => Queue.offerUnsafe(calls, { message, parent }),
      replica: (_, message) => Queue.offerUnsafe(calls, message),
      rejected: (_, reason) => Queue.offerUnsafe(calls, reason)
    })
    take(2, "calls", bytes, 0, bytes.length)
    return yield* Queue.take(calls)
  }).pipe(Effect.scoped, Effect.runPromise)

it("sends and accepts the released bytes for a call without a span", async () => {
  expect(await sent(undefined)).toBe(RELEASED)
  expect(await received(Buffer.from(RELEASED, "hex"))).toEqual({ message: MESSAGE, parent: undefined })
})

it.each([true, false])("carries the sender's span, with sampled = %s", async (sampled) => {
  const parent = Tracer.externalSpan({ ...IDS, sampled })
  expect(await sent(parent)).toBe(traced(sampled))
  expect(await received(Buffer.from(traced(sampled), "hex"))).toEqual({ message: MESSAGE, parent })
})

it.each([[7], [[]], [["short", IDS.spanId, true]], [[IDS.traceId, 7, true]]])(
  "delivers a call with the invalid trace context %j, without a span",
  async (context) => {
    const packr = new Packr({ useRecords: false })
    const bytes = packr.pack([...packr.unpack(Buffer.from(RELEASED, "hex")), context])
    expect(await received(bytes)).toEqual({ message: MESSAGE, parent: undefined })
  }
)
