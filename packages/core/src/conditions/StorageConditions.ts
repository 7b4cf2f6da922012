/** The lasting conditions of a node's storage. */
import { CLOCK_CONDITIONS, type ClockReason } from "./ClockConditions.ts"
import { HELD_CONDITIONS, type HeldReason } from "./HeldConditions.ts"
import type { Rows } from "./Row.ts"

/** The first few files. */
export type Files = { readonly paths: ReadonlyArray<string>; readonly hasMore: boolean }

/** A `cause` quotes the error behind the condition. */
export type StorageReason =
  | ClockReason
  | HeldReason
  | { readonly _tag: "flush-paused"; readonly cause: string }
  | { readonly _tag: "writes-wait-for-flush"; readonly topic: string }
  | {
      readonly _tag: "compaction-failed"
      readonly topic: string
      readonly partition: number
      readonly isRetried: boolean
      readonly cause: string
    }
  | ({ readonly _tag: "stray-files" } & Files)
  | ({ readonly _tag: "files-not-deleted"; readonly cause: string } & Files)

const filesText = ({ paths, hasMore }: Files): string => paths.join(", ") + (hasMore ? " and more" : "")

export const STORAGE_CONDITIONS: Rows<StorageReason> = {
  ...CLOCK_CONDITIONS,
  ...HELD_CONDITIONS,
  "flush-paused": {
    severity: "warning",
    summary:
      "The node cannot move records from its write-ahead log to the partitions' files. It rejects writes once that log is full.",
    remedy:
      "Free some disk space, raise the limit of open files, or let the node's user write to the data directory, whichever the message asks for. The flush is retried every second.",
    observation: ({ cause }) => `Flushing to segment files is paused: ${cause}`,
    advice: [
      "Records stay in the write-ahead log and are served from there. Correct that error before the log is full."
    ],
    effectOf: ["disk-full", "out-of-descriptors"]
  },
  "writes-wait-for-flush": {
    severity: "warning",
    summary:
      "The write-ahead log is full, and the node is slow to move one topic's records to their files. Writes to all topics wait, and can time out.",
    remedy:
      "If the topic has many small segments, raise its segment.ms or segment.bytes, or delete it. Otherwise, use a faster disk, or limit the producers with a quota. The writes continue when the flush ends.",
    observation: ({ topic }) =>
      `Writes to all topics wait for the write-ahead log, because the flush of topic ${topic} is slow.`,
    advice: [
      "If that topic has many small segments, raise its segment.ms or segment.bytes. Otherwise, the disk is too slow for the load."
    ],
    effectOf: ["disk-stalled"]
  },
  "compaction-failed": {
    severity: "warning",
    summary: "The node cannot compact a partition, so old values of its keys stay on disk. No record is lost.",
    remedy:
      "If the node lacks space, memory or file descriptors, give it more, and compaction resumes. After any other error, check the disk and the permissions of the partition's files, and restart the node.",
    observation: ({ topic, partition, isRetried, cause }) =>
      isRetried
        ? `Compaction of ${topic}-${partition} is paused: ${cause}`
        : `Compaction of ${topic}-${partition} is disabled until the next start; other logs are not affected. ${cause}`,
    advice: ({ isRetried }) => [
      isRetried
        ? "The log is unchanged, and compaction resumes when that shortage ends."
        : "Correct that error, and restart the node."
    ]
  },
  "stray-files": {
    severity: "warning",
    summary:
      "The node has set aside files that are damaged, or that it has no record of. They may hold the only copy of some records.",
    remedy:
      'If you need their records, read them with "chronik-effect salvage". Then list the files with "chronik-effect directory list --data-dir DIR", and delete each one with "chronik-effect directory delete FILE --data-dir DIR --execute".',
    observation: (files) => `Files that may hold the only copy of some records were set aside: ${filesText(files)}.`,
    advice: [
      'If you need their records, run "chronik-effect salvage". Then "chronik-effect directory delete FILE" deletes each of them.'
    ]
  },
  "files-not-deleted": {
    severity: "warning",
    summary: "The node has failed to delete files, so deleted records stay on its disk and take up space.",
    remedy:
      "Make the node's user the owner of those files and their folders, check that the volume is writable, and restart the node.",
    observation: (files) => `Cannot remove ${filesText(files)}; the next start will try again: ${files.cause}`,
    advice: ["Correct that error, and restart the node."]
  }
}
