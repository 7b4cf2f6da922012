/** Definitions of `mirror` and `mirror cutover`. */
import type { Command, Flag } from "../../args/Command.ts"
import { JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"
import { BOTH_CLUSTERS, FOLLOWER_FLAGS } from "./SharedFlags.ts"

const flags = (allTopics: string, ...own: ReadonlyArray<Flag>): ReadonlyArray<Flag> => [
  ...BOTH_CLUSTERS,
  {
    name: "topic",
    value: "TOPIC",
    doc: "Select this topic, with its job queue's topics; * is a wildcard",
    fallback: allTopics,
    repeated: true
  },
  { name: "skip-topic", value: "TOPIC", doc: "Leave out this topic; * is a wildcard", repeated: true },
  { name: "group", value: "GROUP", doc: "Also move this group, even if the source does not list it", repeated: true },
  {
    name: "skip-group",
    value: "GROUP",
    doc: "Ignore this group's offsets and members; * is a wildcard",
    repeated: true
  },
  ...FOLLOWER_FLAGS,
  ...own,
  JSON_OUTPUT
]

const TWO_CLUSTERS =
  "The connection flags without --from, and their variables, are for the target. --timeout applies to both."

const cutover: Command = {
  name: "cutover",
  doc: "Finish the copy of mirrored topics, and make them writable",
  notes: [
    'Stop the topics\' producers and consumers first. The command copies the rest, verifies it, and moves the group offsets. It exits with 1 if a client is still active, and with 3 if the source has late writes to a topic of an earlier cutover. It warns about what it cannot know. It works whether or not "mirror" still runs, and you can repeat it. Only --remove-stopped-members changes the source.',
    TWO_CLUSTERS
  ],
  flags: flags(
    "all mirrored topics",
    {
      name: "idle",
      value: "DURATION",
      doc: "How long the source's topics and groups must stay unchanged. A number means seconds",
      fallback: "2s, or up to 60s if producers often pause"
    },
    {
      name: "remove-stopped-members",
      doc: "Remove stopped Kafka Streams instances and static members from the source's groups"
    }
  ),
  examples: [["Move one topic", "chronik-effect mirror cutover --from kafka:9092 -b new:9092 --topic orders"]],
  changes: "by-default",
  run: async (parsed) => (await import("./Mirror.ts")).cutOver(parsed)
}

export const mirror: Command = {
  name: "mirror",
  doc: "Migrate from another Kafka cluster, with the same offsets",
  notes: [
    'Prints a plan, and then copies records, configs, group offsets, ACLs, quotas and schemas until you stop it. Run it again to resume. The copies are read-only until "mirror cutover". The source is only read.',
    'To copy only some records, such as the last hour of a topic, pipe "consume --json" into "produce --json" instead.',
    TWO_CLUSTERS
  ],
  flags: flags(
    "all topics",
    { name: "dry-run", doc: "Only print the plan; exit with 1 if it has a problem" },
    {
      name: "throttle",
      value: "BYTES",
      doc: "Bytes to read from the source per second, such as 20MB",
      fallback: "no limit"
    },
    { ...YES, doc: "Also copy what the last start left out" }
  ),
  subcommands: [cutover],
  examples: [
    ["See what would be copied", "chronik-effect mirror --from kafka:9092 -b new:9092 --dry-run"],
    ["Follow some topics", "chronik-effect mirror --from kafka:9092 -b new:9092 --topic 'shop.*'"]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Mirror.ts")).mirror(parsed)
}
