/**
 * A consumer protocol (KIP-848) group member that survives a crash of its broker.
 *
 * It does only what the protocol requires, with one connection, one request at a time and a fixed member id. It owns
 * assigned partitions and releases revoked partitions immediately. It is this simple so that any hang is the broker's
 * fault.
 */
import { randomUUID } from "node:crypto"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { baseOffset, lastOffsetDelta } from "@chronik-effect/core/record/RecordBatch.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchesIn } from "../support/raw/Requests.ts"
import type { GroupMember, MemberParts } from "./GroupMembers.ts"

const FETCH_WAIT_MS = 50
const RECONNECT_MS = 20
const LOG_LINES_MAX = 200
const LEAVE_EPOCH = -1

export const consumerProtocolMember = (parts: MemberParts): GroupMember => {
  const member = new ConsumerProtocolMember(parts)
  const running = member.run()
  const { name, groupId } = parts
  return {
    name,
    groupId,
    log: member.log,
    stop: async () => {
      member.stopped = true
      await running
    }
  }
}

class ConsumerProtocolMember {
  readonly log: Array<string> = []
  stopped = false
  readonly #parts: MemberParts
  readonly #memberId = randomUUID()
  #topicId = ""
  #epoch = 0
  /** The next offset to read, once known, by owned partition. */
  #positions = new Map<number, number | undefined>()

  constructor(parts: MemberParts) {
    this.#parts = parts
  }

  async run(): Promise<void> {
    while (!(this.stopped && this.#epoch === LEAVE_EPOCH)) {
      try {
        using peer = await Peer.connect(Number(this.#parts.bootstrap.split(":")[1]))
        while (!this.stopped) await this.#turn(peer)
        await this.#leave(peer)
      } catch (failure) {
        // The broker is down or has fenced this member. The next step depends only on the epoch.
        this.#note(failure instanceof Error ? failure.message : String(failure))
        await new Promise((next) => setTimeout(next, RECONNECT_MS))
      }
    }
  }

  async #turn(peer: Peer): Promise<void> {
    await this.#heartbeat(peer)
    await this.#findPositions(peer)
    for (const [partition, offset] of await this.#fetch(peer)) {
      const { events, groupId } = this.#parts
      await events.committing(groupId, partition, offset, () => this.#commit(peer, partition, offset))
      this.#positions.set(partition, offset)
    }
  }

  async #heartbeat(peer: Peer): Promise<void> {
    const joins = this.#epoch === 0
    const owned = joins ? [] : [{ topicId: this.#topicId, partitions: [...this.#positions.keys()] }]
    const response = await peer.call(ConsumerGroupHeartbeatApi, 1, {
      groupId: this.#parts.groupId,
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      rebalanceTimeoutMs: 4_000,
      subscribedTopicNames: [this.#parts.topic],
      topicPartitions: owned.filter(({ partitions }) => partitions.length > 0)
    })
    const lost = [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.GROUP_ID_NOT_FOUND]
    if (lost.some((code) => code === response.errorCode)) {
      this.#epoch = 0
      this.#positions = new Map()
    }
    expectNone("heartbeat", response.errorCode)
    if (response.memberEpoch !== this.#epoch) this.#note(`epoch ${response.memberEpoch}`)
    this.#epoch = response.memberEpoch
    if (response.assignment !== null) this.#assigned(response.assignment.topicPartitions)
  }

  #assigned(assignment: ReadonlyArray<{ readonly topicId: string; readonly partitions: ReadonlyArray<number> }>): void {
    const before = this.#positions
    this.#positions = new Map()
    for (const { topicId, partitions } of assignment) {
      this.#topicId = topicId
      for (const partition of partitions) this.#positions.set(partition, before.get(partition))
    }
    this.#note(`assigned ${[...this.#positions.keys()]}`)
  }

  async #findPositions(peer: Peer): Promise<void> {
    const unknown = [...this.#positions].filter(([, offset]) => offset === undefined).map(([partition]) => partition)
    if (unknown.length === 0) return
    const { groupId, topic } = this.#parts
    const response = await peer.call(OffsetFetchApi, 9, {
      groups: [
        {
          groupId,
          memberId: this.#memberId,
          memberEpoch: this.#epoch,
          topics: [{ name: topic, partitionIndexes: unknown }]
        }
      ]
    })
    const [group] = response.groups
    expectNone("offset fetch", group!.errorCode)
    for (const { partitionIndex, committedOffset } of group!.topics[0]!.partitions) {
      this.#positions.set(partitionIndex, Math.max(0, committedOffset))
    }
  }

  /** Fetches, and returns the next offset to read by partition. */
  async #fetch(peer: Peer): Promise<ReadonlyMap<number, number>> {
    const partitions = [...this.#positions].map(([partition, fetchOffset]) => ({
      partition,
      fetchOffset: fetchOffset!,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
      partitionMaxBytes: 1 << 20
    }))
    const read = new Map<number, number>()
    if (partitions.length === 0) {
      // With no partitions there is no fetch to wait in, so pause before the next heartbeat.
      await peer.call(MetadataApi, 12, { topics: [{ name: this.#parts.topic }] })
      await new Promise((next) => setTimeout(next, FETCH_WAIT_MS))
      return read
    }
    const response = await peer.call(FetchApi, 16, {
      maxWaitMs: FETCH_WAIT_MS,
      minBytes: 1,
      maxBytes: 1 << 20,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topicId: this.#topicId, partitions }]
    })
    for (const found of response.responses[0]?.partitions ?? []) {
      expectNone("fetch", found.errorCode)
      const last = batchesIn(found).at(-1)
      if (last !== undefined) read.set(found.partitionIndex, baseOffset(last, 0) + lastOffsetDelta(last, 0) + 1)
    }
    return read
  }

  async #commit(peer: Peer, partitionIndex: number, committedOffset: number): Promise<void> {
    const { groupId, topic } = this.#parts
    const response = await peer.call(OffsetCommitApi, 9, {
      groupId,
      memberId: this.#memberId,
      generationIdOrMemberEpoch: this.#epoch,
      topics: [{ name: topic, partitions: [{ partitionIndex, committedOffset, committedMetadata: "" }] }]
    })
    expectNone("commit", response.topics[0]!.partitions[0]!.errorCode)
  }

  async #leave(peer: Peer): Promise<void> {
    const response = await peer.call(ConsumerGroupHeartbeatApi, 1, {
      groupId: this.#parts.groupId,
      memberId: this.#memberId,
      memberEpoch: LEAVE_EPOCH
    })
    const gone = [ErrorCode.NONE, ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.GROUP_ID_NOT_FOUND]
    if (!gone.some((code) => code === response.errorCode)) expectNone("leave", response.errorCode)
    this.#epoch = LEAVE_EPOCH
  }

  #note(line: string): void {
    this.log.push(`${new Date().toISOString().slice(14, 23)} ${line}`)
    if (this.log.length > LOG_LINES_MAX) this.log.splice(0, LOG_LINES_MAX / 4)
  }
}

const expectNone = (what: string, errorCode: number): void => {
  if (errorCode !== ErrorCode.NONE) throw new Error(`${what}: ${errorName(errorCode)}`)
}
