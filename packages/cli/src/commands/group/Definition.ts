/** Definitions of the `group` commands. */
import type { Argument, Command } from "../../args/Command.ts"
import { ANY_CLUSTER, CLUSTER, JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"

const GROUP: Argument = { name: "group", doc: "Group ID" }
const DEAD_LETTER = {
  name: "dead-letter",
  value: "TOPIC",
  doc: "Read the dead jobs from this topic",
  fallback: "the group's dead-letter topic"
}

export const group: Command = {
  name: "group",
  doc: "Show consumer lag, reset offsets, and retry dead jobs",
  notes: [
    'Lag is the number of offsets that a group has yet to read. If a bad record blocks a consumer, skip it with "group reset". To retry such records later, and then set them aside as dead jobs, use the job queue.',
    ANY_CLUSTER,
    'To change the configs of a group, use "config alter group".'
  ],
  flags: [],
  commandGroups: {
    "Groups and offsets": "list describe reset delete-offsets delete",
    "Jobs of a share group": "jobs redrive discard"
  },
  examples: [
    ["Show a group's consumer lag", "chronik-effect group describe billing"],
    ["Preview a replay from 15:00 UTC", "chronik-effect group reset billing --to-datetime 2026-11-27T15:00:00Z"]
  ],
  subcommands: [
    {
      name: "list",
      synonym: "ls",
      doc: "List groups with their state and their lag",
      notes: ['PROGRESS is the state of the partition that most needs attention. "group describe" explains it.'],
      flags: [
        {
          name: "lag-timeout",
          value: "DURATION",
          doc: "Read the lag of groups for at most this long, starting with those that have members. 0 leaves it out",
          fallback: "3s"
        },
        JSON_OUTPUT,
        ...CLUSTER
      ],
      examples: [["List all groups", "chronik-effect group list"]],
      changes: "nothing",
      run: async (parsed) => (await import("./GroupList.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show a group's members, offsets and lag, and why it is behind",
      notes: [
        "STATE is caught up, empty, advancing, not advancing, blocked, no member, rebalancing, no commit or unknown. Each cause and its remedy follow the table.",
        "COMMITTED is the offset at which the group continues, so it has passed every record with a lower offset.",
        "LAG counts the unread offsets that the log still has. Without a committed offset, it is unknown.",
        "LAG-TIME is the age of the first unread record, by its timestamp, and needs the Read permission on the topic."
      ],
      arguments: [GROUP],
      flags: [JSON_OUTPUT, ...CLUSTER],
      examples: [["Show a group's consumer lag", "chronik-effect group describe billing"]],
      changes: "nothing",
      run: async (parsed) => (await import("./GroupDescribe.ts")).describe(parsed)
    },
    {
      name: "jobs",
      doc: "List a share group's waiting jobs and dead jobs, with their errors",
      arguments: [GROUP],
      flags: [
        { name: "limit", value: "N", doc: "List at most this many jobs of each kind", fallback: "100" },
        {
          name: "id",
          value: "ID",
          doc: "Show only the dead job with this ID or JOB ID, with its whole error and stack trace"
        },
        DEAD_LETTER,
        JSON_OUTPUT,
        ...CLUSTER
      ],
      examples: [["Show why jobs have failed", "chronik-effect group jobs mailer"]],
      changes: "nothing",
      run: async (parsed) => (await import("./GroupJobs.ts")).jobs(parsed)
    },
    {
      name: "redrive",
      doc: "Run a share group's dead jobs again",
      notes: [
        "The jobs get fresh attempts from the group's queue workers, and no other group repeats them. If the command is interrupted, run it again."
      ],
      arguments: [GROUP],
      flags: [
        {
          name: "id",
          value: "ID",
          doc: 'Redrive only the job with this ID or JOB ID in "group jobs"',
          fallback: "all dead jobs"
        },
        DEAD_LETTER,
        JSON_OUTPUT,
        ...CLUSTER
      ],
      examples: [
        ["Redrive all dead jobs", "chronik-effect group redrive mailer"],
        ["Redrive one job", "chronik-effect group redrive mailer --id 0:12"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./GroupJobs.ts")).redrive(parsed)
    },
    {
      name: "discard",
      doc: "Discard a share group's dead jobs",
      notes: [
        "A discarded job is no longer listed, and cannot be redriven. Its dead letter stays in the topic until retention deletes it."
      ],
      arguments: [GROUP],
      flags: [
        { name: "id", value: "ID", doc: 'Discard the job with this ID or JOB ID in "group jobs"' },
        { name: "all", doc: "Discard all dead jobs" },
        DEAD_LETTER,
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [["Discard one job", "chronik-effect group discard mailer --id 0:12"]],
      changes: "by-default",
      run: async (parsed) => (await import("./GroupJobs.ts")).discard(parsed)
    },
    {
      name: "reset",
      doc: "Reset a group's offsets",
      notes: [
        "Stop the group's consumers first. Specify the new offsets with one of --to-earliest, --to-latest, --to-offset, --to-datetime, --shift-by, --skip and --copy-from. To set offsets for a group that does not exist yet, specify --topic or --copy-from.",
        "End a time with Z for UTC, or with an offset such as -05:00. A time without either is in this machine's time zone. A date alone, such as 2026-11-27, means midnight UTC.",
        "For a share group, the command sets the start offsets. All records from there on are delivered again, including those that were accepted. The retry topics of a job queue are reset only if --topic names them."
      ],
      arguments: [GROUP],
      flags: [
        {
          name: "topic",
          value: "TOPIC[:P,P]",
          doc: "Reset only this topic, or only some of its partitions, such as orders:0,2",
          fallback: "all partitions with committed offsets",
          repeated: true
        },
        { name: "to-earliest", doc: "Reset to the start of each partition" },
        { name: "to-latest", doc: "Reset to the end of each partition" },
        { name: "to-offset", value: "OFFSET", doc: "Reset to this offset, or to the nearest offset that exists" },
        { name: "shift-by", value: "N", doc: "Move forward by N offsets, or backward if N is negative" },
        {
          name: "skip",
          value: "N",
          doc: "Skip the next N records. Unlike --shift-by, it does not count transaction markers and gaps"
        },
        {
          name: "to-datetime",
          value: "TIME",
          doc: "Reset to the first record at or after this time, such as 2026-11-27T20:00:00Z or -1h"
        },
        {
          name: "copy-from",
          value: "GROUP",
          doc: "Reset to the offsets of this group, by default in all its topics that you may describe"
        },
        { name: "share", doc: "If the group does not exist yet, create it as a share group" },
        { name: "execute", doc: "Apply the reset. Without this flag, the command only shows the new offsets" },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      flagGroups: {
        Flags: "topic share execute json yes dry-run",
        "New offsets": "to-earliest to-latest to-offset shift-by skip to-datetime copy-from"
      },
      examples: [
        ["Preview a reset to the start", "chronik-effect group reset billing --to-earliest"],
        [
          "Preview a replay of everything since 15:00 at UTC-5",
          "chronik-effect group reset billing --to-datetime 2026-11-27T15:00:00-05:00"
        ],
        [
          "Skip one bad record in partition 2",
          "chronik-effect group reset billing --topic orders:2 --skip 1 --execute"
        ],
        [
          "Rewind each partition of one topic by 10 offsets",
          "chronik-effect group reset billing --topic orders --shift-by -10 --execute"
        ],
        [
          "Start a new group where another has stopped",
          "chronik-effect group reset invoicing --copy-from billing --execute"
        ]
      ],
      changes: "with-execute",
      run: async (parsed) => (await import("./Group.ts")).reset(parsed)
    },
    {
      name: "delete",
      doc: "Delete a group and its offsets, or all groups with a prefix",
      notes: [
        "The group must have no members. With --prefix, the groups that have members stay, and the command names them."
      ],
      arguments: [{ ...GROUP, optional: true }],
      flags: [
        { name: "prefix", value: "PREFIX", doc: "Delete all groups whose ID starts with this text" },
        YES,
        ...CLUSTER
      ],
      examples: [
        ["Delete a group", "chronik-effect group delete billing"],
        ["Preview the deletion of many groups", "chronik-effect group delete --prefix request- --dry-run"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Group.ts")).remove(parsed)
    },
    {
      name: "delete-offsets",
      doc: "Delete a group's offsets for one topic",
      notes: [
        "The group keeps its other offsets. No member may subscribe to the topic. A share group must have no members, and its offsets can be deleted only for a whole topic."
      ],
      arguments: [GROUP],
      flags: [
        { name: "topic", value: "TOPIC[:P,P]", doc: "The topic, or some of its partitions, such as orders:0,2" },
        YES,
        ...CLUSTER
      ],
      examples: [
        ["Remove a topic that the group no longer reads", "chronik-effect group delete-offsets billing --topic orders"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Group.ts")).removeOffsets(parsed)
    }
  ]
}
