import { expect, it } from "vitest"
import { type LogHistory, type PartitionFacts, partitionState } from "../../src/model/GroupPartitionState.ts"

const NOW = 1_000_000_000
const ago = (seconds: number): number => NOW - 1_000 * seconds
const DAY = 86_400

type Change = Partial<Omit<PartitionFacts, "log">> & {
  readonly log?: Partial<NonNullable<PartitionFacts["log"]>> | undefined
  readonly history?: Partial<LogHistory>
}

/** By default, a member has been stuck at offset 10 of 100 for a minute. */
function factsOf({ log, history, ...change }: Change): PartitionFacts {
  const times = { startMs: ago(9 * DAY), nextMs: ago(600), stableMs: ago(600), lastMs: ago(600) }
  const fetches = { startMs: ago(9 * DAY), atEndMs: NOW }
  return {
    nowMs: NOW,
    committed: 10,
    hasMember: true,
    isRebalancing: false,
    moves: { lastMs: ago(60) },
    tenure: { assignedMs: ago(3_600), isInherited: false },
    log: {
      start: 0,
      stable: 100,
      end: 100,
      history: { ...times, earlierEnd: 100, next: 10, fetches, ...history },
      ...log
    },
    ...change
  }
}

const held = (from: number, to?: number, more = {}) => ({
  ...(to !== undefined && { hasMember: false }),
  tenure: { assignedMs: ago(from), isInherited: false, leftMs: to === undefined ? undefined : ago(to), ...more }
})
const moving = { moves: { lastMs: NOW, earlier: { offset: 0, atMs: ago(10) } } }
const fresh = (history: Partial<LogHistory> = {}) => ({
  committed: undefined,
  moves: undefined,
  history: { next: 100, ...history }
})
const unfetched = (since = 9 * DAY) => fresh({ fetches: { startMs: ago(since), atEndMs: 0 } })
const since = (seconds: number) => ({ sinceMs: ago(seconds), forMs: 1_000 * seconds })
const advancing = (trend: string, behind: number) => ({ _tag: "advancing", trend, behindMs: 1_000 * behind })
const alone = (trend: string, behind: number) => ({ ...advancing(trend, behind), hasNoMember: true })
const hung = { hasHung: true }
const blocked = { _tag: "blocked", offset: 10, producerId: 7, ...since(600) }
const waited = (seconds: number) => ({ ...since(seconds), records: 90 })
const gone = (seconds: number) => ({ _tag: "no-member", leftForMs: 1_000 * seconds })
const commits = (last: number, second: number, third?: number) => ({
  moves: { lastMs: ago(last), secondMs: ago(second), thirdMs: third && ago(third) }
})
const joined = (...seconds: Array<number>) => held(3_600, undefined, { joinedMs: seconds.map(ago) })
const ALONE = { hasMember: false, tenure: undefined }
const BUSY = { member: { movedMs: ago(1), busyMs: ago(1), backlogs: 2 } }
const TURN = { _tag: "advancing", trend: "waiting-turn" }
const silent = { hasTimedOut: true }
const open = { log: { stable: 10, producerId: 7 } }

