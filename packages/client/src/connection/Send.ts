/** The parts of `KafkaClient.send` that do not depend on the client's state. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Destination } from "@chronik-effect/core/protocol/codec/Destination.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"

/** A function gets the version that the broker and the client agree on. It is called for each attempt, and once for routing. */
export type Request<Req> = Partially<Req> | ((version: number) => Partially<Req>)

/** The result of a `read` that returns a value, a `ClientError`, or an effect. */
export type Read<Result> = Result extends ClientError
  ? never
  : Result extends Effect.Effect<infer A, ClientError>
    ? A
    : Result

export interface SendOptions {
  /** Replaces the API's destination. An API that goes to a chosen broker needs it. */
  readonly to?: Destination | undefined
  /** The newest version that the request is written for. */
  readonly maxVersion?: number
  /** For how long the broker may hold the request. Default: its `timeoutMs`, or 0. */
  readonly waitMs?: number
}

const inVersion = <Req>(request: Request<Req>, version: number): Partially<Req> =>
  typeof request === "function" ? (request as (version: number) => Partially<Req>)(version) : request

export function destinationOf<Req>(api: Api<Req>, request: Request<Req>): Destination {
  const to = api.goesTo(inVersion(request, api.maxVersion) as never)
  assert(to._tag !== "Leaders", "a request to leaders is sent with Leaders.ts")
  assert(to._tag !== "ChosenBroker", "a request to a chosen broker has the option `to`")
  return to
}

/** Sends one request on a connection. */
export const exchange = <Req, Res>(
  connection: Connection,
  api: Api<Req, Res>,
  request: Request<Req>,
  { maxVersion = api.maxVersion, waitMs }: SendOptions
): Effect.Effect<Res, ClientError> =>
  Effect.suspend(() => {
    const version = connection.versionOf({ ...api, maxVersion: Math.min(maxVersion, api.maxVersion) })
    if (typeof version !== "number") return version
    const value = inVersion(request, version)
    const { timeoutMs = 0 } = value as { readonly timeoutMs?: number }
    return connection.requestIn(api, version, value, waitMs ?? timeoutMs)
  })

/** A `ClientError` is also an effect, which fails. */
export const resultOf = <Result>(result: Result): Effect.Effect<Read<Result>, ClientError> =>
  (Effect.isEffect(result) ? result : Effect.succeed(result)) as Effect.Effect<Read<Result>, ClientError>
