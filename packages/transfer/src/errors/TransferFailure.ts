/** Why a backup, a restore or a cutover fails. `--json` prints these reasons, so their tags and fields are public. */

import { grantText } from "@chronik-effect/core/security/Denial.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { linesOf, problemLines, type ReasonsOf, type TransferFinding } from "./Findings.ts"

type Topic = { topic: string }
type Group = { group: string }
type Location = { location: string }
type Path = { path: string }
/** `detail` is text for people. */
type Detail = { detail: string }
type Findings = { findings: ReadonlyArray<TransferFinding> }

/** `operations` has the names that `acl add` takes. */
export type Lack = { resourceType: "topic" | "group"; resource: string; operations: ReadonlyArray<string> }

const needsText = ({ resourceType, resource, operations }: Lack): string =>
  `This user needs ${operations.join(", ")} on ${resourceType} ${resource}`

const grantOf = ({ operations, ...resource }: Lack): string =>
  grantText(
    undefined,
    operations.map((operation) => ({ ...resource, operation }))
  )

const newPlace = ({ isBucket }: { isBucket: boolean }): string => `Choose a new ${isBucket ? "prefix" : "directory"}.`

const skipText = ({ topic }: Topic): string => `To leave the topic out, pass ${flagText({ "--skip-topic": topic })}.`

export const recreatedText = ({ topic, earlierTime }: Topic & { earlierTime: string }): string =>
  `Topic ${topic} was deleted and created again. For the topic that was deleted, use ${flagText({ "--at": earlierTime })}.`

/** Says how to protect topics in a cluster that would open them to every client. */
export const closingAdvice = (hasAuthorizer: boolean): string =>
  hasAuthorizer
    ? 'It has allow.everyone.if.no.acl.found=true, so first give each of them an ACL with "acl add".'
    : "It has no authorizer, so start its nodes with authorizer.class.name=standard and super.users."

const FILES = {
  "file-failed": ({ detail }: Path & Detail) => detail,
  "store-failed": ({ detail }: Location & Detail) => detail,
  "backup-missing": ({ location, manifest }: Location & { manifest: string }) =>
    `${location} contains no backup: it has no ${manifest}. It is not an archive either. Check the location.`,
  "backup-incomplete": ({ location }: Location) =>
    `The backup in ${location} is incomplete. Run the same backup command again to finish it.`,
  "backup-damaged": ({ path, detail }: Path & Detail) =>
    `The backup is damaged: ${path} ${detail}. Use another copy of the backup.`,
  "backup-changed": ({ path }: Path) => `${path} has changed since it was verified.`,
  "backup-too-new": ({ path, format, formatMax }: Path & { format: number; formatMax: number }) =>
    `${path} has format ${format}, and this version reads format ${formatMax}. Upgrade chronik-effect.`,
  "backup-lacks-topics": ({ location, topics }: Location & { topics: ReadonlyArray<string> }) =>
    `The backup in ${location} has no topic ${topics.join(" or ")}.`
}

const BACKUP = {
  "backup-locked": ({ location }: Location) =>
    `Another process is writing to ${location}. Wait for it, or choose another directory.`,
  "backup-overwritten": ({ location }: Location) =>
    `Another process has written to ${location} meanwhile. Choose a new prefix.`,
  "backup-exists": (reason: Location & { isBucket: boolean; startedAt: string }) =>
    `${reason.location} already holds a complete backup from ${reason.startedAt}. ${newPlace(reason)}`,
  "location-not-empty": (reason: Location & { isBucket: boolean }) =>
    `${reason.location} is not empty and contains no backup. ${newPlace(reason)}`,
  "backup-not-resumable": ({ location, detail }: Location & Detail) =>
    `Cannot resume the backup in ${location}: ${detail}. Start a new backup in another directory.`,
  "backup-part-damaged": ({ path }: Path) =>
    `An object in ${path} is damaged. Delete all objects there, so that they are copied again.`,
  "restore-unfinished": (reason: Topic) =>
    `Topic ${reason.topic} cannot be backed up, because its restore is unfinished. Finish it, or delete the topic. ${skipText(reason)}`,
  "topic-mirrored": ({ topic }: Topic) =>
    `Topic ${topic} is mirrored, so it may lack records of its source. Run "mirror cutover" first, or back up the source.`,
  "transaction-open": (reason: Topic & { partition: number; offset: number }) =>
    `The backup would lack the records behind an open transaction in ${reason.topic}-${reason.partition}, at offset ${reason.offset}. ` +
    `"transaction list" shows it. Try again after it has ended, or wait longer with --timeout. ${skipText(reason)}`,
  "groups-unlisted": ({ detail }: Detail) => `The groups cannot be backed up. ${detail} Then try again.`,
  "group-configs-denied": ({ group }: Group) => {
    const lack: Lack = { resourceType: "group", resource: group, operations: ["describe-configs"] }
    return `${needsText(lack)} to back up that share group. ${grantOf(lack)} To back up no group, pass --skip-groups.`
  },
  "topic-not-visible": ({ topic }: Topic) => `Topic ${topic} does not exist, is internal, or is hidden from this user.`
}

