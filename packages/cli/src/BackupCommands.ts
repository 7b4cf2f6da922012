/** `backup` and `restore`: topics and group offsets into a directory, and back into a cluster. */
import type { Command, Flag } from "./args/Command.ts"
import { CLUSTER, JSON_OUTPUT, TIMEOUT } from "./ClientFlags.ts"

const DIRECTORY = [{ name: "directory", doc: "the directory of the backup" }] as const

const COMMON: ReadonlyArray<Flag> = [
  { name: "skip-groups", doc: "Leave out the offsets of consumer groups" },
  { name: "quiet", alias: "q", doc: "Print only warnings and errors" },
  JSON_OUTPUT,
  ...CLUSTER,
  TIMEOUT
]

export const backup: Command = {
  name: "backup",
  doc: "Copy topics, their configs and group offsets from a running cluster into a directory",
  arguments: DIRECTORY,
  flags: [
    { name: "topic", value: "TOPIC", doc: "Back up this topic", fallback: "all topics", repeated: true },
    ...COMMON
  ],
  notes: [
    "Example: chronik-effect backup backups/monday --topic orders",
    "After an interruption, run the same command again to resume."
  ],
  run: async (parsed) => (await import("./commands/Backup.ts")).backup(parsed)
}

export const restore: Command = {
  name: "restore",
  doc: "Verify a backup and write it into a running cluster",
  arguments: DIRECTORY,
  flags: [
    {
      name: "topic",
      value: "TOPIC[=NEW_NAME]",
      doc: "Restore this topic, optionally under a new name",
      fallback: "all topics",
      repeated: true
    },
    { name: "verify-only", doc: "Only verify the backup; needs no cluster" },
    {
      name: "replication-factor",
      value: "N",
      doc: "Replicas of the topics that are created",
      fallback: "as in the backup, at most the number of brokers"
    },
    { name: "config", value: "NAME=VALUE", doc: "Set a config of every topic: retention.ms=30d", repeated: true },
    { name: "unset", value: "NAME", doc: "Leave out a saved config", repeated: true },
    { name: "allow-expired", doc: "Restore even if retention will delete some records right away" },
    ...COMMON
  ],
  notes: [
    "Example: chronik-effect restore backups/monday --topic orders=orders-restored",
    "A topic must be absent or empty. After an interruption, run the same command again to resume."
  ],
  run: async (parsed) => (await import("./commands/Backup.ts")).restore(parsed)
}
