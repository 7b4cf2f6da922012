/** The parameters of the REST API, aliases, and how long settings last. */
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
const ORDER = { name: "Order", subject: "order", version: 1 }

it("shows deleted versions and referrers only on request", () => {
  register("order", X)
  for (const schema of ['["Order"]', '["Order","null"]'])
    register("a", schema, { references: [{ ...ORDER, version: "1" }] })
  call("DELETE /subjects/a/versions/2")
  expect(["", "?deleted=true"].map((query) => call(`GET /subjects/order/versions/1/referencedby${query}`))).toEqual([
    [2],
    [2, 3]
  ])
  expect(call("GET /subjects/a/versions?deletedAsNegative=true")).toEqual([1, -2])
  expect(call("GET /subjects/a/versions/latest?deleted=true").version).toBe(2)
  expect(call("DELETE /subjects/a/versions/latest?permanent=true")).toBe(2)
  const maxIds = ["true", "1", "0"].map((flag) => call(`GET /schemas/ids/1?fetchMaxId=${flag}`))
  expect(maxIds.map(({ schema, maxId }) => [schema, maxId])).toEqual([
    [X, 3],
    [X, 3],
    [X, undefined]
  ])
  expect([1, 2].map(() => call("DELETE /subjects/a/versions/latest"))).toEqual([1, 40401])
})

it("calls an invalid schema incompatible only with verbose", () => {
  expect(call("POST /compatibility/subjects/a/versions", { schema: "{" })).toBe(42201)
  expect(call("POST /compatibility/subjects/a/versions?verbose=true", { schema: "{" })).toEqual({
    is_compatible: false,
    messages: [expect.stringMatching(/^Invalid schema/)]
  })
})

it("resolves references only for a client that may read all of them", () => {
  register("order", X)
  register("box", '{"type":"record","name":"Box","fields":[{"name":"o","type":"Order"}]}', { references: [ORDER] })
  const body = { schema: '["Box"]', references: [{ name: "Box", subject: "box", version: 1 }] }
  expect(call("POST /subjects/a/versions?format=resolved", body).schema).toContain(X)
  registry.denied.add("order")
  expect(call("GET /schemas/ids/3").schema).toBe(body.schema)
  expect(reason("GET /schemas/ids/3?format=resolved")).toBe("may not read order")
  expect(reason("POST /subjects/b/versions?format=resolved", body)).toBe("may not read order")
})

describe("contexts", () => {
  it("filters lists", () => {
    for (const subject of [":.eu-west:a", ":.eu:a", ":.us:a", "a"]) register(subject, X)
    expect(call("GET /contexts?contextPrefix=.eu")).toEqual([".eu", ".eu-west"])
    const queries = ["", "subjectPrefix=", "resourceType=topic", "lifecycle=NONE"]
    expect(queries.map((query) => call(`GET /schemas?${query}`).length)).toEqual([4, 1, 0, 4])
    expect(call("GET /schemas")[0].subject).toBe("a")
  })

  it("qualifies references on request", () => {
    register(":.eu:order", X)
    const { guid } = call("POST /subjects/:.eu:a/versions", { schema: '["Order"]', references: [ORDER] })
    expect(call("GET /subjects/:.eu:a/versions/1?referenceFormat=qualified")).toMatchObject({
      guid,
      references: [{ subject: ":.eu:order" }]
    })
  })

  it("searches the readable ones for a subject that the default context lacks", () => {
    for (const subject of [":.eu:a", ":.us:a"]) register(subject, X)
    expect([call("GET /subjects/a/versions/1").subject, call("GET /subjects/:.:a/versions/1")]).toEqual([
      ":.eu:a",
      40401
    ])
    registry.denied.add(":.eu:a")
    expect(call("POST /subjects/a", { schema: X }).subject).toBe(":.us:a")
    register("a", avro())
    expect(call("POST /subjects/a", { schema: X })).toBe(40403)
  })

  it("deletes the modes of one context recursively", () => {
    for (const scope of ["", "a", ":.eu:a", ":.us:", ":.us:a"]) call(`PUT /mode/${scope}`, { mode: "READONLY" })
    call("DELETE /mode/:.eu:?recursive=true")
    expect([...registry.state.modes.keys()]).toEqual([null, "a", ":.us:", ":.us:a"])
    call("DELETE /mode?recursive=true")
    call("DELETE /mode/:.us:")
    expect([...registry.state.modes.keys()]).toEqual([":.us:a"])
  })
})

