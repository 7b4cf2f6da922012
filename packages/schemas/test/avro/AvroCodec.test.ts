/** The JSON form of records, bad input, and agreement with avsc. */
import avsc from "avsc"
import { describe, expect, it } from "vitest"
import { makeAvroCodec } from "../../src/avro/AvroCodec.ts"
import { avroFormat } from "../../src/avro/AvroFormat.ts"
import { InvalidData, InvalidSchema } from "../../src/model/SchemaFormat.ts"
import { randomPayload } from "./RandomPayloads.ts"
import { type Node, Random, SchemaGenerator } from "./RandomSchemas.ts"
import { array, decimal, enumOf, field, fixed, map, record, source, times } from "./Schemas.ts"

const SEED = Number(process.env.SEED ?? 1)
const codec = (schema: Node, ...references: ReadonlyArray<Node>) => makeAvroCodec(source(schema, ...references))
const bytes = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"))
const fails = (run: () => unknown, message: string) => {
  expect(run).toThrow(expect.objectContaining({ name: "InvalidData", message: expect.stringContaining(message) }))
}

const id = field("id", "int")
const events = [record("a.Created", id), record("a.Deleted", id), record("a.Paid", id, field("total", "int"))]
const list = record("List", field("next", ["null", "List"]))

it.each([
  ["long", "fe ff ff ff ff ff ff ff ff 01", "9223372036854775807"],
  ["long", "ff ff ff ff ff ff ff ff ff 01", "-9223372036854775808"],
  ["float", "cd cc cc 3d", "0.1"],
  ["float", "00 00 80 ff", '"-Infinity"'],
  ["double", "00 00 00 00 00 00 00 80", "-0.0"],
  ["bytes", "06 00 80 ff", '"\\u0000\u0080ÿ"'],
  [{ type: "int", logicalType: "date" }, "02", "1"],
  [decimal(4, 2), "04 ff 6a", "-1.50"],
  [decimal(4, 4), "04 00 80", "0.0128"],
  [decimal(20, 1), "12 01 00 00 00 00 00 00 00 01", "1844674407370955161.7"],
  [decimal(6, 0, fixed("F", 3)), "ff ff fe", "-2"],
  [decimal(2, 3), "02 41", '"A"'],
  [record("R", field("__proto__", map("int"))), "02 02 61 02 00", '{"__proto__":{"a":1}}'],
  [["null", "string"], "02 02 61", '"a"'],
  [["int", "long"], "02 02", '{"long":1}'],
  [["int", "long"], "02 80 80 80 80 10", "2147483648"],
  [["string", enumOf("E", "A")], "00 02 41", '{"string":"A"}'],
  [["string", enumOf("E", "A")], "00 02 42", '"B"'],
  [["string", "float"], "02 00 00 c0 7f", '{"float":"NaN"}'],
  [["null", map("null")], "02 02 08 6e 75 6c 6c 00", '{"map":{"null":null}}'],
  [list, "02 00", '{"next":{"next":null}}'],
  [events, "02 02", '{"a.Deleted":{"id":1}}']
])("%j: %s is %s", (schema, hex, json) => {
  expect(codec(schema).decode(bytes(hex))).toBe(json)
  expect(codec(schema).encode(json)).toEqual(bytes(hex))
})

describe("encode", () => {
  it.each([
    [["null", "string"], '{"string":"a"}', '"a"'],
    [["double", "long"], "9007199254740993", '{"long":9007199254740993}'],
    [["float", "double"], "0.1", '{"double":0.1}'],
    [events, '{"total":2,"id":1}', '{"a.Paid":{"id":1,"total":2}}'],
    [decimal(4, 2), '"1.5"', "1.50"],
    [decimal(4, 2), "125e-2", "1.25"],
    ["long", "1.0e3", "1000"]
  ])("%j accepts %s", (schema, json, decoded) => {
    expect(codec(schema).decode(codec(schema).encode(json))).toBe(decoded)
  })

  it("fills in defaults, which follow Avro's rules", () => {
    const { encode, decode } = codec(
      record(
        "R",
        field("long", "long", { default: "#9007199254740993" }),
        field("price", decimal(4, 2), { default: "1" }),
        field("second", ["null", "string"], { default: "x" }),
        field("inner", record("Inner", field("f", "int", { default: 7 })), { default: { unknown: 1 } })
      )
    )
    expect(decode(encode("{}"))).toBe('{"long":9007199254740993,"price":0.49,"second":"x","inner":{"f":7}}')
  })

  const order = record("shop.Order", field("items", array(["null", record("Item", id)])))
  it.each([
    [order, '{"items":[null,{"id":"1"}]}', 'Order.items[1].id: expected an int (a 32-bit integer), but found "1"'],
    [order, '{"items":[{}]}', "Order.items[0].id: the field is missing and has no default"],
    [order, '{"items":[],"idd":1}', "Order.idd: shop.Order has no such field. Its fields are: items"],
    [order, '{"items":[1]}', "Order.items[0]: expected a value of one of the types null, shop.Item"],
    [order, '{"items":', "line 1, column 10"],
    [map("int"), '{"a b":2147483648}', 'value["a b"]: expected an int'],
    ["long", "9223372036854775808", "expected a long"],
    ["long", "1.5", "expected a long"],
    ["float", "1e39", "expected a float"],
    ["string", '"\\ud800"', "unpaired surrogates"],
    ["bytes", '"€"', "one character from"],
    [fixed("F", 2), '"a"', "a string of 2 bytes"],
    [enumOf("E", "A", "B"), '"C"', "one of the symbols A, B"],
    [decimal(4, 2), "1.234", "2 digits before the point and 2 after it"],
    [decimal(4, 2), "1e999999999", "2 digits before the point"],
    [events, '{"id":1}', 'fits each of the types a.Created, a.Deleted. Name its type, as in {"a.Created": {...}}'],
    [record("R", field("f", "string", { default: null })), "{}", "R.f: the schema's default is invalid"],
    [record("R", field("f", "R", { default: {} })), "{}", "more than 200 levels"],
    [decimal(4, 2, fixed("F", 2_000_000_000)), "1", "more than 67108864 bytes"]
  ])("%j rejects %s", (schema, json, message) => fails(() => codec(schema).encode(json), message))
})

