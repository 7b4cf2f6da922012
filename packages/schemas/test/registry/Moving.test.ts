/** What a move keeps: through a copy of `_schemas`, through the import mode, and from an earlier release. */
import { createHash } from "node:crypto"
import { describe, expect, it } from "vitest"
import { guidOfHex } from "../../src/registry/Records.ts"
import { MemoryRegistry } from "./MemoryRegistry.ts"

type Stored = readonly [key: object, value: object | string | null]

const replayed = (...records: ReadonlyArray<Stored>): MemoryRegistry => {
  const registry = new MemoryRegistry()
  for (const [key, value] of records) {
    registry.append({
      key: JSON.stringify(key),
      value: value && typeof value === "object" ? JSON.stringify(value) : value
    })
  }
  return registry
}

const version = (subject: string, id: number, type: string, more: object = {}): Stored => [
  { keytype: "SCHEMA", subject, version: 1, magic: 1 },
  { subject, version: 1, id, ...more, schema: `"${type}"`, deleted: false }
]
const other = (keytype: string, subject: string | null, value: Stored[1]): Stored => [
  { keytype, subject, magic: 0 },
  value
]
const deletion = (subject: string): Stored => other("DELETE_SUBJECT", subject, { subject, version: 1 })
const raced = (seq: number, node: number, [key, value]: Stored): Stored => [{ ...key, seq, node }, value]

describe("Confluent's topic", () => {
  it.each([
    [null, ["live"]],
    ["a", [":.x:a", "ab", "live"]],
    [":.x:", ["a", "ab", "live"]],
    [":.:", [":.x:a", "live"]]
  ])("clears the deleted versions of %s", (scope, left) => {
    const deleted = ["a", "ab", ":.x:a"].flatMap((subject) => [version(subject, 1, "int"), deletion(subject)])
    const registry = replayed(...deleted, version("live", 2, "long"), other("CLEAR_SUBJECT", scope, {}))
    expect(registry.call("GET /subjects?deleted=true")).toEqual(left)
  })

  it("keeps a cleared version away after a later deletion and compaction", () => {
    const registry = replayed(version("a", 1, "int"), deletion("a"), other("CLEAR_SUBJECT", null, {}))
    registry.call("PUT /mode", { mode: "IMPORT" })
    registry.register("a", '"long"', { id: 1, version: 2 })
    registry.call("DELETE /subjects/a")
    expect(registry.compacted().call("GET /subjects/a/versions?deleted=true")).toEqual([2])
  })

  it("only soft-deletes a version that has taken the number of a cleared one", () => {
    const registry = replayed(version("a", 1, "int"), deletion("a"), other("CLEAR_SUBJECT", null, {}))
    registry.register("a", '"long"')
    registry.call("DELETE /subjects/a")
    expect(registry.call("GET /schemas/ids/2").schema).toBe('"long"')
  })

  it("looks past a version that has lost a reference", () => {
    const registry = replayed(version("a", 1, "Lost", { references: [{ name: "Lost", subject: "lost", version: 1 }] }))
    expect(registry.call("POST /subjects/a", { schema: '"int"' })).toBe(40403)
  })

  it("prefers the live schema of an id that was given twice", () => {
    const registry = replayed(version("a", 0, "int"), deletion("a"), version("b", 0, "long"))
    expect(registry.call("GET /schemas/ids/0").schema).toBe('"long"')
  })

  it("keeps the two global configs apart", () => {
    const [own, fallback] = [
      other("CONFIG", null, { compatibilityLevel: "FULL" }),
      other("CONFIG", ":.__GLOBAL:", { compatibilityLevel: "NONE" })
    ]
    const registry = replayed(own, fallback)
    expect(registry.call("GET /config").compatibilityLevel).toBe("FULL")
    expect(replayed(own, fallback, [own[0], null]).call("GET /config").compatibilityLevel).toBe("NONE")
    registry.call("DELETE /config")
    expect(registry.call("GET /config").compatibilityLevel).toBe("BACKWARD")
  })

  const properties = { 10: "a", 9: "b", owner: "me" }
  const rule = {
    name: "r",
    kind: "CONDITION",
    mode: "WRITE",
    type: "CEL",
    tags: ["P"],
    params: { a: "b" },
    expr: "true"
  }

  it.each([
    ["f4fcc4b4-5b32-3e20-4948-b34004ee8e3b", { schemaType: "AVRO", metadata: { properties } }],
    [
      "ca7ead5b-aac6-cbdd-3dc4-d67854b3040c",
      { metadata: { tags: { a: ["A", "PII"] }, properties: { b: "1" }, sensitive: ["b"] } }
    ],
    ["1d1d1f70-2ee5-5e03-8ce5-4f3b6703c50f", { metadata: {} }],
    ["8bfa3e6e-540b-8b7a-23b5-dbb0452eaa76", { ruleSet: { domainRules: [{ ...rule, disabled: true }] } }],
    ["00010203-0405-0607-0809-0a0b0c0d0e0f", { md5: "AAECAwQFBgcICQoLDA0ODw==", metadata: {} }]
  ])("keeps the GUID %s of a contract, also after a deletion", (guid, contract) => {
    const registry = replayed(version("a", 1, "int", contract))
    registry.call("DELETE /subjects/a/versions/1")
    expect(registry.compacted().call(`GET /schemas/guids/${guid}`).guid).toBe(guid)
  })

  it("finds a contract that either registry could have written", () => {
    const registry = replayed(version("a", 1, "int", { metadata: { properties } }))
    expect(registry.call("GET /schemas/guids/f4fcc4b4-5b32-3e20-4948-b34004ee8e3b").schema).toBe('"int"')
  })
})

