/**
 * Every command of the program, its flags and where its code is. The code is loaded when the command is asked for, so that
 * `topic list` does not pay for a broker, nor `serve` for a histogram.
 */
import { acl } from "./AclCommands.ts"
import type { Command, Flag } from "./args/Command.ts"
import { backup, restore } from "./BackupCommands.ts"
import { CLUSTER, JSON_OUTPUT, TIMEOUT } from "./ClientFlags.ts"
import { cluster } from "./ClusterCommands.ts"
import { insight } from "./InsightCommands.ts"
import { SETTINGS } from "./settings/Setting.ts"
import { cert, user } from "./UserCommands.ts"

/** What decides how a node runs: `serve` uses it, `config print` shows it. */
const NODE_FLAGS: ReadonlyArray<Flag> = [
  {
    name: "config",
    alias: "c",
    value: "FILE",
    doc: "TOML with these settings and a table [broker], or Kafka's server.properties; or CHRONIK_CONFIG"
  },
  {
    name: "kafka-env",
    doc: "Read KAFKA_* and KAFKA_CFG_* variables as Kafka's container images do; or CHRONIK_KAFKA_ENV"
  },
  ...SETTINGS,
  { name: "set", value: "NAME=VALUE", doc: "A broker config by Kafka's name: log.retention.ms=7d", repeated: true }
]

const serve: Command = {
  name: "serve",
  doc: "Start a broker",
  flags: [
    ...NODE_FLAGS,
    { name: "ready-file", value: "FILE", doc: "Written with the address when the broker serves, removed when it stops" }
  ],
  notes: [
    "Each setting is also the variable CHRONIK_DATA_DIR, CHRONIK_KAFKA_PORT and so on (Kafka's own names: CHRONIK_BROKER_LOG_RETENTION_MS),",
    "and a key of the file. A flag wins over a variable, a variable over the file.",
    "Ctrl-C stops in order; a second Ctrl-C stops at once."
  ],
  run: async (parsed) => (await import("./commands/Serve.ts")).serve(parsed)
}

