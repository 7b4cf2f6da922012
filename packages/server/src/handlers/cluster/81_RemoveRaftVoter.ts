/**
 * RemoveRaftVoter (key 81): turns a voter of the metadata log into an observer. The node stays in the cluster and keeps
 * its replicas.
 *
 * A voter is identified by its node id and directory id, so a node that returns with a new disk is a different voter.
 * @see KIP-853
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  RemoveRaftVoterApi,
  type RemoveRaftVoterRequest,
  type RemoveRaftVoterResponse
} from "@chronik-effect/core/protocol/messages/81_RemoveRaftVoter.ts"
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

/** How long to wait for the change. It is fixed, because the request has no timeout field. */
const TIMEOUT_MS = 10_000

export const make = Effect.gen(function* () {
  const log = yield* MetadataLog
  const store = yield* MetadataStore
  const handler: Handler<RemoveRaftVoterRequest, RemoveRaftVoterResponse> = {
    api: RemoveRaftVoterApi,
    handle: ({ clusterId, voterId, voterDirectoryId }) =>
      Effect.suspend(() => {
        const { voters } = log.quorum().configuration
        const other = checkClusterId(clusterId, store.image().clusterId)
        if (other !== undefined) return Effect.succeed(other)
        const known = voters.some(({ node, directoryId }) => node === voterId && directoryId === voterDirectoryId)
        // The last voter cannot be removed, because the metadata could never change again. Kafka uses the same message
        // for an unknown voter and for the last voter.
        if (!known || voters.length === 1) {
          const { voter, set } = formatVoterAndSet({ node: voterId, directoryId: voterDirectoryId }, voters)
          return Effect.succeed(voterResponse(ErrorCode.VOTER_NOT_FOUND, `Cannot remove voter ${voter} from ${set}`))
        }
        return changeDesiredMembership(store, voterId, "observer", TIMEOUT_MS, ({ voters: now }) =>
          now.every(({ node }) => node !== voterId)
        )
      })
  }
  return handler
})
