/** Reads a share group's progress. Kafka's protocol has only the start offsets and the lag, so this asks the node. */

import { byTopicPartition } from "@chronik-effect/client/admin/GroupPositions.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { ShareGroups } from "../../share/ShareGroups.ts"
import type { SharePartitionProgress } from "../../share/ShareProgress.ts"
import { type Allows, onTopic } from "./Permissions.ts"

/** Returns the group's partitions, sorted by topic and partition. */
export const shareProgress = (
  shares: ShareGroups["Service"],
  groupId: string
): Effect.Effect<ReadonlyArray<SharePartitionProgress>, ClientError> =>
  Effect.flatMap(shares.progress(groupId), ({ errorCode, partitions }) =>
    errorCode === ErrorCode.NONE
      ? Effect.succeed(partitions.toSorted(byTopicPartition))
      : brokerError(errorCode, `Group ${groupId}`)
  )

/** Leaves out the progress in topics that the caller may not describe, as Kafka's protocol does. */
export const visibleShares = (shares: ShareGroups["Service"], allows: Allows): ShareGroups["Service"] => ({
  ...shares,
  progress: (groupId) =>
    Effect.map(shares.progress(groupId), (found) => ({
      ...found,
      partitions: found.partitions.filter(({ topic }) => allows(onTopic("DESCRIBE", topic)))
    }))
})

/** Adds up the lag of the partitions in which it is known. */
export const knownLag = (partitions: ReadonlyArray<SharePartitionProgress>): number =>
  partitions.reduce((sum, { lag }) => sum + Math.max(0, lag), 0)
