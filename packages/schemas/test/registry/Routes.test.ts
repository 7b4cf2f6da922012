/** The REST API, call by call. */
import { beforeEach, describe, expect, it } from "vitest"
import { avro, MemoryRegistry } from "./MemoryRegistry.ts"

let registry: MemoryRegistry
const call = (request: string, body?: unknown) => registry.call(request, body)
const register = (subject: string, schema: string, more?: object) => registry.register(subject, schema, more)
beforeEach(() => {
  registry = new MemoryRegistry()
})

describe("registering", () => {
  it("gives equal schemas one id, whatever their layout and subject", () => {
    expect(register("a", '{"type": "string"}')).toBe(1)
    expect([register("a", '"string"'), register("b", '"string"'), register("c", '"int"')]).toEqual([1, 1, 2])
    expect(registry.log).toHaveLength(3)
    expect(call("GET /schemas/ids/1/versions")).toEqual([
      { subject: "a", version: 1 },
      { subject: "b", version: 1 }
    ])
    expect(call("GET /schemas/ids/1/subjects")).toEqual(["a", "b"])
  })

  it("finds a schema by id, GUID, version and text", () => {
    register("a%2Fb", '"string"')
    // The MD5 of the stored text.
    const guid = "095d71cf-1255-6b9d-5e33-0ad575b3df5d"
    const schema = { guid, schemaType: "AVRO", schema: '"string"', deleted: false }
    const version = { subject: "a/b", version: 1, id: 1, ...schema }
    for (const which of ["1", "latest", "-1"]) expect(call(`GET /subjects/a%2Fb/versions/${which}`)).toEqual(version)
    expect(call("POST /subjects/a%2Fb?normalize=False", { schema: '{"type":"string"}' })).toEqual(version)
    expect(call("GET /schemas/ids/1")).toEqual({ subject: "a/b", version: 1, ...schema })
    expect(call(`GET /schemas/guids/${guid}`)).toEqual(schema)
    expect(registry.text("GET /schemas/ids/1/schema")).toBe('"string"')
    expect(registry.text("GET /subjects/a%2Fb/versions/1/schema")).toBe('"string"')
  })

  it("reads Protobuf text whose lines end with CR alone", () => {
    const lines = ["// Orders", 'syntax = "proto3";', "message A {} // first", "message B {}"]
    const [lf, cr] = [lines.join("\n"), lines.join("\r")]
    const texts = [lf, cr, `${cr}\n`, `// one\rcomment\n${lf}`]
    expect(texts.map((text, i) => register(`p${i}`, text, { schemaType: "PROTOBUF" }))).toEqual([1, 1, 1, 1])
  })

  it("gives Protobuf text and its descriptor the same id", () => {
    const type = { schemaType: "PROTOBUF" }
    expect(register("p", 'syntax = "proto3"; message A { map<string, int32> a = 1; }', type)).toBe(1)
    const { schema } = call("GET /schemas/ids/1?format=serialized")
    expect(schema).toMatch(/^[A-Za-z0-9+/]+=*$/)
    expect(register("q", schema, type)).toBe(1)
  })

  it("finds a schema with another order of keys only if it normalizes", () => {
    const [stored, asked] = ['{"type":"object","title":"a"}', '{"title":"a","type":"object"}']
    register("j", stored, { schemaType: "JSON" })
    expect(register("j", `\ufeff${stored}`, { schemaType: "JSON" })).toBe(1)
    const body = { schemaType: "JSON", schema: asked }
    expect(call("POST /subjects/j", body)).toBe(40403)
    expect(call("POST /subjects/j?normalize=true", body).id).toBe(1)
    call("PUT /config/j", { normalize: true })
    expect(call("POST /subjects/j", body).id).toBe(1)
  })

  it("keeps metadata and rules, and passes them on to the next version", () => {
    const more = { metadata: { properties: { owner: "shop" } }, ruleSet: { domainRules: [{ name: "r" }] } }
    expect([register("a", avro("x")), register("a", avro("x"), more), register("a", avro("x", "y?"))]).toEqual([
      1, 2, 3
    ])
    expect(call("GET /schemas/ids/3")).toMatchObject(more)
    expect(call("GET /subjects/a/metadata?key=owner&value=shop").version).toBe(3)
  })

  it("gives each context its own ids", () => {
    expect([register("a", '"int"'), register(":.test:a", '"long"')]).toEqual([1, 1])
    expect(call("GET /schemas/ids/1").schema).toBe('"int"')
    expect(call("GET /schemas/ids/1?subject=:.test:").schema).toBe('"long"')
    expect(call("GET /contexts/.test/schemas/ids/1").schema).toBe('"long"')
    expect(call("GET /contexts")).toEqual([".", ".test"])
    expect([call("DELETE /contexts/.test"), call("DELETE /contexts/.empty")]).toEqual([42211, {}])
    register(":.other:b", '"string"')
    expect(["a", "b"].map((name) => call(`GET /schemas/ids/1?subject=${name}`).schema)).toEqual(['"int"', '"string"'])
  })

  it("tells references apart whose parts have the same concatenation, and ignores empty metadata", () => {
    register("bc", avro("x"))
    register("c", avro("y"))
    const using = (name: string, subject: string) =>
      register(name, '["Order"]', { references: [{ name, subject, version: 1 }] })
    expect([using("a", "bc"), using("ab", "c")]).toEqual([3, 4])
    expect(register("c", avro("y"), { metadata: { tags: null }, ruleSet: {} })).toBe(2)
  })

  it("lists subjects and schemas in pages", () => {
    for (const subject of ["b", "ab", "aa"]) for (const schema of [avro("x"), avro()]) register(subject, schema)
    expect(call("GET /subjects?subjectPrefix=a")).toEqual(["aa", "ab"])
    expect(call("GET /schemas?latestOnly=true&offset=1&limit=1")).toMatchObject([{ subject: "ab", version: 2 }])
  })
})

