/** Definitions of `backup` and `restore`. */
import type { Command, Flag } from "../../args/Command.ts"
import { CLUSTER, JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"

const LOCATION = [{ name: "location", doc: "A directory, or s3://BUCKET/PREFIX" }] as const

const COMMON: ReadonlyArray<Flag> = [
  { name: "skip-groups", doc: "Skip the offsets of all groups, and the configs of share groups" },
  { name: "quiet", alias: "q", doc: "Print only warnings and errors" },
  JSON_OUTPUT,
  ...CLUSTER
]
const RESUME = "After an interruption, run the same command again to resume."

export const backup: Command = {
  name: "backup",
  doc: "Back up topics and group offsets once, to a directory or S3",
  notes: [
    `The backup is taken from a running cluster, and includes the configs of the topics. For a continuous backup, use "serve --archive". ${RESUME}`,
    'To get topics back, use "restore". Records that were written after the backup are lost. An archive normally loses less than 10 seconds, and "serve --restore-from" starts a whole new cluster from it.'
  ],
  arguments: LOCATION,
  flags: [
    {
      name: "topic",
      value: "TOPIC",
      doc: "Back up this topic, with its job queue's topics",
      fallback: "all topics",
      repeated: true
    },
    { name: "skip-topic", value: "TOPIC", doc: "Leave out this topic", repeated: true },
    ...COMMON
  ],
  examples: [["Back up one topic", "chronik-effect backup backups/monday --topic orders"]],
  changes: "by-default",
  run: async (parsed) => (await import("./Backup.ts")).backup(parsed)
}

export const restore: Command = {
  name: "restore",
  doc: "Bring topics back from a backup or an archive",
  notes: [
    `The command restores to a running cluster. Each target topic must be empty or not exist yet. Records from an archive keep their offsets. ${RESUME}`,
    'If all nodes are lost, start new ones from the archive with "serve --restore-from".',
    'You lose what was written after the backup, or after the archive\'s restore point. The archive of "serve --archive" is normally less than 10 seconds behind, and by default reaches back seven days.',
    "The exit code is 3 if the command has finished, but the result lacks data that its warnings name."
  ],
  arguments: LOCATION,
  flags: [
    {
      name: "topic",
      value: "TOPIC[=NEW_NAME]",
      doc: "Restore this topic, optionally under a new name",
      fallback: "all topics",
      repeated: true
    },
    {
      name: "at",
      value: "TIME",
      doc: "Restore from an archive as of this time",
      fallback: "the last point of each --topic, or else the newest point"
    },
    {
      name: "timeline",
      value: "ID",
      doc: "Timeline to restore from, if two clusters have run at the same time"
    },
    {
      name: "skip-damaged",
      doc: "Restore without the batches that are damaged or missing in an archive, and list their offsets"
    },
    { name: "dry-run", doc: "Only show the plan: the point, the topics, their size, and what is left out" },
    { name: "verify-only", doc: "Only verify the backup or archive; needs no cluster" },
    { name: "check-replace", doc: "Only verify the backup, and that this user may delete and restore its topics" },
    {
      name: "replication-factor",
      alias: "r",
      value: "N",
      doc: "Replication factor of the created topics",
      fallback: "the saved value or the cluster's own default, whichever is higher, limited to the number of brokers"
    },
    {
      name: "config",
      synonym: "set",
      value: "NAME=VALUE",
      doc: "Set a config on every restored topic, such as retention.ms=30d",
      repeated: true
    },
    { name: "unset", value: "NAME", doc: "Do not restore this topic config", repeated: true },
    { name: "allow-expired", doc: "Restore even if retention will delete some records right away" },
    {
      name: "allow-unprotected",
      doc: "Restore even if every client could then read topics that the archive's ACLs protect"
    },
    YES,
    ...COMMON
  ],
  flagGroups: {
    Flags: "topic at skip-groups dry-run quiet json",
    "Restored topics": "replication-factor config unset allow-expired allow-unprotected yes",
    Checks: "verify-only check-replace",
    Repairs: "timeline skip-damaged"
  },
  examples: [
    ["Restore one topic under a new name", "chronik-effect restore backups/monday --topic orders=orders-restored"],
    [
      "Restore two deleted topics from an archive",
      "chronik-effect restore s3://backups --topic orders --topic payments"
    ],
    [
      "Restore a topic as it was at an earlier time",
      "chronik-effect restore s3://backups --topic orders --at 2026-01-31T14:05:00Z"
    ]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Backup.ts")).restore(parsed)
}
