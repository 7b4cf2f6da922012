/**
 * Faults that were in the machines once, planted again: each must be seen by the text scenario that keeps it. A seed that found one
 * forgets it with the next change of the options' draws; a scenario does not.
 */
import type { Mutation } from "../Mutation.ts"

const RAFT = "packages/core/src/raft"
const REPLICATION = "packages/core/src/replication"

const kept = (mutation: Omit<Mutation, "seedsMax" | "sets"> & { readonly scenario: string }): Mutation => ({
  ...mutation,
  seedsMax: 1,
  sets: []
})

export const KEPT_MUTATIONS: ReadonlyArray<Mutation> = [
  kept({
    name: "kept: nobody can win after a leader of two has removed itself",
    rule: "dissertation 4.2.2",
    what: "A voter whose removal is not known to be committed does not campaign.",
    file: `${RAFT}/Participant.ts`,
    find: "return this.membership.fromIndex > this.log.commitIndex && this.membership.wasVoter(this.self)",
    replace: "return false",
    scenario: "raft/removed-of-two"
  }),
  kept({
    name: "kept: a refusal echoes the round of another term",
    rule: "dissertation 6.4",
    what: "A refusal of an old term echoes its round.",
    file: `${RAFT}/Following.ts`,
    find: "refuseOldTerm(p, m.from)\n    return\n  }\n  follow(p, m.from)\n  const following = p.following\n  if (m.round > following.round) following.round = m.round\n  if (!agreesBefore",
    replace:
      "refuseOldTerm(p, m.from, m.round)\n    return\n  }\n  follow(p, m.from)\n  const following = p.following\n  if (m.round > following.round) following.round = m.round\n  if (!agreesBefore",
    also: [
      {
        file: `${RAFT}/Following.ts`,
        find: "function refuseOldTerm(p: Participant, to: Member): void {",
        replace: "function refuseOldTerm(p: Participant, to: Member, round = 0): void {"
      },
      {
        file: `${RAFT}/Following.ts`,
        find: `from, to, term, round: 0, matchIndex: 0`,
        replace: `from, to, term, round, matchIndex: 0`
      }
    ],
    scenario: "raft/old-round"
  }),
  kept({
    name: "kept: only who began the cluster knows who votes",
    rule: "rule 18",
    what: "The configuration of the bootstrap is no entry of the log.",
    file: `${RAFT}/Election.ts`,
    find: "if (firstIndex === 1 && !p.isAlone) {",
    replace: "if (firstIndex < 0) {",
    scenario: "raft/bootstrap-by-one"
  }),
  kept({
    name: "kept: a newer term takes back a voter's loyalty",
    rule: "rule 28",
    what: "A voter that has just answered the leader votes for another one, once it hears of a newer term.",
    file: `${RAFT}/Election.ts`,
    find: "if (p.options.lease && p.nowMs < p.loyalAtMs + p.options.electionTimeoutMs) return true",
    replace: "",
    scenario: "raft/lease-outlives-the-term"
  }),
  kept({
    name: "kept: chunks breed chunks",
    rule: "Raft 7",
    what: "Each answer of a receiver that has less than before starts the transfer anew.",
    file: `${RAFT}/SnapshotTransfer.ts`,
    find: "else if (p.nowMs - transfer.begunAnewAtMs >= p.options.heartbeatMs) {",
    replace: "else {",
    scenario: "raft/snapshot-begun-anew"
  }),
  kept({
    name: "kept: a receiver of a snapshot that began anew is not believed",
    rule: "Raft 7",
    what: "What the receiver has said of its chunks never falls.",
    file: `${RAFT}/SnapshotTransfer.ts`,
    find: "else if (p.nowMs - transfer.begunAnewAtMs >= p.options.heartbeatMs) {",
    replace: "else if (p.nowMs < 0) {",
    scenario: "raft/snapshot-begun-anew"
  }),
  kept({
    name: "kept: a log that diverges at a snapshot's index is taken for the snapshot",
    rule: "Raft 7",
    what: "Any entry at the snapshot's index counts as the snapshot's last one.",
    file: `${RAFT}/Following.ts`,
    find: "held === m.snapshotTerm) alreadyHeld",
    replace: "held !== undefined) alreadyHeld",
    scenario: "raft/diverged-at-a-snapshot"
  }),
  kept({
    name: "kept: a proposal that was cut is lost",
    rule: "fates",
    what: "The fate is told when the entry is cut here, though another node may still commit it.",
    file: `${RAFT}/Participant.ts`,
    find: "this.log.truncateFrom(index)\n",
    replace: "this.log.truncateFrom(index)\n    this.proposals.superseded(Number.MAX_SAFE_INTEGER, -1, this.fates)\n",
    scenario: "raft/lost-proposals"
  }),
  kept({
    name: "kept: the last word of the high watermark is not repeated",
    rule: "rule 3",
    what: "What was sent counts as heard.",
    file: `${REPLICATION}/FollowerProgress.ts`,
    find: "this.inflightBytes += bytes\n",
    replace: "this.inflightBytes += bytes\n    this.highWatermarkHeld = log.highWatermark\n",
    also: [
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "frame.highWatermark > this.highWatermarkHeld || ",
        replace: ""
      },
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "  probeAgain(): void {\n    this.highWatermarkHeld = -1\n",
        replace: "  probeAgain(): void {\n"
      },
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "this.highWatermarkHeld = message.highWatermark",
        replace: ""
      }
    ],
    scenario: "replication/idle-high-watermark"
  }),
  kept({
    name: "kept: a restarted follower is held to what it said before",
    rule: "rule 3",
    what: "The greatest high watermark that a follower has said counts, not the newest.",
    file: `${REPLICATION}/FollowerProgress.ts`,
    find: "this.highWatermarkHeld = message.highWatermark",
    replace: "this.highWatermarkHeld = this.#most = Math.max(this.#most, message.highWatermark)",
    also: [
      {
        file: `${REPLICATION}/FollowerProgress.ts`,
        find: "  #unanswered = 0\n",
        replace: "  #unanswered = 0\n  #most = -1\n"
      }
    ],
    scenario: "replication/idle-high-watermark"
  }),
  kept({
    name: "kept: the answers of a former life count",
    rule: "rule 18",
    what: "An acknowledgement of a replica that was removed and added again since is believed.",
    file: `${REPLICATION}/Leader.ts`,
    find: "if (follower === undefined || message.session !== follower.session) return undefined",
    replace: "if (follower === undefined) return undefined",
    scenario: "replication/18-removed-and-added-again"
  }),
  kept({
    name: "kept: a deposed leader forgets by which promise",
    rule: "rule 12",
    what: "The promise for which a leader was refused is not reported once its holder has lost it.",
    file: `${REPLICATION}/Replica.ts`,
    find: "return Math.max(this.promised, this.#refusedBy)",
    replace: "return this.promised",
    scenario: "replication/12-refused-and-forgotten"
  }),
  kept({
    name: "kept: a log that begins anew has no producer state",
    rule: "rule 22",
    what: "The state that came with the frame is not handed to the log that begins there.",
    file: `${REPLICATION}/Follower.ts`,
    find: "frame.uncleanEpoch <= to.epoch, frame.startState)",
    replace: "frame.uncleanEpoch <= to.epoch, undefined)",
    scenario: "replication/07-log-start-above-follower"
  }),
  kept({
    name: "kept: nobody is told that the high watermark fell",
    rule: "rule 21",
    what: "After an unclean election a shell goes on with the old one, and answers for what no disk holds.",
    file: `${REPLICATION}/Follower.ts`,
    find: 'if (offset !== highWatermark) this.#seat.event({ _tag: "HighWatermark", offset })',
    replace: "",
    scenario: "replication/21-unclean"
  }),
  kept({
    name: "kept: what stands for compacted records is taken for records",
    rule: "rule 8",
    what: "A batch without records that reaches across the follower's log end is refused.",
    file: `${REPLICATION}/Follower.ts`,
    find: "if (baseOffset < agreedOffset && agreedOffset !== this.#seat.log.start.offset) return true",
    replace: "",
    scenario: "replication/compacted-across-the-end"
  }),
  kept({
    name: "kept: a fail-over brings back what was deleted",
    rule: "rule 7",
    what: "A new leader does not take over the log start that its followers tell of.",
    file: `${REPLICATION}/Leader.ts`,
    find: "log.startAt(Math.min(this.#startHeard, log.watermarks.highWatermark))",
    replace: "",
    scenario: "replication/deleted-stays-deleted"
  }),
  kept({
    name: "kept: a new leader refuses acks=all until a follower has answered",
    rule: "min.insync.replicas",
    what: "The in-sync set of the image is not taken over.",
    file: `${REPLICATION}/Leader.ts`,
    find: "assignment.isr ?? (epoch === 0 ? allOf(assignment) : [])",
    replace: "epoch === 0 ? allOf(assignment) : []",
    scenario: "replication/in-sync-set-goes-on"
  }),
  kept({
    name: "kept: a learner that comes back has the version of its former life",
    rule: "rule 17",
    what: "A replica that was removed and is added again raises no version, so that its two lives look the same.",
    file: "packages/core/src/metadata/ReplayPartitions.ts",
    find: "(sameCounted && sameLearners && samePending ? 0 : 1)",
    replace: "(sameCounted && samePending ? 0 : 1)",
    scenario: "controller/reassignment"
  }),
  kept({
    name: "kept: eligible among those who answered",
    rule: "rule 14",
    what: "Whoever is at or beyond most of the answers is eligible, be they a majority of the counted replicas or not.",
    file: "packages/core/src/controller/Choice.ts",
    find: "return candidate.electable && reached.length >= majority",
    replace: "return candidate.electable && reached.length >= majorityOf(promised.length)",
    scenario: "controller/eligible-of-all"
  }),
  kept({
    name: "kept: a lost disk goes unconfirmed while another replica is only away",
    rule: "rule 17",
    what: "Lost replicas are removed on the leader's word whenever no majority is alive.",
    file: "packages/core/src/controller/ReassignmentPlan.ts",
    find: "if (counted.length - givenUp.length < majorityOf(counted.length)) {",
    replace: "if (givenUp.length > 0 && !keepsQuorum(counted)) {",
    scenario: "controller/lost-while-away"
  }),
  kept({
    name: "kept: a move to a node that leaves waits for it",
    rule: "removal",
    what: "The evacuation does not come back to a partition that it has passed over for an operator's wish.",
    file: "packages/core/src/controller/Evacuation.ts",
    find: "      this.#waiting.add(tracked)\n      return\n",
    replace: "      return\n",
    scenario: "controller/move-to-a-leaving-node"
  })
]
