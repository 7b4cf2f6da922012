/** The schema follower between two registries in memory. */
import { type Call, callsOver } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest"
import { avro, MemoryRegistry } from "../../../schemas/test/registry/MemoryRegistry.ts"
import { schemaFollower } from "../../src/mirror/settings/Schemas.ts"
import type { Mirror } from "../../src/mirror/state/Mirror.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { saying } from "./Reasons.ts"

const TOPICS = { mirrored: [], moved: [], problems: [] }
let pair: Pair
let mirror: Mirror
let source: MemoryRegistry
let target: MemoryRegistry
let requests: Array<string>

beforeAll(async () => {
  pair = await startPair()
  mirror = await pair.open()
})
afterAll(() => pair.close())
beforeEach(() => {
  ;[source, target, requests] = [new MemoryRegistry(), new MemoryRegistry(), []]
  for (const name of "abcd") source.register(name, avro(`${name}?`))
})

const callsTo = (registry: MemoryRegistry, rewrite = (request: string): string => request): Call =>
  callsOver(({ method, url, body }) =>
    Effect.sync(() => {
      requests.push(`${method} ${url}`)
      const text = registry.text(rewrite(`${method} ${url}`), body && JSON.parse(body))
      return { status: Number(/^\{"error_code":(\d{3})/.exec(text)?.[1] ?? 200), body: text }
    })
  )
const cutOver = (from = callsTo(source), to = callsTo(target)) =>
  run(schemaFollower(mirror, from, to, true).sync(TOPICS))
const contents = (one: MemoryRegistry) => [
  one.call("GET /schemas?subjectPrefix=:*:&deleted=true"),
  one.call("GET /subjects"),
  one.state.configs,
  one.state.modes
]
const expectCopy = async (from?: Call) => {
  expect(await cutOver(from)).toEqual([])
  expect(contents(target)).toEqual(contents(source))
}

test("a cutover copies the last changes, with one request per unchanged subject", async () => {
  source.register("locked", '"long"')
  source.call("PUT /mode/locked", { mode: "READONLY" })
  await expectCopy()
  source.call("DELETE /mode/locked")
  source.call("PUT /config/b", { compatibility: "FULL" })
  source.call("DELETE /subjects/c")
  source.register(":.x:new", '"int"')
  requests = []
  await expectCopy()
  expect(requests.filter((one) => /\/d\b/.test(one))).toEqual(["GET /config/d"])
})

test("the mirror pauses between polls, and an unchanged poll does not read every subject", async () => {
  for (let i = 0; i < 60; i++) source.register(`s${i}`, '"int"')
  await expectCopy()
  const sync = schemaFollower(mirror, callsTo(source), callsTo(target), false).sync(TOPICS)
  const countAfter = (ms: number) =>
    TestClock.adjust(ms).pipe(
      Effect.andThen(sync),
      Effect.map(() => requests.splice(0).length)
    )
  const counts = await run(Effect.provide(Effect.forEach([0, 1_000, 5_000], countAfter), TestClock.layer()))
  expect(counts.slice(1)).toEqual([0, 53])
  source.call("PUT /config/s59", { compatibility: "FULL" })
  await expectCopy()
})

test("a subject does not stay in import mode after a failure", async () => {
  const failing = callsTo(target, (request) => request.replace("DELETE /mode/d", "PUT /subjects"))
  expect(await cutOver(undefined, failing)).toEqual([saying("but not PUT")])
  await expectCopy()
})

test("a cutover succeeds if the mirror ends the import mode under it", async () => {
  let hasEnded = false
  const racing = callsTo(target, (request) => {
    if (request.startsWith("POST /subjects/b") && !hasEnded) hasEnded = Boolean(target.call("DELETE /mode/b"))
    return request
  })
  expect(await cutOver(undefined, racing)).toEqual([])
  expect(contents(target)).toEqual(contents(source))
})

test("a registry that cannot search is read in full", () =>
  expectCopy(callsTo(source, (request) => request.replace("/schemas?", "/unknown?"))))

test("a conflict is a problem of the plan and of the cutover", async () => {
  await expectCopy()
  target.register("own", '"int"')
  source.register("new", '"long"')
  const problems = [saying("belongs to a different schema: version 1 of own")]
  expect(await run(schemaFollower(mirror, callsTo(source), callsTo(target), false).plan)).toMatchObject({ problems })
  expect(await cutOver()).toEqual(problems)
})

test("plans with every conflict, and counts those that a status leaves out", async () => {
  await cutOver()
  for (let at = 0; at < 23; at++) {
    target.register(`own${at}`, avro(`own${at}?`))
    source.register(`new${at}`, avro(`new${at}?`))
  }
  const { problems } = await run(schemaFollower(mirror, callsTo(source), callsTo(target), false).plan)
  expect(problems).toHaveLength(23)
  expect((await cutOver()).slice(20)).toEqual([saying("3 more problems")])
})
