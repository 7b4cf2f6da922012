/**
 * `chronik-effect/testing`: a real broker inside the caller's process, for tests.
 *
 * ```ts
 * import { startBroker } from "chronik-effect/testing"
 * await using broker = await startBroker({ partitions: 3 })
 * const kafka = new Kafka({ brokers: [broker.bootstrap] })
 * ```
 * It serves when the promise resolves, keeps its data in memory unless a directory is given, logs nothing unless asked to,
 * and leaves nothing behind when closed. Any number may run at once; each has a port of its own.
 *
 * Plain promises and no type of Effect: a caller needs to know nothing about it.
 */
import { jaasText } from "@chronik-effect/core/config/Jaas.ts"
import { type Durability, defaultNodeConfig, type NodeConfigValues } from "@chronik-effect/server/config/NodeConfig.ts"
import { startStandalone } from "@chronik-effect/server/Standalone.ts"
import { explainStart } from "./commands/Explain.ts"
import { applyBrokerSetting } from "./settings/BrokerSettings.ts"

export interface BrokerOptions {
  /** Partitions of a topic that is created without a count (Kafka's `num.partitions`). Default 1. */
  readonly partitions?: number
  /** Default 0: any free port. */
  readonly port?: number
  /** A port for `chronik-effect/admin` on 127.0.0.1: 0 is any free one. Default: none. */
  readonly adminPort?: number
  /** Address to listen on. Default 127.0.0.1. */
  readonly host?: string
  /** Broker configs by Kafka's names: `{ "log.retention.ms": 1000, "auto.create.topics.enable": false }`. */
  readonly config?: Readonly<Record<string, string | number | boolean>>
  /** Passwords by user name: whoever connects has to log in, by PLAIN or SCRAM. `listeners` in `config` may say where. */
  readonly users?: Readonly<Record<string, string>>
  /** Keeps the data here and waits for the disk before it acknowledges. Default: memory. */
  readonly dataDir?: string
  /** `unsafe-no-fsync` writes to `dataDir` without waiting for the disk. Default `durable` with a directory. */
  readonly durability?: "durable" | "unsafe-no-fsync"
  /** What is logged on stderr. Default "none". */
  readonly logLevel?: "trace" | "debug" | "info" | "warn" | "error" | "fatal" | "none"
}

export interface Broker extends AsyncDisposable {
  readonly host: string
  readonly port: number
  /** `host:port`, as clients take it. */
  readonly bootstrap: string
  /** One, unless `config` names several by Kafka's `listeners`; the first is the one above. */
  readonly listeners: ReadonlyArray<{ readonly name: string; readonly bootstrap: string }>
  /** Where `chronik-effect/admin` connects: `host:port`; only with `adminPort`. */
  readonly admin: string | undefined
  /** Milliseconds from the call until the broker served. */
  readonly readyMs: number
  /** Resolves with the reason when the broker fails while it serves, as after a failed write; a stop in order leaves it open. */
  readonly failed: Promise<string>
  /** Stops the broker; its connections are closed and its memory is free. The same promise when called again. */
  readonly close: () => Promise<void>
}

/** Starts a broker. Rejects with an `Error` whose message says what is wrong and what to do. */
export async function startBroker(options: BrokerOptions = {}): Promise<Broker> {
  const values = valuesOf(options)
  const node = await startStandalone(values).catch((error: unknown) => {
    const sentence = explainStart(error, values)
    throw sentence === undefined ? error : new Error(sentence, { cause: error })
  })
  let closing = false
  const close = () => {
    closing = true
    return node.close()
  }
  return {
    host: node.host,
    port: node.port,
    bootstrap: node.bootstrap,
    listeners: node.report.listeners.map(({ name, advertised }) => ({
      name,
      bootstrap: `${advertised.host.includes(":") ? `[${advertised.host}]` : advertised.host}:${advertised.port}`
    })),
    admin: node.report.admin === undefined ? undefined : `${node.report.admin.host}:${node.report.admin.port}`,
    readyMs: node.report.readyMs,
    failed: new Promise((fail) => {
      // What watches for failures ends with the node, which is none.
      void node.failed.then((reason) => closing || fail(reason))
    }),
    close,
    [Symbol.asyncDispose]: close
  }
}

function valuesOf(options: BrokerOptions): NodeConfigValues {
  const broker = new Map<string, string>()
  for (const [name, value] of Object.entries(options.config ?? {})) {
    applyBrokerSetting(name, String(value), "config", broker)
  }
  const users = Object.entries(options.users ?? {})
  if (users.length > 0)
    broker.set("sasl.jaas.config", jaasText(users.map(([name, password]) => [`user_${name}`, password])))
  const host = options.host ?? defaultNodeConfig.host
  const listener = { name: "CLIENTS", host, port: options.port ?? 0, protocol: "SASL_PLAINTEXT" } as const
  const durability: Durability = options.dataDir === undefined ? "ephemeral" : (options.durability ?? "durable")
  return {
    ...defaultNodeConfig,
    host,
    kafkaPort: options.port ?? 0,
    listeners: users.length > 0 && !broker.has("listeners") ? [listener] : undefined,
    dataDir: options.dataDir ?? defaultNodeConfig.dataDir,
    defaultPartitions: options.partitions,
    admin: options.adminPort === undefined ? undefined : { host: "127.0.0.1", port: options.adminPort, exactly: true },
    durability,
    logLevel: options.logLevel ?? "none",
    broker
  }
}
