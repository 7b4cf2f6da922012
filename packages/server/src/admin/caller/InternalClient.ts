/**
 * The node's internal Kafka client. The admin port uses it for every operation that Kafka's protocol offers, so the
 * port never disagrees with Kafka's tools, and a call works on any node.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Defect, InvalidInput, NotFound, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import { filtering, sorting } from "@chronik-effect/core/base/Work.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { plainReason } from "@chronik-effect/core/model/Reason.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, type Scope } from "effect"
import { ADMIN_CLIENT_ID } from "../../access/Audit.ts"
import { inProcessClients } from "../../security/InProcessClient.ts"

const TIMEOUT_MS = 15_000

const UNKNOWN: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.TRANSACTIONAL_ID_NOT_FOUND,
  ErrorCode.DELEGATION_TOKEN_NOT_FOUND,
  ErrorCode.RESOURCE_NOT_FOUND
])

type Call<A> = (client: KafkaClient) => Effect.Effect<A, ClientError>

export interface InternalClient {
  /** Runs a call on a resource that the request names. */
  <A>(call: Call<A>): Effect.Effect<A, InvalidInput | NotFound | Unavailable>
  /** Runs a call that needs no resource to exist. A missing one was deleted during the call, so a retry helps. */
  readonly request: <A>(call: Call<A>) => Effect.Effect<A, InvalidInput | Unavailable>
  /** Runs a call without input. The caller cannot be the cause of a rejection, so a rejection is a `Defect`. */
  readonly describe: <A>(call: Call<A>) => Effect.Effect<A, Unavailable | Defect>
  /** Returns a call that runs on its own connection to this node, without retries. */
  readonly atThisNode: <A>(call: (connection: Connection) => Effect.Effect<A, ClientError>) => Call<A>
  /**
   * Creates a client with separate connections, for callers that long-poll: a broker handles the requests on a
   * connection in order.
   */
  readonly dedicated: Effect.Effect<KafkaClient, never, Scope.Scope>
  readonly isUser: boolean
}

/** Creates a user's client, or the node's. It connects on the first call, and its connections close with the scope. */
export const makeInternalClient = Effect.fnUntraced(function* (user?: Requester, caller: Requester | undefined = user) {
  const options = { clientId: ADMIN_CLIENT_ID, timeoutMs: TIMEOUT_MS, caller }
  const { thisNode, make: dedicated } = yield* inProcessClients(options, user)
  const client = yield* dedicated
  const onResource = <A>(call: Call<A>) => Effect.mapError(call(client), adminErrorOf)
  const request = <A>(call: Call<A>) =>
    Effect.mapError(call(client), (error) =>
      error.retriable || UNKNOWN.has(error.code) ? new Unavailable(fieldsOf(error)) : new InvalidInput(fieldsOf(error))
    )
  const describe = <A>(call: Call<A>) =>
    Effect.catchTag(request(call), "InvalidInput", ({ message, code, reason }) =>
      isDenial(code)
        ? Effect.fail(new Defect({ message, code, ...(reason && { reason }) }))
        : Effect.andThen(Effect.logError(`An admin call failed: ${message}`), Effect.fail(new Defect({ message })))
    )
  const atThisNode: InternalClient["atThisNode"] = (call) => (own) =>
    Effect.scoped(Effect.flatMap(own.dedicated(thisNode), call))
  const internal: InternalClient = Object.assign(onResource, {
    request,
    describe,
    atThisNode,
    dedicated,
    isUser: user !== undefined
  })
  return internal
})

/** An error with such a code reaches the user as `Forbidden`. */
export const isDenial = (code: string | undefined): code is string => code?.endsWith("_AUTHORIZATION_FAILED") === true

const fieldsOf = ({ code, message, reason }: ClientError) => ({
  message,
  reason: plainReason(reason),
  ...(code !== ErrorCode.NONE && { code: errorName(code) })
})

export const adminErrorOf = (error: ClientError): InvalidInput | NotFound | Unavailable => {
  if (error.kind === "stale") return new InvalidInput({ ...fieldsOf(error), code: "STALE_PLAN" })
  if (UNKNOWN.has(error.code)) return new NotFound(fieldsOf(error))
  return error.retriable ? new Unavailable(fieldsOf(error)) : new InvalidInput(fieldsOf(error))
}

/**
 * Returns the given partitions of a topic, or all of them. Fails at once if one does not exist, whereas a request for it
 * would be retried until the timeout.
 */
export const partitionsOf = Effect.fnUntraced(function* (
  kafka: InternalClient,
  topic: string,
  asked?: ReadonlyArray<number>
) {
  const { partitions } = yield* kafka((client) => client.placement(topic, true))
  const known = partitions.map(({ partitionIndex }) => partitionIndex)
  const unknown = asked?.find((partition) => !known.includes(partition))
  if (unknown === undefined) return asked ?? known
  const message = `Topic "${topic}" has no partition ${unknown}. Its partitions are 0 to ${known.length - 1}.`
  return yield* new NotFound({ message, code: "UNKNOWN_TOPIC_OR_PARTITION" })
})

const LIMIT = 100

/**
 * Returns the first `limit` items whose name contains `search` (case-insensitive), and the number of further matches.
 */
export const pageOf = Effect.fnUntraced(function* <A>(
  all: Iterable<A>,
  nameOf: (one: A) => string,
  { limit = LIMIT, search = "" }: { readonly limit?: number | undefined; readonly search?: string | undefined }
): Effect.fn.Return<{ readonly page: ReadonlyArray<A>; readonly leftOut: number }> {
  const wanted = search.trim().toLowerCase()
  const found = yield* inSlices(filtering(all, (one) => nameOf(one).toLowerCase().includes(wanted)))
  const sorted = yield* inSlices(sorting(found, (a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)))
  const page = sorted.slice(0, Math.max(0, limit))
  return { page, leftOut: found.length - page.length }
})
