/** The types of a node's settings. `NodeConfig.ts` validates them. */

import type { DevAction, DevState } from "@chronik-effect/core/admin/DevRpcs.ts"
import type { VolatileStorage } from "@chronik-effect/core/conditions/NodeConditions.ts"
import type { Observer } from "../observe/Observer.ts"
import type { Advertised, ListenerSetting } from "./Listeners.ts"
import type { OtlpSettings } from "./OtlpSettings.ts"

/**
 * The meaning of an acknowledgment.
 *
 * - `durable`: the write has been fsynced.
 * - `ephemeral`: the write is in memory only.
 * - `unsafe-no-fsync`: the write is in a file that is never synced, so a power loss loses acknowledged writes.
 */
export type Durability = "durable" | "ephemeral" | "unsafe-no-fsync"

/** The peer address of a node in the cluster. */
export interface PeerSetting {
  readonly node: number
  readonly host: string
  readonly port: number
}

/** The settings of the admin port. */
export interface AdminSetting {
  readonly host: string
  /** 0 picks a free port. */
  readonly port: number
  /** Whether this exact port is required. If not, the node falls back to a free port when the port is in use. */
  readonly exactly: boolean
  /** The admin key that requests must present. Beyond loopback, this or `generated` is required. */
  readonly key?: Uint8Array | undefined
  /** A key that opens only `/metrics`. */
  readonly metricsKey?: Uint8Array | undefined
  /** Generated keys, used instead of `key`. */
  readonly generated?: GeneratedKeys | undefined
}

/** Generated admin keys, and the hooks that the node calls so that they are published. */
export interface GeneratedKeys {
  readonly accepted: ReadonlyArray<Uint8Array>
  /** Returns the proof that this node knows the generated key, if the request headers contain a client's challenge. */
  readonly prove: (headers: Readonly<Record<string, unknown>>) => string | undefined
  readonly onBound: (address: string, port: number) => void
  /** Called when the data directory is formatted and locked, and the node is about to report that it is ready. */
  readonly onServing: () => void
}

/** The interface from a `cluster dev` node to the parent process that runs all nodes. */
export interface DevCluster {
  /** Returns whether this node is partitioned from its peers. */
  readonly isPartitioned: () => boolean
  /** Shows a warning in the terminal of `cluster dev`. */
  readonly warn?: (message: string) => void
  readonly nodes: () => Promise<ReadonlyArray<{ readonly node: number; readonly state: DevState }>>
  readonly execute: (order: { readonly node: number; readonly action: DevAction }) => Promise<{
    readonly done: boolean
    readonly sentence: string
  }>
}

/** The point of an archive that a new cluster starts from. */
export interface RestoreSetting {
  /** A bucket URL or a directory. */
  readonly from: string
  /** Default: the newest point. */
  readonly atMs?: number | undefined
  /** Default: the timeline that continues all others. */
  readonly timeline?: string | undefined
  /** Whether to continue without the batches that are damaged or missing, and to log their offsets. */
  readonly skipsDamaged?: boolean | undefined
}

/** The users and ACLs that a start would apply. Each has its place, as `FILE:LINE`. */
export interface StartupEntries {
  readonly users: ReadonlyMap<string, { readonly place: string; readonly password: string | undefined }>
  /** By `aclKey`. */
  readonly acls: ReadonlyMap<string, string>
  /** Set if these are the entries of the last start. It says why, and what to do. */
  readonly outdated?: string | undefined
}

/** Lets the program that started a node prepare it before clients use it. The program changes both fields. */
export interface StartGate {
  /** Whether the listeners reject clients, which could otherwise auto-create a topic or act before an ACL exists. */
  isClosed: boolean
  isReady: boolean
  /** Why the last attempt to apply the file failed. */
  failure?: { readonly path: string; readonly cause: string } | undefined
  /** Reads the file again. Without `withPasswords`, the passwords may be outdated. */
  readonly readEntries?: ((withPasswords: boolean) => ReadonlyArray<StartupEntries>) | undefined
}

