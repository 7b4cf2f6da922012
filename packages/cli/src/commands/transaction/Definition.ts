/** Definitions of the `transaction` commands. */
import type { Command } from "../../args/Command.ts"
import { ANY_CLUSTER, CLUSTER, JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"

export const transaction: Command = {
  name: "transaction",
  doc: "List transactions, and abort one that blocks consumers",
  notes: [ANY_CLUSTER],
  flags: [],
  examples: [["Find transactions that block read_committed consumers", "chronik-effect transaction find-hanging"]],
  subcommands: [
    {
      name: "list",
      synonym: "ls",
      doc: "List transactional IDs with their state",
      flags: [JSON_OUTPUT, ...CLUSTER],
      examples: [["List all transactional IDs", "chronik-effect transaction list"]],
      changes: "nothing",
      run: async (parsed) => (await import("./Transaction.ts")).list(parsed)
    },
    {
      name: "describe",
      doc: "Show the state and partitions of a transaction",
      arguments: [{ name: "id", doc: "Transactional ID" }],
      flags: [JSON_OUTPUT, ...CLUSTER],
      examples: [["Describe a producer's current transaction", "chronik-effect transaction describe payments-1"]],
      changes: "nothing",
      run: async (parsed) => (await import("./Transaction.ts")).describe(parsed)
    },
    {
      name: "find-hanging",
      doc: "Find open transactions that no coordinator will complete",
      flags: [
        {
          name: "older-than",
          value: "DURATION",
          doc: "Check only transactions that have been idle for this long. A number means minutes",
          fallback: "15m"
        },
        JSON_OUTPUT,
        ...CLUSTER
      ],
      examples: [
        [
          "Check transactions that have been idle for an hour",
          "chronik-effect transaction find-hanging --older-than 60"
        ]
      ],
      changes: "nothing",
      run: async (parsed) => (await import("./Transaction.ts")).findHanging(parsed)
    },
    {
      name: "abort",
      doc: "Abort an open transaction, or a hanging one in one partition",
      notes: [
        "With a transactional ID, it aborts that ID's open transaction in all partitions, and waits until the transaction has ended. A producer that is still running is fenced.",
        'A hanging transaction needs its topic, partition and offset instead, which "transaction find-hanging" prints.'
      ],
      arguments: [
        { name: "name", doc: "Transactional ID, or the topic of a hanging transaction" },
        { name: "partition", doc: "Partition of the hanging transaction", optional: true },
        { name: "offset", doc: "First offset of the hanging transaction", optional: true }
      ],
      flags: [YES, ...CLUSTER],
      examples: [
        ["Abort the open transaction of a producer that has crashed", "chronik-effect transaction abort payments-1"],
        [
          "Abort the transaction that starts at offset 1200 of partition 0",
          "chronik-effect transaction abort orders 0 1200"
        ]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./Transaction.ts")).abort(parsed)
    }
  ]
}
