/** The transport of `AdminClient.layer()`, which prefers an embedded broker in its context to the default address. */
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { AdminOptions } from "../api/AdminApi.ts"
import type { Transport } from "../client/Client.ts"
import { linkOf } from "./BrokerClient.ts"
import { isUser, optionsProblem, variable } from "./Http.ts"
import { inProcess } from "./InProcess.ts"

interface Embedded {
  readonly admin?: string | undefined
  /** Only a cluster has these, and no `admin` of its own. */
  readonly nodes?: ReadonlyArray<{ readonly admin: string | undefined }>
  readonly adminClient: Effect.Effect<object>
}

/** The services of the other entry points, which are bundled apart. */
const BROKERS = ["Broker", "TestBroker", "TestCluster"].map((name) =>
  Context.Service<Embedded>(`chronik-effect/${name}`)
)

const SEVERAL =
  "AdminClient.layer() has more than one embedded broker in its context. Provide only one, or use broker.adminClient."
const NO_PORT =
  "AdminClient.layer() has a key or a user, but the embedded broker in its context has no admin port. Set the " +
  "broker's adminPort, leave out the credentials, or pass the address of another broker."
const UNUSED_VARIABLE =
  "chronik-effect: AdminClient.layer() uses the embedded broker in its context, and not CHRONIK_ADMIN. To reach the " +
  'node in that variable, set the option "address". To reach the embedded broker without this warning, use broker.adminClient.'

const brokersIn = (context: Context.Context<never>): ReadonlyArray<Embedded> =>
  BROKERS.flatMap((service) => Context.getOrUndefined(context, service) ?? [])

export function viaContext(
  options: AdminOptions,
  ofLayer: Context.Context<never>,
  remote: (options: AdminOptions) => Transport
): Transport {
  const given = remote(options)
  if (optionsProblem(options) !== undefined || typeof options.address === "string") return given
  const provided = brokersIn(ofLayer)
  let hasWarned = false
  return Effect.gen(function* () {
    // After `Layer.merge`, the broker is only in the context of the call.
    const [broker, second] = provided.length > 0 ? provided : brokersIn(yield* Effect.context<never>())
    if (broker === undefined) return yield* given
    if (second !== undefined) return yield* new InvalidInput({ message: SEVERAL })
    const addresses = (broker.nodes ?? [broker]).map(({ admin }) => admin)
    const configured = variable("CHRONIK_ADMIN")
    if (!hasWarned && configured !== undefined && !addresses.includes(configured)) {
      hasWarned = true
      process.emitWarning(UNUSED_VARIABLE)
    }
    if (options.key === undefined && !isUser(options)) return yield* inProcess(linkOf(yield* broker.adminClient))
    // Only the admin port checks credentials.
    if (addresses[0] === undefined) return yield* new InvalidInput({ message: NO_PORT })
    return yield* remote({ ...options, address: addresses[0] })
  })
}
