/** Sends a call about many groups to their coordinators, all coordinators concurrently. One group's failure affects no other. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, lacksOf, withLacks } from "../connection/ClientError.ts"
import { type BrokerAddress, keyOf } from "../connection/ClientOptions.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { inRole } from "../connection/Silence.ts"

/** Bounds the offsets in memory, and the time between reading an offset and its partition's end. */
const GROUPS_PER_REQUEST = 128
const KEYS_PER_REQUEST = 2_048
const MANY_KEYS_FROM = 4

/** A result for each group, by its id. */
export type ByGroup<A> = ReadonlyMap<string, A | ClientError>

/** Returns a lookup of each asked group's row. A broker may reorder the rows. */
export function rowsOf<Row>(
  asked: ReadonlyArray<string>,
  rows: ReadonlyArray<Row>,
  idOf: (row: Row) => string
): (groupId: string) => Row | undefined {
  if (asked.length === 1) return () => rows[0]
  const byId = new Map(rows.map((row) => [idOf(row), row]))
  return (groupId) => byId.get(groupId)
}

/** Takes one group's result, or fails with its error. */
export const resultOf =
  (groupId: string) =>
  <A>(results: ByGroup<A>): Effect.Effect<A, ClientError> => {
    const result = results.get(groupId)!
    return isError(result) ? Effect.fail(result) : Effect.succeed(result)
  }

const findOn = Effect.fnUntraced(function* (
  connection: Connection,
  keys: ReadonlyArray<string>
): Effect.fn.Return<ByGroup<BrokerAddress>, ClientError> {
  const version = connection.versionOf(FindCoordinatorApi)
  if (typeof version !== "number") return yield* version
  const rows =
    version >= MANY_KEYS_FROM
      ? (yield* connection.requestIn(FindCoordinatorApi, version, { coordinatorKeys: keys })).coordinators
      : yield* Effect.forEach(keys, (key) =>
          Effect.map(connection.requestIn(FindCoordinatorApi, version, { key }), (found) => ({ ...found, key }))
        )
  const rowOf = rowsOf(keys, rows, ({ key }) => key)
  const brokerOf = (key: string): BrokerAddress | ClientError => {
    const row = rowOf(key)
    if (row?.errorCode === ErrorCode.NONE) return row
    const code = row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    return brokerError(code, `Finding the coordinator of group ${key}`, row?.errorMessage, [onGroup("DESCRIBE", key)])
  }
  return new Map(keys.map((key) => [key, brokerOf(key)]))
})

export interface GroupCall<A, E> {
  /** Asks one coordinator about one page of its groups. */
  readonly call: (connection: Connection, groupIds: ReadonlyArray<string>) => Effect.Effect<ByGroup<A>, ClientError>
  /** Gets each group's result or error once, a page at a time. The coordinator's next page waits for it. */
  readonly visit: (results: ByGroup<A>) => Effect.Effect<unknown, E>
}

/** Keeps the order of the groups at each coordinator. A retry asks only about the groups with a retriable error. */
export const atCoordinators = Effect.fnUntraced(function* <A, E>(
  client: KafkaClient,
  groupIds: Iterable<string>,
  { call, visit }: GroupCall<A, E>
): Effect.fn.Return<void, E> {
  /** The groups without a final result, each with its last error. */
  const open = new Map<string, ClientError | undefined>(Array.from(groupIds, (id) => [id, undefined]))
  const named = (error: ClientError): ClientError => withLacks(error, client.principal, lacksOf(error))
  const settle = (results: Iterable<readonly [string, A | ClientError]>): Effect.Effect<unknown, E> => {
    const final = new Map<string, A | ClientError>()
    for (const [id, result] of results) {
      if (isError(result) && result.retriable) open.set(id, result)
      else if (open.delete(id)) final.set(id, isError(result) ? named(result) : result)
    }
    return final.size === 0 ? Effect.void : visit(final)
  }
  const ask = Effect.fnUntraced(function* ({ broker, ids }: { broker: BrokerAddress; ids: ReadonlyArray<string> }) {
    let outage: ClientError | undefined
    for (const page of chunksOf(ids, GROUPS_PER_REQUEST)) {
      yield* pace
      const role = { _tag: "Coordinator", address: keyOf(broker), key: page[0], of: "group" } as const
      const asked = Effect.flatMap(client.advertised(broker), (connection) => call(connection, page))
      const results = outage ?? (yield* Effect.catch(inRole(role, asked), Effect.succeed))
      // Each further page would wait for the same timeout.
      if (isError(results) && results.retriable) outage = results
      yield* settle(isError(results) ? page.map((id) => [id, results]) : results)
    }
  })
  const round = Effect.fnUntraced(function* (): Effect.fn.Return<ClientError | undefined, E> {
    const byAddress = new Map<string, { broker: BrokerAddress; ids: Array<string> }>()
    for (const keys of chunksOf([...open.keys()], KEYS_PER_REQUEST)) {
      yield* pace
      const found = yield* Effect.catch(
        client.at(toAny(), (connection) => findOn(connection, keys)),
        Effect.succeed
      )
      if (isError(found)) return found
      const failed: Array<[string, ClientError]> = []
      for (const [id, one] of found) {
        if (isError(one)) failed.push([id, one])
        else byAddress.getOrInsertComputed(keyOf(one), () => ({ broker: client.reach(one), ids: [] })).ids.push(id)
      }
      yield* settle(failed)
    }
    yield* Effect.forEach(byAddress.values(), ask, { concurrency: "unbounded", discard: true })
    return open.values().next().value
  })
  // A first round of many pages can use up the time for retries, and a group that has moved must get a second one.
  const firstRounds = Effect.flatMap(round(), (error) => (error?.kind === "broker" ? round() : Effect.succeed(error)))
  // A failure of `visit` ends the retries as a result, so that it cannot pass for a group's error.
  const ended = yield* Effect.result(
    client.retry((tries) =>
      Effect.flatMap(Effect.result(tries === 0 ? firstRounds : round()), (result) =>
        result._tag === "Success" && result.success ? Effect.fail(result.success) : Effect.succeed(result)
      )
    )
  )
  if (ended._tag === "Failure") yield* visit(new Map(Array.from(open, ([id, error]) => [id, error ?? ended.failure])))
  else if (ended.success._tag === "Failure") return yield* Effect.fail(ended.success.failure)
})

/** Like `atCoordinators`, for a caller that needs all results at once. They are in the order of `groupIds`. */
export const askAboutGroups = Effect.fnUntraced(function* <A>(
  client: KafkaClient,
  groupIds: ReadonlyArray<string>,
  call: GroupCall<A, never>["call"]
): Effect.fn.Return<ByGroup<A>> {
  const results = new Map<string, A | ClientError>()
  const visit = (page: ByGroup<A>) => Effect.sync(() => page.forEach((result, id) => void results.set(id, result)))
  yield* atCoordinators(client, groupIds, { call, visit })
  return new Map(groupIds.map((id) => [id, results.get(id)!]))
})
