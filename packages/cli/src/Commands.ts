/**
 * The command tree. Each command's implementation is loaded on demand, so that `topic list` does not load the broker and `serve`
 * does not load the benchmark's histogram library.
 */

import type { Argument, Command, Flag } from "./args/Command.ts"
import { acl } from "./commands/acl/Definition.ts"
import { apply } from "./commands/apply/Definition.ts"
import { archive } from "./commands/archive/Definition.ts"
import { backup, restore, salvage } from "./commands/backup/Definition.ts"
import { cluster } from "./commands/cluster/Definition.ts"
import { directory } from "./commands/directory/Definition.ts"
import { group, transaction } from "./commands/group/Definition.ts"
import { insight } from "./commands/inspect/Definition.ts"
import { mirror } from "./commands/mirror/Definition.ts"
import { quota } from "./commands/quota/Definition.ts"
import { run } from "./commands/run/Definition.ts"
import { schema } from "./commands/schema/Definition.ts"
import { TESTING_FLAGS, testing } from "./commands/testing/Definition.ts"
import { consume, produce, topic } from "./commands/topic/Definition.ts"
import { cert, user } from "./commands/user/Definition.ts"
import { CLUSTER, JSON_OUTPUT, PLAN_FLAGS } from "./connect/ClientFlags.ts"
import { SETTINGS } from "./settings/Setting.ts"

/** The flags that configure a node, shared by `serve` and `config print`. */
const NODE_FLAGS: ReadonlyArray<Flag> = [
  {
    name: "config",
    alias: "c",
    value: "FILE",
    doc: "Read settings from a TOML file or from Kafka's server.properties",
    variable: "CHRONIK_CONFIG"
  },
  {
    name: "kafka-env",
    doc: "Read KAFKA_* and KAFKA_CFG_* environment variables, as Kafka's container images do",
    variable: "CHRONIK_KAFKA_ENV"
  },
  ...SETTINGS,
  { name: "set", value: "NAME=VALUE", doc: "Set a Kafka broker config, such as log.retention.ms=7d", repeated: true }
]

const serve: Command = {
  name: "serve",
  doc: "Start a broker",
  notes: [
    "Settings can also come from environment variables or from a TOML file. For example, --data-dir is CHRONIK_DATA_DIR in the environment and data-dir in the file. A Kafka broker config such as log.retention.ms is CHRONIK_BROKER_LOG_RETENTION_MS in the environment and goes in the file's [broker] table. Flags override variables, and variables override the file.",
    "Ctrl-C stops the broker gracefully. A second Ctrl-C stops it immediately."
  ],
  flags: [
    ...NODE_FLAGS,
    {
      name: "ready-file",
      value: "FILE",
      doc: "Write the broker's address to this file once it is ready, and remove the file on shutdown"
    },
    ...TESTING_FLAGS
  ],
  examples: [
    ["Start a broker on 127.0.0.1:9092", "chronik-effect serve"],
    ["Start an in-memory broker on a free port", "chronik-effect serve --ephemeral --kafka-port 0"],
    ["Start a broker for tests, with a topic", "chronik-effect serve --testing --topic orders:3"],
    ["Accept clients from other hosts", "chronik-effect serve --host 0.0.0.0 --advertised-addr kafka.example.com"]
  ],
  run: async (parsed) => (await import("./commands/serve/Serve.ts")).serve(parsed)
}

const RESOURCE_ARGUMENTS: ReadonlyArray<Argument> = [
  { name: "kind", doc: "Resource type: topic, broker or group" },
  { name: "name", doc: "Topic name, group ID or broker ID. Omit the broker ID to mean all brokers", optional: true }
]

