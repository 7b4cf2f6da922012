/** The conditions that make a node unhealthy (`model/Problem`). Readiness probes and `chronik_node_problems` name them too. */

import type { ReasonOf } from "../model/Reason.ts"
import { type Expiring, whileExpiring } from "./Expiring.ts"
import type { Rows } from "./Row.ts"

type Place = { readonly topic: string; readonly partition: number }

/** A `cause` quotes the error behind the problem, in complete sentences. */
export type ProblemReason =
  /** `lacksSpace` is false if another error keeps the write-ahead log from reusing its files. */
  | ({
      readonly _tag: "disk-full"
      readonly directory: string
      readonly lacksSpace: boolean
      readonly cause: string
    } & Expiring)
  | { readonly _tag: "disk-stalled"; readonly directory: string; readonly stallMs: number }
  | { readonly _tag: "out-of-descriptors"; readonly cause: string }
  | ({ readonly _tag: "replica-failed" } & Place &
      (
        | { readonly state: "awaits-rebuild" | "offline" | "only-copy"; readonly cause: string }
        | { readonly state: "rebuilding"; readonly oldFiles: string }
      ))
  | { readonly _tag: "directory-damaged"; readonly cause: string; readonly oldFiles: string }
  | ({ readonly _tag: "records-conflict" } & Place &
      (
        | { readonly state: "saved"; readonly firstFile: string; readonly files: number }
        | { readonly state: "unsaved"; readonly cause: string }
      ))
  /** `cannot-follow` means that the node's disk rejects the writes of the metadata log. */
  | { readonly _tag: "no-controller"; readonly state: "no-contact" | "cannot-follow" }
  | { readonly _tag: "controller-failed" }
  | { readonly _tag: "voters-changing" }

const NEXT_STEPS = {
  "awaits-rebuild":
    "The replica will be rebuilt from the leader as soon as the other replicas are healthy and can do without it.",
  offline: "The partition is offline until the node is restarted.",
  "only-copy":
    'This is the only replica, so it keeps serving the records that are readable. Restore the damaged file, or give up its unreadable records with "cluster reset-partition".'
}

const LOST =
  "The leader is missing records that were committed, probably because another node was restored from a snapshot."

const conflictSentence = (reason: ReasonOf<ProblemReason, "records-conflict">): string => {
  if (reason.state === "unsaved")
    return `${LOST} The replica keeps trying to save them, and does not follow the leader until it succeeds. ${reason.cause}`
  const more = reason.files > 1 ? ` and ${reason.files - 1} more in that folder` : ""
  return `${LOST} They are saved in ${reason.firstFile}${more}.`
}

const RECOVER_SAVED =
  '"chronik-effect cluster conflict FILE" prints them for "produce --json". Afterward, "chronik-effect directory delete FILE" clears this problem.'

const HELD_RECORDS =
  "If a topic keeps unfinished records, delete an unused share group, or set retention.unfinished=expire on the topic. Workers, redrives and discards need free space."

const FREE_SPACE = `Free space, delete a topic or lower its retention.ms, which deletes whole expired segments after a minute. Writes resume automatically. ${HELD_RECORDS}`

const FIND_VOTERS =
  "A controller needs a majority of the voters that is running, reachable and able to complete fsyncs. The log of each voter names lost connections and slow fsyncs."

const alerts = ["ChronikNodeProblem"]

