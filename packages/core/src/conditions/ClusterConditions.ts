/** The lasting conditions that follow from the cluster's metadata, and from comparing the nodes' health reports. */

import { mirrorPhase, OPEN_RESTORE } from "../config/MirrorSource.ts"
import { subjectOf } from "../config/RetentionChange.ts"
import { SAFE_REPLICAS } from "../metadata/Replicas.ts"
import type { ReasonOf } from "../model/Reason.ts"
import { command } from "../text/Command.ts"
import { firstOf, nodeList, plural } from "../text/Plural.ts"
import type { Rows } from "./Row.ts"

/** `nodes` are those whose replicas are missing or lagging, or the leaders that reject writes by themselves. */
type InTopic = { readonly topic: string; readonly partitions: number; readonly nodes: ReadonlyArray<number> }

export type ClusterReason =
  | { readonly _tag: "down" }
  | { readonly _tag: "unreachable"; readonly address: string; readonly cause: string }
  | { readonly _tag: "unchecked" }
  | { readonly _tag: "topics-hidden" }
  | { readonly _tag: "no-quorum" }
  | { readonly _tag: "shared-address"; readonly address: string; readonly nodes: ReadonlyArray<number> }
  | ({ readonly _tag: "leaderless" } & InTopic)
  | ({ readonly _tag: "rejecting-writes" } & InTopic)
  | ({ readonly _tag: "under-replicated" } & InTopic)
  | {
      readonly _tag: "few-replicas"
      readonly topics: ReadonlyArray<string>
      readonly replicas: number
      /** The size of the cluster. */
      readonly nodes: number
    }
  /** `isOpen` says that the topic has temporary configs instead of `import.source`. */
  | { readonly _tag: "unfinished-restore"; readonly topic: string; readonly isOpen?: boolean }
  | { readonly _tag: "unfinished-cutover"; readonly topics: ReadonlyArray<string> }
  | {
      readonly _tag: "unfinished-upgrade"
      readonly format: number
      readonly targetFormat: number
      readonly heldBy: ReadonlyArray<number>
      /** The nodes whose release does not support `targetFormat`. */
      readonly older: ReadonlyArray<number>
      /** The nodes whose disk is too full for the upgrade to end. */
      readonly lackingSpace: ReadonlyArray<number>
    }
  | {
      readonly _tag: "session-timeouts-differ"
      readonly values: ReadonlyArray<{ readonly timeoutMs: number; readonly nodes: ReadonlyArray<number> }>
    }
  | { readonly _tag: "session-extended"; readonly timeoutMs: number; readonly extensionMs: number }

export interface ImportMarks {
  /** The `import.source` of each topic that has one. */
  readonly sources: ReadonlyMap<string, string>
  /** The other topics that have `OPEN_RESTORE`. */
  readonly open: ReadonlyArray<string>
}

/** A topic that is still mirrored is in no condition. */
export const importReasons = ({ sources, open }: ImportMarks): ReadonlyArray<ClusterReason> => {
  const byPhase = Map.groupBy(sources.keys(), (topic) => mirrorPhase(sources.get(topic)))
  const restores = [
    ...(byPhase.get(undefined) ?? []).map((topic): ClusterReason => ({ _tag: "unfinished-restore", topic })),
    ...open.map((topic): ClusterReason => ({ _tag: "unfinished-restore", topic, isOpen: true }))
  ]
  const topics = byPhase.get("cutover")
  return topics === undefined ? restores : [...restores, { _tag: "unfinished-cutover", topics }]
}

const NAMED_MAX = 20

const replicateCommand = (topic?: string): string =>
  command(topic === undefined ? "chronik-effect cluster rebalance" : "chronik-effect cluster reassign", topic, {
    "--replication-factor": SAFE_REPLICAS
  })

/** Returns the advice that gives one topic, or else all topics, enough replicas. */
export const fewReplicasRemedy = (nodes: number, topic?: string): string =>
  `${nodes < SAFE_REPLICAS ? "Add a third node, and run" : "Run"} "${replicateCommand(topic)}".`

type FewReplicas = ReasonOf<ClusterReason, "few-replicas">

export const fewReplicasAdvice = ({ topics, nodes }: Pick<FewReplicas, "topics" | "nodes">): string =>
  fewReplicasRemedy(nodes, topics.length === 1 ? topics[0] : undefined)

