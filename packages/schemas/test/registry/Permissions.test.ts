/** The requests that need several permissions, with each of them as the only one that is missing. */
import { expect, it } from "vitest"
import { avro, MemoryRegistry } from "./MemoryRegistry.ts"

const X = avro("x")
const REFERRING = { schema: '["Order"]', references: [{ name: "Order", subject: "a", version: 1 }] }

/** `a`, `b` and `:.eu:c` have the schema 1. `box` refers to `a`, and `old` is an alias of `a`. */
function registryWithout(...denied: ReadonlyArray<string>): MemoryRegistry {
  const registry = new MemoryRegistry()
  for (const subject of ["a", "b", ":.eu:c"]) registry.register(subject, X)
  registry.call("POST /subjects/box/versions", REFERRING)
  registry.call("PUT /config/old", { alias: "a" })
  registry.call("PUT /mode/new", { mode: "IMPORT" })
  for (const permission of denied) registry.denied.add(permission)
  return registry
}

it.each<[string, object | undefined, ReadonlyArray<string>]>([
  ["GET /subjects/old/versions", undefined, ["describe old", "describe a"]],
  ["GET /subjects/old/versions/1", undefined, ["read old", "read a"]],
  ["POST /subjects/old/versions", { schema: X }, ["write old", "write a"]],
  ["DELETE /subjects/b", undefined, ["delete b"]],
  ["GET /subjects/box/versions/1?format=resolved", undefined, ["read box", "read a"]],
  ["POST /subjects/d/versions", REFERRING, ["write d", "read a"]],
  ["POST /subjects/b/versions", { metadata: { properties: { k: "v" } } }, ["write b", "read b"]],
  ["POST /subjects/new/versions", { schema: X, id: 1, version: 1, deleted: true }, ["write new", "delete new"]],
  ["POST /compatibility/subjects/box/versions/1", REFERRING, ["read box", "read a"]],
  ["PUT /config/d", { alias: "b" }, ["alter-configs d", "alter-configs b"]],
  ["PUT /config/:.eu:d", { alias: "c" }, ["alter-configs :.eu:d", "alter-configs :.eu:c"]],
  ["PUT /config/:.eu:", { compatibility: "NONE" }, ["alter-configs null"]],
  ["GET /config/old", undefined, ["describe old"]],
  ["GET /mode/new", undefined, ["describe new"]],
  ["DELETE /config/old", undefined, ["alter-configs old"]],
  ["DELETE /mode/new", undefined, ["alter-configs new"]],
  ["DELETE /contexts/empty", undefined, ["alter-configs null"]],
  ["GET /subjects/a/versions/1/referencedby", undefined, ["read a"]],
  ["POST /subjects/a", { schema: X }, ["read a"]],
  ["PUT /mode/d", { mode: "import" }, ["alter-configs d", "alter-configs null"]]
])("%s with %j needs each of %j", (request, body, needs) => {
  expect(registryWithout().text(request, body)).not.toContain("error_code")
  for (const need of needs)
    expect(JSON.parse(registryWithout(need).text(request, body)).message).toBe(`may not ${need}`)
})

it.each<[string, string, string]>([
  ["GET /subjects", '"b"', "describe b"],
  ["GET /contexts", '".eu"', "describe :.eu:c"],
  ["GET /schemas", '"b"', "read b"],
  ["GET /schemas?aliases=true", '"old"', "describe old"],
  ["GET /schemas?aliases=true", '"old"', "read a"],
  ["GET /schemas/ids/1/subjects", '"b"', "read b"],
  ["GET /schemas/ids/1/versions", '"b"', "read b"],
  ["GET /subjects/c/versions/1", '":.eu:c"', "read :.eu:c"]
])("%s shows %s only with the permission %s", (request, text, need) => {
  expect(registryWithout().text(request)).toContain(text)
  expect(registryWithout(need).text(request)).not.toContain(text)
})

it("a schema needs the permission to read any one of its subjects", () => {
  const results = [["read a"], ["read b"], ["read a", "read b", "read :.eu:c"]].map((denied) =>
    registryWithout(...denied).call("GET /schemas/ids/1")
  )
  expect(results).toMatchObject([{ schema: X }, { schema: X }, 40301])
})

it.each<[string, object | undefined, string]>([
  ["GET /config", undefined, "describe null"],
  ["PUT /mode/d", { mode: "READONLY" }, "alter-configs null"],
  ["POST /subjects/d/versions", { schema: X }, "read d"]
])("%s with %j does not need %s", (request, body, other) => {
  expect(registryWithout(other).text(request, body)).not.toContain("error_code")
})

it.each([
  ["", ["describe a"], "may not read b"],
  ["", ["describe a", "describe b"], "one of its subjects"],
  ["?subject=b", ["describe a", "describe b"], "may not read b"]
])("the denial of the schema 1%s without %j names only a known subject", (query, denied, message) => {
  const registry = registryWithout("read a", "read b", ":.eu:c", ...denied)
  expect(registry.text(`GET /schemas/ids/1${query}`)).toContain(message)
})