describe("Redpanda's topic", () => {
  const [winner, loser] = [raced(5, 0, version("a", 1, "int")), raced(5, 1, version("a", 1, "long"))]

  it.each<[string, ReadonlyArray<Stored>]>([
    ["a config", [raced(6, 0, other("CONFIG", null, { compatibilityLevel: "FULL" }))]],
    ["a context", [raced(6, 0, other("CONTEXT", null, {}))]],
    ["a tombstone", [raced(2, 0, other("CONFIG", "a", null))]],
    ["another loser, in a mirror that repeats records", [loser, winner, loser]]
  ])("skips a write that lost to %s", (_, between) => {
    const registry = replayed(
      winner,
      ...between,
      raced(6, 1, version("lost", 2, "long")),
      raced(8, 1, version("b", 2, "long"))
    )
    expect(registry.call("GET /subjects")).toEqual(["a", "b"])
    expect(registry.call("GET /schemas/ids/1").schema).toBe('"int"')
  })

  it.each([{}, { version: 0 }])("deletes all versions for %j, and leaves no loser after compaction", (value) => {
    const registry = replayed(winner, loser, raced(7, 0, other("DELETE_SUBJECT", "a", value)))
    expect(registry.call("DELETE /subjects/a?permanent=true")).toEqual([1])
    expect(registry.compacted().call("GET /subjects?deleted=true")).toEqual([])
  })
})

it("takes Karapace's empty value as a tombstone", () => {
  const registry = replayed(version("a", 1, "int"), [{ subject: "a", version: 1, magic: 1, keytype: "SCHEMA" }, ""])
  expect(registry.call("GET /subjects?deleted=true")).toEqual([])
})

it("finds a JSON Schema whose keys Karapace has sorted", () => {
  const registry = replayed([
    version("a", 7, "")[0],
    { id: 7, schemaType: "JSON", schema: '{"title":"A","type":"null"}' }
  ])
  expect(registry.register("a", '{"type":"null","title":"A"}', { schemaType: "JSON" })).toBe(7)
})

