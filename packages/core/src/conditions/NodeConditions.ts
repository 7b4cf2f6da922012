/** The lasting conditions of a node's networking, security, metadata, replication and coordinators. */

import { printable, shortened } from "../base/Printable.ts"
import type { ReasonOf } from "../model/Reason.ts"
import { DEAD_LETTERS_MAX } from "../share/DeadLetterQueue.ts"
import { command } from "../text/Command.ts"
import { endSentence } from "../text/Sentence.ts"
import type { Rows } from "./Row.ts"

type Peer = { readonly peer: number; readonly address: string; readonly cause: string }

/** The file systems that lose their files by design, and when they do. */
export const VOLATILE_STORAGE = {
  memory: "on a file system in memory, so a reboot erases it",
  container: "in the container's writable layer, so replacing the container erases it"
} as const

export type VolatileStorage = keyof typeof VOLATILE_STORAGE

/** A `cause` quotes the error behind the condition. Each of the `ports` is a listener's name, `peer`, `admin` or `registry`. */
export type NodeReason =
  | ({ readonly _tag: "peer-unreachable" } & Peer)
  | ({ readonly _tag: "peer-rejected" } & Peer)
  | { readonly _tag: "certificate-rejected"; readonly ports?: ReadonlyArray<string>; readonly cause: string }
  | {
      readonly _tag: "certificate-expiring"
      readonly ports: ReadonlyArray<string>
      readonly subject: string
      /** In ISO 8601 format. */
      readonly expiresAt: string
      readonly hasExpired: boolean
      /** Set if the certificate is in a trust store. */
      readonly isTrusted?: true
    }
  | { readonly _tag: "key-set-unavailable"; readonly url: string; readonly hasKeys: boolean; readonly cause: string }
  | ({ readonly _tag: "user-import-failing"; readonly path: string } & (
      | { readonly state: "invalid" }
      | { readonly state: "failed" | "unwatched"; readonly cause: string }
    ))
  | { readonly _tag: "coordinator-topic-rejected"; readonly topic: string; readonly cause: string }
  | {
      readonly _tag: "internal-log-unreadable"
      readonly reader: "coordinator" | "registry"
      readonly topic: string
      readonly partition: number
      readonly cause: string
    }
  /** With one partition, the fault is the cleanup policy. */
  | { readonly _tag: "schema-topic-unsafe"; readonly topic: string; readonly partitions: number }
  | { readonly _tag: "dead-letters-blocked"; readonly group: string; readonly topic: string; readonly cause: string }
  /** Each of the `partitions` has the form `topic-0`. */
  | {
      readonly _tag: "share-coordinator-unreachable"
      readonly group: string
      readonly coordinator: number
      readonly partitions: ReadonlyArray<string>
    }
  | {
      readonly _tag: "collector-failing"
      readonly url: string
      readonly items: "spans" | "data points"
      readonly cause: string
    }
  | { readonly _tag: "old-files-kept"; readonly paths: ReadonlyArray<string> }
  /** `partitions` has the syntax of `--accept-data-loss`. */
  | { readonly _tag: "former-directory-needed"; readonly partitions: string }
  | { readonly _tag: "data-loss-accepted" }
  | { readonly _tag: "apply-failing"; readonly path: string; readonly cause: string }
  | { readonly _tag: "directory-exposed"; readonly directory: string; readonly command: string }
  | { readonly _tag: "directory-volatile"; readonly directory: string; readonly storage: VolatileStorage }
  | ({ readonly _tag: "sync-unsupported" } & (
      | { readonly by: "file-system"; readonly directory: string }
      | { readonly by: "runtime" }
    ))
  | { readonly _tag: "heap-full"; readonly bytes: number; readonly bytesMax: number }
  | { readonly _tag: "memory-low"; readonly bytes: number; readonly bytesMin: number }
  | { readonly _tag: "fiber-restarting"; readonly fiber: string; readonly part: string; readonly restarts: number }

/** A fiber keeps failing if it has more restarts than this, and has failed recently. `ChronikFibersRestart` has the same numbers. */
export const FIBER_RESTARTS_MAX = 5
export const FIBER_FAILURE_RECENT_MINUTES = 15

const MIB = 1024 ** 2

