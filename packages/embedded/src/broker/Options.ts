/** The options of a broker in the caller's process. */

export interface EmbeddedOptions {
  /** The default number of partitions for a new topic (Kafka's `num.partitions`). Default: 1. */
  readonly partitions?: number
  /** The port for Kafka clients. Default: 0, which picks a free port. */
  readonly port?: number
  /**
   * The admin port on 127.0.0.1; 0 picks a free port. `adminClient` needs none. If clients must log in, so must its
   * callers, except on a test broker. Default: no admin port.
   */
  readonly adminPort?: number
  /** Whether to run the schema registry, on a free port. Its URL is `schemaRegistryUrl`. Default: false. */
  readonly schemaRegistry?: boolean
  /** The address to listen on. Default: 127.0.0.1. */
  readonly host?: string
  /** Broker configs with Kafka's names, such as `{ "log.retention.ms": 1000, "auto.create.topics.enable": false }`. */
  readonly config?: Readonly<Record<string, string | number | boolean>>
  /**
   * Passwords by user name. Clients must then authenticate with SASL PLAIN or SCRAM. If `config` sets `listeners`, only
   * its SASL listeners require that.
   */
  readonly users?: Readonly<Record<string, string>>
  /** The data directory. Writes are acknowledged after fsync. Default: data is kept in memory. */
  readonly dataDir?: string
  /** `unsafe-no-fsync` writes to `dataDir` without waiting for fsync. Default with `dataDir`: `durable`. */
  readonly durability?: "durable" | "unsafe-no-fsync"
  /** The level of the log on stderr. Default: "none". */
  readonly logLevel?: "trace" | "debug" | "info" | "warn" | "error" | "fatal" | "none"
}
