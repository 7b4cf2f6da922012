/** The reasons for the mistakes, warnings and unknowns of `apply`, and their sentences. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { topicConfigAdvice } from "@chronik-effect/core/config/TopicConfigAdvice.ts"
import {
  type Finding,
  findingOf,
  plainReason,
  type Reason,
  type Sentences,
  sentenceOf
} from "@chronik-effect/core/model/Reason.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import type { Section } from "./State.ts"

/** Why pruning leaves something that the file does not list. */
export type KeptReason = {
  readonly _tag: "internal-name" | "configs-unreadable" | "importing" | "dead-letter-topic" | "needed" | "write-fence"
}

export const KEPT: Sentences<KeptReason> = {
  "internal-name": () => "its name marks it as internal",
  "configs-unreadable": () => "its configs cannot be read",
  importing: () => "a mirror or a restore is writing it",
  "dead-letter-topic": () => "it is a dead-letter topic",
  needed: () => "this command or a broker may depend on it",
  "write-fence": () => "it may be the fence of a mirror"
}

/** `detail` is the message of the parser, the validator or the broker that has found the mistake, and `cause` is the client's reason. */
type Mistake =
  | { readonly _tag: "invalid-entry"; readonly detail: string }
  | { readonly _tag: "unknown-topic-config"; readonly config: string; readonly suggestion: string | undefined }
  | { readonly _tag: "invalid-config-value"; readonly config: string; readonly value: string; readonly detail: string }
  | { readonly _tag: "request-failed"; readonly cause: Reason; readonly detail: string }
  | { readonly _tag: "section-unreadable"; readonly section: Section; readonly cause: Reason; readonly detail: string }
  | { readonly _tag: "no-authorizer" | "cluster-alter-needed" }
  | { readonly _tag: "caller-loses-permission"; readonly user: string; readonly permission: LostPermission }

export type LostPermission = {
  readonly operation: string
  readonly resourceType: string
  readonly resourceName: string
}

type Conflict =
  | { readonly _tag: "topic-not-comparable"; readonly topic: string; readonly detail: string }
  | {
      readonly _tag: "fewer-partitions" | "internal-topic-partitions"
      readonly topic: string
      readonly partitions: number
    }
  | { readonly _tag: "replication-factor-differs"; readonly topic: string; readonly replicationFactor: number }
  | { readonly _tag: "topic-importing" | "internal-topic-missing"; readonly topic: string }
  | { readonly _tag: "user-without-password"; readonly user: string }

type Warning =
  | { readonly _tag: "uneven-replicas"; readonly topic: string }
  | { readonly _tag: "topic-kept"; readonly topic: string; readonly because: KeptReason }
  | { readonly _tag: "user-kept"; readonly user: string; readonly because: KeptReason }
  | { readonly _tag: "access-kept"; readonly principal: string; readonly because: KeptReason }
  | { readonly _tag: "denial-kept"; readonly topic: string; readonly because: KeptReason }
  | { readonly _tag: "super-users-hidden" }
  | { readonly _tag: "export-truncated"; readonly path: string; readonly missingLine: string }
  | { readonly _tag: "file-skipped" | "directory-empty"; readonly path: string }
  | { readonly _tag: "replicas-lowered"; readonly nodes: number }
  | { readonly _tag: "passwords-replaced"; readonly cluster: string; readonly users: ReadonlyArray<string> }
  | { readonly _tag: "changes-delete"; readonly cluster: string; readonly count: number }

/** `change` is the text of a step. */
type StartWarning =
  | { readonly _tag: "acls-skipped" }
  | { readonly _tag: "loss-skipped" | "mistake-skipped" | "password-skipped" | "drift-undone"; readonly change: string }

type Unknown =
  | { readonly _tag: "password-unavailable"; readonly user: string; readonly detail: string }
  | { readonly _tag: "passwords-not-compared"; readonly users: ReadonlyArray<string> }
  | { readonly _tag: "section-not-listed"; readonly section: Section; readonly cause: Reason; readonly detail: string }
  | { readonly _tag: "topics-hidden" }

export type ApplyReason = Mistake | Conflict | Warning | StartWarning | Unknown

const kept = (what: string, because: KeptReason): string =>
  `${what} is not in the file, but is kept, because ${sentenceOf(KEPT, because)}.`

