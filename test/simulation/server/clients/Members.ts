/**
 * Consumer group members (KIP-848) that read their assigned partitions and commit their progress. Some leave, some
 * crash, and new ones join.
 */

import { brokerError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Effect } from "effect"
import { exponential } from "../../kernel/Draw.ts"
import type { ClientWorld } from "./ClientWorld.ts"
import { readOn } from "./Readers.ts"

const GROUP = "group"
const LEAVE_EPOCH = -1
/** The last version that identifies topics by name. */
const BY_NAME_MAX = 9
export const HEARTBEAT_MS = 40
export const SESSION_MS = 800
/** The share of the session timeout for which the coordinator is sure to keep the member, despite clock drift. */
const KNOWN_SHARE = 0.85
/** The mean number of polls in a member's lifetime. */
const TURNS_MEAN = 40

export class Member {
  readonly id: string
  readonly #world: ClientWorld
  readonly #kafka: KafkaClient
  readonly #topic: string
  #epoch = 0
  #topicId = ""
  /** By owned partition: the next offset to read, once known. */
  #positions = new Map<number, number | undefined>()
  #knownUntilMs = 0
  /** Whether the last heartbeat got a response. If not, the next one sends and receives the full state. */
  #isHeard = false
  /** The send time of the first heartbeat since the last response. */
  #firstAskedMs = 0

  constructor(world: ClientWorld, kafka: KafkaClient, id: string, topic: string) {
    this.#world = world
    this.#kafka = kafka
    this.id = id
    this.#topic = topic
  }

