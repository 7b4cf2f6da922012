/** A response that is missing or incomplete never lets a job expire. */
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { DEAD_LETTER_TOPIC } from "@chronik-effect/core/config/GroupConfig.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { SHARE_FEATURE } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { type DeliveryState, encodeDeliveryState, stateStartingAt } from "@chronik-effect/core/share/DeliveryState.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import type { ShareServices } from "../../src/share/ShareServices.ts"
import { listShareGroups, unfinishedJobs } from "../../src/share/UnfinishedJobs.ts"
import type { Configs, Holds } from "../../src/storage/cleaning/Holds.ts"
import { MemoryNode, withGroups } from "../coordinator/GroupHarness.ts"
import { beat } from "../coordinator/ShareShard.ts"
import { creation, topicId } from "../metadata/MetadataHarness.ts"

const JOBS = { topicId: topicId(1), partition: 0 }
const KEEP = { "retention.unfinished": "keep" }
const UNAVAILABLE: ShareReply = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, partitions: [] }

const replyWith = (state: DeliveryState, partition = JOBS): ShareReply => ({
  errorCode: ErrorCode.NONE,
  partitions: [{ ...partition, errorCode: ErrorCode.NONE, leaderEpoch: 0, state: encodeDeliveryState(state) }]
})
const finished = (offset: number): ShareReply => replyWith(stateStartingAt(offset))

/** A topic with two partitions, another one that expires its records, and coordinators on the nodes 1 and 2. */
class Cluster {
  readonly node: MemoryNode
  /** Node 1 lists these groups. One whose reply is undefined gets no response. */
  replies: Readonly<Record<string, ShareReply | undefined>> = {}
  listOfNode2: ShareReply = { errorCode: ErrorCode.NONE, partitions: [], groupIds: [] }
  readonly calls: Array<string> = []
  readonly #readHolds: ReturnType<typeof unfinishedJobs>

  constructor(configs: Record<string, string>, broker: Record<string, string> = {}) {
    const node = new MemoryNode(broker)
    this.node = node
    for (const nodeId of [1, 2]) {
      const registration = { nodeId, incarnation: 2, directoryId: "d", endpoints: [], rack: null }
      node.apply({ _tag: "RegisterNode", ...registration })
    }
    node.apply({ ...creation("jobs", 1, 2), configs: Object.entries(configs) })
    node.apply({ ...creation("events", 3), configs: [["retention.unfinished", "expire"]] })
    const partitions = [1, 2, 1].map((leader) => ({ replicas: [leader], isr: [leader], leader }))
    node.apply({ ...creation(OFFSETS_TOPIC, 2), partitions })
    const services: Pick<ShareServices, "metadata" | "call" | "callCoordinator"> = {
      metadata: node.metadata(),
      call: (nodeId, call) =>
        Effect.sync(() => {
          this.calls.push(call._tag === "ListShareGroups" ? `list ${call.partitions} on ${nodeId}` : call._tag)
          return nodeId === 2 ? this.listOfNode2 : { ...finished(0), groupIds: Object.keys(this.replies) }
        }),
      callCoordinator: ({ _tag, groupId }) => {
        this.calls.push(`${_tag} ${groupId}`)
        return this.replies[groupId] === undefined ? Effect.never : Effect.succeed(this.replies[groupId])
      }
    }
    this.#readHolds = unfinishedJobs(services as ShareServices)
  }

  configure(group: string, name: string, value: string): this {
    const changes = [{ name, op: ConfigOp.SET, value }]
    this.node.apply({ _tag: "AlterConfigs", resourceType: ConfigResource.GROUP, resource: group, changes })
    return this
  }

