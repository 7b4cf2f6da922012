/**
 * Treats an optional API as missing if the source advertises it, but closes the connection on it.
 * An outage must not look like that, because a cutover would then go ahead without groups or ACLs.
 */
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"

type Open = Effect.Effect<Connection, ClientError, Scope.Scope>

/** A mirror can copy records without these. */
const OPTIONAL: ReadonlySet<string> = new Set<ApiName>([
  "ConsumerGroupDescribe",
  "DescribeAcls",
  "DescribeClientQuotas",
  "DescribeCluster",
  "DescribeConfigs",
  "DescribeDelegationToken",
  "DescribeGroups",
  "DescribeLogDirs",
  "DescribeProducers",
  "DescribeQuorum",
  "DescribeTopicPartitions",
  "DescribeTransactions",
  "DescribeUserScramCredentials",
  "ListGroups"
])
const TRIALS = 3

const isBreak = ({ kind }: ClientError): boolean => kind === "closed"
const ping = (at: Connection): Effect.Effect<unknown, ClientError> => at.request(MetadataApi, { topics: [] })

/** Returns undefined if the request breaks each new, working connection, while another one stays open throughout. */
const tryAlone = <A>(
  open: Open,
  send: (at: Connection) => Effect.Effect<A, ClientError>
): Effect.Effect<A | undefined, ClientError> =>
  Effect.gen(function* () {
    const witness = yield* open
    for (let trial = 0; trial < TRIALS; trial++) {
      const connection = yield* Effect.tap(open, ping)
      const response = yield* Effect.catchIf(send(connection), isBreak, () => Effect.undefined)
      if (response !== undefined) return response
      yield* ping(witness)
    }
    return undefined
  }).pipe(Effect.scoped)

export class BrokenApis {
  /** What any broker has ever responded to is never taken for missing. */
  readonly #working = new Set<string>()
  readonly #broken = new Set<string>()

  /** Replaces the connection's `requestIn`, which every typed request passes. `open` makes another connection to the same broker. */
  watch(connection: Connection, open: Open): Connection {
    const { address } = connection
    const request = connection.requestIn.bind(connection)
    const turn = Semaphore.makeUnsafe(1)
    let hasBrokenHere = false
    connection.requestIn = (api, version, value, waitMs) => {
      if (!OPTIONAL.has(api.name)) return request(api, version, value, waitMs)
      // A source may describe the configs of topics, but not those of brokers.
      const kind = `${api.name} ${Object(value).resources?.[0]?.resourceType}`
      const isMissing = (): boolean => this.#broken.has(`${address} ${kind}`) && !this.#working.has(kind)
      const missing = (): Effect.Effect<never, ClientError> =>
        clientError("unsupported", `The broker ${address} advertises ${api.name}, but does not serve it.`)
      const noteSuccess = Effect.sync(() => this.#working.add(kind))
      const examine = (error: ClientError) =>
        Effect.gen({ self: this }, function* () {
          if (isMissing()) return yield* missing()
          // A request that has only lost its connection to a broken one gets another connection.
          if (this.#working.has(kind) && !hasBrokenHere) return yield* error
          const response = yield* tryAlone(open, (at) =>
            Effect.tap(at.requestIn(api, version, value, waitMs), noteSuccess)
          )
          if (response !== undefined) return response
          hasBrokenHere = true
          this.#broken.add(`${address} ${kind}`)
          return yield* isMissing() ? missing() : error
        })
      return Effect.suspend(() => (isMissing() ? missing() : request(api, version, value, waitMs))).pipe(
        Effect.tap(noteSuccess),
        Effect.catchIf(isBreak, (error) => turn.withPermit(examine(error)))
      )
    }
    return connection
  }
}
