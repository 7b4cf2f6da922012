/** How many requests the decoder makes. The transport plays a registry, including states that ours never reaches. */
import { REFERENCES_MAX } from "@chronik-effect/schemas/model/Limits.ts"
import { frame } from "@chronik-effect/schemas/records/Framing.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { MISSES_MAX, RETRY_MS, RecordDecoder } from "../../src/registry/RecordDecoder.ts"
import { RegistryClient } from "../../src/registry/RegistryClient.ts"
import { RegistryUnreachable } from "../../src/registry/RegistryTransport.ts"

function decoderOver(bodyAt: (url: string) => object | undefined) {
  const registry = { requests: 0, isDown: false }
  const client = new RegistryClient(({ url }) => {
    registry.requests++
    if (registry.isDown) return Effect.fail(new RegistryUnreachable({ message: "It is down." }))
    const body = bodyAt(url)
    const text = JSON.stringify(body ?? { error_code: 40403, message: "Schema not found" })
    return Effect.succeed({ status: body === undefined ? 404 : 200, body: text })
  })
  return { registry, decoder: new RecordDecoder(client) }
}

const onlyInt = (url: string) => (url === "/schemas/ids/1" ? { schema: '"int"' } : undefined)
/** The Avro int 21. */
const record = (id: number, key: Uint8Array | null = null) => ({
  key,
  value: frame(id, Uint8Array.of(42)),
  headers: []
})
const longOf = (value: bigint): Uint8Array => Buffer.from(value.toString(16).padStart(16, "0"), "hex")
const THOUSAND = Array.from({ length: 1_000 }, (_, at) => BigInt(at))

it.effect("makes no request for small integers, and few for large ones, which do not keep values from decoding", () =>
  Effect.gen(function* () {
    const { registry, decoder } = decoderOver(onlyInt)
    for (const n of THOUSAND) yield* decoder.decode({ key: longOf(n), value: null, headers: [] })
    expect(registry.requests).toBe(0)
    for (const n of THOUSAND) yield* decoder.decode({ key: longOf((n + 2n) << 24n), value: null, headers: [] })
    expect(registry.requests).toBe(MISSES_MAX)
    for (const n of THOUSAND) {
      const { key, value } = yield* decoder.decode(record(1, longOf((n + 2n) << 24n)))
      expect([key?.error?.kind, value?.json]).toEqual(["missing", "21"])
    }
    expect(registry.requests).toBe(MISSES_MAX + 1)
  })
)

it.effect("leaves a registry that is down alone for a while, and then recovers", () =>
  Effect.gen(function* () {
    const { registry, decoder } = decoderOver(onlyInt)
    registry.isDown = true
    for (const id of [1, 2, 3]) expect((yield* decoder.decode(record(id))).value?.error?.message).toBe("It is down.")
    expect(registry.requests).toBe(1)
    registry.isDown = false
    yield* TestClock.adjust(RETRY_MS)
    expect((yield* decoder.decode(record(1))).value?.json).toBe("21")
  })
)

it.effect("ends a cycle of references, and an endless chain", () =>
  Effect.gen(function* () {
    for (const [step, requests, json] of [
      [0, 2, "21"],
      [1, REFERENCES_MAX + 1, undefined]
    ] as const) {
      let n = 0
      const { registry, decoder } = decoderOver(() => {
        n += step
        const references = [{ name: `r${n}`, subject: "s", version: 1 }]
        return { subject: "s", version: 1, id: 1, schema: '"int"', references }
      })
      yield* decoder.decode(record(1))
      expect([(yield* decoder.decode(record(1))).value?.json, registry.requests]).toEqual([json, requests])
    }
  })
)

it.effect("stops a slice after a megabyte of JSON", () =>
  Effect.gen(function* () {
    const { decoder } = decoderOver(() => ({ schema: '"string"' }))
    // The length 2^19, as a zig-zag varint.
    const value = frame(1, Buffer.concat([Uint8Array.of(0x80, 0x80, 0x40), Buffer.alloc(2 ** 19, "a")]))
    const records = Array.from({ length: 5 }, () => ({ key: null, value, headers: [] }))
    expect(yield* decoder.decodeSome(records, 0)).toHaveLength(2)
    expect(yield* decoder.decodeSome(records, 4)).toHaveLength(1)
  })
)
