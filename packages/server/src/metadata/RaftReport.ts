/** Reports what the Raft state machine is doing: in log messages, in election spans, and as what it waits for. */
import { sameMember } from "@chronik-effect/core/raft/Entry.ts"
import type { Raft } from "@chronik-effect/core/raft/Raft.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Spans, SteppedSpan } from "../observe/Spans.ts"
import type { RaftShell } from "./RaftShell.ts"

const ROLLED_BACK =
  "This node's metadata log lacks entries that it had acknowledged: its data directory was restored from a snapshot, or its disk lost synced writes. The node copies the entries again, and until then votes as if it had them."

/** A vote that takes this long to write delays an election noticeably. */
const SLOW_VOTE_MS = 500

const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2)} MiB`

/** Formats node ids as the subject of a sentence: `node 3 has`, or `nodes 2, 3 have`. */
export const nodesHave = (nodes: ReadonlyArray<number>): string =>
  nodes.length === 1 ? `node ${nodes[0]} has` : `nodes ${nodes.join(", ")} have`

export class RaftReport {
  readonly #raft: Raft
  readonly #spans: Spans
  readonly #log: (line: Effect.Effect<void>) => void
  #election: SteppedSpan | undefined
  #hasForgotten = false
  /** When the write of the current term or vote began, if it is not durable yet. */
  #votingSinceMicros: number | undefined
  /**
   * The last term in which an oversized snapshot was reported. The leader keeps offering the snapshot, so the error is
   * logged only once per term.
   */
  #reportedInTerm = 0

  constructor(raft: Raft, spans: Spans, log: (line: Effect.Effect<void>) => void) {
    this.#raft = raft
    this.#spans = spans
    this.#log = log
  }

  /** Reports what has changed. Call it after each input that may change the role, or that comes from the leader. */
  update(): void {
    const { role, forgotten, rejectedSnapshot, term, leader } = this.#raft
    if (role === "preCandidate" || role === "candidate") {
      this.#election ??= SteppedSpan.start(this.#spans, "raft election")
      this.#election?.enter(role === "candidate" ? "raft vote" : "raft pre-vote")
    } else this.endElection(role === "leader" ? undefined : "lost")
    this.#timeVote()
    if (forgotten !== undefined && !this.#hasForgotten) this.#log(Effect.logWarning(ROLLED_BACK))
    this.#hasForgotten = forgotten !== undefined
    if (rejectedSnapshot === undefined || leader === undefined || term === this.#reportedInTerm) return
    this.#reportedInTerm = term
    this.#log(
      Effect.logError(
        `This node cannot follow the metadata log: it needs the snapshot of node ${leader.node}, which is ` +
          `${mebibytes(rejectedSnapshot.bytes)}, but the limit is ${mebibytes(rejectedSnapshot.bytesMax)}. Delete ` +
          "unneeded topics, ACLs or configs. The node resumes automatically once a snapshot is small enough."
      )
    )
  }

  #timeVote(): void {
    if (!this.#raft.isVoteDurable) this.#votingSinceMicros ??= monotonicMicros()
    if (!this.#raft.isVoteDurable || this.#votingSinceMicros === undefined) return
    const tookMs = Math.round((monotonicMicros() - this.#votingSinceMicros) / 1_000)
    this.#votingSinceMicros = undefined
    if (tookMs < SLOW_VOTE_MS) return
    this.#log(
      Effect.logWarning(
        `This node's disk is slow: it took ${tookMs} ms to sync the vote for term ${this.#raft.term} of the metadata ` +
          "log. Elections and writes wait for such fsyncs. Check the disk's load and its I/O limits."
      )
    )
  }

  /** Ends the span of this node's campaign, if it has one. */
  endElection(errorType: string | undefined): void {
    this.#election?.span.attribute("chronik.term", this.#raft.term)
    this.#election?.end(errorType)
    this.#election = undefined
  }
}

/** Describes what the log is waiting for. Returns undefined if it has a leader and no entry is in progress. */
export const describeWait = ({ raft, isSavingSnapshot, isStalled, pendingWrites }: RaftShell): string | undefined => {
  if (isSavingSnapshot) return "the disk has not saved the leader's metadata snapshot"
  if (isStalled) return "the WAL has no space for the metadata log"
  if (raft.leader === undefined) return `the metadata log has no leader in term ${raft.term}`
  const offset = raft.commitIndex + 1
  if (raft.role === "leader" && offset <= raft.persistedIndex) {
    const { voters } = raft.configuration
    const behind = raft.followers
      .filter(({ member, match }) => match < offset && voters.some((voter) => sameMember(voter, member)))
      .map(({ member }) => member.node)
    if (behind.length > 0) return `${nodesHave(behind)} not acknowledged metadata offset ${offset}`
  }
  if (pendingWrites === 0) return undefined
  const unsynced = raft.persistedIndex < raft.lastIndex ? `metadata offset ${raft.persistedIndex + 1}` : "its vote"
  return `node ${raft.self.node} has not synced ${unsynced}`
}
