import { describe, expect, it } from "vitest"
import { nextVoterChange, type VoterWish } from "../../src/node/VoterPlan.ts"
import type { Configuration, Member } from "../../src/raft/Entry.ts"

const member = (node: number, directoryId = `d${node}`): Member => ({ node, directoryId })
const [ONE, TWO, THREE] = [member(1), member(2), member(3)]

/** Applies every change that the plan requests, in order. */
const changes = (
  start: Configuration,
  present: ReadonlyArray<Member>,
  wishes: Readonly<Record<number, VoterWish>> = {}
): ReadonlyArray<string> => {
  const wishOf = (node: number) => wishes[node] ?? "votes"
  const told: Array<string> = []
  let { voters, learners } = start
  for (let next = nextVoterChange(start, present, wishOf); next !== undefined && told.length < 20; ) {
    const { member: who } = next
    told.push(`${next._tag} ${who.node}/${who.directoryId}`)
    const without = (members: ReadonlyArray<Member>) => members.filter((m) => m.directoryId !== who.directoryId)
    voters = next._tag === "PromoteLearner" ? [...voters, who] : without(voters)
    learners = next._tag === "AddLearner" ? [...learners, who] : without(learners)
    if (next._tag === "TransferLeadership") return told
    next = nextVoterChange({ voters, learners }, present, wishOf)
  }
  return told
}

describe("the plan for voters", () => {
  it("asks for nothing when all who are there vote, whoever is away", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, TWO])).toEqual([])
  })

  it("makes three of a node on its own", () => {
    expect(changes({ voters: [ONE], learners: [] }, [ONE, TWO, THREE])).toEqual([
      "AddLearner 2/d2",
      "PromoteLearner 2/d2",
      "AddLearner 3/d3",
      "PromoteLearner 3/d3"
    ])
  })

  it("puts a node with an empty disk in the place of the one that had its id", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, TWO, member(3, "new")])).toEqual([
      "RemoveMember 3/d3",
      "AddLearner 3/new",
      "PromoteLearner 3/new"
    ])
  })

  it("lets nodes vote that may, up to five, and leaves strangers alone", () => {
    const seven = Array.from({ length: 7 }, (_, i) => member(i + 1))
    const wishes: Record<number, VoterWish> = { 4: "may vote", 5: "may vote", 6: "may vote", 7: "stranger" }
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, seven, wishes)).toEqual([
      ...[4, 5].flatMap((node) => [`AddLearner ${node}/d${node}`, `PromoteLearner ${node}/d${node}`]),
      "AddLearner 6/d6"
    ])
  })

  it("makes a listener of a voter, and removes whoever is out, present or not", () => {
    const wishes: Record<number, VoterWish> = { 2: "listens", 3: "out" }
    const four = [ONE, TWO, THREE, member(4)]
    expect(changes({ voters: four, learners: [] }, [ONE, TWO, member(4)], wishes)).toEqual([
      "RemoveMember 3/d3",
      "RemoveMember 2/d2",
      "AddLearner 2/d2"
    ])
  })

  it("removes nobody while the others could not decide without him", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, THREE], { 3: "out" })).toEqual([])
  })

  it("lets another one lead before the leader goes: who has most of the log comes first among those who are there", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, THREE, TWO], { 1: "out" })).toEqual([
      "TransferLeadership 3/d3"
    ])
  })
})
