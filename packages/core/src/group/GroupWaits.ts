/**
 * Explains why a JoinGroup or SyncGroup request of a classic group is waiting, and afterwards what it waited for. No
 * other group request waits for other members.
 */

import type { ClassicGroup, RebalanceEvent } from "./classic/ClassicGroup.ts"
import type { Member } from "./classic/Member.ts"
import type { GroupMachine } from "./GroupMachine.ts"
import type { GroupCommand } from "./model/Commands.ts"

const groupOf = (machine: GroupMachine, command: GroupCommand): ClassicGroup | undefined =>
  command._tag === "Join" || command._tag === "Sync" ? machine.classicGroup(command.groupId) : undefined

const nameOf = (memberId: string, client: Pick<Member, "clientId" | "clientHost"> | undefined): string =>
  client === undefined
    ? `new member ${memberId}`
    : `member ${memberId} (client ${client.clientId}, host ${client.clientHost.replace(/^\//, "")})`

const INITIAL_DELAY = "the initial rebalance delay (group.initial.rebalance.delay.ms)"

/** Returns undefined if the request is not waiting for the group's members. */
export const rebalanceWaitsFor = (machine: GroupMachine, command: GroupCommand): string | undefined => {
  const group = groupOf(machine, command)
  if (group === undefined) return undefined
  const prefix = `group ${group.groupId} is waiting for`
  if (group.state === "CompletingRebalance" && group.writingGeneration < 0 && group.leader !== null) {
    return `${prefix} the assignment from its leader, ${nameOf(group.leader, group.members.get(group.leader))}`
  }
  if (group.state !== "PreparingRebalance") return undefined
  if (group.initialDelay !== undefined) return `${prefix} more members during ${INITIAL_DELAY}`
  const [first] = group.missingJoins()
  if (first === undefined) return undefined
  const others = group.members.size - group.awaitingJoin + group.pendingJoins.size - 1
  return `${prefix} ${nameOf(first, group.members.get(first))}${others > 0 ? ` and ${others} more` : ""} to rejoin`
}

const OUTCOMES: Record<Exclude<RebalanceEvent["_tag"], "InitialDelayEnded">, string> = {
  Joined: "joined last",
  Assigned: "sent the assignment as the leader",
  Left: "left the group",
  SessionExpired: "was removed when its session expired",
  JoinTimedOut: "did not rejoin within the rebalance timeout",
  SyncTimedOut: "was removed because it sent no SyncGroup request within the rebalance timeout"
}

/** Must be called right after the input that ended the request's wait. `cause` is that of the rebalance. */
export const rebalanceWaitedFor = (machine: GroupMachine, command: GroupCommand, cause = ""): string | undefined => {
  const group = groupOf(machine, command)
  const event = group?.lastEvent
  if (group === undefined || event === undefined) return undefined
  const prefix = `group ${group.groupId} ${cause === "" ? "" : `rebalanced, because ${cause}. It then `}waited for`
  if (event._tag === "InitialDelayEnded") return `${prefix} more members during ${INITIAL_DELAY}`
  // The leader's own SyncGroup request waited only for the write.
  if (event._tag === "Assigned" && command._tag === "Sync" && command.memberId === event.memberId) return undefined
  const member = nameOf(event.memberId, event.client)
  if (command._tag === "Sync" && event._tag !== "Assigned") {
    const outcome = event._tag === "Joined" ? "started another rebalance" : OUTCOMES[event._tag]
    return `${prefix} its leader's assignment until ${member} ${outcome}`
  }
  return `${prefix} ${member}, which ${OUTCOMES[event._tag]}`
}
