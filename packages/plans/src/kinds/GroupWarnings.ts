/** The reasons to warn about a change to a group. It is pure. */
import type { TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { keyOf } from "../engine/Logs.ts"
import { counted, listed } from "../engine/Plan.ts"
import { upTo } from "../engine/Wording.ts"
import type { GroupState } from "./GroupState.ts"

export type GroupReason = { readonly group: string } & (
  | { readonly _tag: "active-members"; readonly members: number }
  | { readonly _tag: "queue-mover" }
  | { readonly _tag: "unread-records"; readonly records: number }
  | { readonly _tag: "jobs-outlive-group"; readonly jobs: number }
  | { readonly _tag: "jobs-outlive-reset"; readonly jobs: number }
  | { readonly _tag: "group-created" }
  | {
      readonly _tag: "unread-records-deleted"
      readonly topic: string
      readonly partitions: ReadonlyArray<number>
      readonly records: number
    }
  | { readonly _tag: "all-topics-reset"; readonly topics: ReadonlyArray<string> }
  | { readonly _tag: "no-offsets-to-reset" }
  | { readonly _tag: "partitions-left-out"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "shift-limited"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "shift-without-offset"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "offset-outside-log"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "source-active"; readonly members: number }
  | { readonly _tag: "source-is-share-group" }
  | { readonly _tag: "source-lacks-offsets"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "time-before-1974"; readonly timeMs: number }
  | { readonly _tag: "time-before-log"; readonly partitions: ReadonlyArray<TopicPartition> }
  | { readonly _tag: "time-in-future"; readonly timeMs: number }
)

const jobsText = (jobs: number): string => counted(jobs, "delayed or retrying job")

export const GROUP_SENTENCES: Sentences<GroupReason> = {
  "active-members": ({ group, members }) =>
    `Group ${group} has ${counted(members, "active member")}. Stop its consumers first, or the change will fail.`,
  "queue-mover": ({ group }) =>
    `Group ${group} moves the waiting jobs of a queue. With other offsets, it will repeat or drop jobs.`,
  "unread-records": ({ group, records }) =>
    `Group ${group} has ${upTo(records, "unread record")}. If it starts again, it will skip or repeat records.`,
  "jobs-outlive-group": ({ jobs }) =>
    `The group has ${jobsText(jobs)}. Such jobs stay stored, and run if a worker uses this group ID again.`,
  "jobs-outlive-reset": ({ jobs }) =>
    `The group has ${jobsText(jobs)}, which a reset does not cancel. See "group jobs".`,
  "group-created": ({ group }) => `Group ${group} does not exist, so the reset creates it.`,
  "unread-records-deleted": ({ group, topic, records }) =>
    `Retention or DeleteRecords removed up to ${counted(records, "record")} of ${topic} that group ${group} had not read. No reset can bring a deleted record back.`,
  "all-topics-reset": ({ topics }) => `No topic was named, so the reset moves all of these: ${listed(topics)}.`,
  "no-offsets-to-reset": ({ group }) =>
    `Group ${group} has no offsets, and no topic was named. Name a topic to set where the group starts.`,
  "partitions-left-out": ({ group, partitions }) =>
    `Group ${group} has no offset in ${listed(partitions.map(keyOf))}, so the reset changes nothing there, and its consumers may skip those records. Name the topic to reset all its partitions.`,
  "offset-outside-log": ({ partitions }) =>
    `The offset is outside the log of ${listed(partitions.map(keyOf))}, so the nearest one is used.`,
  "shift-limited": ({ partitions }) =>
    `The shift leads outside the log of ${listed(partitions.map(keyOf))}, so the nearest offset is used.`,
  "shift-without-offset": ({ group, partitions }) =>
    `Group ${group} has no offset in ${listed(partitions.map(keyOf))}, so the shift counts from the start of the log, and stays within it.`,
  "source-active": ({ group, members }) =>
    `Group ${group} has ${counted(members, "active member")}. Both groups will handle the records after the copied offsets.`,
  "source-is-share-group": ({ group }) =>
    `Group ${group} is a share group, so only its start offsets are copied. Later records that it has finished are delivered again, and its retrying and dead jobs are not copied.`,
  "source-lacks-offsets": ({ group, partitions }) =>
    `Group ${group} has no offset in ${listed(partitions.map(keyOf))}, so the reset changes nothing there.`,
  "time-before-1974": ({ timeMs }) => `The time ${timeMs} is before 1974. If it is in seconds, multiply it by 1,000.`,
  "time-before-log": ({ partitions }) =>
    `The log of ${listed(partitions.map(keyOf))} has no record from before that time, and its first records have been deleted, so its start is used.`,
  "time-in-future": () =>
    "The time is in the future, so the group will skip every record until now. Check the date and the time zone."
}

export const membersReason = (group: string, { members }: GroupState): GroupReason | false =>
  members > 0 && { _tag: "active-members", group, members }

export const moverReason = (group: string): GroupReason | false =>
  group.startsWith(WAIT_PREFIX) && { _tag: "queue-mover", group }