describe("compatibility", () => {
  // Version 1 has the required field `a`. Version 2 gives it a default, and has `b` with a default.
  const CANDIDATES = {
    addsRequired: avro("a?", "b?", "c"),
    needsB: avro("a?", "b"),
    dropsA: avro("b?"),
    addsOptional: avro("a?", "b?", "c?")
  }
  it.each([
    ["NONE", ["addsRequired", "needsB", "dropsA", "addsOptional"]],
    ["BACKWARD", ["needsB", "dropsA", "addsOptional"]],
    ["BACKWARD_TRANSITIVE", ["dropsA", "addsOptional"]],
    ["FORWARD", ["addsRequired", "needsB", "dropsA", "addsOptional"]],
    ["FORWARD_TRANSITIVE", ["addsRequired", "needsB", "addsOptional"]],
    ["FULL", ["needsB", "dropsA", "addsOptional"]],
    ["FULL_TRANSITIVE", ["addsOptional"]]
  ])("at the level %s accepts %j", (compatibility, accepted) => {
    for (const [name, schema] of Object.entries(CANDIDATES)) {
      for (const earlier of [avro("a"), avro("a?", "b?")]) register(name, earlier)
      expect(call(`PUT /config/${name}`, { compatibility })).toEqual({ compatibility })
      const { is_compatible } = call(`POST /compatibility/subjects/${name}/versions`, { schema })
      expect([is_compatible, register(name, schema) !== 40901], name).toEqual([0, 0].map(() => accepted.includes(name)))
    }
  })

  it("names the field and the rule", () => {
    register("a", avro("x"))
    const { messages } = call("POST /compatibility/subjects/a/versions/latest?verbose=true", {
      schema: avro("x", "price")
    })
    expect(messages).toEqual([
      expect.stringMatching(/price.*READER_FIELD_MISSING_DEFAULT_VALUE/),
      "{oldSchemaVersion: 1}",
      "{oldSchema: 'id 1'}",
      "{compatibility: 'BACKWARD'}"
    ])
    expect(registry.text("POST /subjects/a/versions", { schema: avro("x", "price") })).toContain(
      JSON.stringify(messages[0]).slice(1, -1)
    )
    expect(call("POST /compatibility/subjects/unknown/versions/latest", { schema: avro() })).toEqual({
      is_compatible: true
    })
  })

  it("has a subject's level only if it was set", () => {
    call("PUT /config", { compatibility: "full" })
    expect(call("GET /config/a")).toBe(40408)
    expect(call("GET /config/a?defaultToGlobal=true")).toEqual({ compatibilityLevel: "FULL" })
    call("PUT /config/:.__GLOBAL:", { compatibility: "NONE" })
    expect(call("GET /config/:.test:a?defaultToGlobal=true")).toEqual({ compatibilityLevel: "NONE" })
    call("DELETE /config")
    expect(call("GET /config")).toEqual({ compatibilityLevel: "BACKWARD" })
  })
})

