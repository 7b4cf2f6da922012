/** The promise client of the testing calls, for the `testing` commands and `connectBroker`. */
import { type TestingRpc, TestingRpcs, WAIT_MS_MAX } from "@chronik-effect/core/admin/TestingRpcs.ts"
import * as Effect from "effect/Effect"
import type * as Rpc from "effect/rpc/Rpc"
import { because, completed, Unsupported } from "../api/Errors.ts"
import { makeMethods, type Transport } from "./Client.ts"

export type TestingApi = {
  readonly [Call in TestingRpc as Uncapitalize<Call["_tag"]>]: (
    request: Rpc.Payload<Call>,
    options?: Effect.RunOptions
  ) => Promise<Rpc.Success<Call>>
}

/** The broker ends a wait at the wait's own timeout, with a report. */
const TIMEOUT_MS = WAIT_MS_MAX + 30_000

const notForTesting = Effect.fnUntraced(function* (transport: Transport) {
  const { name: node } = yield* transport
  const message =
    `The broker at ${node} is not a test broker. Start the broker with --testing, or with ` +
    "startBroker({ adminPort: 0, remoteControl: true })."
  return yield* completed(new Unsupported(because({ _tag: "not-a-test-broker", node }, message)))
})

export function makeTestingClient(transport: Transport): TestingApi {
  const methods = Object.entries(makeMethods(transport, TIMEOUT_MS, [...TestingRpcs.requests.values()]))
  const promised = methods.map(([name, method]) => [
    name,
    (request: unknown, options?: Effect.RunOptions) =>
      // No testing call is a stream.
      (method(request) as Extract<ReturnType<typeof method>, Effect.Effect<unknown, unknown>>).pipe(
        Effect.catchTag("Unsupported", () => notForTesting(transport)),
        (call) => Effect.runPromise(call, options)
      )
  ])
  // Both the methods and their type are derived from the group.
  return Object.fromEntries(promised) as TestingApi
}
