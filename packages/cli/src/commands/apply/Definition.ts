/** The definition of `apply`. */
import type { Command } from "../../args/Command.ts"
import { CLUSTER, JSON_OUTPUT } from "../../connect/ClientFlags.ts"

export const apply: Command = {
  name: "apply",
  doc: "Set up topics, configs, users, ACLs and quotas from YAML",
  notes: [
    "Reports all mistakes with their lines before it changes anything. A second run changes nothing, and an interrupted run can be repeated. docs/apply.md describes the file.",
    "Several files and YAML documents are read as one file. A dry run needs none of their passwords.",
    'To apply a file whenever a local broker starts, pass --apply to "serve", "cluster dev" or "run".',
    "Also lists what the cluster has beyond the file. Only --prune and --prune-only delete that.",
    "A run that deletes something, including records through a shorter retention, or that looks like a mistake asks first. Without a terminal, it needs --yes."
  ],
  arguments: [
    {
      name: "file",
      doc: "A YAML file, a directory of such files, or - for standard input",
      optional: true,
      repeated: true
    }
  ],
  flags: [
    { name: "dry-run", doc: "Show the changes without making them" },
    { name: "check", doc: "Like --dry-run, but fail if a real run without a terminal would fail" },
    { name: "prune", doc: "Delete what the file does not list, in the sections that it has" },
    {
      name: "prune-only",
      value: "SECTION",
      repeated: true,
      doc: "Prune only these: topics, configs, users, acls or quotas. Separate several with commas"
    },
    { name: "yes", doc: "Confirm the changes that delete something or look like a mistake" },
    { name: "export", doc: "Print the cluster's present state as such a file" },
    JSON_OUTPUT,
    ...CLUSTER
  ],
  examples: [
    ["Print what the cluster has, to start a file", "chronik-effect apply --export"],
    ["See what would change", "chronik-effect apply kafka.yaml --dry-run"],
    ["Make the changes", "chronik-effect apply kafka.yaml"],
    ["Check a directory in a pull request", "chronik-effect apply kafka/ --check"],
    ["See which ACLs pruning would delete", "chronik-effect apply kafka.yaml --prune-only acls --dry-run"]
  ],
  changes: "by-default",
  run: async (parsed) => (await import("./Apply.ts")).apply(parsed)
}
