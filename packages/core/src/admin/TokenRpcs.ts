/** Admin calls for delegation tokens. They require the broker config `delegation.token.secret.key`. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { RequestError, ResourceError } from "./AdminErrors.ts"

/** A delegation token without its secret. Times are milliseconds since the Unix epoch. */
export const DelegationToken = Schema.Struct({
  tokenId: Schema.String,
  /** The principal that a client with this token authenticates as. */
  owner: Schema.String,
  /** The principal that created the token. For the admin API, this is a node, such as `Node:1`. */
  requester: Schema.String,
  renewers: Schema.Array(Schema.String),
  issuedAtMs: Schema.Number,
  expiresAtMs: Schema.Number,
  /** The time beyond which the token cannot be renewed. */
  renewableUntilMs: Schema.Number
})
export type DelegationToken = typeof DelegationToken.Type

const Period = Schema.Int.check(Schema.isGreaterThan(0))
const Expiry = Schema.Struct({ expiresAtMs: Schema.Number })

/** Lists delegation tokens, oldest first. The result contains no secrets. */
export const DelegationTokens = Rpc.make("DelegationTokens", {
  payload: {
    /** A principal such as `User:alice`. Default: all owners. */
    owner: Schema.optional(Schema.String)
  },
  success: Schema.Array(DelegationToken),
  error: RequestError
})

/**
 * Creates a delegation token. The broker config `delegation.token.secret.key` must be set. Only this call returns the
 * token's secret. The response contains it in plain text, so use `https://` between hosts.
 */
export const CreateDelegationToken = Rpc.make("CreateDelegationToken", {
  payload: {
    /** A principal such as `User:alice`. */
    owner: Schema.String,
    /** The users, besides the owner, that may renew and expire the token with a Kafka client. */
    renewers: Schema.optional(Schema.Array(Schema.String)),
    /** Default and maximum: the broker's `delegation.token.max.lifetime.ms`. */
    maxLifetimeMs: Schema.optional(Period)
  },
  success: Schema.Struct({
    ...DelegationToken.fields,
    /** The secret in base64. A client authenticates with `tokenId` as its user name and this as its password. */
    hmac: Schema.String
  }),
  error: RequestError
})

/** Renews a delegation token, and returns its new expiry time. */
export const RenewDelegationToken = Rpc.make("RenewDelegationToken", {
  payload: Schema.Struct({
    tokenId: Schema.String,
    /** The time from now until the token expires. Default and maximum: the broker's `delegation.token.expiry.time.ms`. */
    periodMs: Schema.optional(Period)
  }),
  success: Expiry,
  error: ResourceError
})

/** Expires a delegation token, and returns its new expiry time. */
export const ExpireDelegationToken = Rpc.make("ExpireDelegationToken", {
  payload: Schema.Struct({
    tokenId: Schema.String,
    /** The time from now until the token expires. Default: the token is removed at once. */
    periodMs: Schema.optional(Period)
  }),
  success: Expiry,
  error: ResourceError
})
