/** Definitions of the commands that inspect the continuous backup of `serve --archive`. */
import type { Command, Flag, Parsed } from "../../args/Command.ts"
import { ADMIN, JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"

const LOCATION = { name: "location", doc: "The archive: s3://bucket/prefix or a directory" }

const POINT: ReadonlyArray<Flag> = [
  {
    name: "at",
    value: "TIME",
    doc: "Use the point as of this time, such as 2026-01-31T14:05:00Z",
    fallback: "the newest point"
  },
  { name: "timeline", value: "ID", doc: "Use this timeline, if the archive has the histories of several clusters" }
]

const stored = async (name: "status" | "retire", parsed: Parsed): Promise<number> =>
  (await import("./ArchiveContents.ts"))[name](parsed)
const live = async (name: "status" | "sync", parsed: Parsed): Promise<number> =>
  (await import("./ArchiveLag.ts"))[name](parsed)

export const archive: Command = {
  name: "archive",
  doc: 'Check the continuous backup of "serve --archive"',
  notes: [
    'To get a deleted topic back, use "restore". If all nodes are lost, start new ones with "serve --restore-from". You lose what the archive does not have yet, which is normally less than 10 seconds of writes.'
  ],
  flags: [],
  examples: [["Show how far the archive is behind", "chronik-effect archive status"]],
  subcommands: [
    {
      name: "status",
      doc: "Show a cluster's archive lag, or what an archive can restore",
      notes: [
        "Without a location, the command asks a node, and exits with 1 unless the archive is current. With a location, it needs no cluster, and exits with 1 if it finds no point to restore. Known damage, or a store that cannot be read, fails both."
      ],
      arguments: [{ ...LOCATION, optional: true }],
      flags: [...POINT, ...ADMIN],
      examples: [["List the restorable times and topics", "chronik-effect archive status s3://backups/kafka"]],
      changes: "nothing",
      run: (parsed) => (parsed.arguments.length === 0 ? live : stored)("status", parsed)
    },
    {
      name: "verify",
      doc: "Check every batch of a restore point, and the archive's journal",
      notes: [
        "The command downloads the whole point. For the timeline's other points, it checks that all objects exist. It needs no cluster, is safe beside a running one, and exits with 1 if it finds damage. If it may write, it then leaves a report, so that the cluster repairs what it can.",
        "It waits up to 10 minutes for a store that becomes unavailable. If it cannot read the store, it exits with 4, and prints how to continue."
      ],
      arguments: [LOCATION],
      flags: [
        ...POINT,
        { name: "dry-run", doc: "Leave no report of damage in the archive" },
        { name: "resume", value: "BOOKMARK", doc: "Continue an unfinished check, which has printed this bookmark" },
        JSON_OUTPUT
      ],
      examples: [["Verify the newest point", "chronik-effect archive verify s3://backups/kafka"]],
      changes: "by-default",
      run: async (parsed) => (await import("./Verify.ts")).verify(parsed)
    },
    {
      name: "sync",
      doc: "Wait until the archive has everything that is committed now",
      flags: [
        {
          name: "timeout",
          value: "DURATION",
          doc: "How long to wait. A number means seconds",
          fallback: "1h",
          connection: true
        },
        ...ADMIN
      ],
      examples: [["Make a restore point before a risky change", "chronik-effect archive sync"]],
      changes: "by-default",
      run: (parsed) => live("sync", parsed)
    },
    {
      name: "retire",
      doc: "Let an unused timeline expire, so that its records leave the archive",
      notes: [
        "Within a few hours, a cluster that uses the archive deletes the timeline's points, and all records that no other timeline shares. A running cluster cancels the retirement of its own timeline, but a stopped cluster, or one of a release without this command, loses its tiered records."
      ],
      arguments: [LOCATION],
      flags: [
        { name: "timeline", value: "ID", doc: 'The timeline to retire, from "archive status LOCATION"' },
        { name: "cancel", doc: "Undo the retirement, if the timeline has not expired yet" },
        YES,
        JSON_OUTPUT
      ],
      examples: [
        [
          "Give up a rehearsal's timeline",
          "chronik-effect archive retire s3://backups/kafka --timeline 5f0c2a9be4d17c38"
        ]
      ],
      changes: "by-default",
      run: (parsed) => stored("retire", parsed)
    }
  ]
}
