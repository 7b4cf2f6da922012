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
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import { type BrokerOptions, type Broker as RunningBroker, startBroker } from "./testing.ts"

export type { BrokerOptions } from "./testing.ts"

/** A running broker. */
export interface Broker {
  readonly host: string
  readonly port: number
  /** The bootstrap address for Kafka clients, as `host:port`. */
  readonly bootstrap: string
  /** Fails if the broker stops on its own, for example after a failed disk write. Never succeeds. */
  readonly failure: Effect.Effect<never, BrokerFailed>
}

export const Broker: Context.Service<Broker, Broker> = Context.Service<Broker>("chronik-effect/Broker")

/** The broker failed to start. The message says what is wrong and what to do. */
export class BrokerNotStarted extends Error {
  readonly _tag = "BrokerNotStarted" as const
  override readonly name = "BrokerNotStarted"
}

/** A running broker has failed and is closed. */
export class BrokerFailed extends Error {
  readonly _tag = "BrokerFailed" as const
  override readonly name = "BrokerFailed"
}

/** Options for a broker that stores its data on disk. */
export interface DurableOptions extends BrokerOptions {
  readonly dataDir: string
}

/**
 * Runs a broker that stores its data in `dataDir`. The broker accepts clients once the layer is built, and stops
 * gracefully when the scope closes.
 */
export const layer = (options: DurableOptions): Layer.Layer<Broker, BrokerNotStarted> => make(options)

/** Runs an in-memory broker, on a free port unless `port` is set. Its data is discarded when the scope closes. */
export const layerMemory = (
  options: Omit<BrokerOptions, "dataDir" | "durability"> = {}
): Layer.Layer<Broker, BrokerNotStarted> => make(options)

const make = (options: BrokerOptions): Layer.Layer<Broker, BrokerNotStarted> =>
  Layer.effect(Broker, Effect.map(Effect.acquireRelease(start(options), stop), serviceOf))

const start = (options: BrokerOptions): Effect.Effect<RunningBroker, BrokerNotStarted> =>
  Effect.tryPromise({
    try: () => startBroker(options),
    catch: (cause) => new BrokerNotStarted(cause instanceof Error ? cause.message : String(cause), { cause })
  })

const stop = (broker: RunningBroker): Effect.Effect<void> => Effect.promise(() => broker.close())

const serviceOf = (broker: RunningBroker): Broker => ({
  host: broker.host,
  port: broker.port,
  bootstrap: broker.bootstrap,
  failure: Effect.flatMap(
    Effect.promise(() => broker.failed),
    (reason) => Effect.fail(new BrokerFailed(reason))
  )
})