  /** Returns the hold that a round finds if the groups reply in this way. */
  hold(replies: Cluster["replies"], identity = JOBS, previewed?: Configs): Effect.Effect<ReturnType<Holds>> {
    this.replies = replies
    return Effect.map(this.#readHolds(previewed), (holds) => holds({ identity } as Parameters<Holds>[0], 0))
  }
}

describe("with retention.unfinished=keep, a round", () => {
  const deadLetters = [{ firstOffset: 3, lastOffset: 4, deliveryCount: 1, cause: "rejected" }] as const
  const deleted = { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, partitions: [] }

  it.effect.each<readonly [string, ShareReply, object]>([
    [
      "the original of a dead letter that is yet to be written",
      replyWith({ ...stateStartingAt(9), deadLetters }),
      { offset: 3 }
    ],
    ["every job for a group that has not started", finished(-1), { offset: 0, group: "other" }],
    ["every job if a listed group cannot be read", UNAVAILABLE, { offset: 0, group: "other", areOffsetsKnown: false }],
    ["nothing for a group that was deleted since the listing", deleted, { offset: 9, group: "fast" }],
    [
      "nothing for a group of a deleted topic",
      replyWith(stateStartingAt(1), { ...JOBS, topicId: topicId(9) }),
      { offset: 9 }
    ]
  ])("keeps %s", ([, other, expected]) =>
    Effect.gen(function* () {
      const cluster = new Cluster(KEEP)
      expect(yield* cluster.hold({ fast: finished(9), other })).toMatchObject(expected)
      expect(cluster.calls).toEqual(["list 0,2 on 1", "list 1 on 2", "ReadShareState fast", "ReadShareState other"])
    })
  )

  it.effect("keeps every job for the first group, while no group has ever existed", () =>
    Effect.gen(function* () {
      const cluster = new Cluster(KEEP)
      cluster.node.apply({ _tag: "DeleteTopic", topicId: topicId(2) })
      expect([yield* cluster.hold({}), cluster.calls]).toMatchObject([{ offset: 0, waitsFor: "first-group" }, []])
    })
  )

  it.effect("keeps the jobs that the only group has skipped", () =>
    Effect.gen(function* () {
      const hold = yield* new Cluster(KEEP).hold({ late: replyWith({ ...stateStartingAt(9), skippedTo: 5 }) })
      expect(hold).toMatchObject({ offset: 0, waitsFor: "first-group" })
    })
  )

  it.effect("keeps every job if one coordinator does not list its groups, although the others' groups are done", () =>
    Effect.gen(function* () {
      const cluster = Object.assign(new Cluster(KEEP), { listOfNode2: UNAVAILABLE })
      expect(yield* cluster.hold({ fast: finished(9) })).toMatchObject({ offset: 0, areOffsetsKnown: false })
    })
  )

  it.effect("keeps every job if a group does not respond, whatever an earlier round has found", () =>
    Effect.gen(function* () {
      const cluster = new Cluster(KEEP)
      yield* cluster.hold({ silent: finished(9) })
      const round = yield* Effect.forkChild(cluster.hold({ silent: undefined, fast: finished(9) }))
      yield* TestClock.adjust("10 seconds")
      expect(yield* Fiber.join(round)).toMatchObject({ offset: 0, group: "silent", areOffsetsKnown: false })
      expect(cluster.calls).toContain("ReadShareState fast")
    })
  )

  it.effect("keeps a new partition and a new retry topic for a group that has no state for them yet", () =>
    Effect.gen(function* () {
      const cluster = new Cluster(KEEP)
      cluster.node.apply({ ...creation(retryTopicOf("idle", "jobs"), 4), configs: Object.entries(KEEP) })
      for (const partition of [
        { ...JOBS, partition: 1 },
        { ...JOBS, topicId: topicId(4) }
      ]) {
        const hold = yield* cluster.hold(
          { fast: replyWith(stateStartingAt(9), partition), idle: finished(9) },
          partition
        )
        expect(hold).toMatchObject({ offset: 0, group: "idle", waitsFor: "group" })
      }
    })
  )

  it.effect("names the group whose dead letters it keeps", () =>
    Effect.gen(function* () {
      const cluster = new Cluster({ ...KEEP, "errors.deadletterqueue.group.enable": "true" })
      cluster.configure("workers", DEAD_LETTER_TOPIC, " jobs ").configure("other", "share.auto.offset.reset", "latest")
      expect(yield* cluster.hold({})).toMatchObject({ offset: 0, group: "workers", waitsFor: "redrive" })
      expect(yield* cluster.hold({}, { ...JOBS, topicId: topicId(9) })).toBeUndefined()
    })
  )
})

describe("by default, a round", () => {
  const withGroups = (cluster = new Cluster({})): Cluster =>
    cluster
      .configure("workers", "share.auto.offset.reset", " Earliest ")
      .configure("tail", "share.auto.offset.reset", "latest")
      .configure("other", DEAD_LETTER_TOPIC, "dead")

  it.effect("keeps what a group that starts at the earliest offset was last known to need", () =>
    Effect.gen(function* () {
      const cluster = withGroups()
      expect(yield* cluster.hold({ workers: UNAVAILABLE })).toMatchObject({ offset: 0, areOffsetsKnown: false })
      expect(cluster.calls).toEqual(["ReadShareState workers"])
      for (const workers of [finished(5), UNAVAILABLE, UNAVAILABLE])
        expect(yield* cluster.hold({ workers })).toEqual({ offset: 5, group: "workers", areOffsetsKnown: true })
    })
  )

  it.effect("does not learn from a preview, which goes by its own configs", () =>
    Effect.gen(function* () {
      const cluster = withGroups()
      yield* cluster.hold({ workers: finished(5) })
      const { image, brokerConfig } = new Cluster({ "retention.ms": "1" }).node.metadata()
      const previewed = { image: image(), broker: brokerConfig(), topics: [...image().topics()] }
      expect(yield* cluster.hold({ workers: UNAVAILABLE }, JOBS, previewed)).toBeUndefined()
      expect(yield* cluster.hold({ workers: UNAVAILABLE })).toMatchObject({ offset: 5 })
      const keeping = new Cluster(KEEP).node.image
      const kept = { ...previewed, image: keeping, topics: [keeping.topic("jobs")!] }
      expect(yield* cluster.hold({ workers: finished(7) }, JOBS, kept)).toMatchObject({ offset: 7, waitsFor: "group" })
    })
  )

  it.effect.each<readonly [string, Record<string, string>, Parameters<MemoryNode["apply"]>]>([
    ["the broker sets a retention time", { "log.retention.ms": "1" }, [creation("more", 5)]],
    ["share groups are off", {}, [{ _tag: "SetFeature", name: SHARE_FEATURE, level: 0 }]],
    ["no group has ever existed", {}, [{ _tag: "DeleteTopic", topicId: topicId(2) }]]
  ])("asks no coordinator if %s", ([, broker, [command]]) =>
    Effect.gen(function* () {
      const cluster = withGroups(new Cluster({}, broker))
      cluster.node.apply(command)
      expect([yield* cluster.hold({ workers: UNAVAILABLE }), cluster.calls]).toEqual([undefined, []])
    })
  )
})

describe("a coordinator", () => {
  /** Lists the groups of the only partition of `__consumer_offsets`, after these changes to its log. */
  const listing = (changes: object, groups: "none" | "both" = "none") => {
    const node = new MemoryNode()
    node.apply({
      _tag: "RegisterNode",
      nodeId: 1,
      incarnation: 2,
      directoryId: "d",
      endpoints: [],
      rack: null
    })
    node.createTopic("t", topicId(1), 1)
    node.createTopic(OFFSETS_TOPIC, topicId(2), 1)
    const log = Object.assign(node.hosted.get(OFFSETS_TOPIC)![0]!, changes)
    const servingById = (id: string) => (id === topicId(2) && log.leads ? log : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const services = { metadata: node.metadata(), partitions: { servingById } } as unknown as ShareServices
    return withGroups(node, (call, coordinator) =>
      Effect.gen(function* () {
        if (groups === "both") {
          const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
          yield* call(8, 8, { groupId: "classic", generationIdOrMemberEpoch: -1, memberId: "", topics })
          yield* coordinator.ask({ ...beat("m"), groupId: "workers" })
        }
        const reply = yield* listShareGroups(services, coordinator, [0])
        if (reply.groupIds?.length === 0) expect(coordinator.shards(), "an empty log needs no shard").toEqual([])
        return reply
      })
    )
  }

  it.live("lists its share groups, and no others", () =>
    Effect.gen(function* () {
      expect(yield* listing({})).toEqual({ errorCode: ErrorCode.NONE, partitions: [], groupIds: [] })
      expect((yield* listing({}, "both")).groupIds).toEqual(["workers"])
    })
  )

  it.effect("that does not know the offsets topic yet does not claim to have no groups", () => {
    const node = new MemoryNode()
    const servingById = () => ErrorCode.UNKNOWN_TOPIC_ID
    // The listing uses no other service.
    const services = { metadata: node.metadata(), partitions: { servingById } } as unknown as ShareServices
    return withGroups(node, (_, coordinator) =>
      Effect.map(listShareGroups(services, coordinator, [0]), (reply) =>
        expect(reply).toEqual({ errorCode: ErrorCode.NOT_COORDINATOR, partitions: [] })
      )
    )
  })

  it.effect.each([
    ["is still loading", { isEpochCommitted: false }, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS],
    ["no longer leads", { leads: false }, ErrorCode.NOT_COORDINATOR]
  ] as const)("that %s does not claim to have no groups", ([, changes, errorCode]) =>
    Effect.map(listing(changes), (reply) => expect(reply).toEqual({ errorCode, partitions: [] }))
  )
})
