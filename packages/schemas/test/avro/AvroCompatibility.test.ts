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
  ["a second branch with the same name fits", [record("a.R", id), record("b.R")], record("a.R")],
  ["a logical type changes", decimal(4, 2), decimal(9, 0)],
  ["a recursive type is promoted", list("long"), list("int")]
])("is compatible if %s", (_, reader, writer) => {
  expect(compare(reader, writer)).toEqual([])
})

it.each([
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.id", order(id), order()],
  ["READER_FIELD_MISSING_DEFAULT_VALUE Order.e", order(field("e", { ...enumOf("E", "A"), default: "A" })), order()],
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

it("does not keep a result that relied on a pair which failed later", () => {
  // The pair of the Inner records looks compatible while the first pair of R records is still being compared.
  // Java keeps that result and calls the schemas compatible, although it cannot read the second field.
  const inner = record("Inner", field("back", "a.R"))
  const reader = [record("a.R", field("inner", inner), id), record("b.R")]
  const writer = record("a.R", field("inner", inner))
  const outer = (first: Node) => record("Outer", field("first", first), field("second", "a.Inner"))
  expect(reasons(outer(reader), outer(writer))).toEqual(["READER_FIELD_MISSING_DEFAULT_VALUE Outer.second.back.id"])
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
    const union = (length: number, size: number) => times(length, (i) => fixed(`n${i}.Value`, size))
    expect(() => compare(union(300, 1), union(300, 2))).toThrow(
      expect.objectContaining({
        constructor: InvalidSchema,
        message: expect.stringContaining("too complex to compare")
      })
    )
    expect(() => compare(union(300, 1), union(300, 2))).toThrow(/in 1\d{4} steps/)
    expect(() => compare(union(5_000, 1), union(5_000, 2))).toThrow("in 200000 steps")
  })
})
