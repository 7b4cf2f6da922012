import { describe, expect, it } from "vitest"
import { emptyImage, MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { VARIABLES } from "../../src/metadata/Variables.ts"
import { type DesiredRole, nextVoterChange, roleUntilChecked } from "../../src/node/VoterPlan.ts"
import type { Configuration, Member } from "../../src/raft/Entry.ts"

const member = (node: number, directoryId = `d${node}`): Member => ({ node, directoryId })
const [ONE, TWO, THREE] = [member(1), member(2), member(3)]

/** Applies every change that the plan requests, in order. */
const changes = (
  start: Configuration,
  present: ReadonlyArray<Member>,
  wishes: Readonly<Record<number, DesiredRole>> = {}
): ReadonlyArray<string> => {
  const wishOf = (node: number) => wishes[node] ?? "votes"
  const told: Array<string> = []
  let { voters, learners } = start
  for (let next = nextVoterChange(start, present, wishOf); next !== undefined && told.length < 20;) {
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
  it("requests nothing if all present nodes vote, whichever are down", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, TWO])).toEqual([])
  })

  it("grows a single node to three voters", () => {
    expect(changes({ voters: [ONE], learners: [] }, [ONE, TWO, THREE])).toEqual([
      "AddLearner 2/d2",
      "PromoteLearner 2/d2",
      "AddLearner 3/d3",
      "PromoteLearner 3/d3"
    ])
  })

  it("replaces a voter with the node that has its id and an empty disk", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, TWO, member(3, "new")])).toEqual([
      "RemoveMember 3/d3",
      "AddLearner 3/new",
      "PromoteLearner 3/new"
    ])
  })

  it("promotes eligible nodes, up to five, and ignores unknown nodes", () => {
    const seven = Array.from({ length: 7 }, (_, i) => member(i + 1))
    const wishes: Record<number, DesiredRole> = { 4: "may vote", 5: "may vote", 6: "may vote", 7: "unknown" }
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, seven, wishes)).toEqual([
      ...[4, 5].flatMap((node) => [`AddLearner ${node}/d${node}`, `PromoteLearner ${node}/d${node}`]),
      "AddLearner 6/d6"
    ])
  })

  it("demotes a voter to a learner, and removes decommissioned nodes whether up or down", () => {
    const wishes: Record<number, DesiredRole> = { 2: "listens", 3: "out" }
    const four = [ONE, TWO, THREE, member(4)]
    expect(changes({ voters: four, learners: [] }, [ONE, TWO, member(4)], wishes)).toEqual([
      "RemoveMember 3/d3",
      "RemoveMember 2/d2",
      "AddLearner 2/d2"
    ])
  })

  it("removes no voter that the others need for a quorum", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, THREE], { 3: "out" })).toEqual([])
  })

  it("transfers leadership before removing the leader, preferring the available node with the longest log", () => {
    expect(changes({ voters: [ONE, TWO, THREE], learners: [] }, [ONE, THREE, TWO], { 1: "out" })).toEqual([
      "TransferLeadership 3/d3"
    ])
  })
})

it("a learner gets no vote while it may still reject its settings", () => {
  const image = new MetadataImage({ ...emptyImage("c").fields, format: VARIABLES.protection.firstFormat })
  const roles = [1, 2].map((node) => roleUntilChecked(image, { voters: [ONE], learners: [TWO] }, node, true))
  expect(roles).toEqual(["votes", "listens"])
})
