import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { viewOf } from "@chronik-effect/server/admin/handlers/RecordHandlers.ts"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { recordAsJson, recordOfJson } from "../../src/records/RecordJson.ts"

const parse = (line: string) => recordOfJson(Buffer.from(line), (reason) => new Error(reason))
const stored = (record: RecordInput) => readAllRecords(buildBatch([record]), 0, decompress, 0)![0]!
const print = (record: RecordInput): string => recordAsJson("t", 0, stored(record))
const headersOf = (...pairs: Array<readonly [string, string | Uint8Array]>) =>
  pairs.map(([key, value]) => ({ key, value: Buffer.from(value) }))

describe("a record in JSON", () => {
  it("reads back to the same bytes", async () => {
    const text = fc.constantFrom("", "a", "b", "1", "0", "__proto__", "\ufeffa", "\ufffd", "ä\n")
    const bytes = fc.oneof({ weight: 4, arbitrary: text.map((one) => Buffer.from(one)) }, fc.uint8Array())
    const header = fc.record({ key: fc.constant(""), keyBytes: bytes, value: fc.option(bytes) })
    const fields = { key: fc.option(bytes), value: fc.option(bytes), headers: fc.array(header, { maxLength: 4 }) }
    const isExact = (record: RecordInput) => {
      expect(buildBatch([parse(print(record))])).toEqual(buildBatch([record]))
    }
    await fc.assert(fc.property(fc.record({ ...fields, timestamp: fc.nat() }), isExact), { seed: 1, numRuns: 500 })
  })

  it("has its headers in an object unless that loses their order or bytes", () => {
    const printed = (...pairs: Parameters<typeof headersOf>) =>
      JSON.parse(print({ headers: headersOf(...pairs) })).headers
    expect(printed(["b", "1"], ["b", "2"], ["a", "3"])).toEqual({ b: ["1", "2"], a: ["3"] })
    expect(printed(["b", "1"], ["1", "x"])).toEqual([
      { key: "b", value: "1" },
      { key: "1", value: "x" }
    ])
    expect(printed(["id", Uint8Array.of(0, 0xc8)])).toEqual([{ key: "id", valueBase64: "AMg=" }])
  })

  it("keeps repeated headers in their order", () => {
    const { headers } = parse('{"headers":{"b":"1","2":"x","b":["3"],"__proto__":"4"}}')
    expect(headers!.map(({ key, value }) => `${key}=${value}`)).toEqual(["b=1", "2=x", "b=3", "__proto__=4"])
  })

  it("keeps the digits of numbers and the order of members", () => {
    const { key, value } = parse(
      '{"value": {"id": 1234567890123456789, "2": [10.10, 1e400, {"key": "\\u00e4 ,\\"}"}]}, "key": 9007199254740993}'
    )
    expect(String(key)).toBe("9007199254740993")
    expect(String(value)).toBe('{"id":1234567890123456789,"2":[10.10,1e400,{"key":"ä ,\\"}"}]}')
  })

  it.each([
    ['{"valueBase64":"not base64!!"}', "not valid base64"],
    ['{"keyBase64":"QQ==QQ=="}', "not valid base64"],
    ['{"valueBase64":"two words"}', "not valid base64"],
    ['{"valueBase64":"QUJDR"}', "not valid base64"],
    ['{"valueBase64":5}', "not valid base64"],
    ['{"headers":[{"key":"a","valueBase64":"?"}]}', "not valid base64"],
    ['{"headers":[{"value":"a"}]}', "must be strings"],
    ['{"headers":{"a":1}}', "must be strings"],
    ['{"value":"\\ud800"}', "unpaired surrogate"],
    ['{"value":"a","value":"b"}', 'two values for "value"'],
    ['{"value":"a","valueBase64":"Yg=="}', "differ"],
    ['{"valueJson":{"id":1}}', "needs --schema"],
    ['{"partition":-1}', "0 or more"]
  ])("rejects %s", (line, reason) => expect(() => parse(line)).toThrow(reason))
})

it("the admin API returns the exact bytes of a binary header", () => {
  const record = stored({ headers: headersOf(["id", Uint8Array.of(0, 0xc8)], ["text", "ä"]) })
  expect(viewOf("t", { ...record, partition: 0 }, 100).headers).toEqual([
    { name: "id", value: "\u0000\ufffd", valueBase64: "AMg=" },
    { name: "text", value: "ä" }
  ])
})
