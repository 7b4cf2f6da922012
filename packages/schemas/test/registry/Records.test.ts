/** The records of `_schemas`: their bytes, the records of other registries, and compaction. */
import * as fc from "fast-check"
import { expect, it } from "vitest"
import { avro, MemoryRegistry } from "./MemoryRegistry.ts"

it("writes keys and values in Confluent's format", () => {
  const registry = new MemoryRegistry()
  registry.register("a", '"int"')
  registry.call("PUT /config", { compatibility: "FULL" })
  registry.call("PUT /mode/b", { mode: "READONLY" })
  registry.call("DELETE /subjects/a")
  expect(registry.log.map(({ key, value }) => `${key} ${value}`)).toEqual([
    '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":1,"schema":"\\"int\\"","deleted":false}',
    '{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}',
    '{"keytype":"MODE","subject":"b","magic":0} {"subject":"b","mode":"READONLY"}',
    '{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}'
  ])
})

it("finds a mirrored schema that its registry has printed differently", () => {
  const registry = new MemoryRegistry()
  for (const keytype of ["NOOP", "CLEAR_SUBJECT", "CONTEXT", "ASSOC"])
    registry.append({ key: JSON.stringify({ keytype }), value: "{}" })
  const guid = "11111111-2222-3333-4444-555555555555"
  const schema = 'syntax = "proto3";\nmessage A {\n\tint32 a = 1;\n}\n'
  registry.append({
    key: '{"subject":"a","version":3,"magic":1,"keytype":"SCHEMA"}',
    value: JSON.stringify({ subject: "a", version: 3, id: 40, guid, schemaType: "PROTOBUF", schema, ts: 1, offset: 7 })
  })
  expect(registry.register("a", 'syntax="proto3"; message A { int32 a = 1; }', { schemaType: "PROTOBUF" })).toBe(40)
  expect(registry.call(`GET /schemas/guids/${guid}`).schema).toBe(schema)
  expect(registry.register("b", '"int"')).toBe(41)
  for (const query of ["", "?permanent=true"]) registry.call(`DELETE /subjects/a${query}`)
  expect(registry.compacted().call("GET /subjects?deleted=true")).toEqual(["b"])
})

it("finds a mirrored schema whose metadata has another order of keys", () => {
  const registry = new MemoryRegistry()
  const stored = { id: 7, schema: '"int"', metadata: { tags: {}, sensitive: null, properties: { b: "1", a: "2" } } }
  registry.append({ key: '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}', value: JSON.stringify(stored) })
  expect(registry.register("a", '"int"', { metadata: { properties: { a: "2", b: "1" }, tags: {} } })).toBe(7)
})

it("has the same state after a load or compaction, and never gives an id to a second schema", async () => {
  const subject = fc.constantFrom("a", "b", ":.test:a")
  const permanent = fc.constantFrom("", "?permanent=true")
  const schema = fc.constantFrom(avro(), avro("x?"), avro("y?"), avro("z?"))
  const step = fc.oneof(
    {
      weight: 2,
      arbitrary: fc
        .tuple(subject, schema)
        .map(([name, schema]) => [`POST /subjects/${name}/versions`, { schema }] as const)
    },
    fc.tuple(subject, permanent).map(([name, query]) => [`DELETE /subjects/${name}${query}`] as const),
    fc
      .tuple(subject, fc.constantFrom("1", "2", "latest"), permanent)
      .map(([name, version, query]) => [`DELETE /subjects/${name}/versions/${version}${query}`] as const),
    subject.map((name) => [`PUT /config/${name}`, { compatibility: "NONE" }] as const),
    subject.map((name) => [`DELETE /config/${name}`] as const),
    fc.constant(["compact"] as const)
  )
  const everything = (registry: MemoryRegistry) => [
    registry.call("GET /schemas?deleted=true"),
    registry.state.highestIds
  ]
  await fc.assert(
    fc.property(fc.array(step, { minLength: 40, maxLength: 60 }), (steps) => {
      let registry = new MemoryRegistry()
      const given = new Map<string, string>()
      for (const [request, body] of steps) {
        if (request === "compact") {
          const before = everything(registry)
          const [reloaded, peak] = registry.reloaded()
          expect([everything(reloaded), peak]).toEqual([before, registry.bytes])
          registry = registry.compacted()
          expect(everything(registry)).toEqual(before)
          continue
        }
        const { subject, id, schema } = registry.call(request, body)
        if (id === undefined) continue
        const key = `${subject.startsWith(":")} ${id}`
        expect(given.get(key) ?? schema).toBe(schema)
        given.set(key, schema)
      }
    }),
    { numRuns: 300 }
  )
})

it("keeps the id of a version whose content turns out to be malformed", () => {
  const registry = new MemoryRegistry()
  const value = '{"subject":"a","version":1,"id":7,"schema":"\\x","deleted":false}'
  registry.append({ key: '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}', value })
  expect(registry.call("GET /schemas/ids/7").schema).toContain("The record in _schemas is malformed")
  expect(registry.register("b", '"int"')).toBe(8)
})
