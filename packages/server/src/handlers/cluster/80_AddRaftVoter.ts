/**
 * AddRaftVoter (key 80): makes a node a voter of the metadata log, and adds it to the cluster if it is not a member
 * yet.
 *
 * Versions: v1 `ackWhenCommitted`, which has no effect because the response always waits for the commit.
 *
 * The node is identified by its id and announces its own address, so the listeners in the request are not used.
 * @see KIP-853
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AddRaftVoterApi,
  type AddRaftVoterRequest,
  type AddRaftVoterResponse
} from "@chronik-effect/core/protocol/messages/80_AddRaftVoter.ts"
import { Effect } from "effect"
import { MetadataLog } from "../../metadata/MetadataLog.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import {
  changeDesiredMembership,
  checkClusterId,
  formatVoterAndSet,
  voterResponse
} from "../../metadata/VoterRequests.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const log = yield* MetadataLog
  const store = yield* MetadataStore
  const handler: Handler<AddRaftVoterRequest, AddRaftVoterResponse> = {
    api: AddRaftVoterApi,
    handle: ({ clusterId, voterId, voterDirectoryId, timeoutMs }) =>
      Effect.suspend(() => {
        const { voters } = log.quorum().configuration
        const other = checkClusterId(clusterId, store.image().clusterId)
        if (other !== undefined) return Effect.succeed(other)
        if (voters.some(({ node }) => node === voterId)) {
          const { voter, set } = formatVoterAndSet({ node: voterId, directoryId: voterDirectoryId }, voters)
          return Effect.succeed(
            voterResponse(ErrorCode.DUPLICATE_VOTER, `The voter id for ${voter} is already part of ${set}.`)
          )
        }
        return changeDesiredMembership(store, voterId, "voter", timeoutMs, ({ voters: now }) =>
          now.some(({ node }) => node === voterId)
        )
      })
  }
  return handler
})