export const PROBLEM_CONDITIONS: Rows<ProblemReason> = {
  "disk-full": {
    severity: "problem",
    summary: "The node's disk or write-ahead log is full, so the node stores no records.",
    remedy: FREE_SPACE,
    underWay: whileExpiring,
    observation: ({ directory, lacksSpace, cause }) =>
      `The ${lacksSpace ? "disk of" : "write-ahead log in"} ${directory} is full, so no records are stored. ${cause}`,
    advice: (reason) =>
      reason.lacksSpace
        ? [whileExpiring(reason) ?? FREE_SPACE]
        : ["Writes resume automatically when that error is resolved."],
    alerts: [...alerts, "ChronikLogFull"]
  },
  "disk-stalled": {
    severity: "problem",
    summary: "A write or fsync has taken longer than disk.stall.timeout.ms, so the node stores no records.",
    remedy: "Check the volume. Writes resume automatically when it responds.",
    observation: ({ directory, stallMs }) =>
      `A write or fsync in ${directory} has taken more than ${stallMs} ms (disk.stall.timeout.ms), so no records are stored.`,
    advice: ["Check the volume; writes resume automatically when it responds."],
    alerts
  },
  "out-of-descriptors": {
    severity: "problem",
    summary: "The node cannot open any more files, so it stores no records.",
    remedy: "Close client connections, or raise the limit of open files. Writes resume automatically.",
    observation: ({ cause }) => `No more files can be opened, so no records are stored. ${cause}`,
    advice: [
      "Close client connections, or raise the limit (ulimit -n, or fs.file-max for ENFILE); writes resume automatically."
    ],
    alerts: [...alerts, "ChronikLogFull"]
  },
  "replica-failed": {
    severity: "problem",
    summary: "One replica on the node is damaged, or has violated an invariant.",
    remedy:
      'If the partition has other replicas, keep their nodes running until this one is rebuilt. Otherwise, give up the unreadable records with "chronik-effect cluster reset-partition", or restore the damaged file while the node is stopped. After a restore, the next background scan clears the problem.',
    observation: (reason) =>
      reason.state === "rebuilding"
        ? `The replica failed and is being rebuilt from the leader. Its old files stay in ${reason.oldFiles} until the rebuild is complete.`
        : reason.cause,
    advice: ({ state }) => (state === "rebuilding" ? [] : [NEXT_STEPS[state]]),
    alerts: [...alerts, "ChronikPartitionsFailed"]
  },
  "directory-damaged": {
    severity: "problem",
    summary: "The data directory was corrupt at startup, and the node is being rebuilt from the other nodes.",
    remedy: "Keep the other nodes running until every replica is copied. Check the disk for hardware errors.",
    observation: ({ cause }) => cause,
    advice: ({ oldFiles }) => [
      `The node is being rebuilt from the other nodes. Its old files stay in ${oldFiles} until every replica is copied.`
    ],
    alerts
  },
  "records-conflict": {
    severity: "problem",
    summary:
      "Committed records on the node differed from the leader's log. The node saves them before it truncates them.",
    remedy:
      'Print the saved records with "chronik-effect cluster conflict FILE", and produce those that you need again. Then run "chronik-effect directory delete FILE --data-dir DIR --execute".',
    observation: conflictSentence,
    advice: ({ state }) => (state === "saved" ? [RECOVER_SAVED] : []),
    alerts
  },
  "no-controller": {
    severity: "problem",
    summary: "The node has had no contact with a controller for a session timeout, so it rejects writes.",
    remedy: "Start a majority of the voters, and check that they reach each other and that their disks accept writes.",
    observation: ({ state }) =>
      state === "cannot-follow"
        ? "This node cannot follow the controller until its disk accepts writes again, so it directs clients to other nodes."
        : "No controller has confirmed this node within broker.session.timeout.ms, so it rejects writes.",
    advice: ({ state }) => (state === "cannot-follow" ? [] : [FIND_VOTERS]),
    effectOf: ["no-quorum", "disk-full", "disk-stalled"],
    alerts
  },
  "controller-failed": {
    severity: "problem",
    summary: "The controller has met a bug, and elects no leaders until a retry succeeds.",
    remedy:
      "Keep all nodes running while the controller is retried. Report the error in the node's log. The problem clears once the controller has run for a while without failing.",
    observation: () => "The controller has failed because of a bug, and is being retried.",
    advice: [
      "Partitions keep their leaders, but a leader that stops may not be replaced, so keep all nodes running. Report the error in this node's log."
    ],
    alerts
  },
  "voters-changing": {
    severity: "warning",
    summary:
      "The controller is adding or replacing a voter of the metadata log, so the cluster may not tolerate a failure yet.",
    remedy: "Keep all nodes running until the new voters have caught up.",
    observation: () => "The voters of the metadata log are changing, so the cluster may not tolerate a failure yet.",
    advice: ["Wait until the new voters have caught up."],
    alerts
  }
}