describe("decode", () => {
  it("reads several blocks, and blocks that state their size", () => {
    expect(codec(array("int")).decode(bytes("03 04 02 04 02 06 00"))).toBe("[1,2,3]")
  })

  it.each([
    [record("R", id), "", "Cannot decode R.id: the payload ends too early"],
    ["int", "02 02", "continues after the end"],
    ["int", "80 80 80 80 10", "more than 32 bits"],
    ["long", "ff ff ff ff ff ff ff ff ff 02", "more than 64 bits"],
    ["boolean", "02", "neither 0 nor 1"],
    ["string", "fe ff ff ff ff 7f", "does not fit the payload"],
    ["string", "01", "a length of -1"],
    ["string", "02 ff", "not valid UTF-8"],
    [enumOf("E", "A"), "02", "has no symbol 1"],
    [["null"], "01", "has no branch -1"],
    [decimal(2, 0), "02 64", "exceeds its precision of 2"],
    [array("null"), "fe ff ff ff ff ff ff ff 7f 00", "more than 10160 values"],
    [array(record("Empty")), "fe ff ff ff 0f 00", "more than 10096 values"],
    [array(enumOf("E", "S".repeat(1_000))), `80 80 04 ${"00".repeat(32_769)}`, "more than 16777216 characters"],
    [array("null"), `fe ff ff ff 0f ${"00".repeat(100_000)}`, "more than 1000000 values"],
    [record("R", field("f", "R")), "", "more than 200 levels"],
    [list, "02".repeat(100_000), "more than 200 levels"]
  ])("rejects bad input %#", (schema, hex, message) => fails(() => codec(schema).decode(bytes(hex)), message))
})

it("rejects types and defaults that expand exponentially", () => {
  const twice = (i: number) => ["a", "b"].map((name) => field(name, `R${i - 1}`, { default: {} }))
  const { decode, encode } = codec(
    "R99",
    times(100, (i) => record(`R${i}`, ...(i === 0 ? [] : twice(i))))
  )
  fails(() => decode(bytes("")), "more than 10000 values")
  fails(() => encode("{}"), "more than 2000000 values")
})

it("encodes the deepest record that it decodes, with a wrapper on every level", () => {
  const { decode, encode } = codec(record("R", field("f", ["R", record("S", field("g", ["int", "long"]))])))
  const payload = bytes(`${"00".repeat(198)} 02 00 00`)
  expect(encode(decode(payload))).toEqual(payload)
})

describe("on generated records", () => {
  const samples = (count: number, longBitsMax: number, namespace = "", edit = (text: string) => text) => {
    const random = new Random(SEED)
    const found = []
    while (found.length < count) {
      const schema = { text: edit(source(new SchemaGenerator(random).root(namespace)).text), references: [] }
      try {
        const parsed = avroFormat.parse(schema)
        const payload = randomPayload(parsed.root, random, longBitsMax)
        if (payload !== undefined)
          found.push({ text: avroFormat.print(parsed, false), payload, ...makeAvroCodec(schema) })
      } catch (error) {
        if (!(error instanceof InvalidSchema)) throw error
      }
    }
    return found
  }

  it("encode reverses decode", () => {
    for (const { text, payload, encode, decode } of samples(1_000, 64)) {
      const json = decode(payload)
      expect(() => JSON.parse(json), json).not.toThrow()
      expect(encode(json), `${text}\n${json}`).toEqual(payload)
    }
  })

  it("a damaged payload is either decoded to JSON that can be encoded, or rejected", () => {
    const random = new Random(SEED)
    let rejected = 0
    for (const { payload, encode, decode } of samples(500, 64)) {
      payload[random.below(payload.length)] = random.below(256)
      let json: string
      try {
        json = decode(payload)
      } catch (error) {
        expect(error).toBeInstanceOf(InvalidData)
        rejected++
        continue
      }
      expect(decode(encode(json))).toBe(json)
    }
    expect(rejected).toBeGreaterThan(50)
  })

  it("avsc reads the same values", () => {
    // avsc has no decimals, 64-bit integers or null namespace, and it rejects these names and invalid defaults.
    const plain = (text: string) =>
      text
        .replace(/"decimal"|__proto__|Größe|constructor|"default"(?=:)/g, (found) =>
          found.replace(/\p{L}+/u, (word) => `x${word.length}`)
        )
        .replaceAll('"namespace":""', '"namespace":"top"')
    function asJson(this: Node, key: string, value: unknown) {
      if (Buffer.isBuffer(this[key])) return this[key].toString("latin1")
      if (Object.is(value, -0)) return "#-0"
      return typeof value === "number" && !Number.isFinite(value) ? String(value) : value
    }
    for (const { text, payload, encode, decode } of samples(300, 52, "top", plain)) {
      const value = avsc.Type.forSchema(JSON.parse(text), { wrapUnions: true }).fromBuffer(Buffer.from(payload))
      const json = JSON.stringify(value, asJson).replaceAll('"#-0"', "-0")
      // The payloads themselves can differ, because avsc moves the numeric keys of a map to the front.
      expect(JSON.parse(decode(encode(json))), `${text}\n${json}`).toEqual(JSON.parse(decode(payload)))
    }
  })
})
