/** Every kind of value that a test may expect, and how the matchers must judge it. */
import type { ExpectStatic } from "vitest"
import type { RecordToProduce } from "../src/index.ts"

export interface Kind {
  readonly stored: RecordToProduce
  readonly same?: ReadonlyArray<unknown>
  readonly different?: ReadonlyArray<unknown>
  /** These fail both with and without `.not`. */
  readonly unclear?: ReadonlyArray<unknown>
  /** These list only some of the value's fields. */
  readonly partial?: ReadonlyArray<object>
  readonly rejected?: ReadonlyArray<readonly [expected: unknown, reason: string]>
}

const NOW = new Date(4_000_000_000_000)
const LATER = new Date(4_000_000_000_001)

class Order {
  readonly id = 7
}

class Keyed {
  get key(): string {
    return "bob"
  }
}

const values = (...all: Array<unknown>): Array<object> => all.map((value) => ({ value }))
const headers = (...all: Array<unknown>): Array<object> => all.map((one) => ({ headers: one }))

const contentKinds = (expect: ExpectStatic): Record<string, Kind> => ({
  text: {
    stored: { value: "book" },
    same: values("book", /oo/, /oo/g, Buffer.from("book"), expect.any(String), expect.not.stringContaining("pen")),
    different: values("", /pen/, null, {}, [], 0, false, NOW, expect.any(Object), expect.objectContaining({}))
  },
  bytes: {
    stored: { value: Uint8Array.of(255) },
    same: values(Buffer.of(255), Uint8Array.of(0, 255).subarray(1), Uint8Array.of(255).buffer),
    different: values(Buffer.of(254), new ArrayBuffer(1), new Uint8Array(), [255], {})
  },
  tombstone: {
    stored: { value: null },
    same: values(null),
    different: values("", "null", /.*/, {}, expect.anything(), expect.any(Object), expect.objectContaining({}))
  },
  number: { stored: { value: 5 }, same: values(5, "5", 5n, expect.any(Number)), different: values(6, 6n, true, [5]) },
  "large integer": {
    stored: { value: "9007199254740993" },
    same: values(2n ** 53n + 1n),
    different: values(2n ** 53n)
  },
  boolean: { stored: { value: false }, same: values(false, "false"), different: values(true, 0, null, "") },
  date: { stored: { value: NOW }, same: values(NOW), different: values(LATER, {}) },
  "quoted text": {
    stored: { value: '"a"' },
    different: values("a"),
    unclear: values(/^a$/, expect.stringMatching(/^a$/))
  },
  "byte order mark": { stored: { value: "\uFEFF{}" }, same: values("\uFEFF{}"), different: values("{}", {}) },
  object: {
    stored: { value: { id: 7 } },
    same: values(
      new Order(),
      { id: 7, no: undefined },
      { toJSON: () => ({ id: 7 }) },
      expect.not.objectContaining({ id: 8 })
    ),
    different: values({}, [], { id: "7" }, { id: undefined }, expect.not.objectContaining({ id: 7 }))
  },
  "nested values": {
    stored: { value: { at: NOW, ms: Number(NOW), links: [new URL("urn:a")] } },
    same: values(
      { at: NOW, ms: NOW, links: [new URL("urn:a")] },
      expect.objectContaining({ at: NOW, links: expect.arrayContaining([/^urn/]) })
    ),
    partial: values({ at: NOW }),
    different: values(expect.objectContaining({ at: LATER }), expect.not.objectContaining({ at: NOW }))
  }
})

const fieldKinds = (expect: ExpectStatic): Record<string, Kind> => ({
  headers: {
    stored: { value: "a", headers: { n: "3", via: ["a", "b"], json: "[1]" } },
    same: headers(
      {},
      { n: /3/ },
      { n: ["3"] },
      { json: [1] },
      { via: [Buffer.from("a"), /b/] },
      expect.objectContaining({ n: 3 })
    ),
    different: headers({ n: undefined }, { no: null }, { via: "c" }, { via: expect.not.stringContaining("b") }),
    unclear: headers({ via: "b" })
  },
  "other fields": {
    stored: { key: "alice", value: "a", partition: 0, timestamp: NOW },
    same: [
      {},
      { offset: "0" },
      { offset: 0n },
      { partition: "0" },
      { timestamp: NOW },
      { topic: /./, keySchema: null }
    ],
    different: [{ offset: "1" }, { timestamp: LATER }, { valueSchema: "AVRO" }, { valueSchema: 1 }, new Keyed()]
  },
  "values that no record has": {
    stored: { value: {} },
    rejected: [
      [{ value: undefined }, "Use null"],
      [{ value: () => true }, "the where option"],
      [{ key: async () => true }, "the where option"],
      [{ value: Promise.resolve({}) }, '"await" missing'],
      [{ value: new Map() }, "instance of Map"],
      [{ value: [new Set()] }, "instance of Set"],
      [{ value: new Error("a") }, "instance of Error"],
      [{ value: Number.NaN }, "not NaN"],
      [{ value: Symbol("a") }, "not Symbol(a)"],
      [{ value: new Date(Number.NaN) }, "a valid Date"],
      [{ value: { id: 7n } }, "value.id must be"],
      [{ value: expect.objectContaining({ id: Buffer.of(1) }) }, "instance of Uint8Array"],
      [{ value: expect.objectContaining(new Map()) }, "instance of Map"],
      [{ value: expect.any(Buffer) }, "can never match"],
      [{ value: { at: expect.any(Date) } }, "can never match"],
      [{ headers: new Map() }, "must be an object"],
      [{ headers: undefined }, "must be an object"],
      [{ offset: undefined }, "must be an integer"],
      [{ partition: [0] }, "must be an integer"],
      [{ topic: "ordres" }, 'not "ordres"'],
      [{ valueSchema: "orders-value" }, "a schema id"],
      [{ vaule: "a" }, 'Did you mean "value"?'],
      [expect.objectContaining({ key: "a" }), "cannot be a matcher"],
      ...["a", /a/, null, undefined, [], () => true, Promise.resolve({})].map((one) => [one, "plain object"] as const)
    ]
  }
})

export const kindsOf = (expect: ExpectStatic): Record<string, Kind> => ({
  ...contentKinds(expect),
  ...fieldKinds(expect)
})
