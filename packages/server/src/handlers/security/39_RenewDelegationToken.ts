/**
 * RenewDelegationToken (key 39): extends a token's expiry time, up to its maximum lifetime. The token's owner and
 * renewers may do this.
 *
 * Versions: v2 flexible.
 * @see KIP-48
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  RenewDelegationTokenApi,
  type RenewDelegationTokenRequest,
  type RenewDelegationTokenResponse
} from "@chronik-effect/core/protocol/messages/39_RenewDelegationToken.ts"
import { Effect } from "effect"
import { makeDelegationTokens, mayRequestTokens, rejectedTime, responseTime } from "../../access/DelegationTokens.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const tokens = yield* makeDelegationTokens
  const handler: Handler<RenewDelegationTokenRequest, RenewDelegationTokenResponse> = {
    api: RenewDelegationTokenApi,
    handle: ({ hmac, renewPeriodMs }, { principal }) => {
      const rejected = (errorCode: ErrorCode) => ({ errorCode, expiryTimestampMs: rejectedTime(errorCode) })
      if (!mayRequestTokens(principal)) return Effect.succeed(rejected(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
      if (!tokens.enabled) return Effect.succeed(rejected(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED))
      return Effect.map(tokens.renew(hmac, principal, renewPeriodMs), (done) =>
        typeof done === "number"
          ? rejected(done)
          : { errorCode: ErrorCode.NONE, expiryTimestampMs: responseTime(done.expiresMs) }
      )
    }
  }
  return handler
})