export const fewReplicasSentence = ({ topics, replicas }: Pick<FewReplicas, "topics" | "replicas">): string => {
  const subject = topics.length === 1 ? `Topic ${topics[0]} has` : `Topics ${firstOf(topics, NAMED_MAX)} have`
  const risk =
    replicas === 1
      ? "Such a partition is offline while its node is down, and its records are lost with that node's disk."
      : "Such a partition rejects writes while either node is down, even during a rolling restart."
  return `${subject} only ${plural(replicas, "replica")}. ${risk}`
}

const upgradeAdvice = ({
  heldBy,
  older,
  lackingSpace
}: ReasonOf<ClusterReason, "unfinished-upgrade">): ReadonlyArray<string> => [
  ...(older.length > 0 ? [`Upgrade ${nodeList(older)}.`] : []),
  ...(lackingSpace.length > 0 ? [`Free disk space on ${nodeList(lackingSpace)}.`] : []),
  heldBy.length > 0
    ? 'To end it, run "chronik-effect cluster finish-upgrade".'
    : 'If it does not end once all nodes run the new release, run "chronik-effect cluster finish-upgrade".'
]

const START_VOTERS = "Start a majority of the voting nodes, and check that they reach each other's peer ports."
const NO_COPY =
  'Start the nodes that are down. If all nodes are up, the last copy may be in a previous data directory: start its node on that directory, or give up the records with "chronik-effect cluster reset-partition".'
const CATCH_UP =
  "Start the nodes that are down, and wait until they have caught up. If a node keeps lagging, check its disk and network."

/** What keeps a node from storing the records of a partition. */
const NODE_FAILURES = [
  ...["down", "disk-full", "disk-stalled", "out-of-descriptors", "no-controller"],
  ...["directory-damaged", "replica-failed", "no-quorum"]
]

