/** Admin handlers that make and apply plans, with the caller's identity. */
import { checkPlan, prepare } from "@chronik-effect/client/plans/Engine.ts"
import type { Change, Kind } from "@chronik-effect/client/plans/Plan.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { KINDS } from "../client/plans/Kinds.ts"
import type { InternalClient } from "./InternalClient.ts"

const kinds: Readonly<Record<string, Kind<Change, unknown, unknown>>> = KINDS

export const planHandlers = (kafka: InternalClient) => ({
  Plan: (change: Change) =>
    kafka((client) => Effect.map(prepare(kinds[change.call]!, client, change), ({ plan }) => plan)),
  ApplyPlan: (plan: Input<"ApplyPlan">) =>
    kafka((client) =>
      checkPlan(kinds[plan.change.call]!, client, plan).pipe(
        Effect.andThen(() => kinds[plan.change.call]!.perform(client, plan.change)),
        Effect.map((result) => ({ repeated: false, result: result ?? null }))
      )
    )
})
