/** The definition of `doctor`. */
import type { Command } from "../../args/Command.ts"
import { ADMIN, CLUSTER, JSON_OUTPUT } from "../../connect/ClientFlags.ts"

export const doctor: Command = {
  name: "doctor",
  doc: "Diagnose why clients cannot use a cluster",
  notes: [
    "Checks advertised addresses, cluster health, disk space and the ACLs of job queues. Exits with 1 if it finds a problem.",
    "If a node closes new connections, the command asks the admin port whether that node has too many."
  ],
  arguments: [
    { name: "address", doc: "The HOST:PORT that your clients use (default: --bootstrap-server)", optional: true }
  ],
  flags: [
    { name: "write", doc: "Also write and read a record in a temporary topic" },
    { name: "dry-run", doc: "With --write: only check that the topic can be created" },
    JSON_OUTPUT,
    ...CLUSTER,
    ...ADMIN.filter(({ name }) => name === "admin" || name === "admin-key-file")
  ],
  examples: [["Check a cluster, including a test write", "chronik-effect doctor kafka.example.com:9092 --write"]],
  changes: "by-default",
  run: async (parsed) => (await import("./Doctor.ts")).doctor(parsed)
}
