/**
 * What the node that takes a request does about the room for it. The leader of the log decides whether it fits
 * (`core/metadata/MetadataMemory`), but only this node knows who has sent it.
 */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { additionOf } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { StoredStateShape } from "../memory/StoredState.ts"
import { RequestStages } from "../observe/RequestStages.ts"
import { MetadataError, type State } from "./MetadataState.ts"

const STILL_LOADING = Effect.failSync(
  () =>
    new MetadataError({
      reason: "busy",
      message:
        "The node is still loading its groups or schemas, and cannot tell whether it has room for this. Try again."
    })
)

/** Delays a large addition until the node has loaded its other state, and notes the outcome for the caller. */
export const withRoom =
  (state: Pick<State, "image" | "memory">, { account, nextLoaded }: StoredStateShape, nodeId: number) =>
  (command: Command, timeoutMs: number) =>
  (proposal: Effect.Effect<CommandResult, MetadataError>): Effect.Effect<CommandResult, MetadataError> =>
    Effect.flatMap(RequestStages, ({ caller }) => {
      const addition = additionOf(state.image, command)
      if (addition === undefined) return proposal
      const noted = Effect.map(proposal, (result) => {
        if (result._tag === "Applied") account.adders.add(addition.kind, caller, addition.footprint.bytesOn(nodeId))
        const isFull = result._tag === "Rejected" && result.errorCode === ErrorCode.POLICY_VIOLATION
        if (isFull) account.noteRejected(addition.kind, caller)
        return result
      })
      if (!state.memory.mustWait(addition)) return noted
      return Effect.andThen(
        Effect.timeoutOrElse(nextLoaded, { duration: timeoutMs, orElse: () => STILL_LOADING }),
        noted
      )
    })
