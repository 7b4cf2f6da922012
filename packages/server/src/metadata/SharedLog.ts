/**
 * The interface of a metadata log with several members: its leader, its membership, and the operations on its Raft
 * state machine.
 */
import { type Configuration, type Entry, EntryKind, type Member, sameMember } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { MembershipChange, Raft } from "@chronik-effect/core/raft/Raft.ts"
import type { Abstention } from "./Abstention.ts"
import type { RaftShell } from "./RaftShell.ts"

/** This node's view of the quorum. Offsets are exclusive end offsets. */
export interface QuorumState {
  readonly leader: Member | undefined
  readonly term: number
  readonly committedOffset: number
  readonly configuration: Configuration
  /** Returns a member's log end offset. The offsets of other members are known only while this node is the leader. */
  readonly endOffsetOf: (member: Member) => number | undefined
}

/** The additional operations of a log with several members. */
export interface SharedLog {
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  readonly term: () => number
  /**
   * Returns the time at which this node sent the last request that a majority acknowledged, which confirms its
   * leadership as of that time. Meaningful only while this node leads.
   */
  readonly confirmedMs: () => number
  /** Returns the previous leader, if it was replaced because it stopped responding. */
  readonly unresponsiveLeader: () => Member | undefined
  /** Reports that the connection to a node has broken. */
  readonly disconnected: (node: number) => void
  readonly configuration: () => Configuration
  /** Whether this node leads and everything that earlier leaders committed is below `endOffset`. */
  readonly leadsAndCommittedBelow: (endOffset: number) => boolean
  readonly step: (message: Message) => void
  /** Starts an election now. Voters that are in contact with a leader reject it. */
  readonly campaign: () => void
  /** Starts a ReadIndex request, identified by `ticket`. The outcome arrives through `LogSink.reads`. */
  readonly readIndex: (ticket: number) => void
  readonly leaseHolds: () => boolean
  /** Implements `metadata.acks=leader` for the entry that was just proposed. See `RaftShell.respondEarly`. */
  readonly respondEarly: (respond: () => void) => void
  readonly changeMembership: (ticket: number, change: MembershipChange) => ReturnType<Raft["changeMembership"]>
  readonly transferLeadership: (to: Member) => ReturnType<Raft["transferLeadership"]>
  /**
   * Returns the commands that were in the log when it was opened, committed or not. Only the first call returns them.
   */
  readonly takeRecoveredCommands: () => ReadonlyArray<Uint8Array>
  /** See `Raft`. */
  readonly entryAt: (index: number) => Entry | undefined
  readonly contradictedAt: (message: Message) => number | undefined
  readonly hasForgotten: () => boolean
  /** Whether a member is waiting for a snapshot that is newer than the latest saved snapshot. */
  readonly snapshotWanted: () => boolean
}

export const sharedOf = (
  shell: RaftShell,
  recovered: ReadonlyArray<Entry>,
  abstention: Abstention,
  nowMillis: () => number
): SharedLog => {
  const { raft } = shell
  let found = recovered
  return {
    leads: () => raft.role === "leader",
    leader: () => raft.leader,
    term: () => raft.term,
    confirmedMs: () => raft.confirmedAtMs,
    unresponsiveLeader: () => raft.lostLeader,
    disconnected: (node) => void shell.runInput((machine, nowMs) => machine.disconnected(nowMs, node)),
    configuration: () => raft.configuration,
    leadsAndCommittedBelow: (endOffset) => raft.leaderReady && raft.commitIndex < endOffset,
    step: (message) => {
      if (abstention.mayReceive(message)) shell.step(message)
    },
    campaign: () => void shell.runInput((machine, nowMs) => machine.campaign(nowMs)),
    readIndex: (ticket) => void shell.runInput((machine, nowMs) => machine.readIndex(nowMs, ticket)),
    respondEarly: (respond) => shell.respondEarly(respond),
    leaseHolds: () => raft.leaseHolds(nowMillis()),
    changeMembership: (ticket, change) =>
      shell.runInput((machine, nowMs) => machine.changeMembership(nowMs, ticket, change)) ?? "not-leader",
    transferLeadership: (to) =>
      shell.runInput((machine, nowMs) => machine.transferLeadership(nowMs, to)) ?? "not-leader",
    takeRecoveredCommands: () => {
      const commands = found.filter(({ kind }) => kind === EntryKind.Command).map(({ payload }) => payload)
      found = []
      return commands
    },
    entryAt: (index) => raft.entryAt(index),
    contradictedAt: (message) => raft.contradictedAt(message),
    hasForgotten: () => raft.forgotten !== undefined,
    snapshotWanted: () => raft.snapshotWanted
  }
}

export const quorumOf = ({ raft }: RaftShell): QuorumState => ({
  leader: raft.leader,
  term: raft.term,
  committedOffset: raft.commitIndex + 1,
  configuration: raft.configuration,
  endOffsetOf: (member) => {
    if (sameMember(member, raft.self)) return raft.lastIndex + 1
    const follower = raft.followers.find((one) => sameMember(one.member, member))
    return follower === undefined ? undefined : follower.match + 1
  }
})
