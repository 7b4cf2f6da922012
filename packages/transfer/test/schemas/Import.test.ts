/** Imports between two registries in memory. */

import { type Call, callsOver } from "@chronik-effect/client/registry/RegistryCalls.ts"
import * as Effect from "effect/Effect"
import { beforeEach, expect, it } from "vitest"
import { avro, MemoryRegistry } from "../../../schemas/test/registry/MemoryRegistry.ts"
import { importRegistry } from "../../src/schemas/Import.ts"

/** `rewrite` sees each request first. */
const callsTo = (registry: MemoryRegistry, rewrite = (request: string): string => request): Call =>
  callsOver(({ method, url, body }) =>
    Effect.sync(() => {
      const text = registry.text(rewrite(`${method} ${url}`), body && JSON.parse(body))
      return { status: Number(/^\{"error_code":(\d{3})/.exec(text)?.[1] ?? 200), body: text }
    })
  )

let source: MemoryRegistry
let target: MemoryRegistry
const run = (from = callsTo(source), to = callsTo(target)) => Effect.runPromise(importRegistry(from, to, () => {}))
const everything = (registry: MemoryRegistry) => {
  const { configs, modes, highestIds } = registry.state
  return [registry.call("GET /schemas?subjectPrefix=:*:&deleted=true"), configs, modes, highestIds]
}
const purge = (path: string): void => {
  for (const query of ["", "?permanent=true"]) source.call(`DELETE /subjects/${path}${query}`)
}

beforeEach(() => {
  source = new MemoryRegistry()
  target = new MemoryRegistry()
  for (const field of ["x?", "y?", "z?"]) source.register("b", avro(field))
})

it.each([2, 9, 16])("copies everything after an interruption at write %i, and then writes nothing", async (writes) => {
  source.register("a%2F", '["Order"]', { references: [{ name: "Order", subject: "b", version: 1 }] })
  for (const subject of [":.x:b", "hidden"]) source.register(subject, '"int"', { metadata: { properties: { a: "b" } } })
  source.register("purged", '"long"')
  purge("purged")
  source.call("DELETE /subjects/b/versions/2")
  for (const subject of ["hidden", "nick"]) source.call(`PUT /config/${subject}`, { alias: "b" })
  for (const scope of ["", "b", ":.x:"]) source.call(`PUT /config/${scope}`, { compatibility: "FULL" })
  for (const scope of ["b", ":.x:"]) source.call(`PUT /mode/${scope}`, { mode: "READONLY" })
  const before = source.log.length
  const failing = callsTo(target, (request) => (target.log.length < writes ? request : "PUT /subjects"))
  await expect(run(undefined, failing)).rejects.toThrow("but not PUT")
  expect(await run()).toMatchObject({ subjects: 4, versions: 6, problems: [], warnings: [] })
  expect(everything(target.compacted())).toEqual(everything(source))
  expect(await run()).toMatchObject({ changed: 0, problems: [] })
  expect(source.log).toHaveLength(before)
})

it("follows the source's changes, but stays writable and removes no schema", async () => {
  source.call("PUT /config/b", { normalize: true })
  await run()
  purge("b/versions/1")
  source.call("DELETE /subjects/b/versions/2")
  source.call("DELETE /config/b")
  source.register("b", avro())
  source.call("PUT /mode", { mode: "READONLY" })
  expect((await run()).problems).toEqual([])
  expect([target.call("GET /subjects/b/versions"), target.call("GET /config/b")]).toEqual([[3, 4], 40408])
  expect(target.call("GET /schemas/ids/1").schema).toBe(avro("x?"))
  expect(target.register("b", avro("own?"))).toBe(5)
  const message = "Only the target has version 5 of b. It was kept."
  const findings = [{ level: "warning", reason: { _tag: "version-kept", subject: "b", version: 5 }, message }]
  expect(await run()).toMatchObject({ problems: [], warnings: [message], findings })
})

it.each<[string, () => unknown]>([
  ["belongs to a different schema: version 1 of own in the target", () => target.register("own", '"int"')],
  [
    "is 1 in the source, but 2 in the target",
    () => [target.register("a", avro("x?")), target.register("b", avro("y?"))]
  ],
  ["Only the target has version 3 of b", () => run().then(() => purge("b/versions/3"))],
  ["mode is READONLY_OVERRIDE", () => target.call("PUT /mode", { mode: "READONLY_OVERRIDE" })]
])("writes nothing after the conflict: %s", async (reason, arrange) => {
  await arrange()
  const before = target.log.length
  expect((await run()).problems).toEqual([expect.stringContaining(reason)])
  expect(target.log).toHaveLength(before)
})

it("reserves an id that the source has given out and deleted since the last import", async () => {
  await run()
  source.register("purged", '"long"')
  purge("purged")
  await run()
  expect(target.register("own", '"int"')).toBe(5)
})

it("removes a global config that only the target has", async () => {
  target.call("PUT /config", { normalize: true })
  expect((await run()).problems).toEqual([])
  expect(target.call("GET /config")).toEqual({ compatibilityLevel: "BACKWARD" })
})

it("keeps the old registry's config if the source and the target are swapped", async () => {
  source.call("PUT /config", { compatibility: "FULL" })
  expect((await run(callsTo(target), callsTo(source))).problems).toEqual([expect.stringContaining("swapped")])
  expect(source.call("GET /config").compatibilityLevel).toBe("FULL")
})

it("copies the deleted schemas of a registry that ignores parameters", async () => {
  source.call("DELETE /subjects/b/versions/3")
  const old = callsTo(source, (request) => request.split("?")[0]!.replace(/\/(mode.*|contexts|schemas)$/, "/unknown"))
  expect(await run(old)).toMatchObject({ problems: [], warnings: [expect.stringContaining("such as 3")] })
  expect([target.call("GET /schemas/ids/3").schema, target.call("GET /subjects")]).toEqual([avro("z?"), ["b"]])
})

it("reads all pages of a registry that shortens its lists", async () => {
  source.register("c", avro("x?"))
  await run(callsTo(source, (request) => request.replace(/^GET \/subjects.*offset.*/, "$&&limit=1")))
  expect(everything(target)).toEqual(everything(source))
})

it("reports a lost write, a wrong lookup and a config that it cannot copy", async () => {
  const problemsIf = async (pattern: RegExp, instead: string) =>
    (
      await run(
        undefined,
        callsTo(target, (request) => request.replace(pattern, instead))
      )
    ).problems
  expect(await problemsIf(/^POST.*/, "GET /")).toEqual([expect.stringContaining("b still differs")])
  expect(await problemsIf(/ids\/2/, "ids/1")).toEqual(["The target does not return version 2 of b for 2."])
  source.append({ key: '{"keytype":"CONFIG","subject":"b"}', value: '{"aliasForDeks":"c"}' })
  expect((await run()).problems).toEqual(["The config aliasForDeks of b is not supported."])
})