export const CLUSTER_CONDITIONS: Rows<ClusterReason> = {
  down: {
    severity: "warning",
    summary: "The controller receives no heartbeats from a node. Other nodes now lead its partitions if they can.",
    remedy: "Start the node, or check its log and its network.",
    observation: () => "The controller receives no heartbeats from it.",
    advice: ["Start the node, or check its log and its network."],
    alerts: ["ChronikNodeFenced"]
  },
  unreachable: {
    severity: "unknown",
    summary: "The controller counts a node as up, but the node returns no health report, so its state is not known.",
    remedy: "Check that the node is running, and that clients can reach the address that it advertises.",
    observation: ({ address, cause }) => `Its health cannot be checked at ${address}. ${cause}`,
    isFoundByClient: true
  },
  unchecked: {
    severity: "unknown",
    summary: "The user may not read a node's health report, so the state of its disk and replicas is not known.",
    remedy: "Give the user the DescribeConfigs permission on the cluster, or check as another user.",
    observation: () =>
      "The disks and replicas were not checked, because that needs the DescribeConfigs permission on the cluster.",
    advice: ["An administrator can check them."],
    isFoundByClient: true
  },
  "topics-hidden": {
    severity: "unknown",
    summary: "The user may not describe all topics, so the state of the others is not known.",
    remedy: "Give the user the Describe permission on all topics, or check as another user.",
    observation: () => "Some topics were not checked, because that needs the Describe permission on them.",
    isFoundByClient: true
  },
  "no-quorum": {
    severity: "problem",
    summary: "The metadata log has no leader, so topics cannot be changed and no partition leaders are elected.",
    remedy: START_VOTERS,
    observation: () =>
      "There is no controller: a majority of the voting nodes cannot reach each other. This status is the last known state.",
    advice: [START_VOTERS],
    alerts: ["ChronikNoMetadataLeader"]
  },
  "shared-address": {
    severity: "problem",
    summary: "Several nodes advertise the same address, so requests reach the wrong node.",
    remedy: "Restart each node with its own --advertised-addr.",
    observation: ({ address, nodes }) =>
      `Brokers ${nodes.join(", ")} all advertise ${address}, so requests reach the wrong broker.`,
    advice: ["Start each with its own --advertised-addr."]
  },
  leaderless: {
    severity: "problem",
    summary: "Partitions have no leader, so clients can neither read nor write them.",
    remedy: NO_COPY,
    observation: ({ topic, partitions }) => `Topic ${topic} has ${plural(partitions, "partition")} without a leader.`,
    advice: [NO_COPY],
    effectOf: NODE_FAILURES,
    alerts: ["ChronikPartitionsWithoutLeader"]
  },
  "rejecting-writes": {
    severity: "problem",
    summary:
      "Partitions reject writes with acks=all, because their leader has a problem or too few replicas are in sync.",
    remedy: "Resolve the leader's problem, or start the nodes of the missing replicas.",
    observation: ({ topic, partitions }) => `Topic ${topic} has ${plural(partitions, "partition")} rejecting writes.`,
    advice: ({ nodes }) => [
      `Check ${nodeList(nodes)}, and that min.insync.replicas is not above the number of replicas.`
    ],
    effectOf: NODE_FAILURES,
    alerts: ["ChronikPartitionsRejectWrites", "ChronikProduceRefused"]
  },
  "under-replicated": {
    severity: "warning",
    summary:
      "Partitions have replicas that are lagging or down, so they may not tolerate another failure. The additional copies of a reassignment do not count.",
    remedy: CATCH_UP,
    observation: ({ topic, partitions, nodes }) =>
      `Topic ${topic} has ${plural(partitions, "partition")} with replicas that are lagging or down, on ${nodeList(nodes)}.`,
    advice: [CATCH_UP],
    effectOf: NODE_FAILURES,
    alerts: ["ChronikUnderReplicated"]
  },
  "few-replicas": {
    severity: "warning",
    summary: "Topics of a cluster have one or two replicas, so they reject writes while one of their nodes is down.",
    remedy: `With at least three nodes, run "${replicateCommand()}".`,
    observation: fewReplicasSentence,
    advice: (reason) => [fewReplicasAdvice(reason)]
  },
  "unfinished-restore": {
    severity: "problem",
    summary:
      "The restore of a topic has begun and has not finished. Clients cannot use the topic, or it has no retention and no compaction.",
    remedy:
      'If "chronik-effect restore" is not running, run it again. Delete the topic only if no producer has written to it.',
    observation: ({ topic, isOpen }) =>
      `The restore of topic ${topic} is unfinished, so ${isOpen ? "it has no retention and no compaction" : "clients cannot use it"}.`,
    advice: ({ isOpen }) => [
      isOpen
        ? `If "restore" is not running, stop the topic's producers and run it again. To keep the topic as it is, set its own configs, and unset ${OPEN_RESTORE.name}.`
        : 'If "restore" is not running, run it again, or delete the topic.'
    ],
    isPartOfOperation: true
  },
  "unfinished-cutover": {
    severity: "problem",
    summary:
      "The cutover of mirrored topics has begun and has not finished, so they neither follow their source nor accept writes.",
    remedy: 'If "chronik-effect mirror cutover" is not running, run it again.',
    observation: ({ topics }) => `${subjectOf(topics)} has an unfinished cutover.`,
    advice: ['If "mirror cutover" is not running, run it again.'],
    isPartOfOperation: true
  },
  "unfinished-upgrade": {
    severity: "warning",
    summary:
      "A node supports a newer data format than the cluster uses. Features that need the new format are rejected until the upgrade ends.",
    remedy:
      'Run the new release on every node, and free space on any full disk. If the upgrade is held, or does not end by itself, run "chronik-effect cluster finish-upgrade".',
    observation: ({ format, targetFormat, heldBy }) =>
      `The upgrade from data format ${format} to ${targetFormat} ${heldBy.length > 0 ? `is held by ${nodeList(heldBy)}` : "has not ended"}.`,
    advice: upgradeAdvice,
    isPartOfOperation: true
  },
  "session-timeouts-differ": {
    severity: "warning",
    summary:
      "The nodes have different values of broker.session.timeout.ms, so the failover time depends on which is the controller.",
    remedy: "Start all nodes with the same value.",
    observation: ({ values }) =>
      `broker.session.timeout.ms is ${values.map(({ timeoutMs, nodes }) => `${timeoutMs} on ${nodeList(nodes)}`).join(" and ")}.`,
    advice: ["The failover time then depends on which node is the controller. Start all nodes with the same value."],
    isFoundByClient: true
  },
  "session-extended": {
    severity: "warning",
    summary: "A node was recently silent but had not failed, so the controller now waits longer before a failover.",
    remedy: "The timeout recovers by itself. If the condition stays, look for an overloaded host.",
    observation: ({ timeoutMs, extensionMs }) =>
      `A node was recently silent but had not failed. The controller now waits ${timeoutMs + extensionMs} ms instead of ${timeoutMs} ms before a failover.`,
    advice: ["The timeout recovers by itself. If this warning stays, look for an overloaded host."]
  }
}