const config: Command = {
  name: "config",
  doc: "Show and change topic, broker and group configs",
  notes: ['"config describe" and "config alter" work with any Kafka-compatible cluster.'],
  flags: [],
  examples: [["Show the configs that are set on a topic", "chronik-effect config describe topic orders"]],
  subcommands: [
    {
      name: "describe",
      doc: "Show the configs that are set on a topic, broker or group",
      notes: ["Without a group ID, it shows the configs of all groups, including deleted ones."],
      arguments: RESOURCE_ARGUMENTS,
      flags: [{ name: "all", doc: "Show all effective values, including defaults" }, JSON_OUTPUT, ...CLUSTER],
      examples: [["Show every effective config of broker 1", "chronik-effect config describe broker 1 --all"]],
      run: async (parsed) => (await import("./commands/config/Config.ts")).describe(parsed)
    },
    {
      name: "alter",
      doc: "Change the configs of a topic, broker or group",
      notes: ["The changes are atomic: either all of them apply, or none."],
      arguments: RESOURCE_ARGUMENTS,
      flags: [
        {
          name: "set",
          synonym: "config",
          value: "NAME=VALUE",
          doc: "Set a config, such as retention.ms=7d",
          repeated: true
        },
        { name: "unset", value: "NAME", doc: "Reset a config to its default", repeated: true },
        ...PLAN_FLAGS,
        ...CLUSTER
      ],
      examples: [
        ["Keep a topic's records for a week", "chronik-effect config alter topic orders --set retention.ms=7d"],
        ["Change the default retention on all brokers", "chronik-effect config alter broker --set log.retention.ms=3d"]
      ],
      run: async (parsed) => (await import("./commands/config/Config.ts")).alter(parsed)
    },
    {
      name: "print",
      doc: 'Show the settings that "serve" would use, and their sources',
      notes: ['Accepts the same settings as "serve". It does not start or contact a broker.'],
      flags: [
        { name: "all", doc: "Include Kafka broker configs that have their default value" },
        JSON_OUTPUT,
        ...NODE_FLAGS
      ],
      examples: [["Check a config file", "chronik-effect config print --config server.properties"]],
      run: async (parsed) => (await import("./commands/config/ConfigPrint.ts")).configPrint(parsed)
    }
  ]
}

const ready: Command = {
  name: "ready",
  doc: "Wait until a broker is ready",
  notes: ["Exits with 0 once a broker is ready, or with 1 if --timeout expires first."],
  flags: CLUSTER,
  examples: [["Wait up to a minute in a script", "chronik-effect ready --timeout 60"]],
  run: async (parsed) => (await import("./commands/ready/Ready.ts")).ready(parsed)
}

