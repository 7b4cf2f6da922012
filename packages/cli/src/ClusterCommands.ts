/**
 * The commands below `cluster`: what they are called, and where their code is.
 */
import type { Command, Flag } from "./args/Command.ts"
import { CLUSTER, JSON_OUTPUT, TIMEOUT } from "./ClientFlags.ts"

const DEV_DIRECTORY: Flag = {
  name: "data-dir",
  value: "DIR",
  doc: "Where the nodes keep their data and logs",
  fallback: "./chronik-cluster"
}

const NODE = { name: "node", doc: "its number, as --node-id gives it" }

const devOrder = (name: string, doc: string): Command => ({
  name,
  doc,
  arguments: [{ name: "node", doc: "its number" }],
  flags: [DEV_DIRECTORY],
  run: async (parsed) => (await import("./commands/ClusterDev.ts")).order(parsed)
})

export const cluster: Command = {
  name: "cluster",
  doc: "Look at a cluster, or try one out on this machine",
  flags: [],
  subcommands: [
    {
      name: "status",
      doc: "Show nodes, controller, partitions without a leader and replicas that are behind",
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      notes: ["The exit code is 1 while something is wrong. It works with any Kafka-compatible cluster."],
      run: async (parsed) => (await import("./commands/ClusterStatus.ts")).status(parsed)
    },
    {
      name: "add-node",
      doc: "Take a node into the cluster",
      arguments: [NODE],
      flags: [
        ...CLUSTER,
        { name: "observer", doc: "It never votes on the metadata; else it does while fewer than five do" },
        { name: "spread", doc: "Then move its share of all replicas to it" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      notes: ["Before or after it is started. It needs the address of one node of the cluster, and its own: --peer."],
      run: async (parsed) => (await import("./commands/ClusterMembers.ts")).addNode(parsed)
    },
    {
      name: "remove-node",
      doc: "Move everything off a node and let it go",
      arguments: [NODE],
      flags: [
        ...CLUSTER,
        { name: "fewer-replicas", doc: "Where no other node is left for a replica, go on with one less" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      notes: ["The cluster goes on with it when this command ends early. A node that is dead can be removed, too."],
      run: async (parsed) => (await import("./commands/ClusterMembers.ts")).removeNode(parsed)
    },
    {
      name: "transfer-leadership",
      doc: "Let another node be the controller",
      arguments: [NODE],
      flags: [...CLUSTER, JSON_OUTPUT, TIMEOUT],
      run: async (parsed) => (await import("./commands/ClusterMembers.ts")).transferLeadership(parsed)
    },
    {
      name: "rebalance",
      doc: "Let the first replica of every partition lead again",
      flags: [
        ...CLUSTER,
        { name: "spread", doc: "Move replicas instead, as few as needed, so that every node has its share" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      run: async (parsed) => (await import("./commands/ClusterMoves.ts")).rebalance(parsed)
    },
    {
      name: "reassign",
      doc: "Give a topic's partitions other replicas",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [
        ...CLUSTER,
        { name: "replicas", value: "N,N,N", doc: "Nodes that are to have it; the first one leads" },
        { name: "replication-factor", value: "N", doc: "Or how many: those that are there stay, others are spread" },
        { name: "partition", alias: "p", value: "N", doc: "This one", fallback: "all of the topic", repeated: true },
        { name: "cancel", doc: "Cancel the moves in progress and restore the original replicas" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      notes: ['The records are copied while clients go on; "cluster status" shows what still moves.'],
      run: async (parsed) => (await import("./commands/ClusterMoves.ts")).reassign(parsed)
    },
    {
      name: "reset-partition",
      doc: "Restart a partition with an empty log after all of its replicas are lost",
      arguments: [{ name: "topic", doc: "the topic's name" }],
      flags: [
        ...CLUSTER,
        { name: "partition", alias: "p", value: "N", doc: "The partition to reset" },
        { name: "execute", doc: "Reset it; without this flag the command only shows what is lost" },
        JSON_OUTPUT,
        TIMEOUT
      ],
      notes: [
        "A replica counts as lost if its node runs with a new disk, or is down and was removed with remove-node."
      ],
      run: async (parsed) => (await import("./commands/ClusterReset.ts")).reset(parsed)
    },
    {
      name: "recover",
      doc: "Turn the survivor of a lost majority into a cluster of one",
      flags: [
        { name: "data-dir", value: "DIR", doc: "The data directory of the stopped node" },
        { name: "execute", doc: "Change the directory; without it, only list what may be lost" },
        JSON_OUTPUT
      ],
      notes: [
        "Run it as the broker's user, on one node only. The former members can never join again with their old data."
      ],
      run: async (parsed) => (await import("./commands/ClusterRecover.ts")).recover(parsed)
    },
    {
      name: "conflict",
      doc: "Print records that a node saved before it truncated them",
      arguments: [{ name: "file", doc: "a file under conflicts/ or truncated/ in a data directory" }],
      flags: [],
      notes: ['It prints one JSON line per record, as "produce --json" reads them.'],
      run: async (parsed) => (await import("./commands/ClusterConflict.ts")).conflict(parsed)
    },
    {
      name: "dev",
      doc: "Run a cluster of several processes from this terminal",
      flags: [
        { name: "nodes", value: "N", doc: "How many nodes", fallback: "3" },
        DEV_DIRECTORY,
        {
          name: "kafka-port",
          value: "PORT",
          doc: "Port of the first node; the others take the next ones",
          fallback: "9092"
        },
        {
          name: "set",
          value: "NAME=VALUE",
          doc: "A broker config of all nodes, by Kafka's name; {node} in it is each one's number",
          repeated: true
        }
      ],
      notes: [
        "Nodes talk to each other on ports that are 1000 higher, and to operators on ports that are 2000 higher.",
        "Ctrl-C stops all; the data stays, and the next start goes on with it."
      ],
      subcommands: [
        devOrder("kill", "Kill a node as a crash would"),
        devOrder("pause", "Stop a node's process where it stands"),
        devOrder("resume", "Let a paused node go on"),
        devOrder("cut", "Take a node off the network between the nodes"),
        devOrder("mend", "Put it back"),
        devOrder("restart", "Stop a node in order, if it runs, and start it")
      ],
      run: async (parsed) => (await import("./commands/ClusterDev.ts")).dev(parsed)
    }
  ]
}
