/** Definitions of the `topic` commands. */
import type { Argument, Command, Flag } from "../../args/Command.ts"
import { CLUSTER, JSON_OUTPUT, TOPIC, YES } from "../../connect/ClientFlags.ts"

const TOPICS: Argument = {
  name: "topic",
  doc: "One or more topic names. The command stops at the first topic that fails",
  repeated: true
}

const CONFIG: Flag = {
  name: "config",
  synonym: "set",
  value: "NAME=VALUE",
  doc: "Set a topic config, such as retention.ms=7d",
  repeated: true
}

export const topic: Command = {
  name: "topic",
  doc: "Create, list, describe, change and delete topics",
  notes: ["These commands work with any Kafka-compatible cluster."],
  flags: [],
  examples: [["Create a topic with six partitions", "chronik-effect topic create orders -p 6"]],
  subcommands: [
    {
      name: "create",
      doc: "Create topics",
      arguments: [TOPICS],
      flags: [
        {
          name: "partitions",
          alias: "p",
          value: "N",
          doc: "Number of partitions",
          fallback: "the broker's num.partitions"
        },
        {
          name: "replication-factor",
          alias: "r",
          value: "N",
          doc: "Number of replicas per partition",
          fallback: "the broker's default.replication.factor"
        },
        CONFIG,
        { name: "if-not-exists", doc: "Do not fail if a topic already exists" },
        YES,
        { ...JSON_OUTPUT, doc: "Print one JSON line per topic" },
        ...CLUSTER
      ],
      examples: [
        ["Create a topic with six partitions and three replicas", "chronik-effect topic create orders -p 6 -r 3"],
        ["Create two compacted topics", "chronik-effect topic create users prices --config cleanup.policy=compact"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Topic.ts")).create(parsed)
    },
    {
      name: "list",
      synonym: "ls",
      doc: "List topics",
      flags: [{ name: "internal", doc: "Include internal topics" }, JSON_OUTPUT, ...CLUSTER],
      examples: [["List all topics, including internal topics", "chronik-effect topic list --internal"]],
      changes: "nothing",
      run: async (parsed) => (await import("./Topic.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show the partitions, offsets and configs of topics",
      arguments: [TOPICS],
      flags: [{ ...JSON_OUTPUT, doc: "Print one JSON line per topic" }, ...CLUSTER],
      examples: [["Describe a topic", "chronik-effect topic describe orders"]],
      changes: "nothing",
      run: async (parsed) => (await import("./Topic.ts")).describe(parsed)
    },
    {
      name: "alter",
      doc: "Add partitions to topics or change their configs",
      arguments: [TOPICS],
      flags: [
        { name: "partitions", alias: "p", value: "N", doc: "New total number of partitions; it can only increase" },
        CONFIG,
        { name: "unset", value: "NAME", doc: "Reset a topic config to the broker's default", repeated: true },
        YES,
        ...CLUSTER
      ],
      examples: [
        [
          "Grow a topic to 12 partitions and keep its records for a week",
          "chronik-effect topic alter orders -p 12 --config retention.ms=7d"
        ]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Topic.ts")).alter(parsed)
    },
    {
      name: "delete",
      doc: "Delete topics and their data",
      arguments: [TOPICS],
      flags: [{ name: "if-exists", doc: "Do not fail if a topic does not exist" }, YES, ...CLUSTER],
      examples: [["Delete two topics", "chronik-effect topic delete orders invoices"]],
      changes: "by-default",
      run: async (parsed) => (await import("./Topic.ts")).remove(parsed)
    },
    {
      name: "delete-records",
      doc: "Empty a topic, or delete its oldest records",
      notes: ["Specify one of --before-offset, --before-time and --all. The remaining records keep their offsets."],
      arguments: [TOPIC],
      flags: [
        { name: "before-offset", value: "OFFSET", doc: "Delete the records below this offset" },
        {
          name: "before-time",
          value: "TIME",
          doc: "Keep the records from the first one at or after this time, such as 2026-11-27T20:00:00Z"
        },
        { name: "all", doc: "Delete all records that exist now" },
        {
          name: "partition",
          alias: "p",
          value: "N",
          doc: "Delete only in this partition",
          fallback: "all partitions",
          repeated: true
        },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [
        [
          "Make partition 0 start at offset 1200",
          "chronik-effect topic delete-records orders -p 0 --before-offset 1200"
        ],
        ["Show what emptying a topic would delete", "chronik-effect topic delete-records orders --all --dry-run"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./DeleteRecords.ts")).remove(parsed)
    }
  ]
}
