/** The definition of `consume`. */
import type { Command } from "../../args/Command.ts"
import { CLUSTER, REGISTRY, TOPIC } from "../../connect/ClientFlags.ts"

export const consume: Command = {
  name: "consume",
  doc: "Print the records of a topic",
  notes: [
    "By default, the command prints one value per line and exits at the end of the topic. If an open transaction hides later records, it says so on stderr.",
    "With --group, a record is done once it is printed, even if a program such as head never reads it. Use --count instead.",
    "If there is a schema registry, keys and values that name a schema are printed as JSON.",
    "To find one record, search the output, or use the search on the topic's page in the web console. A group has passed the record if \"group describe\" shows a COMMITTED offset greater than the record's."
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
    {
      name: "count",
      alias: "n",
      value: "N",
      doc: 'Exit after N records, or "all". With --share, output to a pipe needs this flag or --follow'
    },
    {
      name: "group",
      alias: "g",
      value: "GROUP",
      doc: "Join this consumer group and commit offsets. Committed offsets take precedence over --from"
    },
    { name: "dry-run", doc: "Print what --group would get, but do not join or commit. With --share, print no records" },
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
  flagGroups: {
    Flags: "from follow count partition isolation-level",
    Output: "keys key-separator json format raw no-decode",
    Groups: "group share dry-run"
  },
  examples: [
    ["Print all records", "chronik-effect consume orders"],
    ["Take one job from a queue", "chronik-effect consume jobs --group workers --share --count 1"],
    ["Print the last hour's records, then wait for more", "chronik-effect consume orders --from -1h --follow"],
    [
      "Print the last 5 records of each partition with their positions",
      "chronik-effect consume orders --from -5 --format '%p:%o %s\\n'"
    ]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Consume.ts")).consume(parsed)
}