describe("deleting", () => {
  it("needs a soft deletion before a permanent one, and never reuses an id", () => {
    for (const schema of [avro("x"), avro()]) register("a", schema)
    expect(call("DELETE /subjects/a/versions/2?permanent=true")).toBe(40407)
    expect([call("DELETE /subjects/a/versions/latest"), call("DELETE /subjects/a/versions/2")]).toEqual([2, 40406])
    expect([call("GET /subjects/a/versions"), call("GET /subjects/a/versions?deleted=true")]).toEqual([[1], [1, 2]])
    expect(call("GET /schemas/ids/2").schema).toBe(avro())
    expect(call("DELETE /subjects/a?permanent=true")).toBe(40405)
    expect([call("DELETE /subjects/a"), call("DELETE /subjects/a")]).toEqual([[1], 40404])
    expect([call("GET /subjects"), call("GET /subjects?deleted=true")]).toEqual([[], ["a"]])
    expect(call("DELETE /subjects/a?permanent=true")).toEqual([1, 2])
    expect(call("GET /schemas/ids/2")).toBe(40403)
    expect(registry.compacted().register("a", '"int"')).toBe(3)
  })

  it("counts deleted versions, but does not check against them", () => {
    register("a", '"int"')
    call("DELETE /subjects/a")
    expect(call("POST /subjects/a/versions", { schema: '"string"' })).toMatchObject({ id: 2, version: 2 })
  })

  it("keeps a version that another schema references", () => {
    register("order", avro("x"))
    const references = [{ name: "Order", subject: "order", version: 1 }]
    expect(register("list", '{"type":"array","items":"Order"}', { references })).toBe(2)
    expect(call("GET /schemas/ids/2").references).toEqual(references)
    expect(call("GET /subjects/order/versions/1/referencedby")).toEqual([2])
    expect([call("DELETE /subjects/order"), call("DELETE /subjects/order/versions/1")]).toEqual([42206, 42206])
    call("DELETE /subjects/list")
    expect([call("DELETE /subjects/order"), call("DELETE /subjects/order?permanent=true")]).toEqual([[1], 42206])
    call("DELETE /subjects/list?permanent=true")
    expect(call("DELETE /subjects/order?permanent=true")).toEqual([1])
  })

  it("keeps versions deleted after compaction, if an import added a lower one", () => {
    call("PUT /mode", { mode: "IMPORT" })
    for (const version of [5, 2]) {
      register("a", avro(`v${version}`), { id: version, version })
      call("DELETE /subjects/a")
    }
    expect(registry.compacted().call("GET /subjects")).toEqual([])
  })
})

