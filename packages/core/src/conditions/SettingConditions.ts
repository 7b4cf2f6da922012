/** The lasting conditions of a node's settings and capacity, and of its own checks. */

import { PLAINTEXT_ADVICE, PLAINTEXT_WARNING } from "../config/PeerTls.ts"
import { SHORT_SESSION_ADVICE, shortSessionWarning } from "../config/SessionTimeout.ts"
import type { Reason } from "../model/Reason.ts"
import { command } from "../text/Command.ts"
import { plural } from "../text/Plural.ts"
import { endSentence } from "../text/Sentence.ts"
import { type Expiring, whileExpiring } from "./Expiring.ts"
import type { Rows } from "./Row.ts"

export type DiskSpace = {
  readonly node: number
  readonly freeBytes: number
  readonly totalBytes: number
  /** Absent if the check does not know the data directory. */
  readonly directory?: string
}

export type SettingReason =
  | ({ readonly _tag: "low-disk-space" } & DiskSpace & Expiring)
  | {
      readonly _tag: "limit-nearly-full"
      readonly limit: string
      readonly used: number
      readonly max: number
      /** How to make room, according to the limit's owner. */
      readonly advice: string
    }
  | { readonly _tag: "conditions-incomplete"; readonly cause: string }
  | { readonly _tag: "acls-not-enforced"; readonly acls: number }
  | { readonly _tag: "plaintext-peers" }
  | { readonly _tag: "only-own-peer" }
  | { readonly _tag: "short-session"; readonly timeoutMs: number; readonly heartbeatMs: number }
  | { readonly _tag: "reassignment-throttle"; readonly config: string; readonly bytesPerSecond: number }

/** Returns whether the reason says that this limit rejects clients now. */
export const isFullLimit = (reason: Reason, limit: string): boolean =>
  reason._tag === "limit-nearly-full" && reason.limit === limit && Number(reason.used) >= Number(reason.max)

const FREE_SHARE_MIN = 0.1
const MAKE_SPACE = "Lower retention.ms of large topics, or add disk space."

export const isLow = ({ freeBytes, totalBytes }: DiskSpace): boolean => freeBytes < totalBytes * FREE_SHARE_MIN

const gibibytes = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB`

export const freeSpaceSentence = ({ node, freeBytes, totalBytes, directory }: DiskSpace): string =>
  `${gibibytes(freeBytes)} of ${gibibytes(totalBytes)} are free${directory === undefined ? "" : ` for ${directory}`} on node ${node}.`

export const SETTING_CONDITIONS: Rows<SettingReason> = {
  "low-disk-space": {
    severity: "warning",
    summary: `Less than ${100 * FREE_SHARE_MIN}% of a node's disk is free. A node with a full disk rejects writes.`,
    remedy: MAKE_SPACE,
    underWay: whileExpiring,
    observation: freeSpaceSentence,
    advice: (space) => ["A broker with a full disk rejects writes.", whileExpiring(space) ?? MAKE_SPACE],
    effectOf: ["disk-full"],
    alerts: ["ChronikDiskSoonFull", "ChronikDiskLow"]
  },
  "limit-nearly-full": {
    severity: "warning",
    summary:
      "A limit that fills up over time, such as the number of groups or ACLs, is nearly full. A full limit rejects clients.",
    remedy:
      "Delete what is unused, or let it expire sooner. The message names the limit, and says how to make room in it.",
    observation: ({ limit, used, max }) =>
      `The limit "${limit}" is ${Math.floor((100 * used) / max)}% full (${used} of ${max}).`,
    advice: ({ advice }) => ["At 100%, the node rejects requests that need more.", advice],
    alerts: ["ChronikLimitNear"]
  },
  "conditions-incomplete": {
    severity: "unknown",
    summary: "One of the node's checks for conditions has failed, so the list of its conditions may be incomplete.",
    remedy: "If the message names a file, check that the node can read it. Otherwise, report the message as a bug.",
    observation: ({ cause }) => `A check for conditions has failed, so some may be missing. ${endSentence(cause)}`
  },
  "acls-not-enforced": {
    severity: "warning",
    summary: "The cluster has ACLs, but the node has no authorizer, so its clients may do everything.",
    remedy:
      "Restart the node with authorizer.class.name=standard, and list the administrators in super.users. If you do not need the ACLs, delete them after that restart, and remove the authorizer.",
    observation: ({ acls }) =>
      `The cluster has ${plural(acls, "ACL")}, but this node has no authorizer, so its clients may do everything.`,
    advice: ["Restart it with authorizer.class.name=standard, and list the administrators in super.users."]
  },
  "plaintext-peers": {
    severity: "warning",
    summary: "The peer port still accepts connections without TLS, which is meant only for the change to TLS.",
    remedy: PLAINTEXT_ADVICE,
    observation: () => PLAINTEXT_WARNING,
    advice: [PLAINTEXT_ADVICE]
  },
  "only-own-peer": {
    severity: "warning",
    summary:
      "The --peer flags of a node in a cluster name no other node, so a start with an empty disk could create a second cluster.",
    remedy: "Add the other nodes to --peer and restart the node.",
    observation: () => "--peer names no other node, so a start with an empty disk could create a second cluster.",
    advice: ["Add the other nodes to --peer before the next start."]
  },
  "short-session": {
    severity: "warning",
    summary: "One late heartbeat can end the node's session, so a healthy node may reject writes.",
    remedy: "Restart the node with a broker.session.timeout.ms of at least twice its broker.heartbeat.interval.ms.",
    observation: ({ timeoutMs, heartbeatMs }) => shortSessionWarning(timeoutMs, heartbeatMs),
    advice: [SHORT_SESSION_ADVICE]
  },
  "reassignment-throttle": {
    severity: "warning",
    summary: "A replication throttle is set. It also slows down the rebuild of a failed replica.",
    remedy:
      'When the reassignment has ended, remove the throttle with "chronik-effect config alter broker --unset leader.replication.throttled.rate", and likewise for follower.replication.throttled.rate.',
    observation: ({ config, bytesPerSecond }) =>
      `${config} limits reassignments and rebuilds to ${bytesPerSecond} bytes per second.`,
    advice: ({ config }) => [
      `To remove the limit, run "${command("config alter broker", { "--unset": config })}", with the node's ID after "broker" if it was set for one node.`
    ],
    isPartOfOperation: true
  }
}
