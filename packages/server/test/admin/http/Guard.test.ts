/** The admin port's guard behind a proxy and beyond loopback, and its places for users. */
import { Effect } from "effect"
import * as Headers from "effect/http/Headers"
import { expect, it } from "vitest"
import { type AdminKeys, type Exposure, makeGuard } from "../../../src/admin/http/Guard.ts"
import { RequestPlaces, USER_OVERLOADED } from "../../../src/admin/http/RequestPlaces.ts"
import { RequestsInProgress } from "../../../src/io/http/HttpServer.ts"

const key = Buffer.from("key")
const generated = { accepted: [key], prove: () => undefined, onBound: () => {}, onServing: () => {} }
const CONSOLE = { origin: "http://kafka.example.com", "x-chronik-console": "1", authorization: "Bearer key" }

it.each<[AdminKeys, Exposure, Record<string, string>, string]>([
  [{ key }, "private", CONSOLE, "accepted"],
  [{ generated }, "private", CONSOLE, "accepted"],
  [{ key }, "private", { origin: CONSOLE.origin, authorization: "Bearer key" }, "Cross-origin"],
  [{ key }, "private", { ...CONSOLE, "sec-fetch-site": "same-site" }, "Cross-origin"],
  [{ key }, "private", { ...CONSOLE, origin: "null" }, "Cross-origin"],
  [{}, "private", CONSOLE, "DNS rebinding"],
  [{}, "private", { ...CONSOLE, origin: "http://10.0.0.1:8080" }, "accepted"],
  [{}, "private", { origin: "https://kafka.example.com", "sec-fetch-site": "same-origin" }, "accepted"],
  [{}, "private", { ...CONSOLE, host: "kafka.example.com" }, "accepts only localhost"],
  [{ generated }, "metrics", {}, "accepted"],
  [{ generated, host: "0.0.0.0" }, "metrics", {}, "requires its admin key"],
  [{ generated, host: "0.0.0.0" }, "private", { ...CONSOLE, host: "kafka.example.com" }, "accepted"],
  [{ metricsKey: key }, "metrics", {}, "requires the metrics key"]
])("guards a request (%#)", (keys, exposure, headers, outcome) => {
  const rejection = makeGuard(keys)(Headers.fromInput({ host: "127.0.0.1:9094", ...headers }), exposure)
  expect(rejection?.message ?? "accepted").toContain(outcome)
})

it("keeps places for the admin key that no number of users can take", () => {
  const places = new RequestPlaces()
  const fill = Effect.gen(function* () {
    const taken = yield* Effect.forEach(["a", "a", "b", "c", "d", undefined], (user) => places.take(100, user))
    expect(taken).toEqual([16, 0, 16, 16, 0, 16])
    expect(yield* Effect.flip(places.assign("e"))).toBe(USER_OVERLOADED)
  }).pipe(
    Effect.scoped,
    Effect.provideService(RequestsInProgress, () => 0)
  )
  // The second run shows that the places are released.
  Effect.runSync(Effect.andThen(fill, fill))
})
