/**
 * Static members of a stage's group, in both protocols. Consumer protocol members choose the range assignor, which
 * orders static members by their instance ids. So both brokers compute the same assignment.
 */
import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { JoinGroupApi, type JoinGroupRequest } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription
} from "@chronik-effect/core/protocol/records/ConsumerProtocol.ts"
import { encodeVersioned } from "@chronik-effect/core/protocol/records/CoordinatorRecord.ts"
import type { Stage } from "./Stage.ts"

type Partitions = ReadonlyArray<number>

/** Longer than any state lasts, even on a busy host. */
export const SESSION_MS = 600_000
const PROTOCOL = "range"
const STATIC_LEAVE_EPOCH = -2

/** Commits an offset for partition 0. */
export const commit = async (
  { stage, memberId, epoch }: { readonly stage: Stage; readonly memberId: string; readonly epoch: number },
  committedOffset: number
): Promise<void> => {
  const topics = [{ topicId: stage.topicId, partitions: [{ partitionIndex: 0, committedOffset }] }]
  const request = { groupId: stage.name, generationIdOrMemberEpoch: epoch, memberId, topics }
  await stage.ask(OffsetCommitApi, request, { on: stage.atGroup })
}

export class ClassicMember {
  readonly stage: Stage
  readonly instanceId: string | null
  memberId = ""
  epoch = -1

  constructor(stage: Stage, instanceId: string | null) {
    this.stage = stage
    this.instanceId = instanceId
  }

  /** A member has its own connection, because a waiting join blocks the requests behind it. */
  get #options(): { readonly on: string } {
    return { on: `${this.instanceId} ${this.stage.atGroup}` }
  }

  get #identity() {
    const { stage, memberId, epoch } = this
    return { groupId: stage.name, memberId, groupInstanceId: this.instanceId, generationId: epoch }
  }

  /** Returns the protocols of a join, with this subscription. */
  protocols(owned: Partitions, topics: ReadonlyArray<string> = [this.stage.name]): JoinGroupRequest["protocols"] {
    const ownedPartitions = owned.length === 0 ? [] : [{ topic: this.stage.name, partitions: owned }]
    const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics, userData: null, ownedPartitions })
    return [{ name: PROTOCOL, metadata }]
  }

  async join(owned: Partitions = [], more: Partially<JoinGroupRequest> = {}): Promise<void> {
    const { generationId: _, ...identity } = this.#identity
    const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS }
    const request = { ...identity, ...timeouts, protocolType: "consumer", protocols: this.protocols(owned), ...more }
    const response = await this.stage.ask(JoinGroupApi, request, this.#options)
    if (response.memberId === "") return
    this.memberId = response.memberId
    this.epoch = response.generationId
  }

  /** Only the leader of a classic group has assignments. */
  async sync(...assigned: ReadonlyArray<readonly [ClassicMember, Partitions]>): Promise<void> {
    const assignments = assigned.map(([{ memberId }, partitions]) => ({
      memberId,
      assignment: encodeVersioned(ConsumerProtocolAssignment, 1, {
        assignedPartitions: [{ topic: this.stage.name, partitions }],
        userData: null
      })
    }))
    const request = { ...this.#identity, protocolType: "consumer", protocolName: PROTOCOL, assignments }
    await this.stage.ask(SyncGroupApi, request, this.#options)
  }

  async heartbeat(): Promise<void> {
    await this.stage.ask(HeartbeatApi, this.#identity, this.#options)
  }
}

export class ConsumerMember {
  readonly stage: Stage
  readonly instanceId: string
  readonly memberId: string
  epoch = 0

  constructor(stage: Stage, instanceId: string) {
    this.stage = stage
    this.instanceId = instanceId
    this.memberId = uuidFromBytes(stage.run.random.bytes(16), 0)
  }

  join(serverAssignor: string | null = PROTOCOL): Promise<void> {
    const subscribedTopicNames = [this.stage.name]
    return this.heartbeat([], { rebalanceTimeoutMs: SESSION_MS, subscribedTopicNames, serverAssignor })
  }

  async heartbeat(owned: Partitions, more: object = {}): Promise<void> {
    const { stage, memberId, instanceId } = this
    const topicPartitions = owned.length === 0 ? [] : [{ topicId: stage.topicId, partitions: owned }]
    const request = { groupId: stage.name, memberId, instanceId, memberEpoch: this.epoch, topicPartitions, ...more }
    this.epoch = (await stage.ask(ConsumerGroupHeartbeatApi, request, { on: stage.atGroup })).memberEpoch
  }

  /** Leaves as a static member does when it is closed: its partitions stay reserved. */
  stop(): Promise<void> {
    return this.heartbeat([], { memberEpoch: STATIC_LEAVE_EPOCH, topicPartitions: null })
  }
}
