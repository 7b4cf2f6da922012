/** Takes a write to the node that leads `_schemas`, and tries again while the leadership is changing. */

import type { RegistryRequest, RegistryResponse } from "@chronik-effect/client/registry/RegistryTransport.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { WriteFailed } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import type { Step } from "@chronik-effect/schemas/registry/Route.ts"
import type { Outcome } from "@chronik-effect/schemas/registry/Task.ts"
import { Effect, Schedule, Semaphore } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SchemaLog } from "./SchemaLog.ts"
import { ensureTopic, topicProblem } from "./SchemasTopic.ts"
import { type Write, writeFailed } from "./SchemaWriter.ts"

export const WRITE_MS_MAX = 10_000
/** Further writes wait before their time starts. This bounds the writer's mailbox, and the retries during a failover. */
const IN_PROGRESS_MAX = 128
const RETRIES = Schedule.min([Schedule.exponential("2 millis"), Schedule.spaced("100 millis")])

export type Forward = (node: number, request: RegistryRequest) => Effect.Effect<RegistryResponse, WriteFailed>

export const makeWrites = Effect.fnUntraced(function* (log: SchemaLog, write: Write, forward: Forward | undefined) {
  const store = yield* MetadataStore
  const { nodeId } = yield* NodeConfig
  const places = Semaphore.makeUnsafe(IN_PROGRESS_MAX)
  const createOnce = Semaphore.makeUnsafe(1).withPermit(Effect.suspend(() => ensureTopic(store)))
  const tryOnce = Effect.fnUntraced(function* (
    request: RegistryRequest,
    run: Step<Outcome>
  ): Effect.fn.Return<RegistryResponse, RegistryError | WriteFailed> {
    const topic =
      store.image().topic(SCHEMAS_TOPIC) ??
      (yield* Effect.mapError(createOnce, ({ message }) => writeFailed(`it cannot be created: ${message}`)))
    const problem = topicProblem(topic, store.brokerConfig())
    if (problem !== undefined)
      return yield* Effect.fail(new RegistryError(Code.STORE_FAILED, conditionOf(problem).message))
    const { placement } = log
    if (placement === undefined || placement.leader < 0) return yield* Effect.fail(writeFailed("it has no leader"))
    const { leader } = placement
    if (leader === nodeId || forward === undefined) return { status: 200, body: yield* write(run) }
    if (!store.image().brokers.get(leader)?.runsRegistry) {
      const message = `Node ${leader} leads ${SCHEMAS_TOPIC}, but runs no schema registry. Start every node with --schema-registry.`
      return yield* Effect.fail(new RegistryError(Code.FORWARDING_FAILED, message))
    }
    const moved = Effect.andThen(log.moved(placement), Effect.fail(writeFailed("its leader has changed", false)))
    return yield* Effect.raceFirst(forward(leader, request), moved)
  })
  return (request: RegistryRequest, run: Step<Outcome>): Effect.Effect<RegistryResponse, RegistryError> =>
    Effect.suspend(() => {
      let reason = "the write was not committed in time"
      const failure = (code: number) =>
        new RegistryError(
          code,
          `Cannot write to the topic ${SCHEMAS_TOPIC} (${reason}). The change may still take effect. Check ` +
            '"chronik-effect cluster status", and try again.'
        )
      return tryOnce(request, run).pipe(
        Effect.retry({
          schedule: RETRIES,
          // A second attempt at a deletion could report that nothing exists, or delete another latest version.
          while: (error) => {
            if (error instanceof RegistryError) return false
            reason = error.reason
            return error.isUnchanged || request.method !== "DELETE"
          }
        }),
        Effect.mapError((error) => (error instanceof RegistryError ? error : failure(Code.FORWARDING_FAILED))),
        Effect.timeoutOrElse({ duration: WRITE_MS_MAX, orElse: () => Effect.fail(failure(Code.TIMED_OUT)) }),
        places.withPermits(1)
      )
    })
})