const RESTORE = {
  "restore-rejected": ({ findings }: Findings) => [
    `The restore has ${findings.length} obstacles:`,
    ...problemLines(findings)
  ],
  "topic-not-archived": ({ detail }: Topic & Detail & { time: string }) => detail,
  /** `command` restores the deleted topic beside the new one. */
  "topic-ambiguous": (reason: Topic & { earlierTime: string; time: string; command: string }) =>
    `${recreatedText(reason)} For the new topic, use ${flagText({ "--at": reason.time })}. To get the deleted one under another name, run "${reason.command}".`,
  "import-unsupported": ({ detail }: Detail) => [
    "This cluster cannot write records at their original offsets. That needs chronik-effect. " +
      'For any other cluster, use "serve --restore-from", then "backup" and "restore".',
    detail
  ],
  "topic-in-use": ({ topic, savedName, detail }: Topic & Detail & { savedName: string }) =>
    `Topic ${topic} already exists and ${detail}. Its records may not be in the backup, so restore under another name with ${flagText({ "--topic": `${savedName}=NEW_NAME` })}.`,
  "other-restore-unfinished": ({ topic, source }: Topic & { source: string }) =>
    `Topic ${topic} has an unfinished restore of another topic or time (${source}). Repeat that restore without --at, or delete the topic.`,
  "other-restore-running": ({ topic }: Topic) => `Another restore is writing to topic ${topic}.`,
  "other-producer-writing": (reason: Topic & { partition: number; offset: number; storedOffset: number }) =>
    `Record ${reason.offset} of ${reason.topic}-${reason.partition} was stored at offset ${reason.storedOffset}: another producer is probably writing to the topic. Stop the producers. Their records are not in the backup, so save them before you delete the topic and restore it again.`,
  "replica-node-down": (reason: Topic & { node: number; saved: number; replicationFactor: number }) =>
    `Topic ${reason.topic} needs ${reason.saved} replicas, but node ${reason.node} is down. Start it, or pass ${flagText({ "--replication-factor": reason.replicationFactor })}.`,
  "records-would-expire": ({ topic, oldestTime, retentionMs }: Topic & { oldestTime: string; retentionMs: number }) =>
    `Topic ${topic} has records from ${oldestTime}, which retention.ms=${retentionMs} would delete right after the restore. ` +
    "Keep them with --config retention.ms=-1 or a longer time, or accept that with --allow-expired.",
  "topics-exposed": ({ names, hasAuthorizer }: { names: ReadonlyArray<string>; hasAuthorizer: boolean }) =>
    `The archive's ACLs protect these topics, but this cluster would let every client read them: ${names.join(", ")}. ` +
    `${closingAdvice(hasAuthorizer)} To restore them without protection, pass --allow-unprotected.`,
  "tier-cannot-be-offloaded": ({
    detail,
    neededBytes,
    freeBytes
  }: Detail & { neededBytes: number; freeBytes: number }) =>
    `${detail} Without offloading, the replicas need ${sizeText(neededBytes)}, but the disks have room for only ${sizeText(freeBytes)} of them.`,
  "restore-not-permitted": (lack: Lack) =>
    `${needsText(lack)} for the restore. ${grantOf(lack)} Check the ACLs with "acl list".`,
  /** `unreported` names the topics for which the cluster reports no permissions. */
  "replace-not-permitted": ({
    lacks,
    unreported
  }: {
    lacks: ReadonlyArray<Lack>
    unreported: ReadonlyArray<string>
  }) => [
    ...lacks.map((lack) => `${needsText(lack)}. ${grantOf(lack)}`),
    ...unreported.map((topic) => `The cluster does not report this user's permissions on topic ${topic}.`),
    'Delete no topic yet. Check the ACLs with "acl list". After a mirror, "mirror --dry-run" prints the commands that lift its fence.'
  ],
  "group-unsupported": ({ detail }: Group & Detail) => `${detail} To restore only the topics, use --skip-groups.`,
  "group-type-differs": ({ group }: Group) =>
    `Group ${group} is a share group, but a consumer group in the backup. Delete it, or use --skip-groups.`,
  "group-in-use": ({ group }: Group) =>
    `Group ${group} has active members, so its offsets cannot be restored. Stop its consumers, or use --skip-groups.`,
  "group-configs-rejected": ({ group, detail }: Group & Detail) => [
    `Cannot restore the configs of group ${group}. ${detail}`,
    'To replace a rejected value, set it with "config alter group".'
  ]
}

const CUTOVER = {
  "cutover-rejected": ({ findings }: Findings) => ["This run has cut over no topic:", ...problemLines(findings)],
  "cutover-unfinished": ({ detail }: Detail) => [
    detail,
    "Some topics may be writable already. Keep the clients stopped, and run the command again."
  ],
  "redrives-not-carried": ({ detail }: Detail) => [
    detail,
    "The topics are writable, but the job queue may list redriven jobs as dead. Run the command again before a redrive."
  ]
}

const LINES = { ...FILES, ...BACKUP, ...RESTORE, ...CUTOVER }

export type TransferFailure = ReasonsOf<typeof LINES>

export const transferLines = (reason: TransferFailure): ReadonlyArray<string> => linesOf(LINES, reason)