const topic: Command = {
  name: "topic",
  doc: "Create, list, describe, alter and delete topics of any Kafka-compatible cluster",
  flags: [],
  subcommands: [
    {
      name: "create",
      doc: "Create a topic",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [
        ...CLUSTER,
        { name: "partitions", alias: "p", value: "N", doc: "Number of partitions", fallback: "the broker's" },
        { name: "replication-factor", value: "N", doc: "Replicas of each partition", fallback: "the broker's" },
        {
          name: "config",
          value: "NAME=VALUE",
          doc: "A topic config: retention.ms=3600000",
          repeated: true
        },
        { name: "if-not-exists", doc: "Succeed when the topic is already there" },
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/Topic.ts")).create(parsed)
    },
    {
      name: "list",
      doc: "List topics",
      flags: [...CLUSTER, { name: "internal", doc: "Internal topics as well" }, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Topic.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show a topic's partitions, offsets and configs",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Topic.ts")).describe(parsed)
    },
    {
      name: "alter",
      doc: "Give a topic more partitions, or other configs",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [
        ...CLUSTER,
        { name: "partitions", alias: "p", value: "N", doc: "So many partitions; never fewer than there are" },
        { name: "config", value: "NAME=VALUE", doc: "A topic config: retention.ms=7d", repeated: true },
        { name: "unset", value: "NAME", doc: "A config back to what the broker says", repeated: true },
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/Topic.ts")).alter(parsed)
    },
    {
      name: "delete",
      doc: "Delete a topic and its data",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [...CLUSTER, { name: "if-exists", doc: "Succeed when there is no such topic" }, TIMEOUT],
      run: async (parsed) => (await import("./commands/Topic.ts")).remove(parsed)
    }
  ]
}

const TOPIC_ARGUMENT = { name: "topic", doc: "the topic's name" }

const produce: Command = {
  name: "produce",
  doc: "Write lines, files or JSON as records",
  arguments: [TOPIC_ARGUMENT],
  flags: [
    ...CLUSTER,
    { name: "file", alias: "f", value: "FILE", doc: "Read this file; - is the input", fallback: "-", repeated: true },
    { name: "whole", doc: "All of a file is one record, not each line" },
    { name: "key", alias: "k", value: "TEXT", doc: "The key of every record" },
    { name: "key-separator", alias: "K", value: "TEXT", doc: "Each line is a key, this, and a value; \\t is a tab" },
    { name: "header", alias: "H", value: "NAME=VALUE", doc: "A header of every record", repeated: true },
    { name: "json", doc: 'Each line is a record in JSON: {"key":"a","value":"b"}' },
    { name: "tombstones", doc: "An empty value deletes its key" },
    { name: "partition", alias: "p", value: "N", doc: "Write there", fallback: "by the key, as Kafka's clients" },
    { name: "acks", value: "ACKS", doc: "all, 1 or 0", fallback: "all" },
    { name: "compression", value: "CODEC", doc: "none, gzip, snappy, lz4 or zstd", fallback: "none" },
    { name: "quiet", alias: "q", doc: "Do not say how many were written" },
    TIMEOUT
  ],
  run: async (parsed) => (await import("./commands/Produce.ts")).produce(parsed)
}

const consume: Command = {
  name: "consume",
  doc: "Print the records of a topic",
  arguments: [TOPIC_ARGUMENT],
  flags: [
    ...CLUSTER,
    { name: "from", value: "WHERE", doc: "beginning, end, OFFSET, -N (the last N) or a time", fallback: "beginning" },
    { name: "follow", alias: "f", doc: "Go on with what comes, instead of ending at the end" },
    { name: "count", alias: "n", value: "N", doc: "End after so many records" },
    { name: "group", alias: "g", value: "GROUP", doc: "As a member of this group; goes on where it was" },
    { name: "partition", alias: "p", value: "N", doc: "This one only" },
    { name: "keys", doc: "Key, tab, value" },
    { name: "key-separator", alias: "K", value: "TEXT", doc: "Key, this, value" },
    { name: "raw", doc: "No newline behind a record" },
    { name: "json", doc: "A line of JSON for each record; produce --json reads it" },
    TIMEOUT
  ],
  run: async (parsed) => (await import("./commands/Consume.ts")).consume(parsed)
}

const GROUP_ARGUMENT = { name: "group", doc: "the group's id" }

const group: Command = {
  name: "group",
  doc: "List, describe, reset and delete consumer groups of any Kafka-compatible cluster",
  flags: [],
  subcommands: [
    {
      name: "list",
      doc: "List groups with their type and state",
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Group.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show a group's members, committed offsets and lag",
      arguments: [GROUP_ARGUMENT],
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Group.ts")).describe(parsed)
    },
    {
      name: "reset",
      doc: "Move a group's committed offsets; it must have no members",
      arguments: [GROUP_ARGUMENT],
      flags: [
        ...CLUSTER,
        {
          name: "topic",
          value: "TOPIC[:P,P]",
          doc: "Which topics, or partitions of them",
          fallback: "all that the group has committed",
          repeated: true
        },
        { name: "to-earliest", doc: "To the start of each log" },
        { name: "to-latest", doc: "To the end of each log" },
        { name: "to-offset", value: "OFFSET", doc: "To this offset, or the nearest in the log" },
        { name: "shift-by", value: "N", doc: "Forward by N records, backward by a negative N: --shift-by=-10" },
        { name: "to-datetime", value: "TIME", doc: "To the first record from then on: 2026-11-27T20:00:00Z" },
        { name: "execute", doc: "Do it; without this the plan is shown" },
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/Group.ts")).reset(parsed)
    },
    {
      name: "delete",
      doc: "Delete a group without members, and its offsets",
      arguments: [GROUP_ARGUMENT],
      flags: [...CLUSTER, TIMEOUT],
      run: async (parsed) => (await import("./commands/Group.ts")).remove(parsed)
    }
  ]
}

const transaction: Command = {
  name: "transaction",
  doc: "List and describe transactions of any Kafka-compatible cluster, find and end those that hang",
  flags: [],
  subcommands: [
    {
      name: "list",
      doc: "List transactional ids with their state",
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Transaction.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show an id's state and the partitions of its transaction",
      arguments: [{ name: "id", doc: "the transactional id" }],
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Transaction.ts")).describe(parsed)
    },
    {
      name: "find-hanging",
      doc: "Find open transactions that no coordinator will end",
      flags: [
        ...CLUSTER,
        { name: "older-than", value: "MINUTES", doc: "Nothing was written in them for so long", fallback: "15" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/Transaction.ts")).findHanging(parsed)
    },
    {
      name: "abort",
      doc: "End a transaction that hangs in one partition",
      arguments: [
        { name: "topic", doc: "its name" },
        { name: "partition", doc: "its number" },
        { name: "offset", doc: "where the transaction begins" }
      ],
      flags: [...CLUSTER, TIMEOUT],
      run: async (parsed) => (await import("./commands/Transaction.ts")).abort(parsed)
    }
  ]
}

const RESOURCE_ARGUMENTS = [
  { name: "kind", doc: "topic, broker or group" },
  { name: "name", doc: "its name; of a broker the id, or nothing for all brokers", optional: true }
]

const config: Command = {
  name: "config",
  doc: "Show and change configs of topics, brokers and groups of any Kafka-compatible cluster",
  flags: [],
  subcommands: [
    {
      name: "describe",
      doc: "Show what is set",
      arguments: RESOURCE_ARGUMENTS,
      flags: [...CLUSTER, { name: "all", doc: "Everything that counts, defaults as well" }, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/Config.ts")).describe(parsed)
    },
    {
      name: "alter",
      doc: "Set and unset; all changes apply, or none",
      arguments: RESOURCE_ARGUMENTS,
      flags: [
        ...CLUSTER,
        { name: "set", value: "NAME=VALUE", doc: "retention.ms=3600000", repeated: true },
        { name: "unset", value: "NAME", doc: "Back to what the broker says", repeated: true },
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/Config.ts")).alter(parsed)
    },
    {
      name: "print",
      doc: "Show with which settings a node would start here, and who gave each",
      flags: [...NODE_FLAGS, { name: "all", doc: "Defaults of Kafka's broker configs as well" }, JSON_OUTPUT],
      run: async (parsed) => (await import("./commands/ConfigPrint.ts")).configPrint(parsed)
    }
  ]
}

const ready: Command = {
  name: "ready",
  doc: "Wait until a broker serves: exit code 0 when it does, 1 when the time is over",
  flags: [...CLUSTER, TIMEOUT],
  run: async (parsed) => (await import("./commands/Ready.ts")).ready(parsed)
}

const bench: Command = {
  name: "bench",
  doc: "Measure any Kafka-compatible server, and check that what was written is what is read",
  flags: [
    ...CLUSTER,
    { name: "mode", alias: "m", value: "MODE", doc: "produce, consume, round-trip or metadata", fallback: "produce" },
    { name: "concurrency", alias: "n", value: "N", doc: "Connections that work at once", fallback: "64" },
    { name: "record-size", value: "BYTES", doc: "Bytes of a record's value", fallback: "1024" },
    { name: "batch-size", value: "RECORDS", doc: "Records in each produce request", fallback: "1" },
    {
      name: "partitions",
      alias: "p",
      value: "N",
      doc: "Partitions of the topic that is made for the run",
      fallback: "16"
    },
    { name: "replication-factor", value: "N", doc: "Its replicas", fallback: "the broker's" },
    {
      name: "topic",
      value: "NAME",
      doc: "Use this existing topic and leave it there",
      fallback: "a new one, deleted afterwards"
    },
    { name: "duration", alias: "d", value: "SECONDS", doc: "How long to measure", fallback: "10" },
    { name: "warm-up", value: "SECONDS", doc: "How long to run before measuring", fallback: "2" },
    { name: "acks", value: "ACKS", doc: "all, 1 or 0", fallback: "all" },
    { name: "idempotent", doc: "Produce with a producer id and sequences" },
    { name: "compression", value: "CODEC", doc: "none, gzip, snappy, lz4 or zstd", fallback: "none" },
    {
      name: "rate",
      value: "RECORDS/S",
      doc: "Open loop at this rate: latency counts from when a record was due",
      fallback: "closed loop, as fast as answers come"
    },
    { name: "key", value: "PATTERN", doc: "none, sequence, random[:DISTINCT] or fixed:TEXT", fallback: "none" },
    { name: "payload", value: "PATTERN", doc: "text, json, random or zeros", fallback: "text" },
    { name: "fetch-size", value: "BYTES", doc: "Most bytes of one fetch answer", fallback: "1048576" },
    { name: "preload", value: "RECORDS", doc: "Records written before mode consume reads", fallback: "100000" },
    { name: "seed", value: "N", doc: "Of keys and payloads", fallback: "1" },
    { name: "json", value: "FILE", doc: "Write the result as JSON; - is the standard output" },
    { name: "csv", value: "FILE", doc: "Write the result as CSV, one line a mode; - is the standard output" },
    { name: "quiet", alias: "q", doc: "No progress" },
    TIMEOUT
  ],
  notes: [
    "The records of a run are always read back and checked: their number, their order in each partition, a checksum of each.",
    "The exit code is 1 when anything is off. Records keep to the partition of their connection, whatever their key is."
  ],
  run: async (parsed) => (await import("./commands/Bench.ts")).bench(parsed)
}

const doctor: Command = {
  name: "doctor",
  doc: "Find out why clients cannot use a cluster",
  arguments: [{ name: "address", doc: "HOST:PORT, as clients have it", optional: true }],
  flags: [
    ...CLUSTER,
    { name: "write", doc: "Also write and read a record, in a topic made for it" },
    JSON_OUTPUT,
    TIMEOUT
  ],
  run: async (parsed) => (await import("./commands/Doctor.ts")).doctor(parsed)
}

const completion: Command = {
  name: "completion",
  doc: "Print the completions of a shell: source <(chronik-effect completion bash)",
  arguments: [{ name: "shell", doc: "bash, zsh or fish" }],
  flags: [],
  run: async (parsed) => (await import("./commands/Completion.ts")).completion(parsed, ROOT)
}

export const ROOT: Command = {
  name: "chronik-effect",
  doc: "A Kafka-compatible, durable log in one npm package",
  flags: [{ name: "version", alias: "v", doc: "Show the version" }],
  subcommands: [
    serve,
    ready,
    cluster,
    topic,
    produce,
    consume,
    group,
    transaction,
    backup,
    restore,
    user,
    cert,
    config,
    acl,
    ...insight,
    doctor,
    bench,
    completion
  ]
}
