/**
 * The interface of a metadata log with several members: its leader, its membership, and its additional
 * inputs. Queries read the Raft actor's state, and everything else is a message to that actor.
 */
import { type Configuration, type Entry, EntryKind, type Member, sameMember } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { MembershipChange, TransferOutcome } from "@chronik-effect/core/raft/Raft.ts"
import type { Effect } from "effect"
import type { MessageCheck, RaftNode } from "./RaftNode.ts"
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
  /** Delivers a peer's message, unless `check` rejects it when its turn comes. */
  readonly step: (message: Message, check?: MessageCheck) => void
  /** Starts an election, unless a leader is known. Voters that are in contact with a leader reject it. */
  readonly campaign: () => void
  /** Starts a ReadIndex request, identified by `ticket`. The applier receives the outcome. */
  readonly readIndex: (ticket: number) => void
  /** Proposes a membership change. The applier receives the outcome, as for any other proposal. */
  readonly changeMembership: (ticket: number, change: MembershipChange) => void
  readonly transferLeadership: (to: Member) => Effect.Effect<TransferOutcome>
  /**
   * Returns the commands that were in the log when it was opened, committed or not. Only the first call returns them.
   */
  readonly takeRecoveredCommands: () => ReadonlyArray<Uint8Array>
  /** See `Raft`. */
  readonly entryAt: (index: number) => Entry | undefined
  readonly contradictedAt: (message: Message) => number | undefined
  /** Whether a member is waiting for a snapshot that is newer than the latest saved snapshot. */
  readonly snapshotWanted: () => boolean
}

export const sharedOf = ({ actor, shell }: RaftNode, recovered: ReadonlyArray<Entry>): SharedLog => {
  const { raft } = shell
  let found = recovered
  return {
    leads: () => raft.role === "leader",
    leader: () => raft.leader,
    term: () => raft.term,
    confirmedMs: () => raft.confirmedAtMs,
    unresponsiveLeader: () => raft.lostLeader,
    disconnected: (node) => actor.tell({ _tag: "Disconnected", node }),
    configuration: () => raft.configuration,
    leadsAndCommittedBelow: (endOffset) => raft.leaderReady && raft.commitIndex < endOffset,
    step: (message, check) => actor.tell({ _tag: "Step", message, check }),
    campaign: () => actor.tell({ _tag: "Campaign" }),
    readIndex: (ticket) => actor.tell({ _tag: "ReadIndex", ticket }),
    changeMembership: (ticket, change) => actor.tell({ _tag: "ChangeMembership", ticket, change }),
    transferLeadership: (to) => actor.ask((reply) => ({ _tag: "TransferLeadership", to, reply })),
    takeRecoveredCommands: () => {
      const commands = found.filter(({ kind }) => kind === EntryKind.Command).map(({ payload }) => payload)
      found = []
      return commands
    },
    entryAt: (index) => raft.entryAt(index),
    contradictedAt: (message) => raft.contradictedAt(message),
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
