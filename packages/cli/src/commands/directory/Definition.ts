/** Definitions of the commands that change a node's data directory, so that an operator never has to edit its files. */
import { command } from "@chronik-effect/core/text/Command.ts"
import type { Command, Flag } from "../../args/Command.ts"
import { JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"
import type { edit } from "./Directory.ts"

const DATA_DIR: Flag = { name: "data-dir", value: "DIR", doc: "Data directory of the node (required)" }
const EXECUTE: Flag = { name: "execute", doc: "Make the change. Without this flag, the command only shows it" }
const LIST = ["List what a node has set aside", "chronik-effect directory list --data-dir data"] as const
const REPLICA = "topics/orders-0.ID"

const editing = (name: Parameters<typeof edit>[0], doc: string, note: string, path?: string): Command => ({
  name,
  doc,
  notes: [note],
  arguments: path === undefined ? [] : [{ name: "path", doc: "A path in the data directory" }],
  flags: [DATA_DIR, EXECUTE, YES],
  examples: [["Preview the change", command("chronik-effect directory", name, path, { "--data-dir": "data" })]],
  changes: "with-execute",
  run: async (parsed) => (await import("./Directory.ts")).edit(name, parsed)
})

export const directory: Command = {
  name: "directory",
  doc: "Clean up a node's data directory, or fix why it cannot start",
  notes: ["Run these commands on the node's host, as the user that runs the node."],
  flags: [],
  commandGroups: {
    Maintenance: "list delete rotate-key",
    Repairs: "accept-clock unlock set-aside accept-loss"
  },
  examples: [LIST],
  subcommands: [
    {
      name: "list",
      synonym: "ls",
      doc: "List failed replicas, and files that the node has set aside",
      flags: [DATA_DIR, JSON_OUTPUT],
      examples: [LIST],
      changes: "nothing",
      run: async (parsed) => (await import("./Directory.ts")).list(parsed)
    },
    editing(
      "delete",
      'Delete an entry of "directory list"',
      "The node may keep running, unless the entry is a failed replica that has not been replaced. Without a terminal, add --yes.",
      REPLICA
    ),
    editing(
      "accept-loss",
      "Use a failed replica although it may lack acknowledged records",
      "Stop the node first. Use this only if no other replica can return.",
      REPLICA
    ),
    editing(
      "set-aside",
      "Rename an unreadable file of a partition, so that the node can start",
      "Stop the node first. The file is kept with the suffix .stray.",
      `${REPLICA}/FILE`
    ),
    {
      ...editing(
        "readmit",
        "Use a directory that was wrongly rejected as an outdated copy",
        "Use this only if the directory was marked as an outdated copy because the node had once started without it."
      ),
      hidden: true
    },
    editing(
      "unlock",
      "Remove the lock that a node on another host has left behind",
      "Use this only if the node's error says so. A crash normally leaves no lock."
    ),
    editing(
      "accept-clock",
      "Let data expire after a clock jump or a long downtime",
      'Stop the node first. For a running node, use "cluster accept-clock".'
    ),
    editing("rotate-key", "Replace the generated admin key at the next start", "Stop the node first.")
  ]
}
