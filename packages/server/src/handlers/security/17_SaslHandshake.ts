/**
 * SaslHandshake (key 17) on a connection that needs no authentication or is already authenticated: returns
 * ILLEGAL_SASL_STATE, as Kafka does. Authentication itself is in `security/SaslSession`.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  SaslHandshakeApi,
  type SaslHandshakeRequest,
  type SaslHandshakeResponse
} from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { Effect } from "effect"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.sync(
  (): Handler<SaslHandshakeRequest, SaslHandshakeResponse> => ({
    api: SaslHandshakeApi,
    handle: () => Effect.succeed({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] })
  })
)
