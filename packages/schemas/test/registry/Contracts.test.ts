/** Metadata, rules, and the configs that act on them. */
import { beforeEach, describe, expect, it } from "vitest"
import { avro, MemoryRegistry } from "./MemoryRegistry.ts"

let registry: MemoryRegistry
const call = (request: string, body?: unknown) => registry.call(request, body)
const register = (subject: string, schema: string, more?: object) => registry.register(subject, schema, more)
const reason = (request: string, body?: unknown) => JSON.parse(registry.text(request, body)).message
beforeEach(() => {
  registry = new MemoryRegistry()
})

const X = avro("x")
const having = (properties: object) => ({ metadata: { properties } })
const ruled = (...domainRules: ReadonlyArray<unknown>) => ({ ruleSet: { domainRules } })
const lookUp = (more: object = {}) => call("POST /subjects/a", { schema: X, ...more }).version
const store = (more: object, version = 1) =>
  registry.append({
    key: JSON.stringify({ keytype: "SCHEMA", subject: "a", version, magic: 1 }),
    value: JSON.stringify({ subject: "a", version, id: version, ...more, schema: X, deleted: false })
  })

describe("spellings", () => {
  it.each([
    [{}, { metadata: { tags: {}, properties: {}, sensitive: [] }, ruleSet: { domainRules: [] }, references: [] }],
    [{}, { id: 0, version: 0, schemaType: "", schemaTagsToAdd: [], propagateSchemaTags: true }],
    [{ metadata: { tags: { x: ["A", "B"] } } }, { metadata: { tags: { x: ["B", "A", "B"] }, sensitive: null } }],
    [having({ n: "1" }), having({ n: 1 })],
    [
      ruled({ name: "r" }),
      ruled({ name: "r", doc: "", kind: "TRANSFORM", mode: "WRITEREAD", params: {}, disabled: false })
    ]
  ])("%j and %j have one id", (first, second) => {
    expect([register("a", X, first), register("a", X, second), register("b", X, second), lookUp(second)]).toEqual([
      1, 1, 1, 1
    ])
  })

  it("finds a contract that was stored as its client wrote it, and keeps its GUID", () => {
    const given = ruled({ name: "r", tags: [] })
    store(given)
    const { guid } = call("GET /schemas/ids/1")
    expect(lookUp(ruled({ name: "r", disabled: false }))).toBe(1)
    expect(call("POST /subjects/b/versions", { schema: X, ...given })).toMatchObject({ id: 1, guid })
  })

  it("keeps the ids of two spellings that were stored apart", () => {
    const spellings = [{ metadata: { properties: { n: "1" }, tags: {} } }, having({ n: "1" })]
    for (const [at, one] of spellings.entries()) store(one, at + 1)
    expect(spellings.flatMap((one, at) => [register("a", X, one), register(`b${at}`, X, one)])).toEqual([1, 1, 2, 2])
  })

  it("finds stored tags that are no list, and repairs them in the next version", () => {
    const malformed = { metadata: { tags: { x: "PII" } } }
    store(malformed)
    expect(register("a", X, malformed)).toBe(1)
    expect(call("POST /subjects/a/versions", { schema: avro() }).metadata).toEqual({ tags: { x: ["PII"] } })
  })

  it.each([
    [{ metadata: { tags: { x: "PII" } } }, "metadata.tags.x must be a list"],
    [having({ owner: {} }), "metadata.properties.owner must be a string"],
    [{ metadata: { sensitive: [null] } }, "metadata.sensitive[0] must be a string"],
    [ruled("r"), "domainRules[0] must be an object"],
    [ruled({ kind: "check" }), "kind must be one of TRANSFORM, CONDITION"],
    [ruled({ mode: "UPGRADE" }), "mode must be one of WRITE"],
    [ruled({ disabled: "no" }), "disabled must be true or false"],
    [{ schemaTagsToRemove: [{ tags: ["PII"] }] }, "Edit the tags in the schema"]
  ])("rejects %j", (more, expected) => {
    expect(reason("POST /subjects/a/versions", { schema: X, ...more })).toContain(expected)
    expect(registry.log).toEqual([])
  })
})

it("matches a plain request to the newest version, whatever its contract", () => {
  for (const more of [{}, having({ owner: "shop" })]) register("a", X, more)
  expect([lookUp(), register("a", X), lookUp({ metadata: {} })]).toEqual([2, 2, 1])
  register("a", X, ruled({ name: "encrypt" }))
  expect(lookUp()).toBe(3)
})

it("gives a schema the same id whatever version its request names", () => {
  for (const schema of [X, avro("x", "y?")]) register("a", schema)
  expect([0, -1, 3, 3].map((version) => register("a", X, { version }))).toEqual([1, 1, 1, 1])
  expect([call("GET /subjects/a/versions"), register("b", X, { version: -1 })]).toEqual([[1, 2, 3], 1])
})

