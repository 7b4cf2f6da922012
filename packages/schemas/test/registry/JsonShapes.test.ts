/** The limits on the shape of JSON, at each place where the registry parses it. */
import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { compactJson } from "../../src/json/JsonText.ts"
import { inferType } from "../../src/records/InferType.ts"
import { decodeRecord } from "../../src/registry/Records.ts"
import { MemoryRegistry } from "./MemoryRegistry.ts"

describe.each([
  ["levels of nesting", `{"a":${"[".repeat(1_000)}${"]".repeat(1_000)}}`],
  ["JSON values", `{"a":[${Array(200_000).fill("{}")}]}`]
])("too many %s", (reason, json) => {
  const message = expect.stringContaining(reason)

  it.each(["POST /subjects/a/versions", "POST /subjects/a", "PUT /config", "PUT /mode"])(
    "in the body of %s",
    (call) => {
      expect(JSON.parse(new MemoryRegistry().text(call, JSON.parse(json)))).toEqual({ error_code: 400, message })
    }
  )

  it.each([
    ["AVRO", "READWRITE"],
    ["JSON", "READWRITE"],
    ["AVRO", "IMPORT"]
  ])("in a schema of type %s, in the mode %s", (schemaType, mode) => {
    const registry = new MemoryRegistry()
    registry.call("PUT /mode", { mode })
    const body = { schemaType, schema: json, ...(mode === "IMPORT" && { id: 1 }) }
    expect(JSON.parse(registry.text("POST /subjects/a/versions", body))).toEqual({ error_code: 42201, message })
  })

  it("in a record of the registry's topic", () => {
    expect(() => decodeRecord(json, null)).toThrow(reason)
    expect(() => decodeRecord('{"keytype":"CONFIG"}', json)).toThrow(reason)
  })

  it("in a schema without a type, which is left to the registry", () => {
    expect(inferType(json, { option: "type" })).toEqual(Result.succeed("AVRO"))
  })
})

it("compacts a record with many spaces", () => {
  const values = Array.from({ length: 10_000 }, (_, index) => index)
  expect(compactJson(JSON.stringify(values, null, 1), (reason) => new Error(reason))).toBe(JSON.stringify(values))
})
