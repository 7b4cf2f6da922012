/** Every kind of change that goes through Kafka's protocol, by the name of its admin call. */
import { addPartitions } from "@chronik-effect/client/plans/AddPartitions.ts"
import type { Change, ChangeOf, Kind } from "@chronik-effect/client/plans/Plan.ts"

export const KINDS = {
  addPartitions
} satisfies { readonly [Call in Change["call"]]?: Kind<ChangeOf<Call>, unknown, unknown> }
