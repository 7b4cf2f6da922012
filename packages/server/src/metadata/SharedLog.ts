/** The metadata log as one of several participants: who leads and takes part, and what may be asked of its machine. */
import { type Configuration, type Entry, EntryKind, type Member, sameMember } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { MembershipChange, Raft } from "@chronik-effect/core/raft/Raft.ts"
import type { Abstention } from "./Abstention.ts"
import type { RaftShell } from "./RaftShell.ts"

/** Offsets are exclusive ends. */
export interface QuorumState {
  readonly leader: Member | undefined
  readonly term: number
  readonly committedOffset: number
  readonly configuration: Configuration
  /** Of this node; of the others only where this one leads. */
  readonly endOffsetOf: (member: Member) => number | undefined
}

/** What a log with several participants can do besides. */
export interface SharedLog {
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  readonly term: () => number
  /** While this node leads: when it asked the question by which a majority last confirmed that. */
  readonly confirmedMs: () => number
  /** The leader before this one, when it was silent. */
  readonly missed: () => Member | undefined
  /** The connection to a node broke. */
  readonly disconnected: (node: number) => void
  readonly configuration: () => Configuration
  /** This node leads, and everything that its predecessors committed lies below `endOffset`. */
  readonly isSettledBelow: (endOffset: number) => boolean
  readonly step: (message: Message) => void
  /** Asks to lead, now. Others that hear a leader say no. */
  readonly campaign: () => void
  /** Comes back through `LogSink.reads`. */
  readonly readIndex: (ticket: number) => void
  readonly leaseHolds: () => boolean
  /** `metadata.acks=leader`, for the entry just proposed: see `RaftShell.answerEarly`. */
  readonly answerEarly: (answer: () => void) => void
  readonly changeMembership: (ticket: number, change: MembershipChange) => ReturnType<Raft["changeMembership"]>
  readonly transferLeadership: (to: Member) => ReturnType<Raft["transferLeadership"]>
  /** Commands that the log held when it was opened, committed or not. Once: they are not kept. */
  readonly takeFound: () => ReadonlyArray<Uint8Array>
  /** See `Raft`. */
  readonly entryAt: (index: number) => Entry | undefined
  readonly contradictedAt: (message: Message) => number | undefined
  readonly hasForgotten: () => boolean
  /** A participant waits for a snapshot that is newer than the newest. */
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
    missed: () => raft.missed,
    disconnected: (node) => void shell.ask((machine, nowMs) => machine.disconnected(nowMs, node)),
    configuration: () => raft.configuration,
    isSettledBelow: (endOffset) => raft.leaderReady && raft.commitIndex < endOffset,
    step: (message) => {
      if (abstention.mayReceive(message)) shell.step(message)
    },
    campaign: () => void shell.ask((machine, nowMs) => machine.campaign(nowMs)),
    readIndex: (ticket) => void shell.ask((machine, nowMs) => machine.readIndex(nowMs, ticket)),
    answerEarly: (answer) => shell.answerEarly(answer),
    leaseHolds: () => raft.leaseHolds(nowMillis()),
    changeMembership: (ticket, change) =>
      shell.ask((machine, nowMs) => machine.changeMembership(nowMs, ticket, change)) ?? "not-leader",
    transferLeadership: (to) => shell.ask((machine, nowMs) => machine.transferLeadership(nowMs, to)) ?? "not-leader",
    takeFound: () => {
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
