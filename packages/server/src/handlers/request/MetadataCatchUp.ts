/**
 * Makes handlers wait for current metadata. A client may learn of a change from one node and then contact any other
 * node. A node with peers therefore catches up before it responds to an admin request or reports that a topic does not
 * exist (replication rule 24).
 *
 * All callers in the same event-loop tick share one request to the leader of the metadata log. If the leader does not
 * respond in time, the node uses the metadata that it has.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, type Scope } from "effect"
import { Failovers } from "../../metadata/ClientView.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { AnyHandler } from "./Handler.ts"
import { firstErrorIn } from "./ResponseErrors.ts"

/**
 * How long to wait for current metadata. Clients retry by themselves, so a wrong "unknown topic" is better than no
 * response while the metadata log has no leader.
 */
export const TIMEOUT_MS = 1_000

/**
 * Calls back when the metadata includes everything that was committed before the call. Undefined on a standalone node,
 * whose metadata is always current.
 */
export type CatchUp = ((then: () => void) => void) | undefined

export const makeCatchUp: Effect.Effect<CatchUp, never, MetadataStore | Scope.Scope> = Effect.gen(function* () {
  const { shared } = yield* MetadataStore
  if (shared === undefined) return undefined
  const context = yield* Effect.context<Scope.Scope>()
  return (then: () => void) => {
    const caughtUp = Effect.andThen(
      shared.awaitCurrent(TIMEOUT_MS),
      Effect.sync(() => then())
    )
    Effect.runForkWith(context)(Effect.forkScoped(caughtUp))
  }
})

export const isUnknownTopic = (found: unknown): boolean =>
  found === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || found === ErrorCode.UNKNOWN_TOPIC_ID

/**
 * Wraps a handler so that it first waits, at most `timeoutMs`, for current metadata. Use it only for requests without
 * byte arrays, which would be invalid after the wait.
 */
export const withCurrentMetadata =
  (timeoutMs = TIMEOUT_MS) =>
  (handler: AnyHandler): Effect.Effect<AnyHandler, never, MetadataStore> =>
    Effect.map(MetadataStore, ({ shared }) =>
      shared === undefined
        ? handler
        : {
            ...handler,
            handle: (request, context) =>
              Effect.flatMap(shared.awaitCurrent(timeoutMs), () => handler.handle(request, context))
          }
    )

/** Wraps a handler that reports leaders, so that it first waits for a failover that is in progress. */
export const afterFailover = (handler: AnyHandler): Effect.Effect<AnyHandler, never, Failovers> =>
  Effect.map(Failovers, ({ settled }) => ({
    ...handler,
    handle: (request, context) => Effect.flatMap(settled, () => handler.handle(request, context))
  }))

/**
 * Wraps a handler so that it runs again, with current metadata, if its response reports an unknown topic. Use it only
 * for idempotent requests without byte arrays.
 */
export const retryOnUnknownTopic = (handler: AnyHandler): Effect.Effect<AnyHandler, never, MetadataStore> =>
  Effect.map(MetadataStore, ({ shared }) =>
    shared === undefined
      ? handler
      : {
          ...handler,
          handle: (request, context) =>
            Effect.flatMap(handler.handle(request, context), (response) =>
              firstErrorIn(response, isUnknownTopic) === ErrorCode.NONE
                ? Effect.succeed(response)
                : Effect.flatMap(shared.awaitCurrent(TIMEOUT_MS), () => handler.handle(request, context))
            )
        }
  )
