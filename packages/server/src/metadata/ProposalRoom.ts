/**
 * What the node that takes a request does about the room for it. The leader of the log decides whether it fits
 * (`core/metadata/MetadataMemory`), but only this node knows who has sent it.
 */
import type { MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { additionOf, STILL_LOADING } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { RequestStages } from "../observe/RequestStages.ts"
import { MetadataError, type State } from "./MetadataState.ts"

/** Only the leader learns when the load has ended, so the node asks it again after this long. */
const RETRY_MS = 50

/** Repeats a proposal while the leader cannot tell whether it fits, and notes the outcome for the caller. */
export const withRoom =
  (state: Pick<State, "image">, account: MemoryAccount, nodeId: number) =>
  (command: Command, timeoutMs: number) =>
  (proposal: Effect.Effect<CommandResult, MetadataError>): Effect.Effect<CommandResult, MetadataError> => {
    const addition = additionOf(state.image, command)
    if (addition === undefined) return proposal
    return Effect.gen(function* () {
      let result = yield* proposal
      for (let waitedMs = 0; isRejected(result, STILL_LOADING.errorCode); waitedMs += RETRY_MS) {
        if (waitedMs >= timeoutMs) return yield* new MetadataError({ reason: "busy", message: STILL_LOADING.message })
        result = yield* Effect.delay(proposal, RETRY_MS)
      }
      const { caller } = yield* RequestStages
      if (result._tag === "Applied") account.adders.add(addition.kind, caller, addition.footprint.bytesOn(nodeId))
      if (isRejected(result, ErrorCode.POLICY_VIOLATION)) account.noteRejected(addition.kind, caller)
      return result
    })
  }

const isRejected = (result: CommandResult, errorCode: number): boolean =>
  result._tag === "Rejected" && result.errorCode === errorCode
