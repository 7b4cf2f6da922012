/** The real group state machine, which answers a member's requests and restarts from its log. */
import type { Decision } from "@chronik-effect/core/coordinator/Decision.ts"
import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import { fetchOffsets, validateOffsetFetch } from "@chronik-effect/core/group/GroupViews.ts"
import type { CommitResult, ConsumerHeartbeatResult, GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { defaultConsumerEnvironment } from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { FakeTopics, topicIdOf } from "../../../core/test/group/consumer/FakeTopics.ts"
import { GROUP } from "../../../core/test/group/consumer/ModelClient.ts"
import { defaultGroupConfig } from "../../../core/test/group/DefaultConfig.ts"
import { momentAt } from "../../../core/test/model/Moments.ts"

export const PLACE = { group: GROUP, topic: "orders", topicId: topicIdOf("orders") }
export const PARTITIONS = [0, 1, 2, 3]
export const INTERVAL_MS = 1_000
export const SESSION_MS = 9_000

/** The fields of the three requests that matter here. */
export interface Request {
  readonly memberId: string
  readonly memberEpoch: number
  readonly generationIdOrMemberEpoch: number
  readonly topics: [{ partitions: Array<{ partitionIndex: number; committedOffset: number }> }]
  readonly groups: [
    {
      memberId: string
      memberEpoch: number
      topics: [{ name: string; topicId: string; partitionIndexes: Array<number> }]
    }
  ]
}

export class ModelCoordinator {
  readonly #nowMs: () => number
  readonly #topics = new FakeTopics()
  readonly #log: Array<GroupRecord> = []
  #machine!: GroupMachine
  #ticket = 0

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
    this.#topics.set(PLACE.topic, PARTITIONS.length)
    this.restart()
  }

  get members(): ReadonlyArray<string> {
    return [...(this.#machine.consumerGroup(GROUP)?.members.keys() ?? [])]
  }

  /** -1 for a partition without an offset. */
  get offsets(): ReadonlyArray<number> {
    const topics = [{ name: PLACE.topic, topicId: PLACE.topicId, partitionIndexes: PARTITIONS }]
    return fetchOffsets(this.#machine, GROUP, topics, true)[0]!.partitions.map((row) => row.committedOffset)
  }

  holds(memberId: string, partition: number): boolean {
    const current = this.#machine.consumerGroup(GROUP)?.currents.get(memberId)
    return [current?.assigned, current?.pendingRevocation].some((all) => all?.get(PLACE.topicId)?.has(partition))
  }

  restart(): void {
    const settings = { heartbeatIntervalMs: INTERVAL_MS, sessionTimeoutMs: SESSION_MS, assignmentIntervalMs: 0 }
    const environment = { ...defaultConsumerEnvironment, topics: () => this.#topics, settingsOf: () => settings }
    this.#machine = new GroupMachine(defaultGroupConfig, environment, UNLIMITED_ROOM)
    for (const record of this.#log) this.#machine.load(record)
    this.#take(this.#machine.loaded(momentAt(this.#nowMs())))
  }

  tick(): void {
    if ((this.#machine.nextDeadline() ?? Number.POSITIVE_INFINITY) <= this.#nowMs())
      this.#take(this.#machine.tick(momentAt(this.#nowMs())))
  }

  /** Removes all members, and deletes the group. */
  wipe(): void {
    for (const memberId of this.members) this.evict(memberId)
    this.#decide({ _tag: "DeleteGroup", groupId: GROUP })
  }

  evict(memberId: string): void {
    this.#decide({ _tag: "Leave", groupId: GROUP, members: [{ memberId, groupInstanceId: null }] })
  }

  heartbeat(request: Request) {
    const unchanged = { instanceId: null, rackId: null, subscribedTopicRegex: null, serverAssignor: null }
    const client = { clientId: "model", clientHost: "/127.0.0.1", requireMemberId: true, uuid: "" }
    const command = { _tag: "ConsumerHeartbeat", ...unchanged, ...client, ...request } as unknown as GroupCommand
    const result = this.#decide(command) as ConsumerHeartbeatResult
    return { ...result, assignment: result.assignment && { topicPartitions: result.assignment } }
  }

  commit({ memberId, generationIdOrMemberEpoch: generationId, topics: [{ partitions }] }: Request) {
    const offsets = partitions.map(({ partitionIndex: partition, committedOffset: offset }) => ({
      ...PLACE,
      partition,
      offset,
      leaderEpoch: -1,
      metadata: ""
    }))
    const member = { groupId: GROUP, generationId, memberId, groupInstanceId: null }
    const { errorCodes } = this.#decide({ _tag: "Commit", ...member, retentionTimeMs: -1, offsets }) as CommitResult
    return { topics: [{ partitions: partitions.map((row, at) => ({ ...row, errorCode: errorCodes[at]! })) }] }
  }

  fetch({ groups: [{ memberId, memberEpoch, topics }] }: Request) {
    const errorCode = validateOffsetFetch(this.#machine, GROUP, memberId, memberEpoch)
    return { groups: [{ errorCode, topics: fetchOffsets(this.#machine, GROUP, topics, true) }] }
  }

  #decide(command: GroupCommand): unknown {
    return this.#take(this.#machine.decide(++this.#ticket, command, momentAt(this.#nowMs())))
  }

  #take({ records, responses }: Decision<GroupRecord, unknown>): unknown {
    this.#log.push(...records)
    for (const record of records) this.#machine.replay(record, momentAt(this.#nowMs()))
    return responses[0]?.response
  }
}
