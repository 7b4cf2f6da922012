/** Tests what the share group history allows and what it must detect. */
import { beforeEach, expect, it } from "vitest"
import { type Exchange, type Lock, ShareHistory, type Verdict } from "./ShareHistory.ts"

const LOCK_MS = 100
const IDS = new Map([
  [0, "r0"],
  [1, "r1"]
])
let history: ShareHistory
/** Session "a" holds offset 1 from time 0. */
let held: Lock

const at = (session: string, sentMs: number, term = "first"): Exchange => ({
  session,
  sentMs,
  receivedMs: sentMs + 1,
  term
})
const record = (offset: number, count: number) => ({ place: "t/0", offset, id: `r${offset}`, count })
const confirm = (lock: Lock, verdict: Verdict, sentMs: number): void => {
  history.acknowledging(new Map([[lock, verdict]]))
  history.confirmed(new Map([[lock, verdict]]), at(lock.session, sentMs))
}
const breaks = (rule: string, action: () => unknown): void => expect(action).toThrow(expect.objectContaining({ rule }))

beforeEach(() => {
  history = new ShareHistory(LOCK_MS, 3)
  held = history.delivered(record(1, 1), at("a", 0))
})

it("lets only a fetch from before the confirmation get a finished record", () => {
  confirm(held, "accept", 10)
  history.delivered(record(1, 1), { ...at("b", 9, "second"), receivedMs: 20 })
  breaks("share-redelivered", () => history.delivered(record(1, 1), at("c", 11, "third")))
})

it("allows a second final acknowledgement only below the start offset", () => {
  confirm(history.delivered(record(1, 2), at("b", 200)), "accept", 210)
  confirm(held, "reject", 220)
  history.delivered(record(2, 1), at("b", 230))
  breaks("share-finished-twice", () => history.delivered(record(0, 1), at("b", 230)))
})

it("allows the same delivery twice only in different terms", () => {
  history.delivered(record(1, 1), at("b", 10, "second"))
  breaks("share-two-locks", () => history.delivered(record(1, 1), at("c", 10)))
})

it("lets a renewed lock pass to another member only if its session has ended", () => {
  confirm(held, "renew", 90)
  history.delivered(record(1, 2), at("b", 150))
  breaks("share-two-locks", () => history.sessionContinued(at("a", 160)))
})

it("lets a leader deny only a lock that may have ended", () => {
  const verdicts = new Map([[held, "renew" as const]])
  history.denied(verdicts, at("a", LOCK_MS))
  history.denied(verdicts, at("a", 10, "second"))
  breaks("share-lock-lost", () => history.denied(verdicts, at("a", 10)))
})

it("requires delivery counts to grow after a release, up to the limit", () => {
  confirm(held, "release", 10)
  breaks("share-count", () => history.delivered(record(1, 1), at("b", 20, "second")))
  breaks("share-limit", () => history.delivered(record(1, 4), at("b", 20)))
})

it("requires a reason for each dead letter", () => {
  confirm(held, "accept", 10)
  breaks("share-dead-letter", () => history.deadLettered(record(1, 3), 20))
  breaks("share-dead-letter", () => history.deadLettered(record(0, 2), 20))
})

it("lists the records that are neither accepted nor dead letters", () => {
  confirm(held, "reject", 10)
  expect(history.unfinished("t/0", 0, IDS)).toEqual([0, 1])
  history.deadLettered(record(1, 1), 20)
  confirm(history.delivered(record(0, 1), at("a", 30)), "accept", 40)
  expect(history.unfinished("t/0", 0, IDS)).toEqual([])
})

it("requires a delivered record to be committed, unless it was deleted", () => {
  expect(history.unfinished("t/0", 2, new Map())).toEqual([])
  breaks("share-uncommitted", () => history.unfinished("t/0", 0, new Map([[0, "r0"]])))
})