it("fills in confluent:version if it is 0, -1 or inherited, and registers no request twice", () => {
  const numbered = (n: string) => having({ "confluent:version": n })
  register("a", X)
  expect(["0", "-1", "7", "7"].map((n) => register("a", X, numbered(n)))).toEqual([2, 2, 3, 3])
  expect(["1", "2", "3"].map((n) => lookUp(numbered(n)))).toEqual([1, 2, undefined])
  expect(call("POST /subjects/a/versions", { schema: avro() })).toMatchObject(numbered("4"))
  expect(register("a", avro())).toBe(4)
})

it("rejects the parameters for inline tags only if the schema has some", () => {
  register("plain", X)
  register("a", JSON.stringify({ ...JSON.parse(X), "confluent:tags": ["PII"] }))
  expect(call("GET /schemas/ids/1?findTags=*").schema).toBe(X)
  expect(reason("GET /schemas/ids/2?findTags=*")).toContain('"findTags" is not supported')
  expect(reason("POST /subjects/a/versions", { schema: avro(), propagateSchemaTags: true })).toContain("copy the tags")
})

describe("configs", () => {
  it("merges defaults below a request and overrides above it, even for a known schema", () => {
    const own = { ...having({ b: "own", c: "own" }), ...ruled({ name: "r", type: "OWN" }, { name: "s" }) }
    register("a", X, own)
    call("PUT /config", {
      defaultMetadata: { properties: { a: "low", b: "low" } },
      overrideMetadata: { properties: { c: "high" } }
    })
    call("PUT /config/a", { overrideRuleSet: ruled({ name: "r", type: "CEL" }).ruleSet })
    expect([register("a", X, own), register("a", X, own), register("a", X)]).toEqual([2, 2, 2])
    expect(call("GET /schemas?ruleType=CEL")).toMatchObject([
      { ...having({ a: "low", b: "own", c: "high" }), ...ruled({ name: "s" }, { type: "CEL" }) }
    ])
    expect(reason("PUT /config", { defaultRuleSet: ruled({ name: "r" }, { name: "r" }).ruleSet })).toContain(
      "a name of its own"
    )
  })

  it.each([
    ["AVRO", X],
    ["JSON", '{"properties":{"x":{}}}'],
    ["PROTOBUF", 'syntax = "proto3"; message A { int32 x = 1; }']
  ])("validateFields protects reserved names in %s", (schemaType, schema) => {
    const reserving = (names: string) =>
      reason("POST /subjects/a/versions", { schemaType, schema, ...having({ "confluent:reserved": names }) })
    call("PUT /config", { validateFields: true })
    expect(reserving("y, x")).toContain("x (FIELD_CONFLICTS_WITH_RESERVED_FIELD)")
    expect(reserving("y")).toBeUndefined()
    expect(reserving("z")).toContain("y (RESERVED_FIELD_REMOVED)")
  })

  it("validateFields=false accepts Protobuf with an unknown type, but no syntax error", () => {
    const body = { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message A { Unknown x = 1; }' }
    expect(reason("POST /subjects/a/versions", body)).toMatch(/^Invalid schema of type PROTOBUF.*Cannot resolve/)
    call("PUT /config/a", { validateFields: false })
    expect(call("POST /subjects/a/versions", body)).toMatchObject(body)
    expect(reason("POST /subjects/a/versions", { ...body, schema: "message A {" })).toMatch(/^Invalid schema/)
  })

  const BAD_DEFAULT = avro("x?").replace("0", "null")

  it.each([
    ["default", BAD_DEFAULT],
    ["namespace", avro("x").replace('"name"', '"namespace":"a-b","name"')]
  ])("a new Avro schema needs a valid %s, unless validateNewSchemas is false", (part, schema) => {
    for (const request of ["POST /subjects/a/versions", "POST /compatibility/subjects/a/versions?verbose=true"]) {
      expect(registry.text(request, { schema })).toMatch(new RegExp(`Invalid schema.*${part}.*validateNewSchemas`))
    }
    call("PUT /config/a", { validateNewSchemas: false })
    expect(register("a", schema)).toBe(1)
  })

  it("an invalid default can be imported, and its schema keeps working", () => {
    const schema = BAD_DEFAULT
    call("PUT /mode", { mode: "IMPORT" })
    expect(register("a", schema, { id: 7 })).toBe(7)
    call("PUT /mode", { mode: "READWRITE" })
    registry = registry.compacted()
    expect(register("a", schema)).toBe(7)
    expect(call("POST /subjects/a", { schema }).id).toBe(7)
    expect(call("POST /compatibility/subjects/a/versions", { schema })).toMatchObject({ is_compatible: true })
    expect(call("POST /subjects/a/versions", having({ owner: "me" })).version).toBe(2)
    expect(register("a", avro("x?"))).toBe(9)
  })
})
