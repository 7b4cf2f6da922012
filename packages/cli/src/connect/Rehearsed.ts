/** The dry run of a change that has no plan. */
import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { rehearse } from "@chronik-effect/client/connection/Rehearsal.ts"
import { rejectionFindings } from "@chronik-effect/plans/engine/Rejections.ts"
import * as Effect from "effect/Effect"
import { warnAboutFindings } from "./Confirm.ts"

/** Changes nothing, and fails if the node would reject the operation. As in a plan, a missing permission is only a notice. */
export const requireAccepted = (operation: Effect.Effect<unknown, ClientError>): Effect.Effect<void, ClientError> =>
  Effect.flatMap(rehearse(operation), (rejection) => {
    if (rejection === undefined) return Effect.void
    return isForbidden(rejection)
      ? Effect.sync(() => warnAboutFindings(rejectionFindings(rejection, [])))
      : Effect.fail(rejection)
  })
