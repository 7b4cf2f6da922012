/**
 * CreateDelegationToken (key 38): creates a token that a user's workers can authenticate with.
 *
 * Versions: v2 flexible; v3 a token for another owner, which requires CREATE_TOKENS on that user.
 *
 * An anonymous client, or a client that authenticated with a token, cannot create tokens. Other nodes learn of a new
 * token shortly after the response.
 * @see KIP-48, KIP-373
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CreateDelegationTokenApi,
  type CreateDelegationTokenRequest,
  type CreateDelegationTokenResponse
} from "@chronik-effect/core/protocol/messages/38_CreateDelegationToken.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { NODE, type Principal, principalText, samePrincipal, USER } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import {
  makeDelegationTokens,
  mayRequestTokens,
  rejectedTime,
  responseTime,
  type TokenWithSecret
} from "../../access/DelegationTokens.ts"
import type { Handler, RequestContext } from "../request/Handler.ts"

const REQUESTER_FROM = 3

export const make = Effect.gen(function* () {
  const tokens = yield* makeDelegationTokens
  const { authorizer, audit } = yield* AccessControl

  const rejection = (owner: Principal, request: CreateDelegationTokenRequest, requester: RequestContext): ErrorCode => {
    if (!mayRequestTokens(requester.principal)) return ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    const name = principalText(owner)
    // Reject a node as the owner of a token, because ACLs do not apply to nodes. Check the full principal text, because
    // the type that the client sent may contain a colon.
    if (name.startsWith(`${NODE}:`)) return ErrorCode.INVALID_PRINCIPAL_TYPE
    const [operation, resourceType] = [Operation.CREATE_TOKENS, ResourceType.USER]
    const forOthers = !samePrincipal(owner, requester.principal)
    if (forOthers && authorizer?.authorize(requester, operation, resourceType, name) === false) {
      audit?.logDenial(requester, CreateDelegationTokenApi.key, { operation, resourceType, name })
      return ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
    }
    if (request.renewers.some(({ principalType }) => principalType !== USER)) return ErrorCode.INVALID_PRINCIPAL_TYPE
    return tokens.enabled ? ErrorCode.NONE : ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
  }

  const handler: Handler<CreateDelegationTokenRequest, CreateDelegationTokenResponse> = {
    api: CreateDelegationTokenApi,
    handle: (request, context) => {
      const { principal } = context
      const { ownerPrincipalName: name, ownerPrincipalType: type } = request
      const owner: Principal = name === null || name === "" ? principal : { type: type ?? USER, name, token: false }
      const respond = (errorCode: ErrorCode, token?: TokenWithSecret) => ({
        errorCode,
        principalType: owner.type,
        principalName: owner.name,
        ...(context.apiVersion >= REQUESTER_FROM
          ? { tokenRequesterPrincipalType: principal.type, tokenRequesterPrincipalName: principal.name }
          : {}),
        issueTimestampMs: token?.issuedMs ?? rejectedTime(errorCode),
        expiryTimestampMs: responseTime(token?.expiresMs ?? rejectedTime(errorCode)),
        maxTimestampMs: responseTime(token?.maxMs ?? rejectedTime(errorCode)),
        tokenId: token?.tokenId ?? "",
        hmac: token?.secret ?? new Uint8Array(0)
      })
      const rejected = rejection(owner, request, context)
      if (rejected !== ErrorCode.NONE) return Effect.succeed(respond(rejected))
      const asked = {
        owner: principalText(owner),
        requester: principalText(principal),
        renewers: request.renewers.map(({ principalName }) => `${USER}:${principalName}`),
        maxLifetimeMs: request.maxLifetimeMs
      }
      return Effect.map(tokens.create(asked), (made) =>
        typeof made === "number" ? respond(made) : respond(ErrorCode.NONE, made)
      )
    }
  }
  return handler
})
