/** Definitions of `topic`, `produce` and `consume`. */
import type { Argument, Command, Flag } from "../../args/Command.ts"
import { CLUSTER, JSON_OUTPUT, PLAN_FLAGS } from "../../connect/ClientFlags.ts"
import { ENCODING, REGISTRY } from "../schema/Definition.ts"

const TOPIC: Argument = { name: "topic", doc: "Topic name" }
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
  doc: "Manage topics",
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
        ...CLUSTER
      ],
      examples: [
        ["Create a topic with six partitions and three replicas", "chronik-effect topic create orders -p 6 -r 3"],
        ["Create two compacted topics", "chronik-effect topic create users prices --config cleanup.policy=compact"]
      ],
      run: async (parsed) => (await import("./Topic.ts")).create(parsed)
    },
    {
      name: "list",
      synonym: "ls",
      doc: "List topics",
      flags: [{ name: "internal", doc: "Include internal topics" }, JSON_OUTPUT, ...CLUSTER],
      examples: [["List all topics, including internal topics", "chronik-effect topic list --internal"]],
      run: async (parsed) => (await import("./Topic.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show the partitions, offsets and configs of topics",
      arguments: [TOPICS],
      flags: [{ ...JSON_OUTPUT, doc: "Print one JSON line per topic" }, ...CLUSTER],
      examples: [["Describe a topic", "chronik-effect topic describe orders"]],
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
        ...PLAN_FLAGS,
        ...CLUSTER
      ],
      examples: [
        [
          "Grow a topic to 12 partitions and keep its records for a week",
          "chronik-effect topic alter orders -p 12 --config retention.ms=7d"
        ]
      ],
      run: async (parsed) => (await import("./Topic.ts")).alter(parsed)
    },
    {
      name: "delete",
      doc: "Delete topics and their data",
      arguments: [TOPICS],
      flags: [{ name: "if-exists", doc: "Do not fail if a topic does not exist" }, ...PLAN_FLAGS, ...CLUSTER],
      examples: [["Delete two topics", "chronik-effect topic delete orders invoices"]],
      run: async (parsed) => (await import("./Topic.ts")).remove(parsed)
    },
    {
      name: "delete-records",
      doc: "Delete the oldest records of a topic",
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
        ...PLAN_FLAGS,
        ...CLUSTER
      ],
      examples: [
        [
          "Make partition 0 start at offset 1200",
          "chronik-effect topic delete-records orders -p 0 --before-offset 1200"
        ],
        ["Show what emptying a topic would delete", "chronik-effect topic delete-records orders --all --dry-run"]
      ],
      run: async (parsed) => (await import("./DeleteRecords.ts")).remove(parsed)
    }
  ]
}

export const produce: Command = {
  name: "produce",
  doc: "Write records to a topic from standard input or files",
  notes: ["By default, each input line becomes the value of one record."],
  arguments: [TOPIC],
  flags: [
    {
      name: "file",
      alias: "f",
      value: "FILE",
      doc: 'Read from this file instead of standard input. "--file -" reads standard input',
      repeated: true
    },
    { name: "whole", doc: "Send each file as one record" },
    { name: "key", alias: "k", value: "TEXT", doc: "Use this key for every record" },
    {
      name: "key-separator",
      alias: "K",
      value: "TEXT",
      doc: "Split each line into key and value at this separator; \\t means a tab"
    },
    { name: "header", alias: "H", value: "NAME=VALUE", doc: "Add this header to every record", repeated: true },
    { name: "json", doc: 'Read each line as a JSON record, such as {"key":"a","value":"b"}' },
    { name: "tombstones", doc: "Send empty values as tombstones (null values)" },
    {
      name: "partition",
      alias: "p",
      value: "N",
      doc: "Write to this partition",
      fallback: "chosen by hashing the key, as in Kafka's Java client"
    },
    { name: "acks", value: "ACKS", doc: "Required acknowledgements: all, 1 or 0", fallback: "all" },
    {
      name: "compression",
      value: "CODEC",
      doc: "Compression codec: none, gzip, snappy, lz4 or zstd",
      fallback: "none"
    },
    { name: "quiet", alias: "q", doc: "Do not print the number of records written" },
    ...ENCODING,
    ...CLUSTER,
    ...REGISTRY
  ],
  examples: [
    ["Write one record", "echo hello | chronik-effect produce orders"],
    ["Write the key:value lines of a file", "chronik-effect produce orders -K : --file orders.txt"],
    ["Encode JSON lines with a schema", "chronik-effect produce orders --schema orders-value --file orders.jsonl"]
  ],
  run: async (parsed) => (await import("../produce/Produce.ts")).produce(parsed)
}

export const consume: Command = {
  name: "consume",
  doc: "Print the records of a topic",
  notes: [
    "By default, the command prints one value per line and exits at the end of the topic.",
    "If there is a schema registry, keys and values that name a schema are printed as JSON."
  ],
  arguments: [TOPIC],
  flags: [
    {
      name: "from",
      value: "POSITION",
      doc:
        "Where to start in each partition: earliest (or beginning), latest (or end), an offset, or a time. -N " +
        "starts N records before the end. A time can be relative (-1h), ISO 8601, or epoch milliseconds (13 to 15 " +
        "digits)",
      fallback: "earliest"
    },
    { name: "follow", alias: "f", doc: "Keep waiting for new records" },
    { name: "count", alias: "n", value: "N", doc: "Exit after N records" },
    {
      name: "group",
      alias: "g",
      value: "GROUP",
      doc: "Join this consumer group and commit offsets. Committed offsets take precedence over --from"
    },
    { name: "share", doc: "Join --group as a share group, and accept each record once it is printed" },
    { name: "partition", alias: "p", value: "N", doc: "Read only this partition" },
    {
      name: "isolation-level",
      value: "LEVEL",
      doc: "read_committed skips open and aborted transactions; read_uncommitted includes them",
      fallback: "read_committed"
    },
    { name: "keys", doc: "Print the key and a tab before each value" },
    { name: "key-separator", alias: "K", value: "TEXT", doc: "Print the key and this separator before each value" },
    { name: "raw", doc: "Print the stored bytes, without a newline after each record" },
    {
      name: "format",
      value: "FORMAT",
      doc: "Print each record with this format string, as in kcat: %s value, %k key, %h headers, %t topic, %p partition, %o offset, %T timestamp, %% percent sign, \\n newline, \\t tab"
    },
    { name: "json", doc: 'Print one JSON line per record, in the format that "produce --json" reads' },
    { name: "no-decode", doc: "Do not decode keys and values that name a schema" },
    ...CLUSTER,
    ...REGISTRY
  ],
  examples: [
    ["Print all records", "chronik-effect consume orders"],
    ["Take one job from a queue", "chronik-effect consume jobs --group workers --share --count 1"],
    ["Print the last hour's records, then wait for more", "chronik-effect consume orders --from -1h --follow"],
    [
      "Print the last 5 records of each partition with their positions",
      "chronik-effect consume orders --from -5 --format '%p:%o %s\\n'"
    ]
  ],
  run: async (parsed) => (await import("../consume/Consume.ts")).consume(parsed)
}
