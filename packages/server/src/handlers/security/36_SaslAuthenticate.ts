/**
 * SaslAuthenticate (key 36) on a connection that needs no authentication or is already authenticated: returns
 * ILLEGAL_SASL_STATE. See `17_SaslHandshake`.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  SaslAuthenticateApi,
  type SaslAuthenticateRequest,
  type SaslAuthenticateResponse
} from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { Effect } from "effect"
import type { Handler } from "../request/Handler.ts"

const MESSAGE =
  "No SASL authentication is in progress: this listener does not use SASL, or the connection is already " +
  "authenticated."

export const make = Effect.sync(
  (): Handler<SaslAuthenticateRequest, SaslAuthenticateResponse> => ({
    api: SaslAuthenticateApi,
    handle: () => Effect.succeed({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage: MESSAGE })
  })
)
