/** A producer's requests for metadata: before a topic's records get their partitions, and before a retry. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { needing } from "../admin/Denials.ts"
import type { ClientError } from "../connection/ClientError.ts"
import { type KafkaClient, type TopicMetadata, topicsOf } from "../connection/KafkaClient.ts"
import { ensureTopic } from "./EnsureTopic.ts"
import { backoffMsOf, type Lane, type Moment } from "./Lane.ts"
import type { Route } from "./Route.ts"
import { WITHDRAWN, type Withdrawals } from "./Withdrawals.ts"

const NOTIFY_AFTER_MS = 1_000

/** Runs for each topic that the producer may create, whenever it looks the topic up. A failure fails the records. */
export type BeforeWrite = (topic: TopicMetadata) => Effect.Effect<unknown, ClientError>

export interface LookupHost {
  readonly client: KafkaClient
  readonly withdrawals: Withdrawals
  readonly jobs: boolean
  readonly reusesMetadata: boolean
  readonly beforeWrite: BeforeWrite | undefined
  readonly moment: () => Moment
  readonly changed: () => void
  readonly onRecreated: () => void
}

/** Looks up the topics with one request. Only those that it does not find take requests of their own. */
export const lookUp = Effect.fnUntraced(function* (host: LookupHost, routes: ReadonlyArray<Route>) {
  const names = routes.map(({ name }) => name)
  const shared = routes.length > 1 ? yield* Effect.result(host.client.metadata(names)) : undefined
  // After a failure, each topic's own lookup retries, and reports the error.
  const topics = shared?._tag === "Success" ? topicsOf(shared.success) : undefined
  const cached = ({ name, isDoubtful, metadata }: Route): TopicMetadata | undefined =>
    host.reusesMetadata && !(isDoubtful && metadata) ? host.client.cachedPlacements([name])?.topics[0] : undefined
  const one = (route: Route) => lookUpOne(host, route, topics?.get(route.name) ?? cached(route))
  yield* Effect.forEach(routes, one, { concurrency: "unbounded", discard: true })
})

const lookUpOne = Effect.fnUntraced(function* (host: LookupHost, route: Route, known: TopicMetadata | undefined) {
  const { client, jobs, beforeWrite } = host
  const { name, held } = route
  const create = held.some((pending) => !pending.isWithdrawn && pending.create !== false)
  const found =
    known?.errorCode === ErrorCode.NONE
      ? Effect.succeed(known)
      : needing(client, onTopic("WRITE", name))(ensureTopic(client, name, { create, jobs }))
  const prepared = create && beforeWrite !== undefined ? Effect.tap(found, beforeWrite) : found
  const result = yield* Effect.result(host.withdrawals.whileWanted(held, prepared))
  route.isLookingUp = false
  if (result._tag === "Success") {
    if (route.found(result.success, host.moment().nowMs)) host.onRecreated()
  } else if (result.failure !== WITHDRAWN) route.notFound(result.failure)
  host.changed()
})

/** Waits for the shortest backoff of the paused lanes, and then resumes all of them after one request for metadata. */
export const recover = Effect.fnUntraced(function* ({ client, moment }: LookupHost, routes: ReadonlySet<Route>) {
  const pausedOf = ({ busy }: Route): Array<Lane> => [...busy].filter(({ pausedBy }) => pausedBy !== undefined)
  const fewest = [...routes].flatMap(pausedOf).reduce((least, { tries }) => Math.min(least, tries), 10)
  yield* Effect.sleep(backoffMsOf(fewest))
  const paused = [...routes].map((route) => ({ route, lanes: pausedOf(route) })).filter(({ lanes }) => lanes.length > 0)
  if (paused.length === 0) return
  const { nowMs } = moment()
  for (const { pausedBy, stalledSinceMs = nowMs } of paused.flatMap(({ lanes }) => lanes))
    if (nowMs - stalledSinceMs >= NOTIFY_AFTER_MS) client.onWaiting?.(pausedBy!)
  client.askAnother()
  const result = yield* Effect.result(client.metadata(paused.map(({ route }) => route.name)))
  for (const { route, lanes } of paused) {
    if (result._tag === "Success" && topicsOf(result.success).get(route.name)?.errorCode !== ErrorCode.NONE)
      route.isDoubtful = true
    for (const lane of lanes) {
      if (lane.pausedBy === undefined || !route.busy.has(lane)) continue
      if (result._tag === "Success") lane.resume()
      else lane.blocked(result.failure, nowMs, moment())
    }
  }
})