const userImportSentence = (reason: ReasonOf<NodeReason, "user-import-failing">): string => {
  const { path } = reason
  if (reason.state === "invalid") return `${path} is not a valid user file.`
  const cause = endSentence(reason.cause)
  return reason.state === "failed"
    ? `Cannot import the user file ${path}: ${cause}`
    : `Cannot watch ${path}, so its user files are imported only at the next startup: ${cause}`
}

const USER_IMPORT_ADVICE = {
  invalid: ['Delete it, and create one with "chronik-effect user add --data-dir".'],
  failed: ["Delete it, and add the user again."],
  unwatched: []
}

export const NODE_CONDITIONS: Rows<NodeReason> = {
  "peer-unreachable": {
    severity: "warning",
    summary:
      "The node cannot connect to another node that is running, so the two cannot replicate to each other. The next failure may leave partitions without a quorum.",
    remedy:
      "Check the network and the firewall between the two nodes, and the other node's address in --peer. The node reconnects automatically.",
    observation: ({ peer, address, cause }) =>
      `Node ${peer} is running, but this node has no connection to it at ${address}. ${cause}`,
    advice: ["Check the network, the firewall and the address in --peer."]
  },
  "peer-rejected": {
    severity: "warning",
    summary:
      "A process listens at another node's address, but the handshake with it fails. Its cluster secret, cluster ID, node ID or TLS settings do not match.",
    remedy:
      "Give both nodes the same cluster secret, --peer list and trusted CA, and restart the one that you changed. If the cluster IDs differ, one of them runs on another cluster's data directory.",
    observation: ({ peer, address, cause }) => `The handshake with node ${peer} at ${address} fails. ${cause}`
  },
  "certificate-rejected": {
    severity: "warning",
    summary:
      "A port's certificate, key or trust store has changed but cannot be used. The port keeps the previous one, which a restart would lose.",
    remedy: "Replace the files with a valid certificate and its key. The node loads them without a restart.",
    observation: ({ ports, cause }) =>
      `The certificate${ports === undefined ? "" : ` on ${ports.join(", ")}`} has changed but cannot be used, so the previous one is still in use: ${cause}`,
    advice: ["Replace the files before the node restarts."]
  },
  "certificate-expiring": {
    severity: "warning",
    summary:
      "A certificate that a port presents or trusts has expired, or expires within 14 days and is in the last fifth of its lifetime.",
    remedy:
      "Renew the certificate and replace its files, or remove a CA that is no longer needed. The node loads the files without a restart.",
    observation: ({ ports, subject, expiresAt, hasExpired, isTrusted }) =>
      `The ${isTrusted ? "trusted " : ""}certificate ${printable(subject)} on ${ports.join(", ")} ${hasExpired ? "has expired" : "expires"} at ${expiresAt}.`,
    advice: ({ isTrusted }) => [
      isTrusted
        ? "Replace it in the trust store, or remove it if it is no longer needed."
        : "Renew it, and replace its files; the node needs no restart."
    ],
    alerts: ["ChronikCertificateExpiresSoon", "ChronikCertificateExpires"]
  },
  "key-set-unavailable": {
    severity: "warning",
    summary:
      "The node cannot read the keys that verify OAuth tokens. It keeps its last keys, so it rejects new keys and accepts revoked ones.",
    remedy:
      "Restore the key server or the file in sasl.oauthbearer.jwks.endpoint.url. The node tries again within 10 seconds.",
    observation: ({ url, hasKeys, cause }) =>
      `The key set ${url} cannot be ${hasKeys ? "refreshed, so its last keys stay in use" : "read, so every token is rejected"}: ${endSentence(cause)}`,
    advice: ["Check sasl.oauthbearer.jwks.endpoint.url and its server."]
  },
  "user-import-failing": {
    severity: "warning",
    summary: "The node cannot import a user file from its data directory, so that user cannot log in.",
    remedy:
      'Delete the file, and run "chronik-effect user add --data-dir" again. If the message names the folder, let the node\'s user read it, and restart the node.',
    observation: userImportSentence,
    advice: ({ state }) => USER_IMPORT_ADVICE[state]
  },
  "coordinator-topic-rejected": {
    severity: "warning",
    summary:
      "A client needs a group or transaction coordinator, but the cluster rejects the creation of the coordinator's topic.",
    remedy:
      "If another topic's name collides with it, delete that topic. If the message names a broker config, such as offsets.topic.num.partitions, restart the nodes without that config. The client's next attempt creates the topic.",
    observation: ({ topic, cause }) =>
      `The topic ${topic} cannot be created, so clients find no coordinator: ${endSentence(cause)}`
  },
  "internal-log-unreadable": {
    severity: "warning",
    summary:
      "A coordinator or the schema registry cannot read its partition, so its groups, transactions or schemas are unavailable.",
    remedy:
      "If the partition also has the condition replica-failed, follow its remedy. Otherwise, check the node's disk, its memory and its limit of open files. The node keeps trying.",
    observation: ({ reader, topic, partition, cause }) =>
      `The ${reader === "registry" ? "schema registry" : "coordinator"} of ${topic}-${partition} is unavailable until it can read its log. ${endSentence(cause)}`
  },
  "schema-topic-unsafe": {
    severity: "warning",
    summary:
      "The schema registry's topic would lose or hide schemas, because it has several partitions or is not only compacted. The registry rejects writes.",
    remedy:
      'Run "chronik-effect topic alter _schemas --config cleanup.policy=compact". If the topic has several partitions, create it again with one.',
    observation: ({ topic, partitions }) =>
      partitions > 1
        ? `The topic ${topic} has ${partitions} partitions, but the schema registry reads only the first.`
        : `The cleanup policy of the topic ${topic} is "delete".`,
    advice: ({ topic, partitions }) => [
      partitions > 1
        ? "Create the topic again with one partition."
        : `Unless a restore is in progress, run "${command("chronik-effect topic alter", topic, { "--config": "cleanup.policy=compact" })}".`
    ]
  },
  "dead-letters-blocked": {
    severity: "warning",
    summary:
      "A share group cannot write to its dead-letter topic. Its dead letters wait, and eventually stop deliveries.",
    remedy:
      "Create the dead-letter topic with the config errors.deadletterqueue.group.enable=true. If it exists, check that it accepts writes, and that its max.message.bytes fits the jobs. The node keeps trying.",
    observation: ({ group, topic, cause }) =>
      `The dead letters of share group ${printable(shortened(group))} are waiting for the topic ${topic}. ${cause}`,
    advice: [`A partition with ${DEAD_LETTERS_MAX} of them delivers no new records.`],
    alerts: ["ChronikDeadLettersPending"]
  },
  "share-coordinator-unreachable": {
    severity: "warning",
    summary:
      "The node cannot reach a share group's coordinator, so the partitions that it leads deliver no records to that group. The group's other partitions continue.",
    remedy:
      "Repair the connection between the two nodes, as for peer-unreachable. If that takes time, stop one of the two nodes, and the others take over its roles. No record loses a delivery attempt.",
    observation: ({ group, coordinator, partitions }) =>
      `Share group ${printable(shortened(group))} has stopped in ${partitions.join(", ")}, because this node cannot reach the group's coordinator, node ${coordinator}.`,
    advice: ["Check the network between the two nodes, or stop one of them."]
  },
  "collector-failing": {
    severity: "warning",
    summary: "The OpenTelemetry collector has not accepted the node's last export, so spans or metrics are dropped.",
    remedy:
      "Check the collector, and the node's OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_EXPORTER_OTLP_HEADERS. The next successful export clears the condition.",
    observation: ({ url, items, cause }) => `The collector at ${url} does not accept ${items} (${cause}).`,
    advice: ["They are dropped until it does. Check the collector, and the node's OTEL_EXPORTER_OTLP_ENDPOINT."]
  },
  "old-files-kept": {
    severity: "warning",
    summary: "The node was rebuilt, and has kept old files that may hold records that the cluster does not have.",
    remedy:
      'If you need the records, copy them with "chronik-effect salvage". Then run "chronik-effect directory delete PATH --data-dir DIR --execute" for each path.',
    observation: ({ paths }) => `${paths.join(", ")} may hold records that the cluster does not have.`,
    advice: ['These files stay until you delete them with "chronik-effect directory delete".']
  },
  "former-directory-needed": {
    severity: "warning",
    summary: "Partitions are offline, because their last copy may be in a data directory that the node used before.",
    remedy:
      'Start the node on its previous directory, or give up the records with "chronik-effect cluster reset-partition".',
    observation: ({ partitions }) =>
      `These partitions are offline, because their last copy may be in a previous data directory of this node: ${partitions}.`,
    advice: [
      'Start the node on that directory, or give them up: see "A partition that lost all replicas" in docs/failures.md.'
    ]
  },
  "data-loss-accepted": {
    severity: "warning",
    summary:
      "The node was started with --accept-data-loss, which would also apply to a later start on a wrong directory.",
    remedy: "Remove --accept-data-loss from the node's settings, and restart the node.",
    observation: () =>
      "This node was started with --accept-data-loss, which would also apply to a later start on a wrong directory.",
    advice: ["Remove --accept-data-loss from this node's settings now."]
  },
  "apply-failing": {
    severity: "warning",
    summary: "The node cannot apply the file of --apply, so it is not ready.",
    remedy:
      "Start any node that is down. The node keeps trying. If the file is wrong, correct it, and restart the node.",
    observation: ({ path, cause }) => `The node is not ready until it has applied ${path}, and tries again. ${cause}`
  },
  "directory-exposed": {
    severity: "warning",
    summary: "The node restricts its clients, but every user of its host can read its data directory.",
    remedy: 'Run "chmod o-rwx" on the data directory.',
    observation: ({ directory }) => `Every user of this host can read the records and credentials in ${directory}.`,
    advice: ({ command }) => [`Run: ${command}`]
  },
  "directory-volatile": {
    severity: "warning",
    summary:
      "The data directory is in memory or in a container's writable layer, so a reboot or a new container erases it.",
    remedy: "Stop the node, move the directory to a persistent disk or volume, and set --data-dir.",
    observation: ({ directory, storage }) => `The data directory ${directory} is ${VOLATILE_STORAGE[storage]}.`,
    advice: [
      "To keep the records, stop the node, move the directory to a persistent disk or volume, and set --data-dir."
    ]
  },
  "sync-unsupported": {
    severity: "warning",
    summary:
      "The file system or the runtime cannot make writes durable, so a power loss may lose acknowledged records.",
    remedy: "Move the directory to a local disk or a named volume. On macOS, run the broker with Node instead of Bun.",
    observation: (reason) =>
      reason.by === "runtime"
        ? "Bun on macOS may not flush the drive's cache, so a power loss may lose acknowledged records."
        : `The file system of ${reason.directory} cannot sync directories, so a power loss may lose newly created files.`,
    advice: ({ by }) => [
      "Killing the process is safe.",
      by === "runtime" ? "Run the broker with Node to avoid this." : "Use a local disk or a named volume to avoid this."
    ]
  },
  "fiber-restarting": {
    severity: "warning",
    summary: `A background task of the node has been restarted more than ${FIBER_RESTARTS_MAX} times, and has failed within the last ${FIBER_FAILURE_RECENT_MINUTES} minutes, so its work may not get done.`,
    remedy: `Run "chronik-effect fibers", or read the node's log, to find the cause. Correct it, or report it as a bug. The condition clears after ${FIBER_FAILURE_RECENT_MINUTES} minutes without a failure, or when the node restarts.`,
    observation: ({ fiber, restarts }) =>
      `The fiber "${printable(fiber)}" has failed and been restarted ${restarts} times.`,
    advice: [`"chronik-effect fibers" and the node's log show the cause.`],
    alerts: ["ChronikFibersRestart"]
  },
  "heap-full": {
    severity: "warning",
    summary:
      "The node's heap is nearly full, so it rejects new groups, members, topics and other entries, and some fetches wait for their deadline.",
    remedy:
      "Stop the application that keeps adding something, and delete what is unused. Or give the node more memory. The condition clears once a garbage collection finds room.",
    observation: ({ bytes, bytesMax }) =>
      `This node's heap still holds ${Math.floor(bytes / MIB)} of ${Math.floor(bytesMax / MIB)} MiB after a garbage collection, so the node rejects new entries.`,
    advice: [
      "Stop the application that keeps adding something, and delete what is unused. Or give the node more memory."
    ]
  },
  "memory-low": {
    severity: "warning",
    summary: "The node has less memory than it needs, so the kernel may kill it under load.",
    remedy: "Raise the container's memory limit, and restart the node.",
    observation: ({ bytes, bytesMin }) =>
      `This node has ${Math.floor(bytes / MIB)} MiB of memory, but needs at least ${bytesMin / MIB} MiB.`,
    advice: ["Under load, the kernel may kill it. Raise the container's memory limit."]
  }
}
