import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { RequestPlaces } from "../../../src/admin/http/RequestPlaces.ts"
import { RequestsInProgress } from "../../../src/io/http/HttpServer.ts"

it.effect("slow logins under one name leave room for the host's other users, and a host leaves room for others", () =>
  Effect.gen(function* () {
    const places = new RequestPlaces()
    const rejection = (name: string) => Effect.flip(Effect.scoped(places.assignLogin("10.0.0.1", name)))
    for (let i = 0; i < 16; i++) yield* places.assignLogin("10.0.0.1", "stale")
    expect(JSON.stringify(yield* rejection("stale"))).toContain("per user")
    for (let i = 0; i < 8; i++) yield* places.assignLogin("10.0.0.1", `user-${i}`)
    expect(JSON.stringify(yield* rejection("another"))).toContain("per host")
    yield* places.assignLogin("10.0.0.2", "stale")
  })
)

it.effect("a user's places are free again after its requests", () =>
  Effect.gen(function* () {
    const places = new RequestPlaces()
    for (let i = 0; i < 16; i++) yield* Effect.scoped(places.assign("ann"))
    const taken = yield* Effect.provideService(places.take(100, "ann"), RequestsInProgress, () => 1)
    expect([taken, yield* Effect.provideService(places.free, RequestsInProgress, () => 1)]).toEqual([16, 47])
  })
)
