import { expect, it } from "vitest"
import { type LogHistory, type PartitionFacts, partitionState } from "../../src/model/PartitionState.ts"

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
const blocked = { _tag: "blocked", offset: 10, producerId: 7, ...since(600) }
const silent = { hasTimedOut: true }
const open = { log: { stable: 10, producerId: 7 } }

it.each<[string, Change, object]>([
  ["a commit at the end", { committed: 100, history: { next: 100 } }, { _tag: "caught-up" }],
  ["a commit before a trailing marker", { committed: 99, history: { next: 100 } }, { _tag: "caught-up" }],
  ["no commit in an empty log", { ...fresh(), log: { start: 100 } }, { _tag: "caught-up" }],
  ["a share group that has finished all", { isFinished: true }, { _tag: "caught-up" }],
  ["an offset at rest", {}, { _tag: "not-advancing", ...since(60) }],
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
    { ...moving, hasMember: false, tenure: undefined, history: { earlierEnd: 80, lastMs: NOW } },
    advancing("falling-behind", 600)
  ],
  ["an open transaction at the offset", open, blocked],
  ["a marker, and then an open transaction", { ...open, committed: 9 }, blocked],
  ["a commit beyond an open transaction", { log: { stable: 5 } }, { _tag: "not-advancing", ...since(60) }],
  ["records before an open transaction", { log: { stable: 50 } }, { _tag: "not-advancing", ...since(60) }],
  ["a batch job that is away", held(3_600, 59), { _tag: "no-member", ...since(60) }],
  ["a member that has just committed and left", { ...moving, ...held(3_600, 0) }, { _tag: "no-member", ...since(0) }],
  [
    "a member that hung and left",
    { moves: { lastMs: ago(400) }, ...held(3_600, 100) },
    { _tag: "no-member", hasHung: true, ...since(400) }
  ],
  ["a member that timed out", held(3_600, 30, silent), { _tag: "no-member", ...silent, ...since(60) }],
  ["a commit after a timeout", held(3_600, 90, silent), { _tag: "no-member", ...since(60) }],
  ["a member after a timeout", held(3_600, undefined, silent), { _tag: "not-advancing", ...since(60) }],
  [
    "a timeout before the first commit",
    { ...fresh(), ...held(60, 30, silent) },
    { _tag: "no-member", ...silent, ...since(30) }
  ],
  [
    "a member that waited for a transaction and left",
    { ...open, moves: { lastMs: ago(400) }, ...held(3_600, 100) },
    { _tag: "no-member", ...since(400) }
  ],
  ["a service that has committed since it left", held(2 * DAY, 90), { _tag: "no-member", ...since(60) }],
  ["a service that has stopped", held(2 * DAY, 59), { _tag: "no-member", wasService: true, ...since(60) }],
  ["a rebalance", { isRebalancing: true }, { _tag: "rebalancing", ...since(60) }],
  ["a rebalance without a backlog", { isRebalancing: true, history: { next: 100 } }, { _tag: "rebalancing" }],
  ["a start at the end", fresh(), { _tag: "no-commit" }],
  ["a start at the end, and a departure", { ...fresh({ next: 90 }), ...held(3_600, 700) }, { _tag: "no-member" }],
  ["a record without a commit", fresh({ next: 90 }), { _tag: "no-commit", ...since(600) }],
  [
    "such a record, and a departure",
    { ...fresh({ next: 90 }), ...held(3_600, 5) },
    { _tag: "no-member", hasHung: true, ...since(600) }
  ],
  [
    "such a record that the log has forgotten",
    { ...fresh(), ...held(3_600, undefined, { unreadMs: ago(900) }) },
    { _tag: "no-commit", ...since(900) }
  ],
  ["nobody at the end", unfetched(), { _tag: "no-commit", ...since(3_600) }],
  ["nobody at the end of a new leader", unfetched(3), { _tag: "no-commit" }],
  ["a departure before the leader began", { ...unfetched(60), ...held(3_600, 30) }, { _tag: "no-member" }],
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
  ["a pause of ten seconds", { moves: { lastMs: ago(10) } }, { _tag: "not-advancing", ...since(10) }],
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
    { _tag: "no-member", wasService: true, ...since(600) }
  ],
  ["a reset", { moves: { lastMs: NOW }, hasMember: false, tenure: undefined }, { _tag: "no-member", ...since(0) }],
  ["a commit as its member timed out", held(3_600, 60, silent), { _tag: "no-member", ...silent, ...since(60) }],
  [
    "a departure after four minutes without progress",
    { moves: { lastMs: ago(300) }, ...held(3_600, 60) },
    { _tag: "no-member", hasHung: true, ...since(300) }
  ],
  ["a service that committed as it stopped", held(2 * DAY, 60), { _tag: "no-member", wasService: true, ...since(60) }],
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
    "nobody at the end, and a departure",
    { ...unfetched(), ...held(3_600, 30) },
    { _tag: "no-member", hasHung: true, ...since(3_600) }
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
