/** The problems and unknowns of a mirror. `--json` prints these reasons, so their tags and fields are public. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { ClientReason } from "@chronik-effect/client/connection/ClientReason.ts"
import { sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { flagText, nameOr } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import type { ReasonsOf } from "../../errors/Findings.ts"
import { closingAdvice } from "../../errors/TransferFailure.ts"
import { type ImportReason, importText } from "../../schemas/ImportReason.ts"
import type { Side } from "./Sides.ts"

type Names = { names: ReadonlyArray<string> }
type Topic = { topic: string }
type Partition = Topic & { partition: number }
type Settings = { kind: "ACLs" | "quotas" }
/** `detail` is the message of the error, and `cause` its reason. */
type Failure = { cause: ClientReason; cluster?: string | undefined; detail: string }

const NAMED_MAX = 20
const TOPICS_NAMED_MAX = 10
const MEMBERS_NAMED_MAX = 5

export const LOCKED_OUT =
  "With allow.everyone.if.no.acl.found=true, a topic's first ACL ends all other access to it. If you have denied writes, undo that with " +
  '"acl remove --deny", and use the commands that "mirror --dry-run" then prints.'
const ALLOW_QUEUE = "Allow the source's user read and describe-configs on them, or leave them out with --skip-topic."
const DELETE_COPY = "Delete the target's topic if you do not need its records."
const TRUNCATED = "The source was truncated or replaced, for example by an unclean leader election"
const PAUSING = "It is unknown whether the producers of these topics have stopped, or are only pausing"

/** Returns the sentence about a list of names. */
export const listing =
  (what: string, advice = "") =>
  ({ names }: Names): string => {
    const rest = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : ""
    return `${what}: ${names.toSorted().slice(0, NAMED_MAX).join(", ")}${rest}. ${advice}`.trim()
  }

export const aboutTopics = (topics: ReadonlyArray<string>, note: string): string => {
  const more = topics.length > TOPICS_NAMED_MAX ? ` and ${topics.length - TOPICS_NAMED_MAX} more` : ""
  return `${topics.length === 1 ? "Topic" : "Topics"} ${topics.slice(0, TOPICS_NAMED_MAX).join(", ")}${more}: ${note}`
}

const memberList = (members: ReadonlyArray<string>): string =>
  members.slice(0, MEMBERS_NAMED_MAX).join(", ") +
  (members.length > MEMBERS_NAMED_MAX ? `, and ${members.length - MEMBERS_NAMED_MAX} more` : "")

const notMirrored = ({ topic }: Topic, why: string): string =>
  `Topic ${topic} cannot be mirrored. ${why} To leave it out, pass ${flagText({ "--skip-topic": topic })}.`

const stopped = ({ topic, partition }: Partition, why: string): string =>
  `Partition ${topic}-${partition} ${why}. It is no longer mirrored. Save what you need of the copy, and delete topic ` +
  `${topic} in the target. The mirror then copies it again.`

/** The flag reads `*` as a wildcard, which would leave out other groups too. */
const skipGroupFlag = (group: string): string =>
  flagText({ "--skip-group": group.includes("*") ? "PATTERN" : nameOr(group, "GROUP") })

const notCopied = (group: string, why: string): string =>
  `The offsets of group ${group} cannot be copied. ${endSentence(why)} Correct that, or leave the group out with ${skipGroupFlag(group)}.`

const grant = ({ kind }: Settings): string =>
  `Allow ${kind === "ACLs" ? "describe" : "describe-configs"} on that cluster, or pass ${flagText({ "--skip": kind.toLowerCase() })}.`

const byHand = ({ kind }: Settings): string =>
  `If it has any, set them in the target with "${kind === "ACLs" ? "acl add" : "quota set"}". Then pass ${flagText({ "--skip": kind.toLowerCase() })}.`

