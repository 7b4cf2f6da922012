/** The dry run of a change that has no plan. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { rehearse } from "@chronik-effect/client/connection/Rehearsal.ts"
import * as Effect from "effect/Effect"

/** Changes nothing, and fails if the node would reject the operation. */
export const requireAccepted = (operation: Effect.Effect<unknown, ClientError>): Effect.Effect<void, ClientError> =>
  Effect.flatMap(rehearse(operation), (rejection) => (rejection === undefined ? Effect.void : Effect.fail(rejection)))
