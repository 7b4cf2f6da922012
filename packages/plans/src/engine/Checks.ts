/** The observations that a plan can do without, and the unknown that it reports if one of them fails. It is pure. */

import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import { ClientError, lacksOf } from "@chronik-effect/client/connection/ClientError.ts"
import { type Finding, findingOf, type Reason, type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { lackText } from "@chronik-effect/core/security/Denial.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { listed } from "./Wording.ts"

type TopicCheck =
  | "topic"
  | "records"
  | "recent-writes"
  | "readers"
  | "topic-jobs"
  | "cleanup-policy"
  | "retention"
  | "held-records"
  | "topic-defaults"
  | "topic-subjects"

type ClusterCheck =
  | "broker-defaults"
  | "inheriting-topics"
  | "size-limits"
  | "deleted-records"
  | "groups"
  | "all-replicas"
  | "all-offsets"
  | "dead-jobs"
  | "hanging-transaction"
  | "transaction-topics"
  | "acls"
  | "authorizer"
  | "users"
  | "other-logins"
  | "quotas"
  | "nodes"
  | "node-replicas"
  | "replicas"
  | "upgrade"
  | "data-format"
  | "features"
  | "archive"
  | "acceptance"

/** Gives each tag a member of its own, so that a sentence gets the fields of its tag. */
type Each<Tag extends string, Fields = unknown> = Tag extends string ? { readonly _tag: Tag } & Fields : never

export type Check =
  | Each<ClusterCheck>
  | Each<TopicCheck, { readonly topic: string }>
  | Each<"group" | "offsets" | "other-offsets" | "lag" | "group-jobs", { readonly group: string }>
  | Each<"schema-versions" | "schema", { readonly subject: string }>
  | { readonly _tag: "compatibility"; readonly subject: string | null }
  | { readonly _tag: "configs"; readonly kind: string; readonly name: string }
  | { readonly _tag: "topic-configs"; readonly topics: ReadonlyArray<string> }

export const resourceLabel = ({ kind, name }: { readonly kind: string; readonly name: string }): string =>
  kind === "broker" && name === "" ? "all brokers" : `${kind} ${name}`

export const levelLabel = (subject: string | null): string =>
  subject === null ? "default compatibility level" : `compatibility level of ${subject}`

/** Each text follows "Could not check". */
const SUBJECTS: Sentences<Check> = {
  topic: ({ topic }) => `topic ${topic}`,
  records: ({ topic }) => `the records of ${topic}`,
  "recent-writes": ({ topic }) => `the recent writes to ${topic}`,
  readers: ({ topic }) => `all groups that may read ${topic}`,
  "topic-jobs": ({ topic }) => `the jobs that wait for ${topic}`,
  "cleanup-policy": ({ topic }) => `the cleanup.policy of ${topic}`,
  retention: ({ topic }) => `whether the records are older than the retention of ${topic}`,
  "held-records": ({ topic }) => `whether expired records of ${topic} stay only for this group`,
  "topic-defaults": ({ topic }) => `the defaults that apply to topic ${topic}`,
  "topic-subjects": ({ topic }) => `whether the records of ${topic} need a schema`,
  configs: (resource) => `the configs of ${resourceLabel(resource)}`,
  "topic-configs": ({ topics }) => `the configs of ${listed(topics)}`,
  "broker-defaults": () => "the broker's defaults",
  "inheriting-topics": () => "the topics that inherit the change",
  "size-limits": () => "the size limits",
  "deleted-records": () => "how many records will be deleted",
  group: ({ group }) => `group ${group}`,
  offsets: ({ group }) => `the offsets of group ${group}`,
  "other-offsets": ({ group }) => `whether group ${group} has offsets in other topics`,
  "all-replicas": () => "the replicas of all topics",
  lag: ({ group }) => `the lag of group ${group}`,
  "group-jobs": () => "for waiting jobs",
  groups: () => "the groups",
  "all-offsets": () => "the offsets of all groups",
  "dead-jobs": () => "the number of dead jobs",
  "hanging-transaction": () => "whether the transaction is hanging",
  "transaction-topics": () => "whether the transaction has records in other topics",
  acls: () => "the present ACLs",
  authorizer: () => "the authorizer's configs",
  users: () => "the present users",
  "other-logins": () => "for other ways to log in",
  quotas: () => "the present quotas",
  nodes: () => "the nodes",
  "node-replicas": () => "the node's replicas",
  replicas: () => "the present replicas",
  upgrade: () => "whether an upgrade is in progress",
  "data-format": () => "the upgrade",
  archive: () => "whether the archive has the newest records",
  acceptance: () => "whether the broker will accept the change",
  features: () => "the feature flags",
  "schema-versions": ({ subject }) => `the versions of ${subject}`,
  schema: ({ subject }) => `the schema of ${subject}`,
  compatibility: ({ subject }) => `the ${levelLabel(subject)}`
}

/** The error of an observation. */
export interface Failure {
  readonly message: string
  readonly reason?: Reason | undefined
}

type CheckFailed = { readonly _tag: "check-failed"; readonly check: Check; readonly error: Failure }

const SENTENCES: Sentences<CheckFailed | { readonly _tag: "deletion-unchecked" }> = {
  "deletion-unchecked": () => "This change cannot be undone, and the cluster did not answer all its checks. Try again.",
  "check-failed": ({ check, error }) => `Could not check ${sentenceOf(SUBJECTS, check)}. ${endSentence(error.message)}`
}

/** A finding advises no grant: a change does not need the permissions of its checks, and its own error has all that it lacks. */
export function withoutGrant(failure: Failure): string {
  if (!(failure instanceof ClientError) || failure.statement === undefined) return failure.message
  const { statement, reason } = failure
  return `${statement} ${lackText(reason._tag === "broker-error" ? reason.principal : undefined, lacksOf(failure))}`
}

/**
 * Whether the cluster has failed a check that may have found a mistake. A missing permission or API is no such failure,
 * because it would stop every change of that user. The broker's acceptance is checked by the change itself.
 */
export const isOutage = (check: Check, failure: Failure): boolean =>
  check._tag !== "acceptance" &&
  failure instanceof ClientError &&
  failure.kind !== "unsupported" &&
  !isForbidden(failure)

export const deletionUnchecked = (): Finding => findingOf("warning", SENTENCES, { _tag: "deletion-unchecked" })

export const unchecked = (check: Check, failure: Failure): Finding =>
  findingOf("unknown", SENTENCES, {
    _tag: "check-failed",
    check,
    error: { message: withoutGrant(failure), reason: failure.reason }
  })