const SENTENCES: Sentences<ApplyReason> = {
  "invalid-entry": ({ detail }) => detail,
  "unknown-topic-config": ({ config }) => `There is no topic config "${config}".${topicConfigAdvice(config)}`,
  "invalid-config-value": ({ config, value, detail }) =>
    `${detail}.${config.endsWith(".ms") && Number.isNaN(Number(value)) ? " The units are ms, s, m, h, d and w, as in 30d." : ""}`,
  "request-failed": ({ detail }) => detail,
  "section-unreadable": ({ section, detail }) => `The cluster's ${section} cannot be read. ${detail}`,
  "no-authorizer": () =>
    "The cluster has no authorizer, so it cannot enforce ACLs. Set authorizer.class.name, or remove them.",
  "cluster-alter-needed": () =>
    "Changing users and ACLs needs alter on the cluster. Run as a user with that permission.",
  "caller-loses-permission": ({ user, permission: { operation, resourceType, resourceName } }) =>
    `With these ACLs, your own user ${user} would lose ${operation} on ${resourceType} ${resourceName}. Allow it in the file, or run as a super user.`,
  "topic-not-comparable": ({ topic, detail }) => `Topic ${topic} cannot be compared. ${detail}.`,
  "fewer-partitions": ({ topic, partitions }) =>
    `Topic ${topic} has ${partitions} partitions, and partitions cannot be removed. Change the file.`,
  "internal-topic-partitions": ({ topic, partitions }) =>
    `Topic ${topic} is internal, and must keep its ${partitions} partitions. Change the file.`,
  "replication-factor-differs": ({ topic, replicationFactor }) =>
    `Topic ${topic} has a replication factor of ${replicationFactor}. Change the file, or run "chronik-effect cluster reassign" first.`,
  "topic-importing": ({ topic }) =>
    `Topic ${topic} differs from the file, but a mirror or a restore is writing it. Change it after that has finished.`,
  "internal-topic-missing": ({ topic }) =>
    `Topic ${topic} is internal, so only its owner creates it. Remove it from the file.`,
  "user-without-password": ({ user }) => `User ${user} does not exist. To create it, add passwordFile or passwordEnv.`,
  "uneven-replicas": ({ topic }) =>
    `The partitions of ${topic} have different numbers of replicas, which stay as they are. New partitions get the largest number. To even them out, run "${command("chronik-effect cluster reassign", topic, { "--replication-factor": "N" })}".`,
  "topic-kept": ({ topic, because }) => kept(`Topic ${topic}`, because),
  "user-kept": ({ user, because }) => kept(`User ${user}`, because),
  "access-kept": ({ principal, because }) => kept(`Some access of ${principal}`, because),
  "denial-kept": ({ topic, because }) =>
    `${kept(`The denial of all writes to ${topic}`, because)} "acl remove" deletes it.`,
  "super-users-hidden": () =>
    "The broker hides super.users, so pruning also deletes super users, and brokers may log in as one. To keep them, list them in the file.",
  "export-truncated": ({ path, missingLine }) =>
    `${path} starts as an export, but lacks the line "${missingLine}", so it may be truncated.`,
  "file-skipped": ({ path }) =>
    `${path} was not read, because it is hidden, or its name does not end in .yaml, .yml or .json.`,
  "directory-empty": ({ path }) => `The directory ${path} is empty, like a Git submodule that was not checked out.`,
  // The address lets a person notice that the file is meant for another cluster.
  "passwords-replaced": ({ cluster, users }) =>
    `On the cluster at ${cluster}, the passwords of these users will be replaced: ${users.join(", ")}.`,
  "changes-delete": ({ cluster, count }) =>
    `On the cluster at ${cluster}, ${plural(count, "change")} can delete records, access or settings.`,
  "replicas-lowered": ({ nodes }) =>
    `Replication factors and min.insync.replicas are lowered to ${nodes}, the number of nodes.`,
  "acls-skipped": () =>
    "The ACLs are skipped, because the test broker has no authorizer. To test them, set authorizer.class.name.",
  "loss-skipped": ({ change }) =>
    `This change is skipped, because it may delete records: ${change}. Confirm it with "chronik-effect apply".`,
  "mistake-skipped": ({ change }) =>
    `This change is skipped, because it looks like a mistake: ${change}. Confirm it with "chronik-effect apply".`,
  "password-skipped": ({ change }) =>
    `This change is skipped, because another password was set without a file: ${change}. Update the file's password, or confirm it with "chronik-effect apply".`,
  "drift-undone": ({ change }) =>
    `The cluster differs from the file, so this start will ${change}. If that undoes an intended change, update the file and make that change again.`,
  "password-unavailable": ({ user, detail }) =>
    `The password of user ${user} is unknown, and a real run needs it. ${detail}`,
  "passwords-not-compared": ({ users }) =>
    `Only a listener with both SCRAM mechanisms can compare passwords, so each run writes those of ${users.join(", ")}. That has no effect if a password is the same.`,
  "section-not-listed": ({ section, detail }) =>
    `It is unknown whether the cluster has ${section === "acls" ? "ACLs" : section} that the file does not list. ${detail}`,
  "topics-hidden": () =>
    "It is unknown whether the cluster has more topics than the file lists, because ACLs can hide topics from you."
}

/** A mistake or a warning about a line of the file. `SourceMap` numbers the lines. */
export interface Remark {
  readonly line: number
  readonly reason: Reason
  readonly message: string
}

export const remarkOf = (line: number, reason: ApplyReason): Remark => ({
  line,
  reason: plainReason(reason),
  message: sentenceOf(SENTENCES, reason)
})

export const invalidEntry = (line: number, detail: string): Remark => remarkOf(line, { _tag: "invalid-entry", detail })

export const rejectionRemark = (line: number, { reason, message }: ClientError): Remark =>
  remarkOf(line, { _tag: "request-failed", cause: reason, detail: message })

export const applyFinding = (level: Finding["level"], reason: ApplyReason): Finding =>
  findingOf(level, SENTENCES, reason)
