/**
 * `chronik-effect/testing`: a real broker inside the caller's process, for tests.
 *
 * ```ts
 * import { startBroker } from "chronik-effect/testing"
 * await using broker = await startBroker({ partitions: 3 })
 * const kafka = new Kafka({ brokers: [broker.bootstrap] })
 * ```
 * The broker accepts clients once the promise resolves. By default it keeps its data in memory, logs nothing, and
 * leaves nothing behind when it is closed. Any number of brokers can run at once, each on its own port.
 *
 * The API uses plain promises and no Effect types, so callers need not know Effect.
 */
import { jaasText } from "@chronik-effect/core/config/Jaas.ts"
import { type Durability, defaultNodeConfig, type NodeConfigValues } from "@chronik-effect/server/config/NodeConfig.ts"
import { OBSERVER, type Observer } from "@chronik-effect/server/observe/Observer.ts"
import { startStandalone } from "@chronik-effect/server/Standalone.ts"
import type { AdminApi } from "./admin/AdminApi.ts"
import { brokerClient } from "./admin/BrokerClient.ts"
import { noteBrokerWithoutPort } from "./admin/BrokerWithoutPort.ts"
import { explainStart } from "./commands/Explain.ts"
import { applyBrokerSetting } from "./settings/BrokerSettings.ts"

export interface BrokerOptions {
  /** The default number of partitions for a new topic (Kafka's `num.partitions`). Default: 1. */
  readonly partitions?: number
  /** The port for Kafka clients. Default: 0, which picks a free port. */
  readonly port?: number
  /** The admin port on 127.0.0.1; 0 picks a free port. `adminClient` needs none. Default: no admin port. */
  readonly adminPort?: number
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

export interface Broker extends AsyncDisposable {
  readonly host: string
  readonly port: number
  /** The bootstrap address for Kafka clients, as `host:port`. */
  readonly bootstrap: string
  /**
   * The broker's listeners: one, unless `config` sets Kafka's `listeners`. `host`, `port` and `bootstrap` describe the
   * first.
   */
  readonly listeners: ReadonlyArray<{ readonly name: string; readonly bootstrap: string }>
  /** The address of the admin port, as `host:port`. Undefined unless `adminPort` is set. */
  readonly admin: string | undefined
  /** An admin client that can reach only this broker. It needs no admin port, and is loaded on its first call. */
  readonly adminClient: AdminApi
  /** The startup time in milliseconds, from the call until the broker accepted clients. */
  readonly readyMs: number
  /**
   * Resolves with the reason if the running broker fails, for example after a failed disk write. Stays pending after a
   * graceful stop.
   */
  readonly failed: Promise<string>
  /** Stops the broker, closes its connections and frees its memory. Repeated calls return the same promise. */
  readonly close: () => Promise<void>
}

/** Starts a broker. Rejects with an `Error` whose message says what is wrong and what to do. */
export async function startBroker(options: BrokerOptions = {}): Promise<Broker> {
  const values = valuesOf(options)
  const node = await startStandalone(values).catch((error: unknown) => {
    const message = explainStart(error, values)
    throw message === undefined ? error : new Error(message, { cause: error })
  })
  if (node.report.admin === undefined) noteBrokerWithoutPort()
  const link = { name: node.bootstrap, exchange: node.callAdmin }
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
    adminClient: brokerClient(link, async () => {
      const { makePromised } = await import("./admin/Promised.ts")
      const { inProcess } = await import("./admin/InProcess.ts")
      return makePromised(inProcess(link))
    }),
    readyMs: node.report.readyMs,
    failed: new Promise((fail) => {
      // Ignore a failure that is reported after `close` was called.
      void node.failed.then((reason) => closing || fail(reason))
    }),
    close,
    [Symbol.asyncDispose]: close
  }
}

function valuesOf(options: BrokerOptions & { readonly [OBSERVER]?: Observer }): NodeConfigValues {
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
    observer: options[OBSERVER],
    broker
  }
}
