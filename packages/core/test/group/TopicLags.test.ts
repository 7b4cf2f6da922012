import { describe, expect, it } from "vitest"
import { atOnce } from "../../src/base/Work.ts"
import type { GroupStanding, Standing } from "../../src/group/GroupStandings.ts"
import { judge, judgeAll, type StatePosition, TopicLag } from "../../src/group/TopicLags.ts"
import type { GroupPartitionState, LogFacts } from "../../src/model/GroupPartitionState.ts"
import type { LagPosition } from "../../src/model/Lag.ts"

const NOW = 1e9
const MINUTE_MS = 60_000
const PLACE = { topic: "t", partition: 0 }
const GROUP: GroupStanding = { groupId: "g", groupState: "Stable", groupType: "classic", members: 1, standings: [] }
const HISTORY = { startMs: 1, earlierEnd: 10, next: 10, nextMs: 2, stableMs: 2, lastMs: 2 }
const LOG: LogFacts = { start: 0, stable: 100, end: 100, history: HISTORY }

const standingOf = (change: Partial<Standing> = {}): Standing => ({
  ...PLACE,
  committed: 10,
  committedAtMs: 0,
  hasMember: true,
  moves: undefined,
  tenure: undefined,
  ...change
})
const judged = (change: Partial<Standing>, found: LogFacts | undefined, group = GROUP, position?: LagPosition) =>
  judge(group, { standing: standingOf(change), found, position }, NOW)
const left = (minutes: number) => ({
  committed: undefined,
  hasMember: false,
  tenure: { assignedMs: 1, isInherited: false, leftMs: NOW - minutes * MINUTE_MS }
})

describe("a consumer group's position", () => {
  it.each<[string, Partial<Standing>, LogFacts | undefined, object]>([
    ["with a log", {}, LOG, { committed: 10, end: 100, lag: 90, deleted: 0, state: { _tag: "not-advancing" } }],
    ["without a leader", {}, undefined, { end: undefined, lag: undefined, state: { _tag: "unknown" } }],
    [
      "without a member",
      { hasMember: false },
      { ...LOG, history: undefined },
      { lag: 90, state: { _tag: "no-member" } }
    ],
    ["without a commit", { committed: undefined }, LOG, { lag: undefined, lagMax: 100, state: { _tag: "no-commit" } }],
    [
      "without a commit or a leader",
      { committed: undefined, tenure: { assignedMs: 1, isInherited: false } },
      undefined,
      { state: { _tag: "unknown" } }
    ],
    ["below the log's start", { committed: 5 }, { ...LOG, start: 30 }, { lag: 70, deleted: 20 }],
    ["of a member that left records unread", left(74), LOG, { state: { _tag: "no-member", leftForMs: 74 * MINUTE_MS } }]
  ])("%s", (_, change, log, position) => {
    expect(judged(change, log)).toMatchObject({ ...PLACE, ...position })
  })

  it("ends without a commit if its member has missed nothing, or left 75 minutes ago", () => {
    expect(judged(left(1), { ...LOG, history: { ...HISTORY, next: 100 } })).toBeUndefined()
    expect(judged(left(75), LOG)).toBeUndefined()
  })

  it("remembers when the first unread record arrived, until the group commits", () => {
    const tenure: Standing["tenure"] = { assignedMs: 1, isInherited: false }
    judged({ committed: undefined, tenure }, LOG)
    const restarted = { ...LOG, history: { ...HISTORY, nextMs: NOW } }
    expect(judged({ committed: undefined, tenure }, restarted)!.state).toMatchObject({ sinceMs: 2 })
    judged({ tenure }, LOG)
    expect(tenure.unreadMs).toBeUndefined()
  })
})

