import { expect, test } from "vitest"
import { RaftGroup, voters } from "./RaftGroup.ts"

const TIMEOUT_MS = 500
const OTHER = { node: 2, directoryId: "a" }

/** Node 1 of three, with the other nodes played by the test. */
const voter = () => {
  const world = new RaftGroup({ electionTimeoutMs: TIMEOUT_MS }, 1, () => {})
  const node = world.add(1, voters([1, 2, 3]))
  const raft = node.raft!
  const envelope = { from: OTHER, to: node.member }
  const waitMs = () => raft.nextDeadline() - node.nowMs
  const campaign = (): void => {
    world.tick(node, waitMs() + 0.001)
    world.deliver({ _tag: "PreVoteResponse", ...envelope, term: raft.term + 1, granted: true })
    expect(raft.role).toBe("candidate")
  }
  return { world, node, raft, envelope, waitMs, campaign }
}

const expectBetween = (value: number, low: number, high: number): void => {
  expect(value).toBeGreaterThanOrEqual(low)
  expect(value).toBeLessThan(high)
}

test("a candidate's timeout starts when its vote is durable, and allows for voters that are as slow", () => {
  const { world, node, raft, waitMs, campaign } = voter()
  campaign()
  world.tick(node, 2_000)
  expect([raft.role, raft.term]).toEqual(["candidate", 1])
  world.persist(node)
  expectBetween(waitMs(), 4_000 + TIMEOUT_MS, 4_000 + 2 * TIMEOUT_MS)
})

test("a voter neither campaigns nor grants a pre-vote until its vote is durable", () => {
  const { world, node, raft, envelope, waitMs } = voter()
  const log = { lastIndex: 0, lastTerm: 0 }
  const preVote = () => {
    world.deliver({ _tag: "PreVote", ...envelope, term: 2, ...log })
    return world.link(1, 2).at(-1)
  }
  world.deliver({ _tag: "Vote", ...envelope, term: 1, ...log, transfer: false })
  world.tick(node, 2_000)
  expect(raft.role).toBe("follower")
  expect(preVote()).toMatchObject({ _tag: "PreVoteResponse", granted: false })
  world.persist(node)
  expectBetween(waitMs(), TIMEOUT_MS, 2 * TIMEOUT_MS)
  expect(preVote()).toMatchObject({ _tag: "PreVoteResponse", granted: true })
})

test.each(["follows a leader", "leads"])("a candidate's timeout doubles up to 8 s, until the node %s", (end) => {
  const { world, node, raft, envelope, waitMs, campaign } = voter()
  for (const timeoutMs of [500, 1_000, 2_000, 4_000, 8_000, 8_000]) {
    campaign()
    world.persist(node)
    expectBetween(waitMs(), timeoutMs, 2 * timeoutMs)
  }
  const { term } = raft
  const heartbeat = { previousIndex: 0, previousTerm: 0, entries: [], commit: 0, round: 1 }
  if (end === "leads") world.deliver({ _tag: "VoteResponse", ...envelope, term, granted: true })
  else world.deliver({ _tag: "Append", ...envelope, term, ...heartbeat })
  // A leader without responses steps down.
  while (raft.role === "leader") world.tick(node, TIMEOUT_MS)
  campaign()
  world.persist(node)
  expectBetween(waitMs(), TIMEOUT_MS, 2 * TIMEOUT_MS)
})
