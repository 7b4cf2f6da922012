/**
 * `chronik-effect`: the broker as a layer, for programs that use Effect.
 *
 * ```ts
 * import * as Chronik from "chronik-effect"
 * const program = Effect.gen(function* () {
 *   const broker = yield* Chronik.Broker
 *   yield* Effect.log(`clients connect to ${broker.bootstrap}`)
 * })
 * program.pipe(Effect.provide(Chronik.layer({ dataDir: "data" })), Effect.runPromise)
 * ```
 * The broker has its own copy of `effect`. Only promises and plain data pass between that copy and the caller's, so
 * their versions may differ. For this reason, this module imports the caller's `effect` as an optional peer dependency,
 * and deliberately exposes none of the broker's internal layers.
 *
 * The broker's spans, log lines and metrics go to the `Tracer`, the loggers and the metric registry with which the
 * layer is built (see `embedding/`).
 */

import type { AdminClient } from "@chronik-effect/admin/index.ts"
import { boolean, type Checks, satisfying, text } from "@chronik-effect/core/base/Arguments.ts"
import { configOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import { yieldableError } from "@chronik-effect/platform/runtime/YieldableError.ts"
import { OBSERVER, type Observer } from "@chronik-effect/server/observe/Observer.ts"
import type * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import { type EffectOptions, plainOption, withFields } from "./broker/EffectOptions.ts"
import { EMBEDDED_CHECKS } from "./broker/OptionChecks.ts"
import { readOptions } from "./broker/OptionReading.ts"
import { type EmbeddedOptions as BrokerOptions, type EmbeddedBroker, startEmbedded } from "./index.ts"
import { logLevelOf, makeLog } from "./telemetry/Logs.ts"
import { makeMetricMirror } from "./telemetry/Metrics.ts"
import { makeSpanSink } from "./telemetry/Spans.ts"

export type { BrokerOptions }

/** A running broker. */
export interface Broker {
  readonly host: string
  readonly port: number
  /** The bootstrap address for Kafka clients, as `host:port`. */
  readonly bootstrap: string
  /** The name that tells this broker's spans, log lines and metrics from those of other brokers. */
  readonly name: string
  /** The address of the admin port, as `host:port`. Undefined unless `adminPort` is set. */
  readonly admin: string | undefined
  /** The URL of the schema registry. Undefined unless `schemaRegistry` is true. */
  readonly schemaRegistryUrl: string | undefined
  /** An admin client that can reach only this broker. It needs no admin port, and is loaded on first use. */
  readonly adminClient: Effect.Effect<AdminClient>
  /** Hands over the spans of recent Produce and Fetch requests and the current metrics, as happens once per second. */
  readonly flushTelemetry: Effect.Effect<void>
  /** Fails if the broker stops on its own, for example after a failed disk write. Never succeeds. */
  readonly failure: Effect.Effect<never, BrokerFailed>
}

export const Broker: Context.Service<Broker, Broker> = Context.Service<Broker>("chronik-effect/Broker")

/** The broker failed to start. The message says what is wrong and what to do. */
export class BrokerNotStarted extends yieldableError("BrokerNotStarted") {
  readonly reason: { readonly _tag: string } = { _tag: this.cause instanceof TypeError ? "invalid-input" : "failed" }
}

/** A running broker has failed and is closed. */
export class BrokerFailed extends yieldableError("BrokerFailed") {
  readonly reason: { readonly _tag: string } = { _tag: "failed" }
}

/** The options of both layers, with plain values only. */
export interface LayerOptions extends BrokerOptions {
  /** The broker's name in its spans, log lines and metrics. Default: `broker-1`, `broker-2` and so on. */
  readonly name?: string
  /**
   * The fraction of all requests that gets a span, from 0 to 1, besides the slowest, failed and newest. Default: 0.
   */
  readonly traceSample?: number
  /** Whether to add the broker's metrics to the program's registry. Default: true. */
  readonly metrics?: boolean
  /**
   * The lowest level that the broker logs. If the program has its own logger, the default is the program's minimum
   * level. Otherwise, the log goes to stderr and the default is "none".
   */
  readonly logLevel?: NonNullable<BrokerOptions["logLevel"]>
}

/** Options for a broker that stores its data on disk. */
export interface DurableOptions extends LayerOptions {
  readonly dataDir: string
}

/** The options of `layerMemory`. */
export interface MemoryConfig
  extends Omit<LayerOptions, "dataDir" | "durability" | keyof EffectOptions>,
    EffectOptions {}

/** The options of `layer` and `layerConfig`. */
export interface DurableConfig extends Omit<DurableOptions, keyof EffectOptions>, EffectOptions {}

/**
 * Runs a broker that stores its data in `dataDir`. The broker accepts clients once the layer is built, and stops
 * gracefully when the scope closes.
 */
export const layer = (options: DurableConfig): Layer.Layer<Broker, BrokerNotStarted> =>
  make(() => durableOptions(plain(options)))

/** Like `layer`, but reads the options from the program's `ConfigProvider`. */
export const layerConfig = (
  options: Config.Wrap<DurableConfig>
): Layer.Layer<Broker, BrokerNotStarted | Config.ConfigError> =>
  Layer.unwrap(Effect.map(configOf<DurableConfig>(options), layer))

/** Runs an in-memory broker, on a free port unless `port` is set. Its data is discarded when the scope closes. */
export const layerMemory = (options: MemoryConfig = {}): Layer.Layer<Broker, BrokerNotStarted> =>
  make(() => memoryOptions(plain(options)))

/** `readOptions` checks the result. */
const plain = (options: MemoryConfig) => withFields(options, plainOption) as LayerOptions

const LAYER_CHECKS: Checks<LayerOptions> = {
  ...EMBEDDED_CHECKS,
  name: text,
  traceSample: satisfying("a fraction from 0 to 1", (value) => typeof value === "number" && value >= 0 && value <= 1),
  metrics: boolean
}

function durableOptions(given: LayerOptions): LayerOptions {
  const options = readOptions("layer()", given, LAYER_CHECKS)
  if (options.dataDir !== undefined) return options
  throw new TypeError(
    "layer(): dataDir is not set. Set it to a directory, or use layerMemory() for data that may be lost."
  )
}

function memoryOptions(given: LayerOptions): LayerOptions {
  const options = readOptions("layerMemory()", given, LAYER_CHECKS)
  if (options.dataDir === undefined) return options
  throw new TypeError(
    "layerMemory(): dataDir is set, but the data would stay in memory. Remove dataDir, or use layer()."
  )
}

const make = (read: () => LayerOptions): Layer.Layer<Broker, BrokerNotStarted> =>
  Layer.effect(Broker, Effect.flatMap(Effect.try({ try: read, catch: notStarted }), run))

const notStarted = (cause: unknown): BrokerNotStarted =>
  new BrokerNotStarted(cause instanceof Error ? cause.message : String(cause), { cause })

let unnamedBrokers = 0

const run = Effect.fnUntraced(function* (layerOptions: LayerOptions) {
  const { name = `broker-${++unnamedBrokers}`, traceSample = 0, metrics = true, ...options } = layerOptions
  const context = yield* Effect.context<never>()
  let flush = () => Promise.resolve()
  const observer: Observer = {
    spans: makeSpanSink(context, name),
    sample: traceSample,
    log: makeLog(context, name),
    metrics: metrics ? makeMetricMirror(context, name) : undefined,
    attached: (flushNow) => {
      flush = flushNow
    }
  }
  yield* Effect.addFinalizer(() => Effect.sync(() => observer.metrics?.([])))
  const logLevel = options.logLevel ?? (observer.log === undefined ? "none" : logLevelOf(context))
  const observed = { ...options, logLevel, [OBSERVER]: observer }
  const broker = yield* Effect.acquireRelease(start(observed), stop)
  return Broker.of({
    host: broker.host,
    port: broker.port,
    bootstrap: broker.bootstrap,
    name,
    admin: broker.admin,
    schemaRegistryUrl: broker.schemaRegistryUrl,
    adminClient: Effect.map(
      Effect.promise(() => import("@chronik-effect/admin/index.ts")),
      ({ AdminClient }) => AdminClient.forBroker(broker)
    ),
    flushTelemetry: Effect.promise(() => flush()),
    failure: Effect.flatMap(
      Effect.promise(() => broker.failed),
      (reason) => Effect.fail(new BrokerFailed(reason))
    )
  })
})

const start = (options: BrokerOptions): Effect.Effect<EmbeddedBroker, BrokerNotStarted> =>
  Effect.tryPromise({ try: () => startEmbedded(options), catch: notStarted })

const stop = (broker: EmbeddedBroker): Effect.Effect<void> => Effect.promise(() => broker.close())
