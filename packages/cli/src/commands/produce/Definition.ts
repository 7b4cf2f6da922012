/** The definition of `produce`. */
import type { Command } from "../../args/Command.ts"
import { CLUSTER, ENCODING, REGISTRY, TOPIC } from "../../connect/ClientFlags.ts"

export const produce: Command = {
  name: "produce",
  doc: "Write records to a topic from standard input or files",
  notes: [
    "By default, each input line becomes the value of one record.",
    "In a compacted topic, a tombstone that names no partition goes to all partitions, because clients hash keys differently."
  ],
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
    { name: "json", describesInput: true, doc: 'Read each line as a JSON record, such as {"key":"a","value":"b"}' },
    { name: "tombstones", doc: "Send empty values as tombstones (null values)" },
    { name: "allow-expired", doc: "Write records even if they are already older than the topic's retention" },
    { name: "allow-unencoded", doc: "Write keys and values without a schema even if the topic has a subject for them" },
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
  flagGroups: {
    Flags: "file key key-separator header json dry-run quiet",
    Input: "whole tombstones allow-expired",
    Delivery: "partition acks compression",
    Schemas: "schema schema-version schema-message key-schema key-schema-version key-schema-message allow-unencoded"
  },
  examples: [
    ["Write one record", "echo hello | chronik-effect produce orders"],
    [
      "Write JSON with a key and a header",
      `echo '{"item":"book"}' | chronik-effect produce orders -k alice -H source=shop`
    ],
    ["Write the key:value lines of a file", "chronik-effect produce orders -K : --file orders.txt"],
    ["Encode JSON lines with a schema", "chronik-effect produce orders --schema orders-value --file orders.jsonl"]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Produce.ts")).produce(parsed)
}