const SENTENCES = {
  "mirror-request-failed": ({ detail }: Failure) => detail,
  "broker-silent": ({ node, detail }: Failure & { node: number }) =>
    `${endSentence(detail)} The partitions and groups of the source's broker ${node} wait for it, while the ` +
    "others follow. Restore the connection, or stop that broker so that its replicas take over. If it is only slow, raise --timeout.",
  "target-too-small": ({ neededBytes, freeBytes }: { neededBytes: number; freeBytes: number }) =>
    `The copies need ${sizeText(neededBytes)}, but the target's disks have ${sizeText(freeBytes)} free. Add space, or leave out topics with --skip-topic.`,
  "permissions-missing": (reason: { side: Side; topics: ReadonlyArray<string>; operations: ReadonlyArray<string> }) =>
    aboutTopics(reason.topics, `The ${reason.side}'s user needs ${reason.operations.join(", ")}.`),
  "topic-change-rejected": ({ detail }: Topic & Failure) => detail,
  "source-topic-deleted": (reason: Topic) => notMirrored(reason, `The source has deleted it. ${DELETE_COPY}`),
  "source-topic-recreated": (reason: Topic) =>
    notMirrored(reason, `The source has deleted it and created it again. ${DELETE_COPY}`),
  "copy-has-more-partitions": (reason: Topic & { sourcePartitions: number; targetPartitions: number }) =>
    notMirrored(
      reason,
      `It has ${reason.targetPartitions} partitions in the target, but ${reason.sourcePartitions} in the source. ${DELETE_COPY}`
    ),
  "topic-hidden": (reason: Topic) => notMirrored(reason, `The source's user needs Describe on it. ${LOCKED_OUT}`),
  "topic-metadata-failed": (reason: Topic & Failure) => notMirrored(reason, `${reason.detail}.`),
  "topic-configs-unreadable": ({ topic, side, detail }: Topic & { side: Side; detail: string }) =>
    notMirrored(
      { topic },
      `Its configs in the ${side} cannot be read (${detail}). The ${side}'s user needs DescribeConfigs on it.${side === "source" ? ` ${LOCKED_OUT}` : ""}`
    ),
  "topic-configs-unsupported": (reason: Topic & { detail: string }) => notMirrored(reason, reason.detail),
  "target-topic-used": (reason: Topic) =>
    notMirrored(
      reason,
      "The target has a topic of this name that has held records. If it was cut over, or --from and -b are swapped, keep it. Otherwise, delete it there if you do not need it."
    ),
  "target-topic-unread": (reason: Topic & Failure) =>
    notMirrored(reason, `The target has a topic of this name that may have records (${reason.detail}).`),
  "target-topic-importing": (reason: Topic & { importSource: string; isMirrored: boolean }) =>
    notMirrored(
      reason,
      `In the target, it is ${reason.isMirrored ? "a copy from another cluster" : "being restored"} (${reason.importSource}). Delete it there if you do not need it.`
    ),
  "source-topic-importing": (reason: Topic) =>
    notMirrored(
      reason,
      "In the source, it is itself being restored or mirrored. Finish that first, unless --from and -b are swapped."
    ),
  "copy-trimmed": (reason: Partition & { sourceStart: number; targetStart: number }) =>
    stopped(
      reason,
      `starts at offset ${reason.sourceStart} in the source, but a client has deleted its copy's records below ${reason.targetStart}`
    ),
  "source-truncated": (reason: Partition & { sourceEnd: number; targetEnd: number }) =>
    stopped(
      reason,
      `ends at offset ${reason.sourceEnd} in the source, but its copy at ${reason.targetEnd}. ${TRUNCATED}`
    ),
  "copy-differs": (reason: Partition & { offset: number }) =>
    stopped(reason, `differs from its copy at offset ${reason.offset}. ${TRUNCATED}`),
  "records-withheld": (reason: Partition & { from: number; end: number }) =>
    stopped(
      reason,
      `has records among the offsets ${reason.from} to ${reason.end - 1}, which the source withheld from the copy`
    ),
  "record-unmatched": (reason: Partition & { offset: number }) =>
    stopped(
      reason,
      `has the record at offset ${reason.offset} on only one side. The source was truncated, or it removed a ` +
        "tombstone before that was copied (delete.retention.ms)"
    ),
  "gap-assumed": ({ topic, partition, from, end }: Partition & { from: number; end: number }) =>
    `The source returned no records for the offsets ${from} to ${end - 1} of the compacted partition ${topic}-${partition}, so the ` +
    "copy has a gap there. It is unknown whether compaction has removed them. Keep the source's topic until a " +
    "consumer confirms that.",
  "jump-assumed": ({ topic, partition, from }: Partition & { from: number; end: number }) =>
    `The source has deleted ${topic}-${partition} beyond the end of its copy. It has no topic ids, so it is unknown whether the ` +
    `topic was created again. The copy keeps all its records until you delete those below offset ${from} in the ` +
    "target, with the admin call deleteRecords or kafka-delete-records.sh.",
  "group-offsets-rejected": ({ group, detail }: { group: string; detail: string }) => notCopied(group, detail),
  "group-offsets-contested": ({ group }: { group: string }) => notCopied(group, "A client keeps changing them here"),
  "group-stranded": ({ group, offsets }: { group: string; offsets: ReadonlyArray<Partition & { offset: number }> }) => {
    const places = offsets.map(({ topic, partition, offset }) => `${topic}-${partition} to ${offset}`).join(", ")
    return notCopied(group, `Their topics are already cut over, so "group reset" must set ${places} in the target`)
  },
  "group-configs-rejected": ({ detail, isInvalid }: Failure & { group: string; isInvalid: boolean }) =>
    `Group configs cannot be copied. ${detail}${isInvalid ? ' Set another value here with "config alter group".' : ""}`,
  "source-settings-unreadable": (reason: Settings & { error: string; isOffered: boolean }) =>
    `The source's ${reason.kind} cannot be read (${reason.error}), so they are not copied. ${(reason.isOffered ? grant : byHand)(reason)}`,
  "target-settings-unreadable": (reason: Settings & Failure) =>
    `The target's ${reason.kind} cannot be read. ${grant(reason)} ${reason.detail}`,
  "mirror-locked-out": (reason: Names & { user: string }) =>
    listing(
      `The source's ACLs would take these permissions from the mirror's User:${reason.user}`,
      "Add the user to the target's super.users, or pass --skip acls."
    )(reason),
  "topics-exposed": (reason: Names & { hasAuthorizer: boolean }) =>
    listing(
      "The source may protect these topics, but the target would let every client read them",
      `${closingAdvice(reason.hasAuthorizer)} To copy them without protection, pass --skip acls.`
    )(reason),
  "registry-overlooked": () =>
    "Both clusters have a schema registry, so the target's would give the ids in the copied records to other schemas. " +
    "Pass --from-schema-registry URL, or --skip schemas.",
  "schemas-not-copied": ({ cause }: { cause: ImportReason }) =>
    `Cannot copy the schemas. ${importText(cause)} Resolve this, or pass --skip schemas.`,
  "more-schema-problems": ({ count }: { count: number }) =>
    `The schemas have ${plural(count, "more problem")}. "mirror --dry-run --json" lists all.`,
  "cutover-pending": ({ topic }: Topic) =>
    `Topic ${topic} waits for a cutover. If none is running, run "mirror cutover" again.`,
  "producers-may-pause": listing(PAUSING, "Make sure that they have stopped."),
  "super-users-may-pause": listing(
    PAUSING,
    "The fence does not apply to super users, so make sure that those have stopped."
  ),
  "late-writes-unknown": listing(
    "A leader does not respond, so it is unknown whether these topics got records after their cutover"
  ),
  /** The mirror's state keeps only the sentences of an earlier cutover's unknowns. */
  "earlier-unknown": ({ detail }: { detail: string }) => detail,
  "topic-metadata-disputed": ({ topic }: Topic) =>
    `Topic ${topic} cannot be mirrored until the source's brokers agree on its metadata.`,
  "topic-change-pending": ({ topic }: Topic) => `The target has not yet applied the changes to topic ${topic}.`,
  "no-topic-ids": () =>
    "The source has no topic ids, so it is unknown whether a topic was deleted and created again, unless its records " +
    "contradict the copy. Do not recreate a topic during the move.",
  "retention-unknown": listing(
    "The retention of these topics is unknown, because the source does not report all their configs",
    `Their records do not expire in the target unless you set cleanup.policy and retention.ms there, with "topic alter".`
  ),
  "queue-topic-shared": ({ topic, owners }: Topic & { owners: ReadonlyArray<string> }) =>
    `The job topics ${owners.join(", ")} share topic ${topic}, which only one cluster can write. Cut them over ` +
    `together. To split them anyway, name ${topic} with --topic or --skip-topic.`,
  "dead-letter-topic-unknown": listing(
    "It is unknown whether dead letters stay behind, because the configs of these share groups name no topic for them",
    'If their workers name one in the deadLetter option, select it for both "mirror" and "mirror cutover".'
  ),
  "queue-topics-left": listing("These topics of the job queue stay behind, and may hold jobs of the selected topics"),
  "queue-topics-early": listing(
    "These topics of the job queue may get more jobs in the source, where their job topics stay"
  ),
  "queue-groups-skipped": listing("Delayed jobs and retries may run again, because --skip-group omits these groups"),
  "queue-topics-hidden": listing("These topics hold waiting jobs, but the source hides them", ALLOW_QUEUE),
  "queue-topics-denied": listing(
    "It is unknown whether the job queue has these topics, because the source denies them",
    ALLOW_QUEUE
  ),
  "late-writes": ({ topic, ranges }: { topic: string; ranges: ReadonlyArray<{ partition: number; offset: number }> }) =>
    `A producer wrote to topic ${topic} in the source after its cutover. Move that producer, and produce these ` +
    `records again, because they are not copied: ${ranges.map(({ partition, offset }) => `partition ${partition} from offset ${offset}`).join(", ")}.`,
  "coordinators-unchecked": () =>
    "If a group coordinator of the source is down, its groups are left out. To detect that, allow the source's user " +
    "Describe on the topic __consumer_offsets.",
  "source-may-hide-topics": () =>
    "ACLs can hide topics from the source's user, and such topics are not copied. Allow that user Describe on the " +
    "cluster and on all topics, or name each topic with --topic.",
  "source-may-hide-subjects": () =>
    "ACLs can hide subjects of the source's built-in registry from the source's user, and such subjects are not copied.",
  "groups-hidden": () =>
    "The source lists only the groups that its user may describe. Any others are neither copied nor checked. To list " +
    "them all, allow that user Describe on the cluster. If the source omits stopped groups, name them with --group.",
  "groups-maybe-hidden": () =>
    "It is unknown whether the source lists all its groups, because it does not report its user's permissions. Check " +
    "that this user has Describe on the cluster, or name each group with --group.",
  "source-lists-no-groups": () =>
    "The source does not list its groups, so they are unknown. Name each group that must move with --group.",
  "groups-not-described": () =>
    "The source does not describe its groups, so their members are unknown. Check that all consumers have stopped before the cutover.",
  "pending-offsets-unknown": () =>
    "Group offsets in open transactions are unknown, because Kafka reports them only from 2.5 on. Shut down transactional " +
    "applications gracefully before the cutover.",
  "group-members-unknown": ({ group }: { group: string }) =>
    `It is unknown whether group ${group} still has members, because the source does not describe it.`,
  "group-offset-pending": ({ group, topic, partition }: Partition & { group: string }) =>
    `Group ${group} has an offset of ${topic}-${partition} in an open transaction on the source. Stop the ` +
    "application, and wait until the transaction ends or times out.",
  "group-consuming": ({
    group,
    topic,
    members,
    mayLinger
  }: {
    group: string
    topic: string | undefined
    members: ReadonlyArray<string>
    mayLinger: boolean
  }) =>
    `Group ${group} still consumes ${topic === undefined ? "unknown topics" : `topic ${topic}`} on the source` +
    `${members.length > 0 ? ` (${memberList(members)})` : ""}. Stop its consumers. Static members and Kafka Streams ` +
    "instances stay in the group until their session times out." +
    (mayLinger ? " Once they have shut down, --remove-stopped-members shortens that wait." : ""),
  "group-ahead": ({ group, topic, hasOnlyCopies }: Topic & { group: string; hasOnlyCopies: boolean }) =>
    `Group ${group} has been used here, and is ahead of the source in topic ${topic}. If its consumers have moved, ` +
    `keep the offsets here with ${skipGroupFlag(group)}. After a trial run, take the source's: ` +
    (hasOnlyCopies
      ? "delete the group here."
      : "delete only that topic's offsets here, with kafka-consumer-groups.sh --delete-offsets."),
  "named-group-without-offsets": ({ group }: { group: string }) =>
    `Group ${group} has no offsets of a mirrored topic in the source, and --group takes an exact name. ` +
    `If it is misspelled, pass ${flagText({ "--skip-group": group })}, and --group with the right name.`,
  "removed-members-unknown": listing(
    "It is unknown whether the removed members of these groups have stopped, or are too busy to join again",
    "Make sure that they have stopped."
  ),
  "acl-users-unknown": listing(
    "It is unknown which users these ACLs apply to, so the target may allow what the source denies",
    'Run "acl add --deny" for each of those users.'
  ),
  "acls-not-narrowed": listing(
    "The source has removed these ACLs, but the target has no room to replace them with one for each moved topic or group",
    'Run "acl add" in the target for what the moved clients need, and then "acl remove" for these ACLs.'
  ),
  "acls-kept": listing(
    "The source has removed these ACLs, but the target keeps them for the clients that have moved",
    'Whether those clients need them is unknown. To remove one, run "acl remove".'
  ),
  "authorizer-unreadable": ({ detail }: { detail: string }) =>
    `Copying ACLs needs describe-configs on the target cluster. ${detail}`,
  "change-rejected": ({ detail }: { detail: string }) =>
    `The target rejects a change. Correct the cause, or use --skip. ${detail}`,
  "only-target-has-authorizer": () =>
    `Only the target has an authorizer. Give the clients permissions with "acl add", and pass --skip acls.`,
  "end-offsets-unconfirmed": listing(
    "It is unknown whether these partitions have more records than their leaders report",
    "Repeat the cutover in a minute, which reports any such records."
  ),
  "topic-written": ({ topic }: Topic) => `Topic ${topic} still gets records in the source. Stop its producers.`,
  "source-transaction-open": ({ topic, partition, offset }: Partition & { offset: number }) =>
    `Partition ${topic}-${partition} has an open transaction in the source, at offset ${offset}, or is being ` +
    "written. Stop its producer. The transaction of a killed producer ends after its transaction.timeout.ms.",
  "source-records-deleted": ({ topic, partition }: Partition) =>
    `The source deleted records of ${topic}-${partition} during the cutover. Run it again.`,
  "group-offsets-changed": ({ group }: { group: string }) =>
    `The offsets of group ${group} changed on the source during the cutover. Stop its consumers.`,
  "topic-released": ({ topic }: Topic) => `Another cutover has released topic ${topic}. Run one at a time.`,
  "topic-changed": ({ topic }: Topic) => `Topic ${topic} was created or enlarged during the cutover. Run it again.`,
  "nothing-mirrored": () => "None of the selected topics is mirrored."
}

export type MirrorReason = ReasonsOf<typeof SENTENCES>

export const mirrorText = (reason: MirrorReason): string => sentenceOf<MirrorReason>(SENTENCES, reason)

type Listing = {
  [R in MirrorReason as R["_tag"]]: { _tag: R["_tag"]; names: Array<string> } extends R
    ? "names" extends keyof R
      ? R["_tag"]
      : never
    : never
}

/** Returns one reason about all `names`, or none if there are none. */
export const named = (_tag: Listing[keyof Listing], names: ReadonlyArray<string>): ReadonlyArray<MirrorReason> =>
  names.length === 0 ? [] : [{ _tag, names: names.toSorted() }]

export const failureOf = ({ reason, cluster, message }: ClientError): Failure => ({
  cause: reason,
  cluster,
  detail: message
})

export const keyOfReason = (reason: MirrorReason): string => JSON.stringify(reason)

export const distinct = (reasons: ReadonlyArray<MirrorReason>): ReadonlyArray<MirrorReason> => [
  ...new Map(reasons.map((one) => [keyOfReason(one), one])).values()
]
