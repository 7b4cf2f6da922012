/**
 * DescribeDelegationToken (key 41): lists the tokens of the given owners, or all tokens. A client sees a token if it is
 * the owner, the requester or a renewer, has DESCRIBE on the token, or has DESCRIBE_TOKENS on the owner.
 *
 * Versions: v2 flexible; v3 the token's requester.
 * @see KIP-48, KIP-373
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeDelegationTokenApi,
  type DescribeDelegationTokenRequest,
  type DescribeDelegationTokenResponse
} from "@chronik-effect/core/protocol/messages/41_DescribeDelegationToken.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { type DelegationToken, partiesTo } from "@chronik-effect/core/security/Credentials.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import {
  makeDelegationTokens,
  mayRequestTokens,
  responseTime,
  type TokenWithSecret
} from "../../access/DelegationTokens.ts"
import type { Handler, RequestContext } from "../request/Handler.ts"

const REQUESTER_FROM = 3

export const make = Effect.gen(function* () {
  const tokens = yield* makeDelegationTokens
  const { authorizer } = yield* AccessControl

  const maySee = (token: DelegationToken, requester: RequestContext): boolean => {
    if (partiesTo(token).includes(principalText(requester.principal)) || authorizer === undefined) return true
    return (
      authorizer.authorize(requester, Operation.DESCRIBE, ResourceType.DELEGATION_TOKEN, token.tokenId) ||
      authorizer.authorize(requester, Operation.DESCRIBE_TOKENS, ResourceType.USER, token.owner)
    )
  }

  const handler: Handler<DescribeDelegationTokenRequest, DescribeDelegationTokenResponse> = {
    api: DescribeDelegationTokenApi,
    handle: ({ owners }, context) => {
      const rejected = (errorCode: ErrorCode) => Effect.succeed({ errorCode, tokens: [] })
      if (!mayRequestTokens(context.principal)) return rejected(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
      if (!tokens.enabled) return rejected(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
      const requested = owners?.map(({ principalType, principalName }) => `${principalType}:${principalName}`)
      const isRequested = (token: DelegationToken) => requested?.some((name) => partiesTo(token).includes(name)) ?? true
      const found = tokens.list((token) => isRequested(token) && maySee(token, context))
      return Effect.succeed({
        errorCode: ErrorCode.NONE,
        tokens: found.map((token) => describeToken(token, context.apiVersion))
      })
    }
  }
  return handler
})

const named = (principal: string) => {
  const colon = principal.indexOf(":")
  return { principalType: principal.slice(0, colon), principalName: principal.slice(colon + 1) }
}

const describeToken = (token: TokenWithSecret, version: number) => {
  const requester = named(token.requester)
  return {
    ...named(token.owner),
    ...(version >= REQUESTER_FROM
      ? {
          tokenRequesterPrincipalType: requester.principalType,
          tokenRequesterPrincipalName: requester.principalName
        }
      : {}),
    issueTimestamp: token.issuedMs,
    expiryTimestamp: responseTime(token.expiresMs),
    maxTimestamp: responseTime(token.maxMs),
    tokenId: token.tokenId,
    hmac: token.secret,
    renewers: token.renewers.map(named)
  }
}
