/** Client calls that list, create, renew and expire delegation tokens. They are not retried. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CreateDelegationTokenApi } from "@chronik-effect/core/protocol/messages/38_CreateDelegationToken.ts"
import { RenewDelegationTokenApi } from "@chronik-effect/core/protocol/messages/39_RenewDelegationToken.ts"
import { ExpireDelegationTokenApi } from "@chronik-effect/core/protocol/messages/40_ExpireDelegationToken.ts"
import { DescribeDelegationTokenApi } from "@chronik-effect/core/protocol/messages/41_DescribeDelegationToken.ts"
import { tokenTime } from "@chronik-effect/core/security/Credentials.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"

/** The period that means the broker's default or, when a token is expired, at once. */
const NO_PERIOD = -1

/** Explanations of the error codes, because these responses have no message. */
const DETAILS: Readonly<Record<number, string>> = {
  [ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED]:
    "delegation tokens are disabled. Start every node with the same delegation.token.secret.key.",
  [ErrorCode.DELEGATION_TOKEN_EXPIRED]: "the token has expired. Create a new token.",
  [ErrorCode.INVALID_PRINCIPAL_TYPE]: "a node cannot own a token, and a renewer must be a user, such as User:alice.",
  [ErrorCode.POLICY_VIOLATION]:
    'the cluster has too many tokens, or its limit "memory" is full. Expire the tokens that are no longer needed.'
}

const checked = <A extends { readonly errorCode: number }>(what: string, request: Effect.Effect<A, ClientError>) =>
  Effect.filterOrFail(
    request,
    ({ errorCode }) => errorCode === ErrorCode.NONE,
    ({ errorCode }) => brokerError(errorCode, what, DETAILS[errorCode])
  )

const withExpiry = <A extends { readonly expiryTimestampMs: number }>(response: A): A => ({
  ...response,
  expiryTimestampMs: tokenTime(response.expiryTimestampMs)
})

export const listTokens = (connection: Connection) =>
  Effect.map(
    checked("Listing delegation tokens", connection.request(DescribeDelegationTokenApi, { owners: null })),
    ({ tokens }) =>
      tokens.map((token) => ({
        ...token,
        expiryTimestamp: tokenTime(token.expiryTimestamp),
        maxTimestamp: tokenTime(token.maxTimestamp)
      }))
  )

export const createToken = (
  connection: Connection,
  owner: Principal,
  renewers: ReadonlyArray<Principal>,
  maxLifetimeMs = NO_PERIOD
) =>
  checked(
    "Creating a delegation token",
    connection.request(CreateDelegationTokenApi, {
      ownerPrincipalType: owner.type,
      ownerPrincipalName: owner.name,
      renewers: renewers.map(({ type, name }) => ({ principalType: type, principalName: name })),
      maxLifetimeMs
    })
  ).pipe(Effect.map((token) => ({ ...withExpiry(token), maxTimestampMs: tokenTime(token.maxTimestampMs) })))

/** Returns a token with its secret, which identifies the token in Kafka's protocol. */
export const findToken = Effect.fnUntraced(function* (connection: Connection, tokenId: string) {
  const token = (yield* listTokens(connection)).find((one) => one.tokenId === tokenId)
  // The message omits the id, because the caller may have passed the secret by mistake.
  return (
    token ??
    (yield* brokerError(ErrorCode.DELEGATION_TOKEN_NOT_FOUND, "Finding a delegation token", "no token has this id."))
  )
})

export const renewToken = (connection: Connection, tokenId: string, renewPeriodMs = NO_PERIOD) =>
  Effect.flatMap(findToken(connection, tokenId), ({ hmac }) =>
    checked(`Renewing token ${tokenId}`, connection.request(RenewDelegationTokenApi, { hmac, renewPeriodMs }))
  ).pipe(Effect.map(withExpiry))

export const expireToken = (connection: Connection, tokenId: string, expiryTimePeriodMs = NO_PERIOD) =>
  Effect.flatMap(findToken(connection, tokenId), ({ hmac }) =>
    checked(`Expiring token ${tokenId}`, connection.request(ExpireDelegationTokenApi, { hmac, expiryTimePeriodMs }))
  ).pipe(Effect.map(withExpiry))
