/**
 * ExpireDelegationToken (key 40): expires a token early, or immediately if the period is negative. The token's owner
 * and renewers may do this.
 *
 * Versions: v2 flexible.
 * @see KIP-48
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ExpireDelegationTokenApi,
  type ExpireDelegationTokenRequest,
  type ExpireDelegationTokenResponse
} from "@chronik-effect/core/protocol/messages/40_ExpireDelegationToken.ts"
import { Effect } from "effect"
import { makeDelegationTokens, mayRequestTokens, rejectedTime, responseTime } from "../../access/DelegationTokens.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const tokens = yield* makeDelegationTokens
  const handler: Handler<ExpireDelegationTokenRequest, ExpireDelegationTokenResponse> = {
    api: ExpireDelegationTokenApi,
    handle: ({ hmac, expiryTimePeriodMs }, { principal }) => {
      const rejected = (errorCode: ErrorCode) => ({ errorCode, expiryTimestampMs: rejectedTime(errorCode) })
      if (!mayRequestTokens(principal)) return Effect.succeed(rejected(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
      if (!tokens.enabled) return Effect.succeed(rejected(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED))
      return Effect.map(tokens.expire(hmac, principal, expiryTimePeriodMs), (done) =>
        typeof done === "number"
          ? rejected(done)
          : { errorCode: ErrorCode.NONE, expiryTimestampMs: responseTime(done.expiresMs) }
      )
    }
  }
  return handler
})