describe("the import mode", () => {
  const importing = (): MemoryRegistry =>
    replayed(other("MODE", null, { mode: "IMPORT" }), other("CONFIG", "a", { normalize: true }))

  it.each([
    { schemaType: "PROTOBUF", schema: 'import "lost.proto";\n// Comment\nmessage A { optional B b = 1; }' },
    { schemaType: "JSON", schema: '{"type": "text", "maximum": 1.0}' },
    { schema: '{"name": "a-b", "size": 1, "type": "fixed"}' },
    { schema: '["Lost"]', references: [{ name: "Lost", subject: "lost", version: 3 }] }
  ])("keeps the text $schema, and stores it once", (body) => {
    const registry = importing()
    expect([1, 2].map(() => registry.register("a", "", { ...body, id: 0, version: 4 }))).toEqual([0, 0])
    expect(registry.call("GET /schemas/ids/0")).toMatchObject(body)
    expect(registry.log).toHaveLength(3)
  })

  it("takes another spelling of an id's schema, and rejects what no registry returns", () => {
    const registry = importing()
    expect([registry.register("a", '["int"]', { id: 7 }), registry.register("b", '[ "int" ]', { id: 7 })]).toEqual([
      7, 7
    ])
    expect(registry.call("GET /subjects/b/versions/1").schema).toBe('["int"]')
    expect(registry.register("c", "message A {}", { id: 8 })).toBe(42201)
  })

  it("rejects other rules for an id, instead of dropping them", () => {
    const registry = importing()
    registry.register("a", '"int"', { id: 7 })
    const body = { schema: '"int"', id: 7, ruleSet: { domainRules: [{ name: "encrypt" }] } }
    expect(registry.text("POST /subjects/b/versions", body)).toContain("The id 7 belongs to another schema")
  })

  it("needs the permission to delete for a deleted version, unlike other modes", () => {
    const [registry, body] = [importing(), { schema: '"int"', id: 0, deleted: true }]
    registry.denied.add("delete a")
    expect(registry.text("POST /subjects/a/versions", body)).toContain("may not delete a")
    registry.call("DELETE /mode")
    expect(registry.call("POST /subjects/a/versions", body)).toMatchObject({ id: 1, deleted: false })
  })

  it("gives a later subject the imported id and GUID, which no other schema can take", () => {
    const [registry, schema] = [importing(), '[ "int" ]']
    const guid = guidOfHex(createHash("md5").digest("hex"))
    registry.register("a", schema, { id: 7, guid })
    expect(registry.text("POST /subjects/b/versions", { schema: '"long"', id: 8, guid })).toContain(`${guid} belongs`)
    registry.call("PUT /mode", { mode: "READWRITE" })
    expect(registry.call("POST /subjects/b/versions", { schema })).toMatchObject({ id: 7, guid, schema })
  })
})

/** GUIDs and values of `_schemas`, as the release with data format 10 returned and wrote them. */
const RELEASED: ReadonlyArray<readonly [string, string]> = [
  [
    "ed39199e-ec2a-124c-760c-ff7732bb0603",
    '{"subject":"a","version":1,"id":1,"schema":"{\\"type\\":\\"fixed\\",\\"name\\":\\"F\\",\\"size\\":1}","deleted":false}'
  ],
  [
    "a2d0aaaf-fd4e-cba7-93ab-ef4034eb9f58",
    '{"subject":"b","version":1,"id":2,"references":[{"name":"F","subject":"a","version":1}],"metadata":{"properties":{"o":"me"},"tags":{"x":["P"]}},"schema":"[\\"F\\"]","deleted":false}'
  ],
  [
    "ce17a33e-b53d-ff5b-7e01-d3f5d0003ba4",
    '{"subject":"c","version":1,"id":3,"schemaType":"JSON","ruleSet":{"domainRules":[{"kind":"CONDITION","name":"r","type":"CEL"}]},"schema":"{\\"type\\":\\"string\\"}","deleted":false}'
  ],
  [
    "788c6721-af78-0ae2-1e2b-2439eed15a51",
    '{"subject":"d","version":1,"id":4,"schemaType":"PROTOBUF","schema":"syntax = \\"proto3\\";\\n\\nmessage A {\\n  map<string, .B> m = 1;\\n}\\n\\nmessage B {}\\n","deleted":false}'
  ]
]

it.each(RELEASED)("keeps the id, the text and the GUID %s that an earlier release stored", (guid, value) => {
  const registry = replayed(...RELEASED.map(([, one]): Stored => [version(JSON.parse(one).subject, 0, "")[0], one]))
  const { subject, id, version: _, ...content } = JSON.parse(value)
  expect(registry.call(`GET /schemas/guids/${guid}`)).toMatchObject({ guid, ...content })
  for (const name of [subject, "another"]) {
    expect(registry.call(`POST /subjects/${name}/versions`, content)).toMatchObject({ id, guid, ...content })
  }
})
