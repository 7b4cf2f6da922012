/** Admin handlers for delegation tokens. They send each request to this node, and never repeat it. */

import * as TokenAdmin from "@chronik-effect/client/admin/TokenAdmin.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { DelegationToken } from "@chronik-effect/core/admin/TokenRpcs.ts"
import { Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"
import { principalOf } from "./AccessHandlers.ts"

type Described = Effect.Success<ReturnType<typeof TokenAdmin.listTokens>>[number]

const viewOf = (token: Described): DelegationToken => ({
  tokenId: token.tokenId,
  owner: `${token.principalType}:${token.principalName}`,
  requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
  renewers: token.renewers.map(({ principalType, principalName }) => `${principalType}:${principalName}`),
  issuedAtMs: token.issueTimestamp,
  expiresAtMs: token.expiryTimestamp,
  renewableUntilMs: token.maxTimestamp
})

const expiryOf = ({ expiryTimestampMs }: { readonly expiryTimestampMs: number }) => ({ expiresAtMs: expiryTimestampMs })

export const tokenHandlers = (kafka: InternalClient) => ({
  DelegationTokens: Effect.fnUntraced(function* ({ owner }: Input<"DelegationTokens">) {
    if (owner !== undefined) yield* principalOf(owner)
    const tokens = yield* kafka.request(kafka.atThisNode(TokenAdmin.listTokens))
    return tokens
      .map(viewOf)
      .filter((token) => owner === undefined || token.owner === owner)
      .sort((a, b) => a.issuedAtMs - b.issuedAtMs)
  }),
  CreateDelegationToken: Effect.fnUntraced(function* (request: Input<"CreateDelegationToken">) {
    const { renewers = [], maxLifetimeMs } = request
    const owner = yield* principalOf(request.owner)
    const principals = yield* Effect.forEach(renewers, principalOf)
    const token = yield* kafka.request(
      kafka.atThisNode((connection) => TokenAdmin.createToken(connection, owner, principals, maxLifetimeMs))
    )
    return {
      tokenId: token.tokenId,
      owner: request.owner,
      requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
      renewers,
      issuedAtMs: token.issueTimestampMs,
      expiresAtMs: token.expiryTimestampMs,
      renewableUntilMs: token.maxTimestampMs,
      hmac: Buffer.from(token.hmac).toString("base64")
    }
  }),
  RenewDelegationToken: ({ tokenId, periodMs }: Input<"RenewDelegationToken">) =>
    Effect.map(kafka(kafka.atThisNode((connection) => TokenAdmin.renewToken(connection, tokenId, periodMs))), expiryOf),
  ExpireDelegationToken: ({ tokenId, periodMs }: Input<"ExpireDelegationToken">) =>
    Effect.map(kafka(kafka.atThisNode((connection) => TokenAdmin.expireToken(connection, tokenId, periodMs))), expiryOf)
})
