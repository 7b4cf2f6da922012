import { expect, test } from "vitest"
import { utf8Bytes, utf8Text } from "../../src/base/Bytes.ts"
import { readAllRecords } from "../../src/record/Records.ts"
import { type Content, DeadLetterBatch } from "../../src/share/DeadLetterBatch.ts"

const RANGE = { firstOffset: 7, lastOffset: 9, deliveryCount: 3, cause: "rejected" } as const
const batchOf = (bytesMax: number) => new DeadLetterBatch({ group: "g", topic: "jobs", partition: 2 }, bytesMax, 1)
const text = (bytes: Uint8Array | null) => bytes && utf8Text(bytes)

const letterOf = (original: Content | string | undefined, bytesMax = 1_000) => {
  const batch = batchOf(bytesMax)
  expect(batch.add(8, RANGE, original)).toBe(true)
  const { key, value, headers } = readAllRecords(batch.builder.finish({}), 0, (_, bytes) => bytes, 1e6)![0]!
  return { key: text(key), value: text(value), headers: headers.map((one) => `${one.key}=${text(one.value)}`) }
}

const OWN = [
  "topic=jobs",
  "partition=2",
  "offset=8",
  "group=g",
  "delivery.count=3",
  "message=Offset rejected by client."
].map((header) => `__dlq.errors.${header}`)

test("a dead letter without a copy names the original, however low the size limit is", () => {
  expect(letterOf(undefined, 1)).toEqual({ key: null, value: null, headers: OWN })
  expect(letterOf("it is gone").headers.at(-1)).toBe(`${OWN.at(-1)} It was not copied: it is gone.`)
})

test("a copy keeps the key, value and headers, except forged ones", () => {
  const headers = [
    { key: "trace", value: null },
    { key: "__dlq.errors.topic", value: utf8Bytes("forged") }
  ]
  expect(letterOf({ key: utf8Bytes("k"), value: utf8Bytes("v"), headers })).toEqual({
    key: "k",
    value: "v",
    headers: ["trace=null", ...OWN]
  })
})

test.each<[string, Partial<Content>]>([
  ["key", { key: new Uint8Array(700) }],
  ["value", { value: new Uint8Array(700) }],
  ["header name", { headers: [{ key: "é".repeat(350), value: null }] }],
  ["header value", { headers: [{ key: "", value: new Uint8Array(700) }] }]
])("a record waits for the next batch if its %s leaves too little room", (_, content) => {
  const batch = batchOf(1_000)
  const originals = [undefined, { key: null, value: null, headers: [], ...content }, undefined]
  expect(originals.map((original) => batch.add(8, RANGE, original))).toEqual([true, false, true])
})

test.each([
  [50_000, 4],
  [1_000_000, 25]
])("with a topic limit of %i bytes, a batch takes %i records of 10 kB", (bytesMax, count) => {
  const batch = batchOf(bytesMax)
  const original = { key: null, value: new Uint8Array(10_000), headers: [] }
  const added = Array.from({ length: 30 }, (_, offset) => batch.add(offset, RANGE, original))
  expect([added.indexOf(false), batch.builder.count]).toEqual([count, count])
})