describe("modes", () => {
  it("READONLY rejects changes, but returns a known id", () => {
    register("a", avro("x"))
    call("PUT /mode", { mode: "READONLY" })
    expect([register("a", avro("x")), register("a", avro()), call("DELETE /subjects/a")]).toEqual([1, 42205, 42205])
    call("PUT /mode/a", { mode: "READWRITE" })
    expect(register("a", avro())).toBe(2)
  })

  it("IMPORT takes the caller's id and version, without a compatibility check", () => {
    expect(register("a", '"int"', { id: 70, version: 5 })).toBe(42205)
    call("PUT /mode", { mode: "IMPORT" })
    expect(register("a", '"int"', { id: 70, version: 5 })).toBe(70)
    expect(register("a", '"string"', { id: 9, version: 6 })).toBe(9)
    expect(register("b", '"long"', { id: 70 })).toBe(42205)
    expect(register("a", '"long"', { id: 71, version: 5 })).toBe(42207)
    call("PUT /mode", { mode: "READWRITE" })
    expect([register("b", '"long"'), call("GET /subjects/a/versions")]).toEqual([71, [5, 6]])
    expect([call("PUT /mode", { mode: "IMPORT" }), call("PUT /mode?force=true", { mode: "IMPORT" })]).toEqual([
      42205,
      { mode: "IMPORT" }
    ])
  })
})

const nested = (depth: number) => `${'{"type":"array","items":'.repeat(depth)}"int"${"}".repeat(depth)}`
const REFERENCE = { name: "Order", subject: "a", version: 1 }

it.each([
  ["GET /subjects/unknown/versions", undefined, 40401],
  ["GET /subjects/a/versions/2", undefined, 40402],
  ["GET /subjects/a/versions/0", undefined, 42202],
  ["GET /schemas/ids/2", undefined, 40403],
  ["GET /mode/a", undefined, 40409],
  ["GET /associations/resources/-/orders", undefined, 404],
  ["GET /subjects/%", undefined, 400],
  ["GET /subjects?deleted=perhaps", undefined, 400],
  ["PUT /subjects/a", {}, 405],
  ["PUT /config", { compatibility: "SIDEWAYS" }, 42203],
  ["PUT /config/a", { aliasForDeks: "b" }, 42203],
  ["PUT /config/a", { validateNames: false }, 42203],
  ["PUT /mode", { mode: "x" }, 42204],
  ["POST /subjects/b/versions", [], 400],
  ["POST /subjects/b/versions", {}, 42201],
  ["POST /subjects/b/versions", { schema: { type: "int" } }, 42201],
  ["POST /subjects/b/versions", { schema: "{" }, 42201],
  ["POST /subjects/b/versions", { schema: '"int"', schemaType: "XML" }, 42201],
  ["POST /subjects/b/versions", { schema: nested(10_000) }, 42201],
  ["POST /subjects/b/versions", { schema: '{"$ref":"http://127.0.0.1:1/a.json"}', schemaType: "JSON" }, 42201],
  ["POST /subjects/b/versions", { schema: '"Order"', references: [{ ...REFERENCE, version: 2 }] }, 42201],
  ["POST /subjects/b/versions", { schema: '"Order"', references: Array(1_001).fill(REFERENCE) }, 42209],
  ["POST /subjects/b/versions", { schema: '"int"'.padEnd(2 ** 20 + 1) }, 42209],
  ["POST /subjects/b/versions", { schema: '"int"', metadata: { a: "x".repeat(70_000) } }, 42209],
  ["POST /subjects/a%0Ab/versions", { schema: '"int"' }, 42208],
  ["POST /subjects/a/versions", { schema: "{}", schemaType: "JSON" }, 40901]
])("rejects %s (case %#), and stores nothing", (request, body, code) => {
  register("a", avro("x"))
  expect(call(request, body)).toBe(code)
  expect(registry.log).toHaveLength(1)
})

it.each([
  ["POST /subjects/a", { schema: '"int"' }, /^Schema not found$/],
  ["DELETE /subjects/a?permanent=false&permanent=true", undefined, /more than once/],
  ["GET /subjects/a/metadata?key=owner", undefined, /for each "key"/],
  ["POST /subjects/b/versions", { schema: '"int"', metadata: { properties: { n: 2 ** 60 } } }, /too large to store/]
])("says why it rejects %s", (request, body, reason) => {
  register("a", avro("x"))
  expect(JSON.parse(registry.text(request, body)).message).toMatch(reason)
})
