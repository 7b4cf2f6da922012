/**
 * Planning of changes to the metadata quorum. It moves the voters and learners (non-voting members) toward the desired
 * membership, one change at a time, each after the previous change is committed.
 *
 * A node that joins an existing cluster starts as a learner, and becomes a voter once it has caught up. A node that
 * comes back with another disk is a different member (rule 18). The member with the old disk is removed first, because
 * it will never return. No node is removed just for being unresponsive, and no voter is removed unless a majority of
 * the remaining voters is connected. A leader that has to leave transfers its leadership first.
 */

import { desiredMembershipOf } from "../metadata/DesiredMembership.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import { isUnchecked } from "../metadata/Protection.ts"
import { type Configuration, type Member, sameMember } from "../raft/Entry.ts"
import type { MembershipChange } from "../raft/Membership.ts"
import { majority } from "../raft/Quorum.ts"

/**
 * A node's desired role. `may vote`: a voter while there are few voters. `listens`: a learner. `out`: must be removed.
 * `unknown`: neither added nor removed.
 */
export type DesiredRole = "votes" | "may vote" | "listens" | "out" | "unknown"

export type VoterChange = MembershipChange | { readonly _tag: "TransferLeadership"; readonly member: Member }

/**
 * The number of voters to aim for. More would slow down every metadata change, and tolerate more failures than needed.
 */
const VOTERS_WANTED = 5

/** Returns a node's desired role. `isConfigured`: whether this node was started with that node's address. */
export const desiredRole = (image: MetadataImage, node: number, isConfigured: boolean): DesiredRole => {
  switch (desiredMembershipOf(image, node)) {
    case "voter":
      return "votes"
    case "member":
      return "may vote"
    case "observer":
      return "listens"
    // A leaving node stays in the quorum until nothing depends on it.
    case "leaving":
      return "unknown"
    case "gone":
      return image.brokers.has(node) ? "unknown" : "out"
    case undefined:
      if (isConfigured) return "votes"
      return image.brokers.has(node) ? "may vote" : "unknown"
  }
}

/** Like `desiredRole`, but a learner stays one while it may still reject its settings, because its exit could end the quorum. */
export const roleUntilChecked = (
  image: MetadataImage,
  { learners }: Configuration,
  node: number,
  isConfigured: boolean
): DesiredRole => {
  const role = desiredRole(image, node, isConfigured)
  const mustWait = learners.some((learner) => learner.node === node && isUnchecked(image, learner))
  return mustWait && (role === "votes" || role === "may vote") ? "listens" : role
}

/**
 * Returns the next change, or undefined if none is needed or possible now. `present` lists the connected nodes. The
 * first is this node, which is the leader. The others follow, longest log first.
 */
export const nextVoterChange = (
  configuration: Configuration,
  present: ReadonlyArray<Member>,
  roleOf: (node: number) => DesiredRole = () => "votes"
): VoterChange | undefined => {
  const { voters, learners } = configuration
  for (const member of [...voters, ...learners]) {
    const change = roleOf(member.node) === "out" ? planRemoval(configuration, present, member) : undefined
    if (change !== undefined) return change
  }
  for (const member of present) {
    const role = roleOf(member.node)
    if (role === "unknown" || role === "out") continue
    if (voters.some((voter) => sameMember(voter, member))) {
      const change = role === "listens" ? planRemoval(configuration, present, member) : undefined
      if (change !== undefined) return change
      continue
    }
    const oldDiskMember = [...voters, ...learners].find(
      (other) => other.node === member.node && !sameMember(other, member)
    )
    if (oldDiskMember !== undefined) return { _tag: "RemoveMember", member: oldDiskMember }
    if (!learners.some((learner) => sameMember(learner, member))) return { _tag: "AddLearner", member }
    if (role === "votes" || (role === "may vote" && voters.length < VOTERS_WANTED)) {
      return { _tag: "PromoteLearner", member }
    }
  }
  return undefined
}

const planRemoval = (
  { voters }: Configuration,
  present: ReadonlyArray<Member>,
  member: Member
): VoterChange | undefined => {
  if (!voters.some((voter) => sameMember(voter, member))) return { _tag: "RemoveMember", member }
  const others = voters.filter((voter) => !sameMember(voter, member))
  const connected = present.filter((one) => others.some((voter) => sameMember(one, voter)))
  if (others.length === 0 || connected.length < majority(others.length)) return undefined
  if (!sameMember(member, present[0]!)) return { _tag: "RemoveMember", member }
  return { _tag: "TransferLeadership", member: connected[0]! }
}