describe("an alias", () => {
  beforeEach(() => void call("PUT /config/old", { alias: "a" }))

  it("stands for its target, and is followed once", () => {
    call("PUT /config/a", { alias: "old" })
    register("old", X)
    expect([call("GET /subjects"), call("POST /subjects/old", { schema: X }).subject]).toEqual([["a"], "a"])
    expect(call("GET /schemas?subjectPrefix=o&aliases=true")).toMatchObject([{ subject: "a", aliases: ["old"] }])
    expect(call("DELETE /subjects/old")).toEqual([1])
  })

  it("names a subject of its own context", () => {
    call("PUT /config/:.eu:old", { alias: "a" })
    expect(call("POST /subjects/:.eu:old/versions", { schema: X }).subject).toBe(":.eu:a")
  })

  it("is listed only for a client that may describe it", () => {
    register("a", X)
    registry.denied.add("old")
    expect(call("GET /schemas?aliases=true")[0].aliases).toBeUndefined()
  })

  it.each([
    ["GET /subjects/old/versions/1", undefined, "read"],
    ["POST /subjects/old/versions", { schema: X }, "write"],
    ["DELETE /subjects/old", undefined, "delete"],
    ["PUT /config/other", { alias: "a" }, "alter-configs"]
  ])("needs the permission on its target for %s", (request, body, action) => {
    registry.denied.add("a")
    expect(reason(request, body)).toBe(`may not ${action} a`)
  })
})

describe("settings", () => {
  it.each([[[""]], [["/versions/1", "/versions/2"]]])("last until the permanent deletion of %j", (paths) => {
    for (const schema of [X, avro()]) register("a", schema)
    call("PUT /config/a", { compatibility: "FULL" })
    call("PUT /mode/a", { mode: "READWRITE" })
    for (const path of [...paths, ...paths.map((one) => `${one}?permanent=true`)]) {
      expect([call("GET /config/a"), call("GET /mode/a")]).toEqual([
        { compatibilityLevel: "FULL" },
        { mode: "READWRITE" }
      ])
      call(`DELETE /subjects/a${path}`)
    }
    expect([call("GET /config/a"), call("GET /mode/a")]).toEqual([40408, 40409])
  })

  it("are removed by null", () => {
    call("PUT /config/a", { compatibility: "FULL", alias: "b" })
    expect(call("PUT /config/a", { alias: null })).toEqual({ compatibility: "FULL" })
    for (const mode of ["READONLY", null]) call("PUT /mode/a", { mode })
    expect(call("GET /mode/a")).toBe(40409)
  })

  it("keep a level that is null beside another value", () => {
    call("PUT /config/a", { compatibility: "FULL", alias: "b" })
    call("PUT /config/a", { compatibility: null, alias: null, normalize: true })
    expect(call("GET /config/a")).toEqual({ compatibilityLevel: "FULL", normalize: true })
    expect(call("PUT /config/a", { compatibility: null })).toEqual({ normalize: true })
  })

  it("an import takes the id 0 of a known schema as no id", () => {
    register("a", X)
    call("PUT /mode?force=true", { mode: "IMPORT" })
    expect([0, 1].map((version) => register("a", X, { id: 0, version }))).toEqual([1, 1])
  })

  it("the mode FORWARD is global, and takes ids as an import does", () => {
    expect(reason("PUT /mode/a", { mode: "FORWARD" })).toContain("only supported on global level")
    call("PUT /mode/:.__GLOBAL:", { mode: "FORWARD" })
    expect([register("a", X, { id: 0 }), call("GET /schemas/ids/0").schema]).toEqual([0, X])
  })

  it("an import renumbers only a deleted version with the same text", () => {
    call("PUT /mode", { mode: "IMPORT" })
    expect([9, 2].map((id) => register("a", X, { id, version: 1 }))).toEqual([9, 42207])
    call("DELETE /subjects/a")
    expect([avro(), X].map((schema) => register("a", schema, { id: 2, version: 1 }))).toEqual([42207, 2])
    call("DELETE /mode")
    expect(registry.compacted().register("b", avro())).toBe(10)
  })
})
