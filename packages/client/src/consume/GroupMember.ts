/**
 * Membership in a consumer group with the KIP-848 protocol: the broker assigns partitions, and this member reports the
 * partitions that it owns.
 *
 * `heartbeat` sends one heartbeat and applies the response; the caller decides when to call it. The caller is notified of
 * revoked partitions before the broker is, so that the caller can commit their offsets before the broker reassigns
 * them. This class deliberately reads no records.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, notRetriable } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const LEAVE_EPOCH = -1
const REBALANCE_TIMEOUT_MS = 45_000
/** The errors after which the member rejoins with no assignment. */
const MEMBERSHIP_LOST: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH])

export interface HeartbeatResult {
  /** Partitions of the topic that this member may read now. */
  readonly assigned: ReadonlySet<number>
  /** The time until the broker expects the next heartbeat. */
  readonly nextMs: number
}

export class GroupMember {
  readonly #client: KafkaClient
  readonly #groupId: string
  readonly #memberId: string
  readonly #topic: string
  #topicId = ""
  #epoch = 0
  #owned: ReadonlySet<number> = new Set()

  constructor(client: KafkaClient, groupId: string, memberId: string, topic: string) {
    this.#client = client
    this.#groupId = groupId
    this.#memberId = memberId
    this.#topic = topic
  }

  /** Sends one heartbeat. `onRevoked` runs before the broker is told that revoked partitions are free. */
  heartbeat(
    onRevoked: (partitions: ReadonlySet<number>) => Effect.Effect<void, ClientError>
  ): Effect.Effect<HeartbeatResult, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const response = yield* this.#sendHeartbeat(this.#epoch)
      if (MEMBERSHIP_LOST.has(response.errorCode)) {
        this.#epoch = 0
        this.#owned = new Set()
        return { assigned: this.#owned, nextMs: 0 }
      }
      this.#epoch = response.memberEpoch
      const nextMs = response.heartbeatIntervalMs
      if (response.assignment === null) return { assigned: this.#owned, nextMs }
      const assigned = new Set<number>()
      for (const { topicId, partitions } of response.assignment.topicPartitions) {
        this.#topicId = topicId
        for (const partition of partitions) assigned.add(partition)
      }
      const revoked = new Set([...this.#owned].filter((partition) => !assigned.has(partition)))
      if (revoked.size > 0) yield* onRevoked(revoked)
      this.#owned = assigned
      // Send the next heartbeat at once, because other members are waiting for the revoked partitions.
      return { assigned, nextMs: revoked.size > 0 ? 0 : nextMs }
    })
  }

  #sendHeartbeat(memberEpoch: number) {
    const { size } = this.#owned
    const joins = memberEpoch === 0
    const request = () => ({
      groupId: this.#groupId,
      memberId: this.#memberId,
      memberEpoch,
      ...(joins ? { rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS, subscribedTopicNames: [this.#topic] } : {}),
      topicPartitions: size === 0 ? [] : [{ topicId: this.#topicId, partitions: [...this.#owned] }]
    })
    return this.#client.send(ConsumerGroupHeartbeatApi, request, (response) => {
      const { errorCode, errorMessage } = response
      // A failed leave only delays the other members, so it must not fail the caller.
      if (errorCode === ErrorCode.NONE || MEMBERSHIP_LOST.has(errorCode) || memberEpoch === LEAVE_EPOCH) return response
      return brokerError(errorCode, `Group ${this.#groupId}`, errorMessage)
    })
  }

  commit(
    offsets: ReadonlyArray<{ readonly partition: number; readonly offset: number }>
  ): Effect.Effect<void, ClientError> {
    if (offsets.length === 0) return Effect.void
    const partitions = offsets.map(({ partition, offset }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedMetadata: ""
    }))
    const request = () => ({
      groupId: this.#groupId,
      memberId: this.#memberId,
      generationIdOrMemberEpoch: this.#epoch,
      topics: [{ name: this.#topic, topicId: this.#topicId, partitions }]
    })
    return this.#client.send(OffsetCommitApi, request, (response) =>
      Effect.gen({ self: this }, function* () {
        for (const { partitionIndex, errorCode } of response.topics[0]?.partitions ?? []) {
          if (errorCode === ErrorCode.NONE) continue
          const error = brokerError(errorCode, `Committing partition ${partitionIndex} for group ${this.#groupId}`)
          return yield* MEMBERSHIP_LOST.has(errorCode) ? notRetriable(error) : error
        }
      })
    )
  }

  /** Leaves the group, so that other members need not wait for the session timeout. */
  readonly leave: Effect.Effect<void, ClientError> = Effect.suspend(() =>
    this.#epoch === 0 ? Effect.void : Effect.asVoid(this.#sendHeartbeat(LEAVE_EPOCH))
  )
}
