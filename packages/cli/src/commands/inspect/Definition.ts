/** Definitions of the commands that inspect a node through its admin port. */
import type { Command, Flag } from "../../args/Command.ts"
import { ADMIN } from "../../connect/ClientFlags.ts"

const search = (what: string): Flag => ({
  name: "search",
  value: "TEXT",
  doc: `Show only ${what} whose name contains this text`
})

const ONE_NODE: Flag = { name: "one-node", doc: "Query only the node at -b or --admin, not the whole cluster" }

export const insight: ReadonlyArray<Command> = [
  {
    name: "trace",
    doc: "Show why requests are slow, or what they are waiting for",
    arguments: [
      {
        name: "count",
        doc: "Number of requests to show (default: 10, 1 with --last, 20 with --in-flight)",
        optional: true
      }
    ],
    flags: [
      { name: "slowest", doc: "Show the slowest requests of the last hour (the default)" },
      { name: "last", doc: "Show the most recent requests, out of each node's last 2,048" },
      { name: "failed", doc: "Show requests that failed; with --client or --topic, also lookups that found nothing" },
      { name: "follow", alias: "f", doc: "Show each request as it completes" },
      { name: "in-flight", doc: "Show the requests that are waiting right now, and what each waits for" },
      {
        name: "record",
        value: "TOPIC:PARTITION:OFFSET",
        doc: "Show a record's way from its producer to each group's commit"
      },
      {
        name: "trace-id",
        value: "ID",
        doc: "Show the way of each record with this trace ID or traceparent, within --since (default: 1h)"
      },
      { name: "group", value: "GROUP", doc: "With --record or --trace-id, show only this group" },
      { name: "api", value: "NAME", doc: "Show only this Kafka API, such as Produce, Fetch or JoinGroup" },
      { name: "topic", value: "TOPIC", doc: "Show only reads and writes of this topic" },
      { name: "client", synonym: "client-id", value: "ID", doc: "Show only requests with exactly this client ID" },
      { name: "since", value: "DURATION", doc: "Show only requests newer than this, such as 30s, 5m or 1h" },
      { name: "slower-than", value: "DURATION", doc: "Show only requests that took at least this long" },
      {
        name: "node-timeout",
        value: "DURATION",
        doc: "With --in-flight, how long another node has to respond (default: 1s)"
      },
      ONE_NODE,
      ...ADMIN
    ],
    flagGroups: {
      Flags: "slowest last failed follow in-flight json",
      Records: "record trace-id group",
      Filters: "api topic client since slower-than",
      Nodes: "one-node node-timeout"
    },
    examples: [
      ["Show the most recent produce request", "chronik-effect trace --last --api Produce"],
      ["Find out what a record waited for", "chronik-effect trace --record orders:0:42"],
      ["Find out what a hanging request is waiting for", "chronik-effect trace --in-flight"],
      ["Watch for requests that take 100 ms or longer", "chronik-effect trace --follow --slower-than 100ms"]
    ],
    changes: "nothing",
    run: async (parsed) => (await import("./Trace.ts")).trace(parsed)
  },
  {
    name: "top",
    doc: "Watch the cluster's throughput, busiest clients, latency and lag",
    notes: [
      "The clients are the busiest by bytes, by requests and by throttling, in turn. THROTTLED is the share of the time in which a quota paused the client. A request for several topics counts for one of them.",
      'With --json, "cluster" has the totals, and "nodes" has each node. The top-level figures are those of the node that was asked.'
    ],
    flags: [
      { name: "interval", value: "DURATION", doc: "Time between refreshes", fallback: "1s" },
      { name: "count", alias: "n", value: "N", doc: "Exit after N refreshes" },
      { name: "clients", value: "N", doc: "Number of rows for clients and their topics", fallback: "10" },
      ONE_NODE,
      ...ADMIN
    ],
    examples: [["Refresh every five seconds", "chronik-effect top --interval 5s"]],
    changes: "nothing",
    run: async (parsed) => (await import("./Top.ts")).top(parsed)
  },
  {
    name: "fibers",
    doc: "List each node's fibers (internal tasks) and their states",
    notes: [
      "Shows the supervision tree, with failed, stuck and busy fibers first.",
      "An idle fiber has no work. A fiber is stuck if its work has waited for 2 seconds.",
      "OLDEST is the age of the oldest message in the mailbox. BUSY is the total time spent handling messages."
    ],
    flags: [
      search("fibers"),
      { name: "limit", value: "N", doc: "Maximum number of fibers to show per node", fallback: "40" },
      ONE_NODE,
      ...ADMIN
    ],
    examples: [
      ["Show the partitions of a topic", "chronik-effect fibers --search orders"],
      ["Show the fibers that replicate to other nodes", "chronik-effect fibers --search replicator"]
    ],
    changes: "nothing",
    run: async (parsed) => (await import("./Inspect.ts")).fibers(parsed)
  },
  {
    name: "metrics",
    doc: "Print each node's metrics",
    flags: [search("metrics"), ONE_NODE, ...ADMIN],
    examples: [["Show the request metrics", "chronik-effect metrics --search request"]],
    changes: "nothing",
    run: async (parsed) => (await import("./Inspect.ts")).metrics(parsed)
  },
  {
    name: "events",
    doc: "Follow events such as leader changes and group rebalances",
    notes: [
      "Shows the events of all nodes, in the order of their clocks. A change that every node reports appears once. Warnings name the nodes that do not respond, and the events that a node no longer has."
    ],
    flags: [
      { name: "last", value: "N", doc: "Start with the N most recent events", fallback: "20" },
      {
        name: "follow",
        alias: "f",
        doc: "Keep printing new events (the default). Use --no-follow to exit after the recent events"
      },
      {
        name: "kind",
        value: "KIND",
        doc: "Show only this kind of event, such as leader-changed, rebalanced or slow-request",
        repeated: true
      },
      ONE_NODE,
      ...ADMIN
    ],
    examples: [["Print recent leader changes and exit", "chronik-effect events --kind leader-changed --no-follow"]],
    changes: "nothing",
    run: async (parsed) => (await import("./Events.ts")).events(parsed)
  }
]