const bench: Command = {
  name: "bench",
  doc: "Benchmark any Kafka-compatible cluster",
  notes: [
    "After a run, the command reads all records back and verifies their count, their order within each partition and their checksums. It exits with 1 if a request fails or a record does not match.",
    "Each sender writes to one fixed partition, regardless of the record keys. By default, it has its own connection.",
    "With --shared-producer, each sender passes one record at a time to a producer with one connection per broker. That producer does not linger or retry. It sends batches of up to 16 KiB, with up to 5 requests in flight per broker. Latencies and errors are then counted per record."
  ],
  flags: [
    {
      name: "mode",
      alias: "m",
      value: "MODE",
      doc: "Workloads to run, separated by commas: produce, consume, round-trip or metadata",
      fallback: "produce"
    },
    { name: "concurrency", alias: "n", value: "N", doc: "Number of concurrent senders or readers", fallback: "64" },
    {
      name: "shared-producer",
      doc: "Let the senders share one batching producer, as in an application. For produce and round-trip, without --batch-size or --acks 0"
    },
    { name: "record-size", value: "BYTES", doc: "Size of each record's value", fallback: "1024" },
    { name: "batch-size", value: "RECORDS", doc: "Records per produce request", fallback: "1" },
    { name: "partitions", alias: "p", value: "N", doc: "Number of partitions of the temporary topic", fallback: "16" },
    {
      name: "replication-factor",
      alias: "r",
      value: "N",
      doc: "Replication factor of the temporary topic",
      fallback: "the broker's default"
    },
    {
      name: "topic",
      value: "NAME",
      doc: "Use this existing topic instead of a temporary topic. It is not deleted afterward"
    },
    { name: "duration", alias: "d", value: "SECONDS", doc: "How long to measure", fallback: "10" },
    { name: "warm-up", value: "SECONDS", doc: "How long to run before measuring", fallback: "2" },
    { name: "acks", value: "ACKS", doc: "Required acknowledgements: all, 1 or 0", fallback: "all" },
    { name: "idempotent", doc: "Use idempotent producers" },
    {
      name: "compression",
      value: "CODEC",
      doc: "Compression codec: none, gzip, snappy, lz4 or zstd",
      fallback: "none"
    },
    {
      name: "rate",
      value: "RECORDS/S",
      doc: "Send at this fixed rate (open loop) and measure latency from each record's scheduled send time",
      fallback: "as fast as the broker responds"
    },
    {
      name: "key",
      value: "PATTERN",
      doc: "Record keys: none, sequence, fixed:TEXT, random, or random:N for N distinct keys",
      fallback: "none"
    },
    { name: "payload", value: "PATTERN", doc: "Record values: text, json, random or zeros", fallback: "text" },
    { name: "fetch-size", value: "BYTES", doc: "Maximum size of a fetch response", fallback: "1048576" },
    {
      name: "preload",
      value: "RECORDS",
      doc: "Records to write before the consume workload starts",
      fallback: "100000"
    },
    { name: "seed", value: "N", doc: "Random seed for keys and values", fallback: "1" },
    { name: "json", value: "FILE", doc: "Write the results as JSON; - means standard output" },
    { name: "csv", value: "FILE", doc: "Write the results as CSV, one line per workload; - means standard output" },
    { name: "quiet", alias: "q", doc: "Do not print progress" },
    ...CLUSTER
  ],
  examples: [
    ["Measure produce throughput with batches of 100 records", "chronik-effect bench --batch-size 100"],
    ["Measure 64 senders that share one producer", "chronik-effect bench --shared-producer"],
    ["Measure end-to-end latency at 1,000 records per second", "chronik-effect bench --mode round-trip --rate 1000"]
  ],
  run: async (parsed) => (await import("./commands/bench/Bench.ts")).bench(parsed)
}

const doctor: Command = {
  name: "doctor",
  doc: "Diagnose why clients cannot use a cluster",
  notes: ["Checks advertised addresses, cluster health and disk space. Exits with 1 if it finds a problem."],
  arguments: [
    { name: "address", doc: "The HOST:PORT that your clients use (default: --bootstrap-server)", optional: true }
  ],
  flags: [{ name: "write", doc: "Also write and read a record in a temporary topic" }, JSON_OUTPUT, ...CLUSTER],
  examples: [["Check a cluster, including a test write", "chronik-effect doctor kafka.example.com:9092 --write"]],
  run: async (parsed) => (await import("./commands/doctor/Doctor.ts")).doctor(parsed)
}

const completion: Command = {
  name: "completion",
  doc: "Print a shell completion script",
  arguments: [{ name: "shell", doc: "bash, zsh or fish" }],
  flags: [],
  examples: [["Enable completion in the current Bash session", "source <(chronik-effect completion bash)"]],
  run: async (parsed) => (await import("./commands/completion/Completion.ts")).completion(parsed, ROOT)
}

export const ROOT: Command = {
  name: "chronik-effect",
  doc: "A Kafka-compatible broker and its command-line tools, in one npm package",
  flags: [{ name: "version", alias: "v", doc: "Show the version" }],
  examples: [
    ["Start a broker", "chronik-effect serve"],
    ["In another terminal, write a record", "echo hello | chronik-effect produce greetings"],
    ["Read it back", "chronik-effect consume greetings"],
    ["Show the help for a command", "chronik-effect topic create --help"]
  ],
  subcommands: [
    serve,
    run,
    ready,
    cluster,
    topic,
    produce,
    consume,
    schema,
    group,
    transaction,
    archive,
    backup,
    restore,
    mirror,
    salvage,
    directory,
    user,
    cert,
    config,
    acl,
    quota,
    apply,
    ...insight,
    testing,
    doctor,
    bench,
    completion
  ]
}
