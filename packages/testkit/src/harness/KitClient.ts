/**
 * The test kit's own Kafka client: one per running node, created on first use. Its requests have the node's principal,
 * so they need no credentials, and are never logged or faulted.
 */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { inProcessClients } from "@chronik-effect/server/security/InProcessClient.ts"
import { Deferred, Effect } from "effect"
import { callerSignal } from "./CallerSignal.ts"
import type { Harness } from "./Harness.ts"
import type { TestNode } from "./TestNode.ts"

/** Long enough for a failover on a busy host. */
const TIMEOUT_MS = 15_000
const SKIP_NODE_AFTER_MS = 500

export const KIT_CLIENT = { clientId: "chronik-effect-testing", timeoutMs: TIMEOUT_MS, passOverMs: SKIP_NODE_AFTER_MS }

export type ClientCall<A, E> = (client: KafkaClient) => Effect.Effect<A, E>
export type Caller = <A, E>(call: ClientCall<A, E>) => Effect.Effect<A, E | ClientError>

/** By incarnation, so that a restarted node gets a new client. */
const callers = new WeakMap<object, Promise<Caller>>()

const makeCaller = Effect.fnUntraced(function* (nodeId: number) {
  const client = yield* (yield* inProcessClients(KIT_CLIENT)).make
  const services = yield* Effect.context<never>()
  // Without this, a call would keep retrying, and keep the process alive, after its node has stopped.
  const stopped = Deferred.makeUnsafe<never, ClientError>()
  yield* Effect.addFinalizer(() => Deferred.fail(stopped, clientError("closed", `Node ${nodeId} has stopped.`)))
  const caller: Caller = (call) =>
    Effect.raceFirst(
      Deferred.await(stopped),
      Effect.provideContext(
        Effect.suspend(() => call(client)),
        services
      )
    )
  return caller
})

/** Runs a call with the client of one node. The call fails if the node is down, or stops in the meantime. */
const withClientOf = <A, E>(node: TestNode, call: ClientCall<A, E>): Effect.Effect<A, E | ClientError> =>
  Effect.suspend(() => {
    const { running, values } = node
    if (running === undefined) return Effect.fail(clientError("closed", `Node ${values.nodeId} is not running.`))
    const caller = callers.getOrInsertComputed(running, () => node.run(makeCaller(values.nodeId)))
    return Effect.flatMap(
      Effect.promise(() => caller),
      (run) => run(call)
    )
  })

/** Runs a call with the client of a serving node, which reaches the whole cluster. Waits for a restart in progress. */
export const withClient = <A, E>(harness: Harness, call: ClientCall<A, E>): Effect.Effect<A, E | ClientError> =>
  Effect.suspend(() => {
    if (harness.clusterClient !== undefined) return harness.clusterClient(call)
    const node = harness.nodes.find(({ isServing }) => isServing)
    if (node !== undefined) return withClientOf(node, call)
    return harness.nodes.some(({ willServe }) => willServe)
      ? harness.nextChange().pipe(Effect.andThen(Effect.yieldNow), Effect.andThen(withClient(harness, call)))
      : Effect.fail(clientError("closed", "No node is running. Restart one, or start a new broker."))
  })

/** Like `withClient`, as a promise. It also waits for a reset, so the hooks of a reset must not use it. */
export async function callClient<A, E>(harness: Harness, call: ClientCall<A, E>): Promise<A> {
  const signal = callerSignal()
  await harness.afterRestarts()
  signal?.throwIfAborted()
  return Effect.runPromise(withClient(harness, call), { signal }).catch((cause: unknown) => {
    if (!harness.isClosed) throw cause
    throw new Error('The broker was closed before the call finished. Is an "await" missing?', { cause })
  })
}
