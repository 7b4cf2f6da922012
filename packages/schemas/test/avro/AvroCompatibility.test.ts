/** The compatibility rules. `test/schemas/avro.test.ts` compares the verdicts with Java's on generated pairs. */
import { describe, expect, it } from "vitest"
import { avroFormat } from "../../src/avro/AvroFormat.ts"
import { PRIMITIVES } from "../../src/avro/AvroType.ts"
import { InvalidSchema } from "../../src/model/SchemaFormat.ts"
import type { Node } from "./RandomSchemas.ts"
import { array, decimal, enumOf, field, fixed, map, record, source, times } from "./Schemas.ts"

const compare = (reader: Node, writer: Node) =>
  avroFormat.compare(avroFormat.parse(source(reader)), avroFormat.parse(source(writer)), false)
const reasons = (reader: Node, writer: Node) => compare(reader, writer).map(({ rule, path }) => `${rule} ${path}`)

const order = (...fields: ReadonlyArray<Node>) => record("shop.Order", ...fields)
const list = (value: string) => record("List", field("next", ["null", "List"]), field("value", value))
const id = field("id", "int")
const time = (logicalType: string) => ({ type: "long", logicalType })
const badDefault = field("note", "string", { default: null })
const key = field("key", "int", { aliases: ["id"] })

it("allows exactly the promotions of the specification", () => {
  const promotions = PRIMITIVES.flatMap((writer) =>
    PRIMITIVES.filter((reader) => reader !== writer && compare(reader, writer).length === 0).map(
      (reader) => `${writer}>${reader}`
    )
  )
  expect(promotions.join(" ")).toBe(
    "int>long int>float int>double long>float long>double float>double bytes>string string>bytes"
  )
})

it.each([
  ["a field with a default is added", order(id, field("f", "int", { default: 0 })), order(id)],
  ["a field is removed", order(), order(id)],
  ["a field is renamed with an alias", order(field("key", "long", { aliases: ["id"] })), order(id)],
  ["a field has its own name as an alias", order(field("id", "int", { aliases: ["id"] })), order(id)],
  ["the namespace changes", record("other.Order"), order()],
  ["a type is renamed with an alias", { ...record("shop.Sale"), aliases: ["Order"] }, order()],
  ["a symbol is added", enumOf("E", "B", "A"), enumOf("E", "A")],
  ["the enum has a default", { ...enumOf("E", "A"), default: "A" }, enumOf("E", "A", "B")],
  ["a type becomes a union", ["null", "long"], "int"],
  ["one type reads all branches", "double", ["int", "float"]],
  ["one of two moved records fits", [record("a.R"), record("b.R", id)], record("c.R")],
  ["only the namespace in a union changes", ["null", enumOf("b.E", "A")], ["null", enumOf("a.E", "A")]],
  [
    "one of two uses of a record is renamed",
    order(field("a", { ...record("B"), aliases: ["A"] }), field("b", ["null", record("A")])),
    order(field("a", record("A")), field("b", ["null", "A"]))
  ],
  ["a decimal gets more digits", decimal(9, 2), decimal(4, 2)],
  ["a timestamp becomes local", time("local-timestamp-millis"), time("timestamp-millis")],
  ["a logical type is added", time("timestamp-millis"), "long"],
  ["a bad default is not used", order(badDefault), order(badDefault, id)],
  ["a bad default is in an unchanged union", [order(badDefault), record("B")], [order(badDefault), record("B")]],
  ["a schema with a bad default only gets a doc", { ...order(key, badDefault), doc: "d" }, order(key, badDefault)],
  ["a default fits the second branch", order(field("f", ["string", "null"], { default: null })), order()],
  ["a default is not finite", order(field("f", "double", { default: "NaN" })), order()],
  ["a recursive type is promoted", list("long"), list("int")]
])("is compatible if %s", (_, reader, writer) => {
  expect(compare(reader, writer)).toEqual([])
})

