/** The warnings of a backup or a restore. `--json` prints these reasons, so their tags and fields are public. */

import { fewReplicasWarning } from "@chronik-effect/client/health/FewReplicas.ts"
import { type Reason, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import type { ArchiveReason } from "../archive/ArchiveReason.ts"
import type { ReasonsOf, Warn } from "../errors/Findings.ts"
import { recreatedText } from "../errors/TransferFailure.ts"

type Topic = { topic: string }
type Partition = Topic & { partition: number }

export type LostOffsets = Readonly<Partition & { firstOffset: number; lastOffset: number }>

export const lostText = ({ topic, partition, firstOffset, lastOffset }: LostOffsets): string =>
  `offsets ${firstOffset} to ${lastOffset} of ${topic}-${partition}`

export const partialTopicText = ({ topic, time }: Topic & { time: string }): string =>
  `The archive has only part of topic ${topic} as of ${time}, because the topic was being restored.`

const SENTENCES = {
  "topic-partial": (reason: Topic & { time: string }) => `${partialTopicText(reason)} It is left out.`,
  "archived-topic-recreated": recreatedText,
  "topic-search-incomplete": ({ topics }: { topics: ReadonlyArray<string> }) =>
    `Not all earlier points were searched for a deleted topic named ${topics.join(" or ")}. If there was one, name its time with --at.`,
  "few-replicas": ({ topics, replicas, nodes }: { topics: ReadonlyArray<string>; replicas: number; nodes: number }) =>
    fewReplicasWarning(topics, replicas, nodes),
  "needs-disk-space": ({ detail }: Topic & { bytes: number; detail: string }) => detail,
  "disks-too-small": ({ neededBytes, freeBytes }: { neededBytes: number; freeBytes: number }) =>
    `The restored replicas need ${sizeText(neededBytes)}, but the disks have room for only ${sizeText(freeBytes)} of them. The restore will fill the disks, and cannot finish until you add space.`,
  "restored-size-lowered": ({ topic, detail }: Topic & { detail: string }) => `Topic ${topic}: ${detail}`,
  "records-skipped": ({ lost, detail }: { lost: ReadonlyArray<LostOffsets>; detail: string }) =>
    `${detail} Skipped ${lost.map(lostText).join(", ")}.`,
  "transactions-incomplete": ({ topic, isCompacted }: Topic & { isCompacted: boolean }) =>
    `If the lost records of ${topic} were in a committed transaction, it is restored without them.` +
    (isCompacted ? " The topic is compacted, so a key may have an older value, even if it was deleted." : ""),
  "topics-stay-open": () =>
    'Without "alter" on the cluster, this user cannot close the topics to other clients. Keep their producers and consumers stopped until the restore has finished.',
  "complete-topics-unfinished": ({ detail }: { detail: string }) =>
    `Some topics have all their records, but could not be finished. ${detail}`,
  "deleted-before-backup": ({
    topic,
    partition,
    firstOffset,
    lastOffset
  }: Partition & { firstOffset: number; lastOffset: number }) =>
    `The cluster deleted offsets ${firstOffset} to ${lastOffset} of ${topic}-${partition} before they were copied, so the backup starts after them too.`,
  "topic-mirrored": ({ topic }: Topic) =>
    `Topic ${topic} is mirrored. The backup has only the records that were copied so far.`,
  "backup-may-lack-topics": () => "The backup has only the topics that this user may describe. ACLs can hide others.",
  "backup-may-lack-jobs": () =>
    "If these topics are job queues, the backup may lack their delayed jobs, retries or dead letters, because ACLs can hide topics from this user.",
  "backup-may-lack-groups": () =>
    "The backup has only the offsets of the groups that this user may describe. ACLs can hide others.",
  "share-group-missing": ({ group }: { group: string }) =>
    `The backup lacks share group ${group}: it was just deleted, or share groups are disabled.`,
  "group-config-kept": ({
    group,
    config,
    value,
    saved
  }: {
    group: string
    config: string
    value: string | undefined
    saved: string
  }) => `Group ${group} keeps ${config}=${value}. The backup has ${saved}.`,
  "group-offsets-kept": ({ group }: { group: string }) =>
    `Group ${group} has committed other offsets since the restore, and keeps them.`,
  "group-records-deleted": ({ group, topic }: Topic & { group: string }) =>
    `Topic ${topic} was restored earlier, and has since lost records that group ${group} has not finished. ` +
    "To get them back, delete the topic and restore it again.",
  "redrive-marks-lost": ({ topic }: Topic) =>
    `The offsets of ${topic} had gaps, so its redriven and discarded jobs may be listed as dead again.`,
  "replication-factor-changed": ({
    topic,
    replicationFactor,
    saved
  }: Topic & { replicationFactor: number; saved: number }) =>
    `Topic ${topic} gets replication factor ${replicationFactor} instead of ${saved}.`,
  "min-insync-replicas-lowered": ({ topic, replicationFactor }: Topic & { replicationFactor: number }) =>
    `Topic ${topic} gets min.insync.replicas=${replicationFactor} to match its replication factor.`,
  "unfinished-not-kept": ({ topic }: Topic) =>
    `Topic ${topic} does not get retention.unfinished=keep, which this cluster does not support. It gets retention.ms=-1 instead, so that no job expires.`,
  "source-default-set": ({ topic, config, value }: Topic & { config: string; value: string }) =>
    `Topic ${topic} gets ${config}=${value}, which was the default in the source cluster.`,
  "local-retention-fitted": ({ topic, config, value }: Topic & { config: string; value: string }) =>
    `Topic ${topic} gets ${config}=${value}, to match its total retention.`,
  "restore-resumed": ({ topic, time }: { topic: string | undefined; time: string }) =>
    `Resuming the restore of ${topic} as of ${time}. To start over, delete the topic.`,
  "topic-was-mirrored": ({ topic, time }: Topic & { time: string }) =>
    `Topic ${topic} was mirrored as of ${time}, and may lack records of its source. It is restored as a writable topic.`,
  "topic-empty": ({ topic, time }: Topic & { time: string }) =>
    `Topic ${topic} has no records as of ${time}. For deleted records, use an earlier --at.`,
  "config-removed": ({ topic, config }: Topic & { config: string }) =>
    `Topic ${topic} loses its ${config}, which the saved topic lacks.`,
  "queue-topics-not-restored": ({ topics }: { topics: ReadonlyArray<string> }) =>
    `The job queue's delayed jobs and retries, or its dead letters, are left out. To restore them, use ${flagText({ "--topic": topics })}.`,
  "restore-unpaced": ({ topic }: Topic) =>
    `Topic ${topic} may fill the disks. To wait for the archive, the restore needs Alter on the cluster.`,
  "restore-may-wait": ({ topics, detail }: { topics: ReadonlyArray<string>; detail: string }) =>
    `The cluster's archive is failing, so the restore of the tiered ${topics.join(", ")} may have to wait until it works. To keep the records on disk instead, add --config remote.storage.enable=false. ${detail}`,
  "tier-stays-on-disk": ({ topics, detail }: { topics: ReadonlyArray<string>; detail: string }) =>
    `The cluster cannot write its archive, so the tiered ${topics.join(", ")} will stay on the disks until it can. ${detail}`,
  "restore-waiting": ({ detail }: { detail: string | null }) => `The restore has to wait: ${detail}`,
  "records-recovered": ({ topic, partition, detail }: Partition & { detail: string }) =>
    `${detail} Its records of ${topic}-${partition} were recovered.`,
  "group-commits-lost": () =>
    "A group whose last commit is lost resumes at an earlier commit, or else where auto.offset.reset says. Check the groups before you start their consumers.",
  "schemas-lost": () =>
    "The registry may lack schemas or changes to them, and may assign their ids again. Import the lost schemas with their ids before you register others."
}

export type CopyReason = ReasonsOf<typeof SENTENCES>

export const copyText = (reason: CopyReason): string => sentenceOf<CopyReason>(SENTENCES, reason)

const OMISSIONS: ReadonlySet<string> = new Set<(CopyReason | ArchiveReason)["_tag"]>([
  "topic-partial",
  "partition-behind",
  "more-partitions-behind",
  "queue-topics-not-restored",
  "group-records-deleted"
])

/** Returns whether a warning says that a restore lacks data, although no flag has asked for that. */
export const isOmission = ({ _tag }: Reason): boolean => OMISSIONS.has(_tag)

export const warnOf = (to: { readonly warn: Warn } | undefined, reason: CopyReason): void =>
  to?.warn(copyText(reason), reason)
