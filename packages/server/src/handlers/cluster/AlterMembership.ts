/**
 * AlterMembership (private): stores a node's desired membership, which takes effect later. Any node handles it, because
 * the node concerned may be down for good.
 */

import type { Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import { decideMembership } from "@chronik-effect/core/metadata/DecideConfigs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterMembershipApi,
  type AlterMembershipRequest,
  type AlterMembershipResponse
} from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { Effect, Result } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { rejectionOf } from "../../metadata/TopicCreation.ts"
import type { Handler } from "../request/Handler.ts"

const DONE: AlterMembershipResponse = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null }

const rejected = ({ errorCode, message }: Rejection): AlterMembershipResponse => ({
  ...DONE,
  errorCode,
  errorMessage: message
})

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const handler: Handler<AlterMembershipRequest, AlterMembershipResponse> = {
    api: AlterMembershipApi,
    handle: Effect.fnUntraced(function* ({ nodeId, membership, validateOnly }) {
      const decision = decideMembership(store.image(), nodeId, membership)
      if (Result.isFailure(decision)) return rejected(decision.failure)
      if (validateOnly) return DONE
      return yield* Effect.match(store.propose(decision.success), {
        onSuccess: (result) => (result._tag === "Rejected" ? rejected(result) : DONE),
        onFailure: (error) => rejected(rejectionOf(error))
      })
    })
  }
  return handler
})