describe("a partition whose offset has rested for 20 minutes", () => {
  const ago = (seconds: number): number => NOW - 1_000 * seconds
  const resting = { standing: standingOf({ memberId: "m", moves: { lastMs: ago(1_200) } }), found: LOG }
  /** The other partition had a commit `moved` seconds ago. Its next record, or else its last one, arrived `arrived` ago. */
  const other = (moved: number, arrived: number, next: number, change: Partial<Standing> = {}) => ({
    standing: standingOf({ partition: 1, memberId: "m", committed: next, moves: { lastMs: ago(moved) }, ...change }),
    found: { ...LOG, history: { ...HISTORY, next, nextMs: ago(arrived), lastMs: ago(arrived) } }
  })
  const TURN = { _tag: "advancing", trend: "waiting-turn" }
  const stuck = (seconds: number, more = {}) => ({
    _tag: "not-advancing",
    sinceMs: ago(seconds),
    forMs: 1_000 * seconds,
    records: 90,
    ...more
  })
  const statesOf = (...sightings: Parameters<typeof judgeAll>[1]) => {
    const states: Array<GroupPartitionState> = []
    atOnce(judgeAll(GROUP, sightings, NOW, ({ state }) => states.push(state)))
    return states
  }

  it.each([
    ["works off a backlog elsewhere", other(1, 3_000, 50), TURN],
    ["commits while records of the last ten seconds remain", other(1, 11, 50), TURN],
    ["has just finished a backlog", other(1, 3_000, 100), TURN],
    ["finished a backlog 40 seconds ago", other(40, 3_000, 100), stuck(40)],
    ["keeps up with new records", other(1, 2, 50), stuck(1_200, { isPassedOver: true })],
    ["commits new records a minute late", other(1, 61, 100), stuck(1_200, { isPassedOver: true })],
    ["is not the one that advances", other(1, 3_000, 50, { memberId: "other" }), stuck(1_200)]
  ])("while its member %s", (_, sibling, state) => {
    expect(statesOf(resting, sibling)[0]).toEqual(state)
  })

  it("waits its turn if its new member has just finished the records that it found elsewhere", () => {
    const tenure = { assignedMs: ago(100), isInherited: false }
    expect(statesOf({ ...resting, standing: { ...resting.standing, tenure } }, other(1, 90, 100))[0]).toEqual(TURN)
  })

  it("does not wait for the records of an open transaction", () => {
    const { standing, found } = other(1, 3_000, 50)
    const open = { standing, found: { ...found, stable: 50, history: { ...found.history, lastMs: ago(2) } } }
    expect(statesOf(resting, open)[0]).toEqual(stuck(1_200, { isPassedOver: true }))
  })

  it("waits its turn without a member, but not because another partition was reset", () => {
    const alone = { hasMember: false, memberId: undefined }
    const first = { ...resting, standing: { ...resting.standing, ...alone } }
    const beside = (thirdMs: number | undefined, tenure?: Standing["tenure"]) =>
      statesOf(first, other(1, 3_000, 50, { ...alone, tenure, moves: { lastMs: ago(1), thirdMs } }))[0]!._tag
    const tenure = { assignedMs: 1, isInherited: false, leftMs: ago(5) }
    expect([beside(ago(11)), beside(undefined), beside(ago(11), tenure)]).toEqual([
      "advancing",
      "no-member",
      "no-member"
    ])
  })

  it("is no reason to call the other partition hot", () => {
    const behind = other(0, 60, 50, { moves: { lastMs: NOW, earlier: { offset: 49, atMs: ago(30) } } })
    const slow = { ...behind, found: { ...behind.found, history: { ...behind.found.history, lastMs: NOW } } }
    expect(statesOf(slow)).toEqual([{ _tag: "advancing", trend: "falling-behind", behindMs: 60_000, isHot: true }])
    expect(statesOf(slow, other(1, 2, 50, { partition: 2 }))[0]).toMatchObject({ isHot: true })
    expect(statesOf(slow, resting)[0]).toEqual({ _tag: "advancing", trend: "falling-behind", behindMs: 60_000 })
  })
})

describe("a share group's position", () => {
  const OPEN = { ...LOG, stable: 10 }

  it.each<[string, boolean, LogFacts | undefined, number | undefined, string]>([
    ["has finished the records above its start offset", true, LOG, 0, "caught-up"],
    ["has unfinished records", true, LOG, 5, "not-advancing"],
    ["has an unknown lag", true, LOG, undefined, "not-advancing"],
    ["waits for a transaction", true, OPEN, 0, "blocked"],
    ["reads past a transaction", false, OPEN, 5, "not-advancing"],
    ["has no leader", false, undefined, 0, "unknown"]
  ])("%s", (_, readsCommitted, log, lag, _tag) => {
    const group = { ...GROUP, share: { counts: new Map(), readsCommitted } }
    const position = lag === undefined ? undefined : { ...PLACE, committed: 9, end: 100, lag }
    expect(judged({}, log, group, position)).toMatchObject({ committed: 10, end: position?.end, lag, state: { _tag } })
  })
})

describe("the sums of a topic", () => {
  const sumOf = (...positions: ReadonlyArray<Partial<StatePosition>>): TopicLag => {
    const sums = new TopicLag("g", "t")
    for (const [partition, change] of positions.entries())
      sums.add(
        { topic: "t", partition, committed: 0, end: 0, lag: 0, state: { _tag: "caught-up" }, ...change },
        9 - partition
      )
    return sums
  }

  it("count an unknown lag separately, and never as 0", () => {
    const unknown = { committed: undefined, lag: undefined, state: { _tag: "no-commit" } } as const
    expect(sumOf(unknown)).toMatchObject({ lag: undefined, unknown: 1, causes: [] })
    expect(sumOf({ committed: 4, lag: 3, deleted: 1 }, unknown, { lag: 4, deleted: 2 })).toMatchObject({
      lag: 7,
      unknown: 1,
      deleted: 3,
      committedAtMs: 9,
      offsets: [4, -1, 0].map((offset, partition) => ({ partition, offset })),
      states: { "caught-up": 2, "no-commit": 1 }
    })
  })

  it("have each cause once, with the first partition in which it has lasted longest", () => {
    const stuck = (minutes: number): GroupPartitionState => ({ _tag: "not-advancing", forMs: minutes * MINUTE_MS })
    const states = [stuck(1), stuck(3), { _tag: "unknown", cause: "no-leader" } as const, stuck(3), stuck(2)]
    const place = { group: "g", topic: "t" }
    expect(sumOf(...states.map((state) => ({ state }))).causes).toEqual([
      { reason: { _tag: "group-stuck", ...place, partition: 1, partitions: 4, state: stuck(3) }, forMs: 3 * MINUTE_MS },
      { reason: { _tag: "group-lag-unknown", ...place, partition: 2, partitions: 1, state: states[2] }, forMs: 0 }
    ])
  })

  it.each([
    [5_000, 0],
    [5_001, 1]
  ])("with 5,000 and %i records of lag, have %i causes of falling behind", (lag, count) => {
    const state = { _tag: "advancing", trend: "falling-behind" } as const
    expect(sumOf({ lag: 5_000 }, { lag, state }).causes).toHaveLength(count)
  })
})
