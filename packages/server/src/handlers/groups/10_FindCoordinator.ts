/**
 * FindCoordinator (key 10): returns the node that coordinates a group or a transactional id.
 *
 * Every key has a coordinator, even an unused or empty key. The first request creates the coordinator's internal topic.
 * Kafka then returns COORDINATOR_NOT_AVAILABLE and lets the client retry, but this handler waits up to 2 s for the
 * topic.
 *
 * Versions: v1 key type and error message; v3 flexible; v4 multiple keys, each with its own error (KIP-699); v5
 * TRANSACTION_ABORTABLE; v6 share groups (KIP-932). As in Kafka, the message of a successful response is "NONE" before
 * v4 and empty from v4 on.
 *
 * A node with stale metadata names the other nodes in turn in place of an unknown coordinator (`ClientView`). Some clients
 * only ever ask their first broker, and those that get NOT_COORDINATOR ask again.
 *
 * There is no separate share coordinator. A share partition's key gets the coordinator of its group, which has its state.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  FindCoordinatorApi,
  type FindCoordinatorRequest,
  type FindCoordinatorResponse
} from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { Effect } from "effect"
import { type CoordinatorLocation, GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import { makeClientView } from "../../metadata/ClientView.ts"
import type { BrokerView } from "../../metadata/ClusterView.ts"
import type { Handler, RequestContext } from "../request/Handler.ts"

const BATCHED_FROM = 4
const REFERRED_CONNECTIONS_MAX = 10_000
const GROUP_KEY = 0
const TRANSACTION_KEY = 1
const SHARE_KEY = 2
const SHARE_KEYS_FROM = 6
/** The end of a share partition's key, which is `group:topicId:partition`. */
const SHARE_KEY_SUFFIX = /:[\w-]{22}:\d{1,10}$/

interface Found extends CoordinatorLocation {
  readonly errorMessage: string
}

const NOT_AVAILABLE: CoordinatorLocation = {
  errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
  nodeId: -1,
  host: "",
  port: -1
}

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const transactions = yield* TransactionCoordinator
  const viewFor = yield* makeClientView

  /** How often each connection has been referred. */
  const turns = new Map<number, number>()

  const refer = (referrals: ReadonlyArray<BrokerView>, connectionId: number): CoordinatorLocation => {
    if (referrals.length === 0) return NOT_AVAILABLE
    if (turns.size >= REFERRED_CONNECTIONS_MAX) turns.clear()
    const turn = turns.get(connectionId) ?? 0
    turns.set(connectionId, turn + 1)
    const { nodeId, endpoint } = referrals[turn % referrals.length]!
    return { errorCode: ErrorCode.NONE, nodeId, host: endpoint.host, port: endpoint.port }
  }

  const find = (key: string, keyType: number, { listener, connectionId }: RequestContext): Effect.Effect<Found> => {
    if (keyType !== GROUP_KEY && keyType !== TRANSACTION_KEY) return Effect.succeed(notServed(keyType))
    const located = keyType === GROUP_KEY ? groups.find(key, listener) : transactions.find(key, listener)
    return Effect.map(located, (found) => {
      const { live, referrals } = viewFor(listener)
      // Only the coordinator itself can serve the client, so every live node must get its turn.
      const candidates = referrals.length > 0 ? live : []
      const location = live.some(({ nodeId }) => nodeId === found.nodeId) ? found : refer(candidates, connectionId)
      return { ...location, errorMessage: messageOf(location.errorCode) }
    })
  }

  const findShare = (key: string, context: RequestContext): Effect.Effect<Found> => {
    const end = key.search(SHARE_KEY_SUFFIX)
    return end > 0
      ? find(key.slice(0, end), GROUP_KEY, context)
      : Effect.succeed({ ...notServed(SHARE_KEY), errorMessage: "The key must have the form group:topicId:partition." })
  }

  const handler: Handler<FindCoordinatorRequest, FindCoordinatorResponse> = {
    api: FindCoordinatorApi,
    handle: (request, context) => {
      const { apiVersion } = context
      if (apiVersion < BATCHED_FROM) {
        return Effect.map(find(request.key, request.keyType, context), (found) => ({
          throttleTimeMs: 0,
          ...found,
          errorMessage: found.errorCode === ErrorCode.NONE ? "NONE" : found.errorMessage
        }))
      }
      const isShare = request.keyType === SHARE_KEY && apiVersion >= SHARE_KEYS_FROM
      return Effect.map(
        Effect.forEach(request.coordinatorKeys, (key) =>
          Effect.map(isShare ? findShare(key, context) : find(key, request.keyType, context), (found) => ({
            key,
            ...found
          }))
        ),
        (coordinators) => ({ throttleTimeMs: 0, coordinators })
      )
    }
  }
  return handler
})

const messageOf = (errorCode: ErrorCode): string =>
  errorCode === ErrorCode.NONE ? "" : "The coordinator is not available."

const notServed = (keyType: number): Found => ({
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: `This broker has no coordinator for key type ${keyType}.`,
  nodeId: -1,
  host: "",
  port: -1
})
