/** The definition of `bench`. */
import type { Command } from "../../args/Command.ts"
import { CLUSTER } from "../../connect/ClientFlags.ts"

export const bench: Command = {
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
    {
      name: "duration",
      alias: "d",
      value: "DURATION",
      doc: "How long to measure. A number means seconds",
      fallback: "10s"
    },
    {
      name: "warm-up",
      value: "DURATION",
      doc: "How long to run before measuring. A number means seconds",
      fallback: "2s"
    },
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
  flagGroups: {
    Flags: "mode duration warm-up concurrency rate dry-run",
    Records: "record-size batch-size key payload compression seed",
    Topic: "topic partitions replication-factor",
    "Producers and consumers": "acks idempotent shared-producer fetch-size preload",
    Output: "json csv quiet"
  },
  examples: [
    ["Measure produce throughput with batches of 100 records", "chronik-effect bench --batch-size 100"],
    ["Measure 64 senders that share one producer", "chronik-effect bench --shared-producer"],
    ["Measure end-to-end latency at 1,000 records per second", "chronik-effect bench --mode round-trip --rate 1000"]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Bench.ts")).bench(parsed)
}