it.each([
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.id", order(id), order()],
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.e", order(field("e", { ...enumOf("E", "A"), default: "A" })), order()],
  ["READER_FIELD_MISSING_DEFAULT_VALUE R.id", [record("a.R", id), record("b.R")], record("a.R")],
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.id", order(key, id), order(id)],
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.key", record("other.Order", key), order(id)],
  ["READER_DEFAULT_INVALID B", [order(badDefault), record("B")], record("B")],
  [
    "READER_DEFAULT_INVALID B",
    [record("A", field("f", array(order(badDefault)))), record("B")],
    record("B", field("f", array(record("C"))))
  ],
  ["WRITER_DEFAULT_INVALID Order", order(key), order(id, field("f", array("Order"), { default: [{ id: 1, f: [] }] }))],
  ["WRITER_DEFAULT_INVALID Order", order(key), order(id, badDefault)],
  ["AMBIGUOUS_TYPE_ALIAS A", { ...record("A"), aliases: ["B"] }, [record("A"), record("B")]],
  ["MISSING_UNION_BRANCH E", ["null", enumOf("b.E", "A", "B")], ["null", enumOf("a.E", "A")]],
  ["LOGICAL_TYPE_MISMATCH bytes", decimal(9, 2), decimal(9, 0)],
  ["LOGICAL_TYPE_MISMATCH long", ["null", time("timestamp-micros")], time("timestamp-millis")],
  ["TYPE_MISMATCH Order.id", order(id), order(field("id", "long"))],
  ["TYPE_MISMATCH Order.id", order(id), order(field("id", ["null", "int"]))],
  ["TYPE_MISMATCH Order.f[]{}", order(field("f", array(map("int")))), order(field("f", array(map("string"))))],
  ["TYPE_MISMATCH array", array("int"), map("int")],
  ["TYPE_MISMATCH List.value", list("int"), list("long")],
  ["NAME_MISMATCH Sale", record("shop.Sale"), order()],
  ["NAME_MISMATCH Sale", { ...record("other.Sale"), aliases: ["Order"] }, order()],
  ["FIXED_SIZE_MISMATCH Order.f", order(field("f", fixed("F", 1))), order(field("f", fixed("F", 2)))],
  ["MISSING_ENUM_SYMBOLS E", enumOf("E", "A"), enumOf("E", "A", "B")],
  ["MISSING_UNION_BRANCH Order.f", order(field("f", ["null", "int"])), order(field("f", ["null", "string"]))],
  ["MISSING_UNION_BRANCH B", [record("A")], [record("A"), record("B")]],
  ["AMBIGUOUS_FIELD_ALIAS Order.a", order(field("a", "int", { aliases: ["id"] })), order(id, field("a", "int"))],
  [
    "READER_FIELD_MISSING_DEFAULT_VALUE Order.customer.email",
    order(field("customer", ["null", record("Customer", field("email", "string"))])),
    order(field("customer", ["null", record("Customer")]))
  ]
])("reports %s", (reason, reader, writer) => {
  expect(reasons(reader, writer)).toEqual([reason])
})

it.each<[Node, Node]>([
  ["string", null],
  ["int", "0"],
  ["int", 2 ** 31],
  ["long", 1.5],
  ["boolean", "false"],
  [decimal(4, 2), 0],
  [["null", "int"], "null"],
  [enumOf("E", "A"), "B"],
  [[enumOf("E", "A"), "null"], null],
  [array("int"), null],
  [array("int"), ["1"]],
  [map("int"), []],
  [record("R", id), {}],
  ["Order", {}]
])("a new field of the type %j cannot have the default %j", (type, value) => {
  expect(compare(order(field("f", type, { default: value })), order())).toEqual([
    { rule: "READER_FIELD_MISSING_DEFAULT_VALUE", path: "Order.f", message: expect.stringContaining("does not fit") }
  ])
})

describe("large schemas", () => {
  /** Each record uses the previous one twice, so the last one stands for 2^length values. */
  const chain = (length: number, leaf: string) => {
    const type = (i: number) => (i === 0 ? leaf : `R${i - 1}`)
    const records = times(length, (i) => record(`R${i}`, field("a", type(i)), field("b", type(i))))
    return avroFormat.parse(source(`R${length - 1}`, records))
  }

  it("follows a long chain of names once, without recursion", () => {
    const [ints, longs] = [chain(10_000, "int"), chain(10_000, "long")]
    expect(avroFormat.compare(longs, ints, false)).toEqual([])
    const found = avroFormat.compare(ints, longs, false)
    expect(found.map(({ rule }) => rule)).toEqual(["TYPE_MISMATCH", "TYPE_MISMATCH"])
    expect(found[0]!.path.length).toBeLessThanOrEqual(2_000)
  })

  it("compares huge unions and enums within the limit", () => {
    const union = times(10_000, (i) => record(`n${i}.Value`, id))
    expect(compare(union, union.toReversed())).toEqual([])
    const symbols = times(100_000, (i) => `S${i}`)
    const [reason] = compare(enumOf("E"), { ...enumOf("E"), symbols })
    expect(reason!.message).toContain("S9 and 99990 more")
  })

  it("reports at most 20 reasons", () => {
    expect(compare(order(...times(100, (i) => field(`f${i}`, "int"))), order())).toHaveLength(20)
  })

  it("gives up if every branch has to be compared with every branch", () => {
    const union = (length: number, n: number) => times(length, (i) => record(`n${n}_${i}.V`, field(`f${n}`, "int")))
    expect(() => compare(union(300, 1), union(300, 2))).toThrow(
      expect.objectContaining({
        constructor: InvalidSchema,
        message: expect.stringContaining("too complex to compare")
      })
    )
    expect(() => compare(union(300, 1), union(300, 2))).toThrow(/in 2\d{4} steps/)
    expect(() => compare(union(5_000, 1), union(5_000, 2))).toThrow("in 200000 steps")
  })
})
