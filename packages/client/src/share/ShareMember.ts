/** Membership in a share group. An assignment takes effect at once, and losing it does not end any lock. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { listFeatures } from "../admin/FeatureAdmin.ts"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atOwnConnection } from "../connection/OwnConnection.ts"
import { backoffMs } from "../connection/Retry.ts"
import { recover, type SessionOwner } from "./ShareSession.ts"

const LEAVE_EPOCH = -1
/** How long closing waits for the leaders, and then for the coordinator. Their own timeouts clean up otherwise. */
export const CLOSE_MS_MAX = 2_000

/** Returns the cluster's `share.version`. Fails if the cluster lacks what the share consumer needs. */
export const shareVersionOf = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<number, ClientError> {
  const { address, offered } = yield* client.at(toAny(), Effect.succeed)
  if ((offered.get(ShareFetchApi.key)?.maxVersion ?? 0) < 2) {
    return yield* clientError(
      "unsupported",
      `The broker ${address} is too old for this share consumer, which needs ShareFetch version 2. ` +
        "Upgrade chronik-effect, or use Apache Kafka 4.2 or later."
    )
  }
  const level = (yield* listFeatures(client)).find(({ feature }) => feature === "share.version")?.level ?? 0
  if (level > 0) return level
  return yield* clientError(
    "unsupported",
    "Share groups are disabled, because the feature share.version is 0. Upgrade all brokers, and enable the feature."
  )
})

/** Joins the group, and sends heartbeats until the scope closes. Returns a function that sends one early. */
export const joinShareGroup = Effect.fnUntraced(function* (
  { client, member, failed }: SessionOwner,
  topics: ReadonlySet<string>,
  assigned: (partitions: ReadonlyArray<SharePartitionId>) => void
): Effect.fn.Return<() => void, ClientError, Scope.Scope> {
  let memberEpoch = 0
  let intervalMs = 0
  let partitions: ReadonlyArray<SharePartitionId> = []
  const send = Effect.fnUntraced(function* (connection: Connection): Effect.fn.Return<void, ClientError> {
    // Naming the topics makes the coordinator repeat the assignment, in case a response was lost.
    const request = { ...member, memberEpoch, subscribedTopicNames: [...topics] }
    const { errorCode: code, errorMessage, ...response } = yield* connection.request(ShareGroupHeartbeatApi, request)
    const isForgotten =
      code === ErrorCode.UNKNOWN_MEMBER_ID ||
      code === ErrorCode.FENCED_MEMBER_EPOCH ||
      code === ErrorCode.GROUP_ID_NOT_FOUND
    if (isForgotten && memberEpoch === LEAVE_EPOCH) return
    if (isForgotten && memberEpoch > 0) {
      memberEpoch = 0
      return yield* send(connection)
    }
    if (code === ErrorCode.GROUP_ID_NOT_FOUND) {
      return yield* brokerError(
        code,
        `Share group ${member.groupId}`,
        "a group of another type has this name. Choose another name, or delete that group."
      )
    }
    if (code !== ErrorCode.NONE)
      return yield* brokerError(code, `Share group ${member.groupId}`, errorMessage, [onGroup("READ", member.groupId)])
    memberEpoch = response.memberEpoch
    intervalMs = response.heartbeatIntervalMs
    if (response.assignment === null) return
    partitions = response.assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => ({ topicId, partition }))
    )
    assigned(partitions)
  })
  const heartbeat = yield* atOwnConnection(client, member.groupId, send)
  const reported = heartbeat.pipe(recover(failed))
  yield* heartbeat
  yield* Effect.addFinalizer(() => {
    memberEpoch = LEAVE_EPOCH
    return Effect.timeoutOption(reported, CLOSE_MS_MAX)
  })
  // Kafka assigns a new topic's partitions a moment after the join, so a member without any asks again early.
  let earlyHeartbeats = 0
  const hurried = Latch.makeUnsafe()
  const pause = Effect.suspend(() =>
    Effect.timeoutOption(
      hurried.await,
      partitions.length > 0 ? intervalMs : Math.min(intervalMs, backoffMs(earlyHeartbeats++))
    )
  )
  yield* Effect.forkScoped(Effect.forever(Effect.all([pause, hurried.close, reported])))
  return () => void hurried.openUnsafe()
})