it.each<[string, Change, object]>([
  ["a commit at the end", { committed: 100, history: { next: 100 } }, { _tag: "caught-up" }],
  ["a commit before a trailing marker", { committed: 99, history: { next: 100 } }, { _tag: "caught-up" }],
  ["no commit in an empty log", { ...fresh(), log: { start: 100 } }, { _tag: "caught-up" }],
  ["a share group that has finished all", { isFinished: true }, { _tag: "caught-up" }],
  ["an offset at rest", {}, { _tag: "not-advancing", ...waited(60) }],
  [
    "a record after an idle day",
    { moves: { lastMs: ago(DAY) }, history: { nextMs: ago(4) } },
    advancing("keeping-up", 4)
  ],
  ["a member that has just joined", { moves: { lastMs: ago(DAY) }, ...held(2) }, advancing("unmeasured", 600)],
  ["a rate from before the member", { ...moving, ...held(2) }, advancing("unmeasured", 600)],
  ["a backlog that drains", moving, { ...advancing("catching-up", 600), catchUpMs: 90_000 }],
  [
    "slower producers",
    { ...moving, history: { earlierEnd: 95, lastMs: NOW } },
    { ...advancing("catching-up", 600), catchUpMs: 180_000 }
  ],
  ["faster producers", { ...moving, history: { earlierEnd: 80, lastMs: NOW } }, advancing("falling-behind", 600)],
  [
    "a consumer without membership",
    { moves: { ...moving.moves, thirdMs: ago(10) }, ...ALONE, history: { earlierEnd: 80, lastMs: NOW } },
    alone("falling-behind", 600)
  ],
  [
    "such a consumer that keeps up, shortly before its commit of each minute",
    {
      moves: { ...commits(50, 110, 170).moves, earlier: { offset: 0, atMs: ago(110) } },
      ...ALONE,
      history: { earlierEnd: 80, nextMs: ago(50), lastMs: NOW }
    },
    alone("keeping-up", 50)
  ],
  ["such a consumer with a backlog elsewhere", { ...ALONE, ...BUSY }, { ...TURN, hasNoMember: true }],
  ["an open transaction at the offset", open, blocked],
  ["a marker, and then an open transaction", { ...open, committed: 9 }, blocked],
  ["a commit beyond an open transaction", { log: { stable: 5 } }, { _tag: "not-advancing", ...waited(60) }],
  ["records before an open transaction", { log: { stable: 50 } }, { _tag: "not-advancing", ...waited(60) }],
  ["a member that has left", held(3_600, 59), { ...gone(59), ...waited(60) }],
  ["a member that has just committed and left", { ...moving, ...held(3_600, 0) }, { ...gone(0), ...waited(0) }],
  [
    "a job that ran without a commit",
    { moves: { lastMs: ago(DAY) }, ...held(60, 30) },
    { ...gone(30), ...waited(600) }
  ],
  [
    "a member that left after four minutes without a commit",
    { moves: { lastMs: ago(300) }, ...held(2 * DAY, 60) },
    { ...gone(60), ...hung, ...waited(300) }
  ],
  [
    "such a member at an open transaction",
    { moves: { lastMs: ago(300) }, ...open, ...held(3_600, 60) },
    { ...gone(60), ...waited(300) }
  ],
  ["a member that left after a day", held(DAY + 59, 59), { ...gone(59), wasService: true, ...waited(60) }],
  ["such a member that timed out", held(2 * DAY, 59, silent), { ...gone(59), ...silent, ...waited(60) }],
  ["a member that timed out", held(3_600, 30, silent), { ...gone(30), ...silent, ...waited(60) }],
  ["a member after a timeout", held(3_600, undefined, silent), { _tag: "not-advancing", ...waited(60) }],
  [
    "a timeout before the first commit",
    { ...fresh(), ...held(60, 30, silent) },
    { ...gone(30), ...silent, ...since(30) }
  ],
  ["a member that waited for a transaction and left", { ...open, ...held(3_600, 50) }, { ...gone(50), ...waited(60) }],
  [
    "a reset after a timeout",
    { ...commits(1, 100, 105), ...held(3_600, 90, silent) },
    { ...gone(90), ...silent, ...waited(90) }
  ],
  ["two resets", { ...commits(1, 40, 105), ...held(3_600, 90) }, { ...gone(90), ...waited(90) }],
  ["a second reset of a new group", { ...commits(1, 40), ...ALONE }, { _tag: "no-member", ...waited(40) }],
  ["commits without a member every minute", { ...commits(50, 110, 170), ...ALONE }, alone("unmeasured", 600)],
  ["such commits beside another backlog", { ...commits(50, 110, 170), ...ALONE, ...BUSY }, alone("unmeasured", 600)],
  ["such commits that have stopped", { ...commits(130, 190, 250), ...ALONE }, { _tag: "no-member", ...waited(130) }],
  ["three resets in an hour", { ...commits(1, 900, 3_600), ...ALONE }, { _tag: "no-member", ...waited(1) }],
  ["two joins since the last commit", joined(70, 40, 20), { _tag: "not-advancing", ...waited(60) }],
  ["three joins since then", joined(50, 40, 20), { _tag: "not-advancing", ...waited(60), joins: 3, offset: 10 }],
  [
    "three joins while no record was waiting",
    { ...joined(50, 40, 30), history: { nextMs: ago(20) } },
    { _tag: "not-advancing", ...waited(20) }
  ],
  [
    "three joins, and a pause before the next",
    held(3_600, 1, { joinedMs: [50, 40, 20].map(ago) }),
    { ...gone(1), ...waited(60), joins: 3, offset: 10 }
  ],
  ["three joins without a commit", { ...fresh(), ...joined(50, 40, 20) }, { _tag: "no-commit", joins: 3 }],
  [
    "three joins without a commit, and a timeout before the next",
    { ...fresh(), ...held(3_600, 5, { ...silent, joinedMs: [250, 150, 50].map(ago) }) },
    { ...gone(5), ...silent, ...since(5), joins: 3 }
  ],
  ["three deployments without a commit", { ...fresh(), ...joined(DAY, 40, 20) }, { _tag: "no-commit" }],
  [
    "a member whose last commit elsewhere came five seconds later",
    { member: { movedMs: ago(55), busyMs: 0, backlogs: 1 } },
    { _tag: "not-advancing", ...waited(60) }
  ],
  ["a member with a backlog elsewhere", BUSY, TURN],
  [
    "such a member whose wait began at the time 0",
    { ...BUSY, moves: undefined, tenure: undefined, history: { startMs: 0, nextMs: 0 } },
    TURN
  ],
  ["such a member before the first commit", { ...fresh({ next: 90 }), ...BUSY }, TURN],
  ["such a member at an open transaction", { ...open, ...BUSY }, blocked],
  [
    "such members that keep joining",
    { ...joined(50, 40, 20), ...BUSY },
    { _tag: "not-advancing", ...waited(60), joins: 3, offset: 10, isPassedOver: true }
  ],
  [
    "such a member after a deployment, which has since caught up elsewhere",
    { ...joined(50, 45, 40), member: { movedMs: ago(1), busyMs: ago(20), backlogs: 1 } },
    { _tag: "not-advancing", ...waited(20), isPassedOver: true }
  ],
  ["such a member that has outlasted a deployment", { ...joined(50, 45, 40), ...BUSY }, TURN],
  ["a rebalance", { isRebalancing: true }, { _tag: "rebalancing", ...waited(60) }],
  ["a rebalance without a backlog", { isRebalancing: true, history: { next: 100 } }, { _tag: "rebalancing" }],
  ["a start at the end", fresh(), { _tag: "no-commit" }],
  ["a start at the end, and a departure", { ...fresh({ next: 90 }), ...held(3_600, 700) }, gone(700)],
  ["a record without a commit", fresh({ next: 90 }), { _tag: "no-commit", ...since(600) }],
  [
    "such a record, and a departure",
    { ...fresh({ next: 90 }), ...held(3_600, 5) },
    { ...gone(5), ...hung, ...since(600) }
  ],
  [
    "such a record that the log has forgotten",
    { ...fresh(), ...held(3_600, undefined, { unreadMs: ago(900) }) },
    { _tag: "no-commit", ...since(900) }
  ],
  ["nobody at the end", unfetched(), { _tag: "no-commit", ...since(3_600) }],
  ["nobody at the end of a new leader", unfetched(3), { _tag: "no-commit" }],
  ["a departure before the leader began", { ...unfetched(60), ...held(3_600, 30) }, gone(30)],
  ["no commit behind an open transaction", { ...fresh(), ...open }, blocked],
  ["a move without a history", { ...moving, log: { history: undefined } }, { _tag: "advancing", trend: "unmeasured" }],
  ["no history", { log: { history: undefined } }, { _tag: "unknown", cause: "no-history" }],
  [
    "a group that was just loaded",
    held(2, undefined, { isInherited: true }),
    { _tag: "unknown", cause: "just-loaded" }
  ],
  [
    "a log that was just opened",
    { history: { startMs: ago(2), nextMs: ago(2) } },
    { _tag: "unknown", cause: "just-loaded" }
  ],
  [
    "a record in a group that was loaded long ago",
    { ...held(60, undefined, { isInherited: true }), history: { nextMs: ago(4) } },
    advancing("keeping-up", 4)
  ],
  ["a pause of ten seconds", { moves: { lastMs: ago(10) } }, { _tag: "not-advancing", ...waited(10) }],
  [
    "such a pause without a history",
    { moves: { lastMs: ago(10) }, log: { history: undefined } },
    { _tag: "unknown", cause: "no-history" }
  ],
  [
    "a share group that has not moved since it was loaded",
    { moves: undefined, ...held(2) },
    advancing("unmeasured", 600)
  ],
  [
    "the same without a member",
    { moves: undefined, ...held(2 * DAY, DAY) },
    { ...gone(DAY), wasService: true, ...waited(600) }
  ],
  ["a reset", { moves: { lastMs: NOW }, hasMember: false, tenure: undefined }, { _tag: "no-member", ...waited(0) }],
  [
    "two moves at one time",
    { moves: { lastMs: NOW, earlier: { offset: 0, atMs: NOW } } },
    advancing("unmeasured", 600)
  ],
  [
    "producers that have stopped",
    { moves: { lastMs: NOW, earlier: { offset: 5, atMs: ago(20) } }, history: { earlierEnd: 50, lastMs: ago(10) } },
    { ...advancing("catching-up", 600), catchUpMs: 360_000 }
  ],
  [
    "producers that are as fast",
    { ...moving, history: { earlierEnd: 90, nextMs: ago(10), lastMs: NOW } },
    advancing("falling-behind", 10)
  ],
  [
    "a small backlog beside slower producers",
    { ...moving, history: { earlierEnd: 95, nextMs: ago(9), lastMs: NOW } },
    advancing("keeping-up", 9)
  ],
  [
    "a burst that drains",
    { ...moving, history: { nextMs: ago(9) } },
    { ...advancing("catching-up", 9), catchUpMs: 90_000 }
  ],
  [
    "a transaction without a history or a producer",
    { log: { stable: 10, history: undefined } },
    { _tag: "blocked", offset: 10 }
  ],
  ["no commit and no history", { ...fresh(), log: { history: undefined } }, { _tag: "no-commit" }],
  ["no commit and no tenure", { ...fresh({ next: 90 }), hasMember: false, tenure: undefined }, { _tag: "no-member" }],
  ["no commit in a rebalance", { ...fresh({ next: 90 }), isRebalancing: true }, { _tag: "rebalancing", ...since(600) }],
  [
    "a record without a commit, and then an open transaction",
    { ...fresh({ next: 5 }), ...open },
    { _tag: "no-commit", ...since(600) }
  ],
  [
    "nobody at the end of a log that starts with an open transaction",
    { ...unfetched(), log: { start: 10, ...open.log } },
    blocked
  ],
  ["nobody at the end of a leader for ten seconds", unfetched(10), { _tag: "no-commit", ...since(10) }],
  [
    "no fetch at the log end, and a member that has left",
    { ...unfetched(), ...held(3_600, 30) },
    { ...gone(30), ...hung, ...since(3_600) }
  ],
  [
    "a fetch at the end as the member joined",
    fresh({ fetches: { startMs: 1, atEndMs: ago(3_600.5) } }),
    { _tag: "no-commit" }
  ],
  [
    "nobody at the end since the group was loaded",
    { ...unfetched(), ...held(60, undefined, { isInherited: true }) },
    { _tag: "no-commit", ...since(60) }
  ]
])("%s", (_, change, state) => {
  expect(partitionState(factsOf(change))).toStrictEqual(state)
})

it("no leader", () => {
  expect(partitionState({ ...factsOf({}), log: undefined })).toEqual({ _tag: "unknown", cause: "no-leader" })
})
