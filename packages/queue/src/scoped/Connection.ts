/** The connection of a library's layer: to the given brokers, or else to the program's embedded broker. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { ConnectOptions } from "../api/Types.ts"

export interface Library<Engine, E> {
  /** The name of the layer's service. */
  readonly service: string
  readonly open: (options: ConnectOptions) => Promise<Engine>
  /** Calls the engine, and converts its errors. */
  readonly attempt: (call: () => Promise<Engine>) => Effect.Effect<Engine, E>
  readonly errorOf: (code: "CONFIG" | "CLOSED", message: string) => E
  readonly beforeClose: Effect.Effect<void>
}

/** The services of the other entry points, which are bundled apart. */
const BROKERS = ["Broker", "TestBroker", "TestCluster"].map((name) =>
  Context.Service<{ readonly bootstrap: string }>(`chronik-effect/${name}`)
)

const embeddedBrokers: Effect.Effect<ReadonlyArray<string>> = Effect.map(Effect.context<never>(), (context) =>
  BROKERS.flatMap((service) => Context.getOrUndefined(context, service)?.bootstrap ?? [])
)

/**
 * Returns an effect that gives the engine, which lasts until the scope closes. After `Layer.merge`, an embedded broker is
 * only in the context of the calls, so the first of them connects.
 */
export const connectLayer = Effect.fnUntraced(function* <Engine extends { close(): Promise<void> }, E>(
  options: Partial<ConnectOptions>,
  { service, open, attempt, errorOf, beforeClose }: Library<Engine, E>
): Effect.fn.Return<Effect.Effect<Engine, E>, E, Scope.Scope> {
  const scope = yield* Effect.scope
  let connecting: Promise<Engine> | undefined
  let connected: Effect.Effect<Engine> | undefined
  const closing = new AbortController()
  const closedLayer = (): E => errorOf("CLOSED", `The layer of this ${service} is closed.`)
  const connect = async (brokers: ReadonlyArray<string>): Promise<Engine> => {
    if (scope.state._tag === "Closed") throw closedLayer()
    connecting ??= open({ ...options, brokers, signal: closing.signal }).catch((error) => {
      connecting = undefined
      throw closing.signal.aborted ? closedLayer() : error
    })
    const engine = await connecting
    connected = Effect.succeed(engine)
    return engine
  }
  const onlyBroker = Effect.filterOrFail(
    embeddedBrokers,
    (found) => found.length === 1,
    (found) =>
      errorOf(
        "CONFIG",
        `${service}.layer(): its context has ${found.length === 0 ? "no" : "more than one"} embedded broker. ` +
          "Pass the option brokers, or provide one broker's layer with Layer.provide."
      )
  )
  const brokers = options.brokers === undefined ? onlyBroker : Effect.succeed(options.brokers)
  const engine = Effect.suspend(() => connected ?? Effect.flatMap(brokers, (all) => attempt(() => connect(all))))
  // A connection that fails needs no closing, and its caller gets the error.
  const close = Effect.promise(async () => {
    closing.abort()
    await (await connecting?.catch(() => undefined))?.close()
  })
  yield* Effect.addFinalizer(() => Effect.andThen(beforeClose, close))
  if (options.brokers !== undefined || (yield* embeddedBrokers).length > 0) yield* engine
  return engine
})
