/**
 * Mutations that reintroduce fixed bugs in the state machines. Each must be detected by its text scenario. A regression
 * seed stops finding its bug when the random draws change, but a scenario does not.
 */
import type { Mutation } from "../Mutation.ts"

const RAFT = "packages/core/src/raft"
const REPLICATION = "packages/core/src/replication"

const regression = (mutation: Omit<Mutation, "seedsMax" | "sets"> & { readonly scenario: string }): Mutation => ({
  ...mutation,
  seedsMax: 1,
  sets: []
})

export const REGRESSION_MUTATIONS: ReadonlyArray<Mutation> = [
  regression({
    name: "regression: no candidate can win after a leader of two has removed itself",
    rule: "dissertation 4.2.2",
    what: "A voter whose removal is not known to be committed does not campaign.",
    file: `${RAFT}/Participant.ts`,
    find: "return this.membership.fromIndex > this.log.commitIndex && this.membership.wasVoter(this.self)",
    replace: "return false",
    scenario: "raft/removed-of-two"
  }),
  regression({
    name: "regression: a rejection echoes the round of another term",
    rule: "dissertation 6.4",
    what: "The rejection of a request from an old term echoes its round.",
    file: `${RAFT}/Following.ts`,
    find: "rejectOldTerm(p, m.from)\n    return\n  }\n  follow(p, m.from)\n  const following = p.following\n  if (m.round > following.round) following.round = m.round\n  if (!matchesPrevious",
    replace:
      "rejectOldTerm(p, m.from, m.round)\n    return\n  }\n  follow(p, m.from)\n  const following = p.following\n  if (m.round > following.round) following.round = m.round\n  if (!matchesPrevious",
    also: [
      {
        file: `${RAFT}/Following.ts`,
        find: "function rejectOldTerm(p: Participant, to: Member): void {",
        replace: "function rejectOldTerm(p: Participant, to: Member, round = 0): void {"
      },
      {
        file: `${RAFT}/Following.ts`,
        find: `from, to, term, round: 0, matchIndex: 0`,
        replace: `from, to, term, round, matchIndex: 0`
      }
    ],
    scenario: "raft/old-round"
  }),
  regression({
    name: "regression: only the bootstrapping node knows the voters",
    rule: "rule 18",
    what: "The bootstrap configuration is not written to the log.",
    file: `${RAFT}/Election.ts`,
    find: "if (firstIndex === 1 && !p.isAlone) {",
    replace: "if (firstIndex < 0) {",
    scenario: "raft/bootstrap-by-one"
  }),
  regression({
    name: "regression: a newer term cancels a voter's lease promise",
    rule: "rule 28",
    what: "A voter that has just responded to the leader votes for another candidate once it sees a newer term.",
    file: `${RAFT}/Election.ts`,
    find: "if (p.options.lease && p.nowMs < p.anyLeaderContactMs + p.options.electionTimeoutMs) return true",
    replace: "",
    scenario: "raft/lease-outlives-the-term"
  }),
  regression({
    name: "regression: snapshot chunks multiply",
    rule: "Raft 7",
    what: "Every response that reports less progress than before restarts the transfer.",
    file: `${RAFT}/SnapshotTransfer.ts`,
    find: "else if (p.nowMs - transfer.restartedAtMs >= p.options.heartbeatMs) {",
    replace: "else {",
    scenario: "raft/snapshot-restarted"
  }),
  regression({
    name: "regression: a snapshot receiver's restart is ignored",
    rule: "Raft 7",
    what: "The receiver's reported progress never decreases.",
    file: `${RAFT}/SnapshotTransfer.ts`,
    find: "else if (p.nowMs - transfer.restartedAtMs >= p.options.heartbeatMs) {",
    replace: "else if (p.nowMs < 0) {",
    scenario: "raft/snapshot-restarted"
  }),
  regression({
    name: "regression: a log that diverges at a snapshot's index is mistaken for the snapshot",
    rule: "Raft 7",
    what: "Any entry at the snapshot's index counts as the snapshot's last one.",
    file: `${RAFT}/Following.ts`,
    find: "held === m.snapshotTerm) skipSnapshot",
    replace: "held !== undefined) skipSnapshot",
    scenario: "raft/diverged-at-a-snapshot"
  }),
  regression({
    name: "regression: a truncated proposal is reported as lost",
    rule: "fates",
    what: "The outcome is reported when the entry is truncated locally, although another node may still commit it.",
    file: `${RAFT}/Participant.ts`,
    find: "this.log.truncateFrom(index)\n",
    replace: "this.log.truncateFrom(index)\n    this.proposals.superseded(Number.MAX_SAFE_INTEGER, -1, this.fates)\n",
    scenario: "raft/lost-proposals"
  }),
  regression({
    name: "regression: the last high watermark update is not retried",
    rule: "rule 3",
    what: "A high watermark counts as received once it is sent.",
    file: `${REPLICATION}/FollowerProgress.ts`,
    find: "this.inflight.push(request)\n",
    replace: "this.inflight.push(request)\n    this.highWatermarkHeld = request.highWatermark\n",
    also: [
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "request.highWatermark > this.highWatermarkHeld || ",
        replace: ""
      },
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "  probeSent(): void {\n    this.highWatermarkHeld = -1\n",
        replace: "  probeSent(): void {\n"
      },
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "this.highWatermarkHeld = highWatermark",
        replace: ""
      }
    ],
    scenario: "replication/idle-high-watermark"
  }),
  regression({
    name: "regression: a restarted follower is assumed to keep its high watermark",
    rule: "rule 3",
    what: "The highest high watermark that a follower has reported counts, not the latest.",
    file: `${REPLICATION}/FollowerProgress.ts`,
    find: "this.highWatermarkHeld = highWatermark",
    replace: "this.highWatermarkHeld = this.#most = Math.max(this.#most, highWatermark)",
    also: [
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "  #timeouts = 0\n",
        replace: "  #timeouts = 0\n  #most = -1\n"
      }
    ],
    scenario: "replication/idle-high-watermark"
  }),
  regression({
    name: "regression: responses from an old incarnation count",
    rule: "rule 18",
    what: "An acknowledgement of a replica that was removed and added again since is believed.",
    file: `${REPLICATION}/Leader.ts`,
    find: "if (follower === undefined || message.session !== follower.session) return undefined",
    replace: "if (follower === undefined) return undefined",
    scenario: "replication/18-removed-and-added-again"
  }),
  regression({
    name: "regression: a deposed leader forgets the promise that deposed it",
    rule: "rule 12",
    what: "The promise that got a leader rejected is not reported once its holder has lost it.",
    file: `${REPLICATION}/Replica.ts`,
    find: "return Math.max(this.promised, this.#rejectedBy)",
    replace: "return this.promised",
    scenario: "replication/12-rejected-and-forgotten"
  }),
  regression({
    name: "regression: a reset log has no producer state",
    rule: "rule 22",
    what: "The producer state in the append request is not passed to the reset log.",
    file: `${REPLICATION}/Follower.ts`,
    find: "request.uncleanEpoch <= to.epoch, request.startState)",
    replace: "request.uncleanEpoch <= to.epoch, undefined)",
    scenario: "replication/07-log-start-above-follower"
  }),
  regression({
    name: "regression: a lowered high watermark is not reported",
    rule: "rule 21",
    what: "After an unclean election the driver keeps the old high watermark, and serves records that no disk holds.",
    file: `${REPLICATION}/Follower.ts`,
    find: 'if (offset !== highWatermark) this.#context.event({ _tag: "HighWatermark", offset })',
    replace: "",
    scenario: "replication/21-unclean"
  }),
  regression({
    name: "regression: a placeholder for compacted records is mistaken for records",
    rule: "rule 8",
    what: "An empty batch that spans the follower's log end is rejected.",
    file: `${REPLICATION}/Follower.ts`,
    find: "if (baseOffset < agreedOffset && agreedOffset !== this.#context.log.start.offset) return true",
    replace: "",
    scenario: "replication/compacted-across-the-end"
  }),
  regression({
    name: "regression: a failover brings back deleted records",
    rule: "rule 7",
    what: "A new leader does not adopt the log start offset that its followers report.",
    file: `${REPLICATION}/Leader.ts`,
    find: "log.startAt(Math.min(this.#reportedStart, log.watermarks.highWatermark))",
    replace: "",
    scenario: "replication/deleted-stays-deleted"
  }),
  regression({
    name: "regression: a new leader rejects acks=all until a follower has responded",
    rule: "min.insync.replicas",
    what: "The in-sync set of the image is not taken over.",
    file: `${REPLICATION}/Leader.ts`,
    find: "assignment.isr ?? (epoch === 0 ? allOf(assignment) : [])",
    replace: "epoch === 0 ? allOf(assignment) : []",
    scenario: "replication/in-sync-set-goes-on"
  }),
  regression({
    name: "regression: a re-added learner has the version of its old incarnation",
    rule: "rule 17",
    what: "Removing a replica and adding it again does not raise the version, so both incarnations look the same.",
    file: "packages/core/src/metadata/ReplayPartitions.ts",
    find: "(sameCounted && sameLearners && samePending ? 0 : 1)",
    replace: "(sameCounted && samePending ? 0 : 1)",
    scenario: "controller/reassignment"
  }),
  regression({
    name: "regression: eligibility counts only the replicas that responded",
    rule: "rule 14",
    what: "A replica at or beyond most responses is eligible, even if those are not a majority of the counted replicas.",
    file: "packages/core/src/controller/LeaderSelection.ts",
    find: "return candidate.electable && reached.length >= majority",
    replace: "return candidate.electable && reached.length >= majorityOf(promised.length)",
    scenario: "controller/eligible-of-all"
  }),
  regression({
    name: "regression: a lost disk is removed unconfirmed while another replica is merely down",
    rule: "rule 17",
    what: "Lost replicas are removed on the leader's report alone whenever no majority is alive.",
    file: "packages/core/src/controller/ReassignmentPlan.ts",
    find: "if (counted.length - givenUp.length < majorityOf(counted.length)) {",
    replace: "if (givenUp.length > 0 && !keepsQuorum(counted)) {",
    scenario: "controller/lost-while-away"
  }),
  regression({
    name: "regression: a reassignment to a leaving node waits for it",
    rule: "removal",
    what: "The decommission does not revisit a partition that it skipped because of an operator's reassignment.",
    file: "packages/core/src/controller/Decommission.ts",
    find: "      this.#waiting.add(tracked)\n      return\n",
    replace: "      return\n",
    scenario: "controller/move-to-a-leaving-node"
  })
]