  #key(partition: number): string {
    return `${GROUP} ${this.#topic}/${partition}`
  }

  #nowMs(): number {
    return this.#world.cluster.kernel.nowMs()
  }

  readonly turn = Effect.gen({ self: this }, function* (this: Member) {
    yield* this.#beat
    yield* this.#findPositions
    for (const [partition, offset] of this.#positions) {
      if (offset === undefined) continue
      const place = { topic: this.#topic, partition }
      const read = yield* Effect.result(readOn(this.#world, this.#kafka, place, offset))
      // The offset may have been deleted. The error does not say how much to skip, so the position stays.
      const next = read._tag === "Success" ? read.success : offset
      if (this.#nowMs() > this.#knownUntilMs) return
      this.#positions.set(partition, next)
      if (next > offset) yield* this.#commit(partition, next)
    }
  })

  readonly #beat = Effect.gen({ self: this }, function* (this: Member) {
    const askedMs = this.#nowMs()
    if (this.#epoch > 0 && askedMs > this.#knownUntilMs) this.#world.cover("member.perhaps forgotten")
    if (this.#isHeard) this.#firstAskedMs = askedMs
    const joins = this.#epoch === 0
    const owned = [...this.#positions.keys()]
    const response = yield* this.#kafka.at(toGroup(GROUP), (connection) => {
      const isWhole = joins || !this.#isHeard
      this.#isHeard = false
      return connection.request(ConsumerGroupHeartbeatApi, {
        groupId: GROUP,
        memberId: this.id,
        memberEpoch: this.#epoch,
        ...(isWhole ? { rebalanceTimeoutMs: SESSION_MS, subscribedTopicNames: [this.#topic] } : {}),
        topicPartitions: joins || owned.length === 0 ? [] : [{ topicId: this.#topicId, partitions: owned }]
      })
    })
    this.#isHeard = true
    if (response.errorCode !== ErrorCode.NONE) {
      this.#forget()
      return yield* brokerError(response.errorCode, `${this.id}'s heartbeat`, response.errorMessage)
    }
    this.#epoch = response.memberEpoch
    // The time allowed for revoking a partition may have started with a heartbeat whose response was lost.
    const kept = response.assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? owned
    const sinceMs = owned.every((partition) => kept.includes(partition)) ? askedMs : this.#firstAskedMs
    this.#knownUntilMs = sinceMs + SESSION_MS * KNOWN_SHARE
    if (this.#nowMs() > this.#knownUntilMs) {
      // The response took so long that another member may own the partitions by now.
      this.#forget()
      return yield* clientError("timeout", `the response to ${this.id} came too late`)
    }
    if (response.assignment !== null) this.#assigned(response.assignment.topicPartitions)
    for (const partition of this.#positions.keys()) {
      this.#world.offsets.owns(this.#key(partition), this.id, this.#nowMs(), this.#knownUntilMs)
    }
  })

  #assigned(assignment: ReadonlyArray<{ readonly topicId: string; readonly partitions: ReadonlyArray<number> }>): void {
    const before = this.#positions
    this.#positions = new Map()
    for (const { topicId, partitions } of assignment) {
      this.#topicId = topicId
      for (const partition of partitions) this.#positions.set(partition, before.get(partition))
    }
    for (const partition of before.keys()) {
      if (!this.#positions.has(partition)) this.#world.offsets.givesUp(this.#key(partition), this.id)
    }
    this.#world.cover("member.assigned")
    this.#world.say(() => `${this.id} owns ${[...this.#positions.keys()]} in epoch ${this.#epoch}`)
  }

  #forget(): void {
    for (const partition of this.#positions.keys()) this.#world.offsets.givesUp(this.#key(partition), this.id)
    this.#positions = new Map()
    this.#epoch = 0
  }

  readonly #findPositions = Effect.gen({ self: this }, function* (this: Member) {
    const unknown = [...this.#positions].flatMap(([partition, offset]) => (offset === undefined ? [partition] : []))
    if (unknown.length === 0) return
    const floors = unknown.map((partition) => this.#world.offsets.floor(this.#key(partition)))
    const response = yield* this.#kafka.at(toGroup(GROUP), (connection) =>
      connection.requestIn(OffsetFetchApi, BY_NAME_MAX, {
        groups: [
          {
            groupId: GROUP,
            memberId: this.id,
            memberEpoch: this.#epoch,
            topics: [{ name: this.#topic, partitionIndexes: unknown }]
          }
        ]
      })
    )
    const group = response.groups[0]!
    if (group.errorCode !== ErrorCode.NONE) return yield* brokerError(group.errorCode, `${this.id}'s offsets`)
    for (const { partitionIndex, committedOffset, errorCode } of group.topics[0]!.partitions) {
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `${this.id}'s offset`)
      this.#world.offsets.found(this.#key(partitionIndex), committedOffset, floors[unknown.indexOf(partitionIndex)]!)
      this.#positions.set(partitionIndex, Math.max(0, committedOffset))
    }
  })

  #commit(partitionIndex: number, committedOffset: number) {
    const key = this.#key(partitionIndex)
    return this.#kafka.at(toGroup(GROUP), (connection) =>
      Effect.gen({ self: this }, function* (this: Member) {
        // A member whose session may have expired must not commit, because the next owner would not know about it.
        if (this.#nowMs() > this.#knownUntilMs) return
        this.#world.offsets.committing(key, committedOffset)
        const response = yield* connection.requestIn(OffsetCommitApi, BY_NAME_MAX, {
          groupId: GROUP,
          memberId: this.id,
          generationIdOrMemberEpoch: this.#epoch,
          topics: [{ name: this.#topic, partitions: [{ partitionIndex, committedOffset, committedMetadata: "" }] }]
        })
        const { errorCode } = response.topics[0]!.partitions[0]!
        if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `${this.id}'s commit`)
        this.#world.offsets.committed(key, committedOffset)
        this.#world.say(() => `${this.id} has committed ${committedOffset} of ${this.#topic}/${partitionIndex}`)
      })
    )
  }

  readonly leave = Effect.suspend(() => {
    const wasMember = this.#epoch > 0
    this.#forget()
    if (!wasMember) return Effect.void
    return this.#kafka.at(toGroup(GROUP), (connection) =>
      connection.request(ConsumerGroupHeartbeatApi, {
        groupId: GROUP,
        memberId: this.id,
        memberEpoch: LEAVE_EPOCH,
        topicPartitions: []
      })
    )
  })
}

/** Runs one member after another. */
export const members = (world: ClientWorld, random: Prng, name: string) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    const { topic } = world.places[0]!
    for (let life = 0; ; life++) {
      const member = new Member(world, kafka, `${name}.${life}`, topic)
      for (let turns = Math.ceil(exponential(random, TURNS_MEAN)); turns > 0; turns--) {
        const turned = yield* Effect.result(member.turn)
        if (turned._tag === "Failure") world.say(() => `${member.id}: ${turned.failure.message}`)
        yield* Effect.sleep(exponential(random, HEARTBEAT_MS))
      }
      // Otherwise the session expires.
      if (random.chance(0.6)) yield* Effect.ignore(member.leave)
    }
  })

/** Checks the group's committed offsets after the cluster has converged. */
export const checkCommitted = (world: ClientWorld) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka(10_000)
    const partitionIndexes = world.places
      .filter(({ topic }) => topic === world.places[0]!.topic)
      .map((p) => p.partition)
    const { topic } = world.places[0]!
    const response = yield* kafka.at(toGroup(GROUP), (connection) =>
      Effect.gen(function* () {
        const request = { groups: [{ groupId: GROUP, topics: [{ name: topic, partitionIndexes }] }] }
        const response = yield* connection.requestIn(OffsetFetchApi, BY_NAME_MAX, request)
        const code = response.groups[0]!.errorCode
        return code === ErrorCode.NONE ? response : yield* brokerError(code, "The committed offsets")
      })
    )
    for (const { partitionIndex, committedOffset } of response.groups[0]?.topics[0]?.partitions ?? []) {
      const key = `${GROUP} ${topic}/${partitionIndex}`
      world.offsets.found(key, committedOffset, world.offsets.floor(key))
    }
  })
