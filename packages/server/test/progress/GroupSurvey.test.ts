import { sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import type { GroupStanding, Standing } from "@chronik-effect/core/group/GroupStandings.ts"
import { Arrivals } from "@chronik-effect/core/log/Arrivals.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeBacklogsApi } from "@chronik-effect/core/protocol/private/DescribeBacklogs.ts"
import type { Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { vi } from "vitest"
import { type Asked, NOW_MS, on, play, requestsOf, transportOf } from "../../../client/test/MemoryCluster.ts"
import { GroupCoordinator } from "../../src/coordinator/GroupCoordinator.ts"
import * as DescribeGroupStates from "../../src/handlers/groups/DescribeGroupStates.ts"
import { MetadataStore } from "../../src/metadata/MetadataStore.ts"
import { makeGroupReport } from "../../src/progress/GroupReport.ts"
import { type Depth, type GroupSurvey, makeGroupSurvey } from "../../src/progress/GroupSurvey.ts"
import { ClientQuotas } from "../../src/quota/ClientQuotas.ts"
import { Partitions } from "../../src/replication/Partitions.ts"
import { ShareGroups } from "../../src/share/ShareGroups.ts"
import { imageOf, layerPeers, type Placement } from "./SurveyedNode.ts"

/** How this node holds a partition. Its own logs end at 10, and a leader on another node has 20. */
const PLACEMENTS = {
  led: [1, 1],
  followed: [2, 1, 2],
  "led by node 0": [0, 0, 1],
  lagging: [2, 2],
  leaderless: [-1, 1],
  failing: [3, 3],
  empty: [2, 1, 2],
  /** It has only transaction markers. */
  markers: [1, 1]
} satisfies Record<string, Placement>
type Kind = keyof typeof PLACEMENTS

const logOf = (kind: Kind) => ({
  logStartOffset: kind === "empty" ? 10 : 2,
  localStartOffset: 2,
  lastStableOffset: 10,
  highWatermark: 10,
  leads: PLACEMENTS[kind][0] === 1,
  arrivals: new Arrivals(10, 1),
  copiedEnd: 0,
  store: { producers: { transactions: { isEmpty: kind !== "markers" } } },
  read: () => ({ nextOffset: 10, slices: [], leases: [] })
})

const LEADERS = on(DescribeBacklogsApi, ({ backlogs }, node) => ({
  backlogs: backlogs.map(({ offset }) => ({
    errorCode: node === 3 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE,
    stable: 20,
    end: 20,
    next: Math.max(0, offset),
    nextMs: 1
  }))
}))

const groupOf = (groupId: string, ...changes: ReadonlyArray<Partial<Standing>>): GroupStanding => ({
  groupId,
  groupState: "Stable",
  groupType: "classic",
  members: 1,
  standings: changes.map((change, partition) => ({
    ...{ topic: "t", partition, committed: 4, committedAtMs: 0, hasMember: true, moves: undefined, tenure: undefined },
    ...change
  }))
})

interface Scene {
  /** The partitions of the topic t. */
  readonly kinds: ReadonlyArray<Kind>
  readonly groups: ReadonlyArray<GroupStanding>
  /** Further slices. */
  readonly later?: ReadonlyArray<ReadonlyArray<GroupStanding>>
  readonly depth: Depth
  readonly progress?: ShareGroups["Service"]["progress"]
}

const onNode = <A, E, R>(work: Effect.Effect<A, E, R>, { kinds, progress }: Scene, connect: Connect) => {
  const [image, logs] = [imageOf({ t: kinds.map((kind) => PLACEMENTS[kind]) }), kinds.map(logOf)]
  return work.pipe(
    Effect.provideService(MetadataStore, { image: () => image } as MetadataStore["Service"]),
    Effect.provideService(Partitions, { find: (_: string, partition: number) => logs[partition] } as never),
    Effect.provideService(ShareGroups, { progress } as ShareGroups["Service"]),
    Effect.provide(layerPeers(connect))
  )
}

const surveyOf = (scene: Scene, connect: Connect) =>
  onNode(
    Effect.gen(function* () {
      const [survey, surveys] = [(yield* makeGroupSurvey)(scene.depth), [] as Array<GroupSurvey>]
      for (const slice of [scene.groups, ...(scene.later ?? [])]) yield* survey(slice, (one) => surveys.push(one))
      return surveys
    }),
    scene,
    connect
  )

const coordinatorOf = (groups: ReadonlyArray<GroupStanding>): GroupCoordinator["Service"] => {
  const visitStandings: GroupCoordinator["Service"]["visitStandings"] = (visit) =>
    Effect.as(visit(groups), { isPartial: false })
  return { visitStandings } as GroupCoordinator["Service"]
}

/** The clock stands still, so no leader is too slow. */
const surveyed = Effect.fnUntraced(function* (scene: Scene) {
  const asked: Array<Asked> = []
  yield* TestClock.setTime(NOW_MS)
  const surveys = yield* surveyOf(scene, transportOf([LEADERS], asked, setImmediate))
  const queries = requestsOf({ asked }, DescribeBacklogsApi).flatMap(({ backlogs }) => backlogs)
  return { ...surveys[0]!, topic: surveys[0]!.topics?.[0], surveys, queries }
})

describe("a consumer group", () => {
  it.effect.each<[Kind, Depth, number | undefined, string]>([
    ["led", "local", 6, "not-advancing"],
    ["led", "exact", 6, "not-advancing"],
    ["followed", "local", 6, "not-advancing"],
    ["led by node 0", "local", 6, "not-advancing"],
    ["followed", "full", 6, "not-advancing"],
    ["followed", "exact", 16, "not-advancing"],
    ["lagging", "local", undefined, "unknown"],
    ["lagging", "full", 16, "not-advancing"],
    ["leaderless", "full", undefined, "unknown"],
    ["failing", "full", undefined, "unknown"],
    ["markers", "local", 6, "unknown"],
    ["markers", "full", 6, "caught-up"]
  ])("in a partition that is %s, at the depth %s", ([kind, depth, lag, state]) =>
    Effect.gen(function* () {
      const { topic, positions, queries } = yield* surveyed({ kinds: [kind], groups: [groupOf("g", {})], depth })
      expect(topic!.sums).toMatchObject({ lag, unknown: lag === undefined ? 1 : 0, states: { [state]: 1 } })
      expect(positions).toMatchObject(depth === "exact" ? [{ lag }] : [])
      expect(queries).toHaveLength(lag === 16 || kind === "failing" ? 1 : 0)
    })
  )

  it.effect("gets the causes of its states, and one for records that were deleted unread", () =>
    Effect.gen(function* () {
      const groups = [groupOf("g", { committed: 0 }, { committed: 1 }, {}), groupOf("h", { committed: 10 })]
      const { topic, surveys } = yield* surveyed({ kinds: ["led", "led", "failing"], groups, depth: "full" })
      expect(topic!.causes.map(({ reason }) => reason)).toMatchObject([
        { _tag: "group-stuck", group: "g", partitions: 2 },
        { _tag: "group-lag-unknown", partition: 2 },
        { _tag: "unread-records-deleted", group: "g", topic: "t", records: 3 }
      ])
      expect(surveys[1]).toMatchObject({ groupId: "h", groupState: "Stable", members: 1, topics: [{ causes: [] }] })
    })
  )

  it.effect.each<[Depth, number, ReadonlyArray<number>]>([
    ["local", 4, []],
    ["full", 4, [2, 4]],
    ["exact", 4, []]
  ])("omits the other partitions unless they are known to be empty, at the depth %s", ([depth, omitted, asked]) =>
    Effect.gen(function* () {
      const kinds = ["led", "followed", "lagging", "empty", "failing", "leaderless"] as const
      const { topic, queries } = yield* surveyed({ kinds, groups: [groupOf("g", {})], depth })
      expect(topic!.omitted).toBe(omitted)
      const sorted = queries.toSorted((a, b) => a.partition - b.partition)
      expect(sorted).toMatchObject(asked.map((partition) => ({ partition, offset: -1, searches: false })))
    })
  )

  it.effect("has no position where a member has left nothing unread, or in a deleted topic no lag", () =>
    Effect.gen(function* () {
      const groups = [groupOf("g", { committed: undefined, hasMember: false }, { topic: "gone" })]
      const { topics } = yield* surveyed({ kinds: ["led"], groups, depth: "local" })
      expect(topics).toMatchObject([{ sums: { topic: "gone", lag: undefined, unknown: 1 }, omitted: 0 }])
    })
  )

  it.effect("needs the leader without a commit, unless the log is empty", () =>
    Effect.gen(function* () {
      const fresh = { committed: undefined, tenure: { assignedMs: 5, isInherited: false } }
      const groups = [groupOf("g", fresh, fresh, { committed: 0 })]
      const { queries } = yield* surveyed({ kinds: ["followed", "empty", "followed"], groups, depth: "full" })
      expect(queries).toEqual([{ topic: "t", partition: 0, offset: -1, earlierMs: 5, searches: true }])
    })
  )

  it.effect("has an unknown lag without a commit if this node lacks the log, and the leader fails", () =>
    Effect.gen(function* () {
      const groups = [groupOf("g", { committed: undefined })]
      const { topic } = yield* surveyed({ kinds: ["failing"], groups, depth: "full" })
      expect(topic!.sums).toMatchObject({ lag: undefined, states: { unknown: 1 } })
    })
  )

  it.effect(
    "sends at most 20,000 queries for all slices, and takes the offsets for the other positions from those",
    () =>
      Effect.gen(function* () {
        const group = groupOf("g", {})
        const groups = [{ ...group, standings: Array(15_000).fill(group.standings[0]) }]
        const { surveys, queries } = yield* surveyed({ kinds: ["lagging"], groups, later: [groups], depth: "full" })
        const topic = surveys[1]!.topics![0]
        expect([queries.length, topic!.sums.unknown, topic!.sums.lag]).toEqual([20_000, 0, 16 * 15_000])
      })
  )

  it.effect.each<[Depth, number, boolean]>([
    ["full", 9_999, false],
    ["full", 10_000, true],
    ["exact", 0, true]
  ])("is searched for markers only after a pause, or for an exact result: %s, %i ms", ([depth, pauseMs, searches]) =>
    Effect.gen(function* () {
      const moves = { lastMs: NOW_MS - pauseMs, earlier: { offset: 0, atMs: 7 } }
      const groups = [
        groupOf("left", { hasMember: false, moves: { lastMs: 1 } }),
        groupOf("g", { moves, committed: 5 })
      ]
      const { queries } = yield* surveyed({ kinds: ["lagging"], groups, depth })
      expect(queries).toMatchObject([
        { offset: 5, earlierMs: 7, searches },
        { offset: 4, earlierMs: NOW_MS }
      ])
    })
  )
})

describe("a share group", () => {
  const shareOf = (groupId: string, members = 1): GroupStanding => ({
    ...groupOf(groupId, {}),
    members,
    share: { counts: new Map(), readsCommitted: false }
  })
  const FOUND = {
    ...sumDeliveries([]),
    topic: "t",
    topicId: "",
    partition: 0,
    leaderEpoch: 0,
    startOffset: 4,
    endOffset: 10,
    lag: 3,
    deleted: 0,
    discarded: 2
  }
  const progress: ShareGroups["Service"]["progress"] = (groupId) => {
    if (groupId.startsWith("slow")) return Effect.never
    const errorCode = groupId === "failing" ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.NONE
    return Effect.succeed({
      errorCode,
      partitions: groupId === "reset" ? [] : [FOUND, { ...FOUND, partition: 1, lag: 50, discarded: 0 }]
    })
  }
  /** The survey asks no other node, although this one lacks the second partition. */
  const topicsOf = (...groups: ReadonlyArray<GroupStanding>) =>
    play([], (_, connect) =>
      surveyOf({ kinds: ["led", "lagging"], groups, depth: "full", progress }, connect)
    ).result.map(({ topics }) => topics)

  it("gets its lag and its counts from its leaders, and has an unknown lag where they report none", () => {
    expect(topicsOf(shareOf("g"), shareOf("reset"))).toMatchObject([
      [
        {
          sums: { lag: 3 },
          omitted: 0,
          deliveries: { discarded: 2 },
          causes: [{}, { reason: { _tag: "jobs-discarded", group: "g", topic: "t" } }]
        }
      ],
      [{ sums: { lag: undefined, unknown: 1 }, deliveries: { discarded: 0 } }]
    ])
  })

  it("has no result, and not an empty one, if its leaders fail or are too slow", () => {
    expect(topicsOf(shareOf("failing"), shareOf("slow"), shareOf("g"))).toEqual([
      undefined,
      undefined,
      [expect.anything()]
    ])
  })

  it.effect("is read once, and has no positions if its leaders fail", () =>
    Effect.gen(function* () {
      const read = vi.fn(progress)
      const scene = { kinds: ["led"], groups: [shareOf("failing")], depth: "exact", progress: read } as const
      expect([(yield* surveyed(scene)).positions, read.mock.calls.length]).toEqual([[], 1])
    })
  )

  it.each([
    ["reset", false],
    ["failing", true]
  ])("that is %s gives the report on all groups isPartial=%s", (groupId, isPartial) => {
    const groups = [shareOf(groupId)]
    const report = Effect.flatMap(
      DescribeGroupStates.make,
      ({ handle }): Effect.Effect<unknown> => handle({ groupId: null, moreGroupIds: [], includeMembers: false })
    ).pipe(
      Effect.provideService(ClientQuotas, { active: {} } as ClientQuotas["Service"]),
      Effect.provideService(GroupCoordinator, coordinatorOf(groups))
    )
    const { result } = play([], (_, connect) =>
      onNode(report, { kinds: ["led"], groups, depth: "full", progress }, connect)
    )
    expect(result).toMatchObject({ isPartial })
  })

  it("uses up the time once for all slices", () => {
    const later = [[shareOf("slow2")], [shareOf("g")]]
    const { result, seconds } = play([], (_, connect) =>
      surveyOf({ kinds: ["led"], groups: [shareOf("slow1")], later, depth: "full", progress }, connect)
    )
    expect([result.map(({ topics }) => topics), seconds]).toEqual([[undefined, undefined, undefined], 3])
  })

  it("is read once for callers that overlap, even if the first gives up, and again for a later one", () => {
    const read = vi.fn((groupId: string) => Effect.delay(progress(groupId), 1_000))
    const groups = [shareOf("g")]
    const callers = Effect.gen(function* () {
      const report = (yield* makeGroupReport)("full")
      const [, a, b] = yield* Effect.all([Effect.timeoutOption(report, 500), report, report], { concurrency: 3 })
      return [a === b, b === (yield* report)]
    }).pipe(Effect.provideService(GroupCoordinator, coordinatorOf(groups)))
    const { result } = play([], (_, connect) =>
      onNode(callers, { kinds: ["led"], groups, depth: "full", progress: read }, connect)
    )
    expect([result, read.mock.calls.length]).toEqual([[true, false], 3])
  })

  it("with members comes before abandoned ones that use up the time", () => {
    const abandoned = Array.from({ length: 64 }, (_, i) => shareOf(`slow${i}`, 0))
    const all = topicsOf(shareOf("early", 0), ...abandoned, shareOf("late", 0), shareOf("live"))
    expect([all[0], ...all.slice(-2)].map((topics) => topics?.length)).toEqual([1, undefined, 1])
  })
})
