import {
  acceptsChanges,
  type Contact,
  ContactWatch,
  hasStaleMetadata,
  knowsEnd,
  type Standing,
  type StandingFacts,
  standingOf
} from "@chronik-effect/core/node/Standing.ts"
import { expect, it } from "vitest"

const LEADER: StandingFacts = {
  isLeader: true,
  contact: "kept",
  isOnlyReplica: false,
  hasQuorum: true,
  receivesRecords: false
}
const FOLLOWER = { isLeader: false, hasQuorum: false, receivesRecords: true }

it.each<[Partial<StandingFacts>, Standing, boolean]>([
  [{}, "leading", true],
  [{ contact: "lost" }, "leading", true],
  [{ contact: "cannot-follow" }, "leading", true],
  [{ hasQuorum: false }, "blocked", true],
  [{ contact: "cut-off" }, "cut-off", false],
  [{ contact: "cut-off", hasQuorum: false }, "cut-off", false],
  [{ contact: "cut-off", isOnlyReplica: true }, "leading", true],
  [{ contact: "cut-off", isOnlyReplica: true, hasQuorum: false }, "blocked", true],
  [FOLLOWER, "following", true],
  [{ ...FOLLOWER, receivesRecords: false }, "behind", false],
  [{ ...FOLLOWER, contact: "lost" }, "behind", false],
  [{ ...FOLLOWER, contact: "cut-off" }, "behind", false],
  [{ ...FOLLOWER, contact: "cannot-follow" }, "behind", false]
])("a replica with the facts %j is %s, and knows the end of its log: %s", (facts, standing, knows) => {
  expect(standingOf({ ...LEADER, ...facts })).toBe(standing)
  expect(knowsEnd(standing)).toBe(knows)
})

it("a node is cut off one session after it has noticed the loss, however late that was", () => {
  const watch = new ContactWatch(2_000)
  const at = (nowMs: number, hasSession: boolean, cannotFollow = false) =>
    watch.observe(nowMs, { hasSession, cannotFollow })
  expect([at(0, true), at(60_000, false), at(61_999, false, true), at(62_000, false)]).toEqual([
    "kept",
    "lost",
    "lost",
    "cut-off"
  ])
  expect([at(62_001, true, true), at(62_002, true), at(70_000, false)]).toEqual(["cannot-follow", "kept", "lost"])
  expect(() => at(69_999, false)).toThrow("the clock must be monotonic")
})

it("the metadata counts as stale only if the other nodes keep their lead", () => {
  const all: ReadonlyArray<Contact> = ["kept", "lost", "cut-off", "cannot-follow"]
  expect(all.filter(hasStaleMetadata)).toEqual(["cut-off", "cannot-follow"])
  expect(all.filter((contact) => acceptsChanges(contact, true))).toEqual(["kept", "lost", "cut-off"])
  expect(all.filter((contact) => acceptsChanges(contact, false))).toEqual(["kept", "lost"])
})
