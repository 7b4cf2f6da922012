/** The options of a test broker. */
import type { EmbeddedOptions } from "@chronik-effect/embedded/broker/Options.ts"
import type { Duration } from "./Duration.ts"
import type { Snapshot } from "./Snapshot.ts"

export interface TopicOptions {
  readonly name: string
  /** Default: the broker's `partitions` option. */
  readonly partitions?: number
  /** Default: the broker's `default.replication.factor`. */
  readonly replicationFactor?: number
  /** Topic configs with Kafka's names, such as `{ "cleanup.policy": "compact" }`. */
  readonly config?: Readonly<Record<string, string | number | boolean>>
}

/** The options that a test broker and a test cluster share. */
export interface KitOptions {
  /** Topics that are ready for clients when the start resolves. A topic that already exists must match. */
  readonly topics?: ReadonlyArray<string | TopicOptions>
  /** The path of a YAML file with topics, users, ACLs and quotas (docs/apply.md). `reset` applies it again. */
  readonly apply?: string
  /** The default timeout of every wait. Keep it below the test runner's timeout. Default: 4 seconds. */
  readonly waitTimeout?: Duration
  /**
   * The longest time for which the broker holds a Fetch that finds no records. The wait is shorter after a consumer has
   * joined or read something, so that it can disconnect at once. `"client"` waits as long as the client asks, as Kafka
   * does. Default: 100 ms.
   */
  readonly fetchWait?: Duration | "client"
  /**
   * Whether to reject and to wait as a default Kafka does. For example, a session must last at least 6 s, a new group
   * waits 3 s, and the request that auto-creates a topic fails. The default `fetchWait` is then `"client"`, and the
   * default `waitTimeout` is 20 seconds. Default: false.
   */
  readonly strict?: boolean
}

export interface BrokerOptions extends EmbeddedOptions, KitOptions {
  /**
   * The data to start with: a snapshot, a directory that `save` has written, or the data directory of a stopped broker.
   * A directory is copied into memory, and is never changed. Default: no data.
   */
  readonly from?: Snapshot | string
  /** Whether `adminPort` also serves the testing calls, for `connectBroker` and other languages. Default: false. */
  readonly remoteControl?: boolean
}
