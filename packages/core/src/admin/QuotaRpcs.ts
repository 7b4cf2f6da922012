/** Admin calls for client quotas. Quotas have Kafka's names. */

import * as Record from "effect/Record"
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { QUOTA_KEYS } from "../metadata/ClientQuotas.ts"
import { DescribeError, RequestError } from "./AdminErrors.ts"
import { keysOf } from "./Literals.ts"

/**
 * The clients that a quota applies to: a `user`, a `clientId`, both, or an `ip` alone. Null is the default, which applies
 * to each user, client id or address that has no quota of its own. Undefined is rejected, so that a missing value
 * never selects the default.
 */
export const QuotaEntity = Schema.Struct({
  user: Schema.optionalKey(Schema.NullOr(Schema.String)),
  clientId: Schema.optionalKey(Schema.NullOr(Schema.String)),
  ip: Schema.optionalKey(Schema.NullOr(Schema.String))
})
export type QuotaEntity = typeof QuotaEntity.Type

/** Limits per node. Rates are per second. An `ip` can have only `connection_creation_rate`, and no other entity can. */
export const QuotaValues = Schema.Struct(Record.map(QUOTA_KEYS, () => Schema.optional(Schema.Finite)))

/** Lists all client quotas. */
export const Quotas = Rpc.make("Quotas", {
  success: Schema.Array(Schema.Struct({ entity: QuotaEntity, values: QuotaValues })),
  error: DescribeError
})

/** Changes the client quotas of an entity atomically. */
export const AlterQuotas = Rpc.make("AlterQuotas", {
  payload: {
    entity: QuotaEntity,
    set: Schema.optional(QuotaValues),
    /** The quotas to remove. */
    reset: Schema.optional(Schema.Array(Schema.Literals(keysOf(QUOTA_KEYS))))
  },
  error: RequestError
})
