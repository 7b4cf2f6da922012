import { Records } from "@chronik-effect/core/admin/RecordRpcs.ts"
import { Effect, Fiber, Latch, Stream } from "effect"
import { fromWeb } from "effect/http/HttpServerRequest"
import { RpcGroup } from "effect/rpc"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import { serveCalls } from "../../../src/admin/calls/AdminCalls.ts"
import { ReportFindings } from "../../../src/admin/handlers/RecordHandlers.ts"
import { callOverJson } from "../../../src/admin/http/JsonCalls.ts"

it("the headers of Records wait for the findings of a slow lookup, but not for a record", async () => {
  const findings = [{ level: "unknown", reason: { _tag: "open-transaction" }, message: "Hidden." }] as const
  const [begun, finished] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
  const lookUp = Effect.gen(function* () {
    yield* begun.open
    yield* finished.await
    yield* ReportFindings.useSync((report) => report?.(findings))
    return Stream.never
  })
  const group = RpcGroup.make(Records)
  const { headers } = await Effect.gen(function* () {
    const calls = yield* serveCalls(group, group.toLayer({ Records: () => Stream.unwrap(lookUp) }))
    const groups = [{ rpcs: group.requests, views: group.requests, calls: Effect.succeed(calls) }]
    const request = fromWeb(new Request("http://localhost/api/Records?topic=orders"))
    const response = yield* Effect.forkChild(callOverJson(request, "Records", groups))
    yield* begun.await
    yield* TestClock.adjust("1 second")
    yield* finished.open
    yield* TestClock.adjust("1 second")
    return yield* Fiber.join(response)
  }).pipe(Effect.scoped, Effect.provide(TestClock.layer()), Effect.runPromise)
  expect(headers["x-chronik-findings"]).toBe(JSON.stringify(findings))
})
