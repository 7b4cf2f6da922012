/**
 * The facts about a node that has started, as plain data for the startup banner, `startBroker` and tests.
 *
 * The server creates the report once, after its listener accepts connections, and never changes it.
 * `packages/cli/src/render/banner.ts` renders it for the terminal.
 */

import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Effect } from "effect/Effect"
import type { RpcMessage } from "effect/rpc"
import type { SecurityProtocol } from "./Listeners.ts"
import type { Durability } from "./NodeSettings.ts"

export interface RecoveryFacts {
  /**
   * Whether the last process on this data directory stopped gracefully, so that nothing after the checkpoint had to be
   * scanned.
   */
  readonly cleanStop: boolean
  readonly topics: number
  readonly partitions: number
  /** The number of WAL records found at startup; 0 for an empty directory. */
  readonly walFrames: number
  /** The bytes of an incomplete block that were truncated from the end of the WAL. */
  readonly tornBytes: number
  readonly elapsedMs: number
}

export interface AdminAddress {
  readonly host: string
  readonly port: number
  /** The preferred port, if another process was using it. */
  readonly insteadOf?: number | undefined
  /** The path of the generated admin key. */
  readonly keyFile?: string | undefined
}

export interface ListenerReport {
  readonly name: string
  readonly protocol: SecurityProtocol
  readonly host: string
  readonly port: number
  /** The address that is advertised to the clients of this listener. */
  readonly advertised: { readonly host: string; readonly port: number }
  /** Whether other hosts can connect without authenticating. */
  readonly open: boolean
}

export interface StartReport {
  readonly version: string
  readonly nodeId: number
  readonly clusterId: string
  /** The address that the listener has bound. */
  readonly host: string
  readonly port: number
  /** The address that Metadata advertises to clients. */
  readonly advertisedHost: string
  readonly advertisedPort: number
  /** All listeners. The first is the one described above. */
  readonly listeners: ReadonlyArray<ListenerReport>
  /** The admin port, if there is one. */
  readonly admin?: AdminAddress | undefined
  /** The URL of the built-in schema registry, if it is enabled. */
  readonly schemaRegistryUrl?: string | undefined
  /** Set if the node runs under the test kit (`serve --testing`). */
  readonly testing?: true | undefined
  readonly durability: Durability
  /** Set if this cluster node acknowledges config changes before a quorum has them (`metadata.acks=leader`). */
  readonly metadataAcks?: "leader" | undefined
  /** An absolute path. Undefined for an ephemeral node. */
  readonly dataDir?: string | undefined
  /** The location of the archive, if the node has one. */
  readonly archive?: string | undefined
  /**
   * The p50 latency of writing and fdatasyncing one small block, measured at startup. Undefined if nothing is synced.
   */
  readonly fsyncMicros?: number | undefined
  /** Whether this start initialized the data directory. */
  readonly fresh: boolean
  readonly recovery: RecoveryFacts
  /** The time from the start of the process (or from the call, if embedded) until the listener accepted connections. */
  readonly readyMs: number
}

/** Makes one admin call without the admin port, and returns its responses. They end early if the node stops. */
export type CallAdmin = (request: RpcMessage.RequestEncoded) => Promise<AsyncIterable<RpcMessage.FromServerEncoded>>

/** A running node, for callers outside Effect: the command line and tests. */
export interface RunningNode {
  /** The address that clients connect to. */
  readonly host: string
  readonly port: number
  /** The bootstrap address for Kafka clients, as `host:port`. */
  readonly bootstrap: string
  readonly report: StartReport
  readonly callAdmin: CallAdmin
  /** Runs a call with a Kafka client that has the node's own permissions, and with the node's present metadata. */
  readonly withClient: <A>(call: (client: KafkaClient, image: MetadataImage) => Effect<A>) => Promise<A>
  /**
   * Resolves with the reason if the node cannot continue, for example after a failed fsync. Otherwise it stays pending,
   * even after `close`.
   */
  readonly failed: Promise<string>
  /** Stops the node gracefully. Repeated calls return the same promise. */
  readonly close: () => Promise<void>
}
