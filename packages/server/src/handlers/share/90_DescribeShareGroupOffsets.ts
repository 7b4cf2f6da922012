/**
 * DescribeShareGroupOffsets (key 90): returns the start offsets of share groups.
 *
 * Versions: v1 the lag (KIP-1226).
 *
 * As in Kafka, an unknown group, topic or partition has the start offset -1 and no error.
 * @see KIP-932
 */
import { shareDisabledReason } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import {
  DescribeShareGroupOffsetsApi,
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponse
} from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { ShareGroups } from "../../share/ShareGroups.ts"
import { forEachGroup } from "../groups/ForEachGroup.ts"
import type { Handler } from "../request/Handler.ts"

type Requested = DescribeShareGroupOffsetsRequest["groups"][number]
type Described = Partially<DescribeShareGroupOffsetsResponse["groups"][number]>

const NO_STATE = { startOffset: -1, leaderEpoch: 0, lag: -1, deleted: 0 }
/** Answering each repetition would let a small request cause a huge response. */
const REPEATED = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: "Name each group only once." }

export const make = Effect.gen(function* () {
  const shares = yield* ShareGroups
  const metadata = yield* MetadataStore

  const describe = Effect.fnUntraced(function* ({ groupId, topics }: Requested): Effect.fn.Return<Described> {
    const errorMessage = shareDisabledReason(metadata.image())
    if (errorMessage !== undefined) return { groupId, errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage }
    const { errorCode, partitions } = yield* shares.progress(groupId)
    if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) return { groupId, errorCode }
    const found = new Map<string, Map<number, typeof NO_STATE>>()
    for (const { topic, partition, startOffset, leaderEpoch, lag, deleted } of partitions) {
      found.set(topic, (found.get(topic) ?? new Map()).set(partition, { startOffset, leaderEpoch, lag, deleted }))
    }
    const wanted = topics ?? Array.from(found, ([topicName, stored]) => ({ topicName, partitions: [...stored.keys()] }))
    return {
      groupId,
      errorCode: ErrorCode.NONE,
      topics: wanted.map(({ topicName, partitions: indexes }) => ({
        topicName,
        topicId: metadata.image().topic(topicName)?.topicId,
        partitions: indexes.map((partitionIndex) => ({
          partitionIndex,
          ...(found.get(topicName)?.get(partitionIndex) ?? NO_STATE)
        }))
      }))
    }
  })

  const handler: Handler<DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse> = {
    api: DescribeShareGroupOffsetsApi,
    handle: (request) => {
      const first = new Map(request.groups.toReversed().map((group) => [group.groupId, group]))
      const describeOnce = (group: Requested): Effect.Effect<Described> =>
        first.get(group.groupId) === group ? describe(group) : Effect.succeed({ groupId: group.groupId, ...REPEATED })
      return Effect.map(forEachGroup(request.groups, describeOnce), (groups) => ({ groups }))
    }
  }
  return handler
})
