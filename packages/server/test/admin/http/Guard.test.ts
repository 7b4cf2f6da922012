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
const BOTH = { key, metricsKey: Buffer.from("metrics") }
const LINK = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }
const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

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
  [{}, "metrics", {}, "accepted"],
  [{ generated }, "metrics", {}, "start the node with --metrics-key-file"],
  [{ generated }, "metrics", bearer("key"), "accepted"],
  [{ generated, host: "0.0.0.0" }, "metrics", {}, "requires the metrics key"],
  [{ generated, host: "0.0.0.0" }, "private", { ...CONSOLE, host: "kafka.example.com" }, "accepted"],
  [{ metricsKey: key }, "metrics", {}, "requires the metrics key"],
  [BOTH, "private", bearer("key"), "accepted"],
  [BOTH, "private", bearer("metrics"), "opens only /metrics"],
  [BOTH, "private", bearer("other"), "not the admin key"],
  [BOTH, "private", { authorization: "NotBearer key" }, "requires its admin key"],
  [BOTH, "private", { authorization: "Bearer key more" }, "requires its admin key"],
  [BOTH, "private", { authorization: "bearer  key " }, "accepted"],
  [BOTH, "metrics", bearer("key"), "accepted"],
  [BOTH, "metrics", bearer("metrics"), "accepted"],
  [BOTH, "metrics", bearer("other"), "requires the metrics key"],
  [BOTH, "public", {}, "accepted"],
  [{ key: Buffer.alloc(0) }, "private", {}, "requires its admin key"],
  [{ key }, "metrics", {}, "requires the metrics key"],
  [{ key: Buffer.from("own"), generated }, "private", bearer("key"), "not the admin key"],
  [{ generated }, "private", {}, "The node generated the key"],
  [{ generated }, "private", { ...bearer("key"), host: "kafka.example.com" }, "accepts only localhost"],
  [{ key }, "private", { ...bearer("key"), host: "kafka.example.com" }, "accepted"],
  [{ host: "0.0.0.0" }, "private", { host: "kafka.example.com" }, "accepts only localhost"],
  [{}, "private", { host: "localhost.example.com" }, "accepts only localhost"],
  [{}, "private", { host: "example.localhost" }, "accepts only localhost"],
  [{}, "private", { host: "127.10.0.1" }, "accepted"],
  [{}, "private", { origin: "http://127.0.0.1:9094" }, "accepted"],
  [{}, "private", { origin: "http://127.0.0.1:1" }, "Cross-origin"],
  [{}, "private", { "sec-fetch-site": "cross-site" }, "Cross-origin"],
  [{}, "public", LINK, "accepted"],
  [{}, "private", LINK, "Cross-origin"],
  [{}, "metrics", LINK, "Cross-origin"],
  [{}, "public", { ...LINK, origin: "https://example.com" }, "Cross-origin"],
  [{}, "public", { ...LINK, "sec-fetch-mode": "cors" }, "Cross-origin"],
  [{}, "public", { ...LINK, "sec-fetch-dest": "iframe" }, "Cross-origin"]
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
