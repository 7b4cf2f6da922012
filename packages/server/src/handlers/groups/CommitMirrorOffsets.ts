/** CommitMirrorOffsets (private): stores a group's offsets from another cluster (`core/group/offsets/MirrorCommit`). */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CommitMirrorOffsetsApi,
  type CommitMirrorOffsetsRequest,
  type CommitMirrorOffsetsResponse
} from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { offsetResponses, planOffsets } from "./OffsetsToCommit.ts"

const NON_MEMBER = { generationId: -1, memberId: "", groupInstanceId: null, retentionTimeMs: -1 }

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<CommitMirrorOffsetsRequest, CommitMirrorOffsetsResponse> = {
    api: CommitMirrorOffsetsApi,
    handle: ({ groupId, phase, sourceClusterId, topics }) => {
      const planned = planOffsets(topics.map(requestedTopic), metadata.image(), false)
      const { offsets } = planned
      // An unknown partition keeps its own error.
      if (offsets.length === 0 || (phase !== "mirror" && phase !== "cutover"))
        return Effect.succeed({ throttleTimeMs: 0, topics: offsetResponses(planned, () => ErrorCode.INVALID_REQUEST) })
      const expectedOffsets = planned.topics.flatMap(({ partitions }, i) =>
        partitions.flatMap(({ slot }, j) => (slot < 0 ? [] : [topics[i]!.partitions[j]!.expectedOffset]))
      )
      const mirror = { sourcePrefix: mirrorSource(phase, sourceClusterId, ""), expectedOffsets }
      return Effect.map(groups.ask({ _tag: "Commit", groupId, ...NON_MEMBER, offsets, mirror }), ({ errorCodes }) => ({
        throttleTimeMs: 0,
        topics: offsetResponses(planned, (slot) => errorCodes[slot] ?? ErrorCode.UNKNOWN_SERVER_ERROR)
      }))
    }
  }
  return handler
})

const requestedTopic = ({ name, partitions }: CommitMirrorOffsetsRequest["topics"][number]) => ({
  name,
  topicId: ZERO_UUID,
  partitions: partitions.map(({ partitionIndex, offset, metadata }) => ({
    partitionIndex,
    committedOffset: offset,
    committedLeaderEpoch: -1,
    committedMetadata: metadata
  }))
})
