/**
 * Proposes changes of ACLs, users and tokens to the metadata log, and maps the result to an error code for the client.
 */
import type { SecurityCommand } from "@chronik-effect/core/metadata/Command.ts"
import { nodesWithoutSupport } from "@chronik-effect/core/metadata/KnownCommands.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { rejectionOf } from "../metadata/TopicCreation.ts"

export interface ProposalResult {
  readonly errorCode: ErrorCode
  readonly message: string | null
}

/**
 * Proposes a change. The change is rejected while any node runs a release that is too old to apply it, because that
 * node would stop.
 */
export const proposeSecurity = (
  store: MetadataStore["Service"],
  command: SecurityCommand
): Effect.Effect<ProposalResult> =>
  Effect.suspend(() => {
    const old = store.shared === undefined ? [] : nodesWithoutSupport(store.image(), command)
    if (old.length > 0) {
      return Effect.succeed({
        errorCode: ErrorCode.UNSUPPORTED_VERSION,
        message:
          `Node ${old.join(", ")} runs a release that does not support this change. Upgrade it, or remove it ` +
          "from the cluster."
      })
    }
    return store.propose(command).pipe(
      Effect.map((result) =>
        result._tag === "Rejected"
          ? { errorCode: result.errorCode as ErrorCode, message: result.message }
          : { errorCode: ErrorCode.NONE, message: null }
      ),
      Effect.catchTag("MetadataError", (error) => {
        const { errorCode, message } = rejectionOf(error)
        return Effect.succeed({ errorCode: errorCode as ErrorCode, message })
      })
    )
  })