/** A node's settings, from whichever source. */
export interface NodeSettings {
  readonly nodeId: number
  /** The only cluster that this node may bootstrap or join. By default, a new cluster generates its id. */
  readonly clusterId?: string | undefined
  /** Ignored when `durability` is `ephemeral`. */
  readonly dataDir: string
  /**
   * The partitions, as `topic` or `topic:partition`, that may lose their last copy if `dataDir` is not the directory
   * that this node last ran on.
   */
  readonly acceptedLoss?: ReadonlyArray<string> | undefined
  /** Whether a node with an empty data directory must join an existing cluster instead of creating one. */
  readonly joinsOnly?: boolean | undefined
  /** Whether only an operator may end an upgrade, so that nodes can return to the previous release until then. */
  readonly holdsUpgrade?: boolean | undefined
  /** The bucket URL or the directory of the continuous backup. It contains no credential. */
  readonly archive?: string | undefined
  /** Whether the operator has confirmed that the cluster no longer has an archive. */
  readonly isArchiveOff?: boolean | undefined
  readonly restore?: RestoreSetting | undefined
  /** The file of topics, users, ACLs and quotas. The command line applies it, behind `gate`. */
  readonly apply?: string | undefined
  readonly gate?: Readonly<StartGate> | undefined
  /** The address to bind: an IP address or a host name. */
  readonly host: string
  /** 0 picks a free port. */
  readonly kafkaPort: number
  /** Default: derived from `host` and the bound port, so that Metadata always has an address for the broker. */
  readonly advertised?: Advertised | undefined
  /** Several listeners, or one with its own protocol. Replaces `kafkaPort` and `advertised`. */
  readonly listeners?: ReadonlyArray<ListenerSetting> | undefined
  /** The listeners whose protocol the operator has written in `--listener`. */
  readonly statedProtocols?: ReadonlyArray<string> | undefined
  /** The broker configs whose plain number may be meant in another unit. */
  readonly doubtfulConfigs?: ReadonlyArray<string> | undefined
  /** The private key file for `ssl.keystore.location`. By default, the key is read from that same file. */
  readonly tlsKeyFile?: string | undefined
  /**
   * The initial nodes of the cluster, including this one. The list must be the same on every node. Undefined for a
   * standalone node.
   */
  readonly peers?: ReadonlyArray<PeerSetting> | undefined
  /** The port to listen on for peers. Default: this node's port in `peers`. */
  readonly peerPort?: number | undefined
  /** The address that the peer port binds. Default: `host`. */
  readonly peerHost?: string | undefined
  /**
   * The shared secret with which nodes authenticate each other. Optional only on loopback, without SASL and without an
   * authorizer.
   */
  readonly clusterSecret?: Uint8Array | undefined
  /**
   * A secret that is also accepted during a rolling change of the secret. `none` means that the cluster had no secret.
   */
  readonly previousClusterSecret?: Uint8Array | "none" | undefined
  /** Whether this node's Kafka settings declare a controller listener without a login. Only an open node may use that. */
  readonly peersWithoutSecret?: boolean | undefined
  /** The admin port. Undefined means none, but `serve` supplies a default. */
  readonly admin?: AdminSetting | "off" | undefined
  /** Set only in `cluster dev`, which supports fault injection. */
  readonly dev?: DevCluster | undefined
  /** The destination of metrics and traces. Undefined disables the export. */
  readonly otlp?: OtlpSettings | undefined
  /** `--otlp-url` for display, without credentials. The exporter uses `otlp`. */
  readonly otlpUrl?: string | undefined
  /** The fraction of all requests that is exported as traces, from 0 (the default) to 1. */
  readonly otlpSample?: number | undefined
  /** The program that embeds this node and receives its spans, log lines and metrics. */
  readonly observer?: Observer | undefined
  /** Whether the node shares its process with a program, so that a consumer's crash can take the node with it. */
  readonly isEmbedded?: boolean | undefined
  /** Set by `serve` if the data directory will not last. The program that embeds a node answers for its directory. */
  readonly volatileStorage?: VolatileStorage | undefined
  readonly durability: Durability
  readonly logFormat: LogFormat
  readonly logLevel: LogLevel
  /** Set by `serve`. Otherwise the log belongs to another program, and its level also applies to the audit log. */
  readonly auditsAtEveryLevel?: boolean | undefined
}

/** The values that a node is started with, as plain data. */
export interface NodeConfigValues extends NodeSettings {
  /** The same as `num.partitions` in `broker`, which takes precedence if both are set. */
  readonly defaultPartitions?: number | undefined
  /** The static broker configs that differ from the defaults, by Kafka's name (`log.retention.ms`). */
  readonly broker: ReadonlyMap<string, string>
}

export const LOG_FORMATS = ["pretty", "json", "logfmt"] as const

export type LogFormat = (typeof LOG_FORMATS)[number]

export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "none"] as const

export type LogLevel = (typeof LOG_LEVELS)[number]
