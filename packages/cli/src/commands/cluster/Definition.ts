/** Definitions of the `cluster` commands. */

import { command } from "@chronik-effect/core/text/Command.ts"
import type { Argument, Command, Flag } from "../../args/Command.ts"
import { ADMIN, CLUSTER, JSON_OUTPUT, YES } from "../../connect/ClientFlags.ts"
import { ARCHIVE_SETTINGS } from "../../settings/ArchiveSettings.ts"

const DEV_DIRECTORY: Flag = {
  name: "data-dir",
  value: "DIR",
  doc: "Directory for the cluster's data and logs",
  fallback: "./chronik-cluster"
}

const NODE: Argument = { name: "node", doc: "Node ID" }
const TOPIC: Argument = { name: "topic", doc: "Topic name" }

const devOrder = (name: string, doc: string, example: string): Command => ({
  name,
  doc,
  notes: [
    'Run this in a second terminal while "cluster dev" is running. Use the same working directory, or pass the same --data-dir.'
  ],
  arguments: [NODE],
  flags: [DEV_DIRECTORY],
  examples: [[example, command("chronik-effect cluster dev", name, 2)]],
  changes: "by-default",
  run: async (parsed) => (await import("./ClusterDev.ts")).control(parsed)
})

export const cluster: Command = {
  name: "cluster",
  doc: "Check health, add or remove nodes, or start a local cluster",
  flags: [],
  commandGroups: {
    "Everyday commands": "status dev",
    "Nodes and replicas": "add-node remove-node rebalance reassign transfer-leadership finish-upgrade",
    Repairs: "accept-clock conflict reset-partition recover"
  },
  examples: [
    ["Start a local three-node cluster", "chronik-effect cluster dev"],
    ["Check a cluster's health", "chronik-effect cluster status"]
  ],
  subcommands: [
    {
      name: "status",
      doc: "Show the nodes, their versions and any problems",
      notes: [
        "Problems include nodes that are down, partitions without a leader and under-replicated partitions. Exits with 1 if the cluster is unhealthy. Works with any Kafka-compatible cluster."
      ],
      flags: [JSON_OUTPUT, ...CLUSTER],
      examples: [["Check a remote cluster", "chronik-effect cluster status -b kafka-1:9092,kafka-2:9092"]],
      changes: "nothing",
      run: async (parsed) => (await import("./ClusterStatus.ts")).status(parsed)
    },
    {
      name: "finish-upgrade",
      doc: "End an upgrade that --hold-upgrade has kept open",
      notes: [
        "Afterward, the cluster uses the new data format, and no node can return to the previous release. All nodes must be up and run the new release. The command also works on a single node, and you can repeat it."
      ],
      flags: [YES, ...ADMIN],
      examples: [["Keep the new release", "chronik-effect cluster finish-upgrade"]],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterUpgrade.ts")).finishUpgrade(parsed)
    },
    {
      name: "accept-clock",
      doc: "Let data expire after a clock jump or a long downtime",
      notes: [
        'The command applies to the running node that --admin or -b names, which then deletes what has expired. It also works on a single node, and on a full disk. For a stopped node, use "directory accept-clock".'
      ],
      flags: [
        { name: "execute", doc: "Accept the time. Without this flag, the command only shows what the node keeps" },
        ...ADMIN
      ],
      examples: [["Show the node's time, and what would be deleted", "chronik-effect cluster accept-clock"]],
      changes: "with-execute",
      run: async (parsed) => (await import("./ClusterClock.ts")).acceptClock(parsed)
    },
    {
      name: "add-node",
      doc: "Add a node to the cluster",
      notes: [
        'Run this before or after you start the new node. Start the node with "serve --node-id" and two --peer flags: its own address and the address of an existing node.',
        "The new node becomes a voter in the metadata quorum if the cluster has fewer than five voters."
      ],
      arguments: [NODE],
      flags: [
        { name: "observer", doc: "Never make this node a voter" },
        { name: "spread", doc: "After the node joins, move an even share of the existing replicas to it" },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [["Add node 4 and move replicas to it", "chronik-effect cluster add-node 4 --spread"]],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterMembers.ts")).addNode(parsed)
    },
    {
      name: "remove-node",
      doc: "Move all replicas off a node and remove the node",
      notes: [
        "The removal continues even if this command is interrupted or times out. You can also remove a node that is down."
      ],
      arguments: [NODE],
      flags: [
        { name: "fewer-replicas", doc: "Let a partition lose a replica if no other node can take it" },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [["Decommission node 4", "chronik-effect cluster remove-node 4"]],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterMembers.ts")).removeNode(parsed)
    },
    {
      name: "transfer-leadership",
      doc: "Make another node the controller",
      arguments: [NODE],
      flags: [JSON_OUTPUT, ...CLUSTER],
      examples: [["Make node 2 the controller", "chronik-effect cluster transfer-leadership 2"]],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterMembers.ts")).transferLeadership(parsed)
    },
    {
      name: "rebalance",
      doc: "Elect preferred leaders, or spread replicas evenly",
      notes: [
        "By default, this command makes each partition's preferred (first) replica its leader.",
        "With --replication-factor, the command waits until all records are copied and the leaders are spread. It never lowers a replication factor. You can interrupt and repeat it."
      ],
      flags: [
        { name: "spread", doc: "Spread replicas evenly across the nodes instead, moving as few as possible" },
        {
          name: "replication-factor",
          alias: "r",
          value: "N",
          doc: "Give every topic at least N replicas, make N the default for new topics, and spread replicas and leaders"
        },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [
        ["Move leadership back after a restart", "chronik-effect cluster rebalance"],
        ["Even out the replicas after adding a node", "chronik-effect cluster rebalance --spread"],
        ["Finish growing from one node to three", "chronik-effect cluster rebalance --replication-factor 3"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterMoves.ts")).rebalance(parsed)
    },
    {
      name: "reassign",
      doc: "Move a topic's replicas, or change their number",
      notes: [
        'Specify one of --replicas, --replication-factor and --cancel. The topic stays available while its records are copied. "cluster status" shows the progress.'
      ],
      arguments: [TOPIC],
      flags: [
        {
          name: "replicas",
          value: "N,N,N",
          doc: "IDs of the nodes that should hold the replicas, preferred leader first"
        },
        {
          name: "replication-factor",
          alias: "r",
          value: "N",
          doc: "New replication factor of the whole topic. The nodes for new replicas are chosen for you"
        },
        {
          name: "partition",
          alias: "p",
          value: "N",
          doc: "Reassign only this partition",
          fallback: "all partitions",
          repeated: true
        },
        { name: "cancel", doc: "Cancel the reassignments in progress and restore the original replicas" },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [
        ["Move partition 0 to nodes 2, 3 and 4", "chronik-effect cluster reassign orders -p 0 --replicas 2,3,4"],
        ["Give every partition three replicas", "chronik-effect cluster reassign orders --replication-factor 3"]
      ],
      changes: "by-default",
      run: async (parsed) => (await import("./ClusterMoves.ts")).reassign(parsed)
    },
    {
      name: "reset-partition",
      doc: "Repair a partition whose replicas are lost or damaged",
      notes: [
        'The partition starts again with an empty log. A replica counts as lost if its node now runs with a new disk, or if its node is down and was removed with "cluster remove-node".',
        "Stop the consumers first. New records reuse the lost offsets, so the command also moves their groups back.",
        "If the partition has one replica and that is damaged, the command gives up only the damaged batches, and lists their offsets. It reads the whole partition, so a large one needs a longer --timeout."
      ],
      arguments: [TOPIC],
      flags: [
        { name: "partition", alias: "p", value: "N", doc: "Partition to reset (required)" },
        { name: "execute", doc: "Reset the partition. Without this flag, the command only shows what would be lost" },
        JSON_OUTPUT,
        YES,
        ...CLUSTER
      ],
      examples: [["Preview a reset of partition 0", "chronik-effect cluster reset-partition orders -p 0"]],
      changes: "with-execute",
      run: async (parsed) => (await import("./ClusterReset.ts")).reset(parsed)
    },
    {
      name: "recover",
      doc: "Continue with one node after losing the majority",
      notes: [
        "Use this only if a majority of the metadata voters is permanently lost. Stop one surviving node, and run this command on its host as the user that runs the broker. Do not run it on a second node. The other nodes can never rejoin with their old data."
      ],
      flags: [
        { name: "data-dir", value: "DIR", doc: "Data directory of the stopped node (required)" },
        {
          name: "execute",
          doc: "Change the data directory. Without this flag, the command only shows what may be lost"
        },
        YES,
        JSON_OUTPUT
      ],
      examples: [["Preview a recovery", "chronik-effect cluster recover --data-dir /var/lib/chronik"]],
      changes: "with-execute",
      run: async (parsed) => (await import("./ClusterRecover.ts")).recover(parsed)
    },
    {
      name: "conflict",
      doc: "Print records that a node truncated from its log",
      notes: [
        "If a node has records that conflict with the log of the partition leader, it saves them to a file before " +
          'it truncates them. This command prints that file as one JSON line per record, in the format that "produce ' +
          '--json" reads.'
      ],
      arguments: [{ name: "file", doc: "A file under conflicts/ or truncated/ in a data directory" }],
      flags: [],
      examples: [
        [
          "Print the records in a saved file",
          "chronik-effect cluster conflict conflicts/orders/0.120-135.1798192800000.log"
        ]
      ],
      changes: "nothing",
      run: async (parsed) => (await import("./ClusterConflict.ts")).conflict(parsed)
    },
    {
      name: "dev",
      doc: "Run a local multi-node cluster for development",
      notes: [
        'Each node is a separate process. A node\'s peer port is its Kafka port plus 1000, and its admin port (with the web console) is its Kafka port plus 2000. With the default ports, commands such as "topic", "trace" and "top" find the cluster without flags.',
        "Ctrl-C stops all nodes. The data is kept for the next start. To keep it readable by the previous release, set CHRONIK_HOLD_UPGRADE=true. The commands below inject faults into a running cluster."
      ],
      flags: [
        { name: "nodes", value: "N", doc: "Number of nodes, up to 9", fallback: "3" },
        DEV_DIRECTORY,
        {
          name: "kafka-port",
          value: "PORT",
          doc: "Kafka port of node 1; node 2 uses the next port, and so on",
          fallback: "9092"
        },
        {
          name: "apply",
          value: "FILE",
          doc: "Create and update the topics, users, ACLs and quotas in this YAML file or directory. Deletes nothing",
          variable: "CHRONIK_APPLY"
        },
        { name: "schema-registry", doc: "Run the built-in schema registry on all nodes" },
        {
          name: "schema-registry-port",
          value: "PORT",
          doc: "Schema registry port of node 1; node 2 uses the next port, and so on",
          fallback: "8081"
        },
        ...ARCHIVE_SETTINGS,
        {
          name: "set",
          value: "NAME=VALUE",
          doc: "Set a Kafka broker config on all nodes. {node} is replaced with each node's ID",
          repeated: true
        }
      ],
      examples: [
        ["Start three nodes", "chronik-effect cluster dev"],
        [
          "Start five nodes, each in its own rack",
          "chronik-effect cluster dev --nodes 5 --set 'broker.rack=rack-{node}'"
        ]
      ],
      subcommands: [
        devOrder("kill", "Kill a node to simulate a crash (SIGKILL)", "Kill node 2"),
        devOrder("pause", "Freeze a node's process (SIGSTOP)", "Pause node 2"),
        devOrder("resume", "Resume a paused node (SIGCONT)", "Resume node 2"),
        devOrder("cut", "Cut a node off from the others to simulate a network partition", "Isolate node 2"),
        devOrder("mend", "Reconnect a node that was cut off", "Reconnect node 2"),
        devOrder("restart", "Restart a node gracefully, or start a node that is down", "Restart node 2")
      ],
      changes: { because: "it only starts local nodes for development" },
      run: async (parsed) => (await import("./ClusterDev.ts")).dev(parsed)
    }
  ]
}
