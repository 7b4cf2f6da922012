/** Runs an operation up to its first change, and asks the node whether it would accept that change instead of making it. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { codecOf, type Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { ValidateRequestApi } from "@chronik-effect/core/protocol/private/ValidateRequest.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "./ClientError.ts"
import { type Connection, RequestGate } from "./Connection.ts"

const validate = Effect.fnUntraced(function* <Req>(
  connection: Connection,
  api: Api<Req>,
  apiVersion: number,
  value: Partially<Req>
): Effect.fn.Return<ClientError | undefined, ClientError> {
  const writer = new Writer()
  codecOf(api.request, apiVersion).encode(writer, value)
  const request = { apiKey: api.key, apiVersion, body: Buffer.concat(writer.finish()) }
  const response = yield* connection.requestIfOffered(ValidateRequestApi, request)
  if (response === undefined || response.rejectionCode === ErrorCode.NONE) return undefined
  const rejection = brokerError(response.rejectionCode, api.name, response.rejectionErrorMessage)
  // The operation handles an error that may pass, such as a new leader, with its own retries.
  // The node validates with current metadata, so a topic that it does not know is missing.
  return rejection.retriable && rejection.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? yield* rejection : rejection
})

/**
 * Returns the error with which the operation is certain to fail, if the node knows of one. It fails if that cannot be
 * found out now. Apache Kafka cannot be asked. The operation must not produce records.
 */
export const rehearse = Effect.fnUntraced(function* (
  operation: Effect.Effect<unknown, ClientError>
): Effect.fn.Return<ClientError | undefined, ClientError> {
  const verdict = yield* Deferred.make<ClientError | undefined>()
  const outer = yield* RequestGate
  const gated = Effect.provideService(operation, RequestGate, (connection, api, version, value) =>
    api.changesState
      ? validate(connection, api, version, value).pipe(
          Effect.flatMap((found) => Deferred.succeed(verdict, found)),
          Effect.andThen(Effect.never)
        )
      : outer?.(connection, api, version, value)
  )
  const ended = Effect.catch(Effect.as(gated, undefined), (error) =>
    error.retriable ? Effect.fail(error) : Effect.succeed(error)
  )
  // A trace must not show a change that was not made.
  return yield* Effect.raceFirst(Effect.withTracerEnabled(ended, false), Deferred.await(verdict))
})
