/** A client finds an Avro or JSON schema, however its library has printed it. */
import { expect, it } from "vitest"
import { field, record, source } from "../avro/Schemas.ts"
import { MemoryRegistry } from "./MemoryRegistry.ts"

const withField = (type: unknown, more: object = {}): string => source(record("R", field("f", type, more))).text

it("finds and prints an Avro schema with its references inlined", () => {
  const registry = new MemoryRegistry()
  const address = (type: string) => record("Address", field("zip", type))
  registry.register("address", source(address("int")).text)
  const references = [{ name: "Address", subject: "address", version: 1 }]
  const id = registry.register("s", withField("Address"), { references })
  const schema = withField(address("int"))
  expect(registry.call("POST /subjects/s", { schema })).toMatchObject({ id, references })
  expect(registry.register("s", schema)).toBe(id)
  expect(registry.call(`GET /schemas/ids/${id}?format=resolved`).schema).toBe(schema)
  expect(registry.call("POST /subjects/s", { schema: withField(address("long")) })).toBe(40403)
})

it.each([
  ["always", "AVRO", withField({ type: "int", a: 1, b: 2 }), withField({ b: 2, a: 1, type: "int" })],
  ["always", "AVRO", withField("int", { aliases: ["a", "b"] }), withField("int", { aliases: ["b", "a"] })],
  ["always", "AVRO", withField("int"), withField({ type: "int" }, { doc: null, aliases: [], order: "ascending" })],
  ["normalized", "AVRO", withField("double", { default: "#1.0" }), withField("double", { default: 1 })],
  ["normalized", "AVRO", withField("float", { default: 0.1 }), withField("float", { default: Math.fround(0.1) })],
  ["normalized", "AVRO", withField(record("S")), withField({ ...record("S"), doc: "" })],
  ["never", "AVRO", withField("long", { default: "#9007199254740993" }), withField("long", { default: 2 ** 53 })],
  ["never", "AVRO", withField("int"), withField("int", { doc: "d" })],
  ["always", "JSON", '{"minimum":1e-07}', '{"minimum":1E-7}'],
  ["always", "JSON", '{"default":-Infinity}', '{"default":"-Infinity"}'],
  ["normalized", "JSON", '{"minimum":1,"maximum":2}', '{"maximum":2,"minimum":1}'],
  ["never", "JSON", '{"minimum":1}', '{"minimum":10}']
])("%s equal in %s: %s and %s", (when, schemaType, stored, schema) => {
  const registry = new MemoryRegistry()
  expect(registry.register("s", stored, { schemaType })).toBe(1)
  const found = [false, true].map((normalize) =>
    registry.call(`POST /subjects/s?normalize=${normalize}`, { schemaType, schema })
  )
  expect(found.map((one) => one.id ?? one)).toEqual([when === "always" ? 1 : 40403, when === "never" ? 40403 : 1])
})

it("finds a version whose default another registry has lost, but registers the default", () => {
  const registry = new MemoryRegistry()
  registry.register("s", withField(["null", "string"]))
  const schema = withField(["null", "string"], { default: "" })
  const ids = ["", "/versions", ""].map(
    (path) => registry.call(`POST /subjects/s${path}?normalize=true`, { schema }).id
  )
  expect(ids).toEqual([1, 2, 2])
})

it("finds a moved JSON Schema that is invalid here, and says how to replace it", () => {
  const registry = new MemoryRegistry()
  const register = (schema: string) => registry.text("POST /subjects/s/versions", { schemaType: "JSON", schema })
  registry.call("PUT /mode", { mode: "IMPORT" })
  registry.register("s", '{"oneOf":[]}', { schemaType: "JSON", id: 7 })
  registry.call("PUT /mode", { mode: "READWRITE" })
  expect(registry.call("POST /subjects/s", { schemaType: "JSON", schema: '{ "oneOf": [] }' }).id).toBe(7)
  expect(register('{ "oneOf": [] }')).toContain('"id":7')
  expect(register('{ "anyOf": [] }')).toContain("expected a non-empty array")
  expect(register("{}")).toContain("compatibility level to NONE")
})
