/**
 * UnregisterBroker (key 64): removes the registration of a broker that is permanently down.
 *
 * The request is rejected if the broker is up, because its next heartbeat would register it again. It is also rejected
 * if the broker still has replicas, which must be reassigned first. Kafka has neither check.
 * @see KIP-500
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  UnregisterBrokerApi,
  type UnregisterBrokerRequest,
  type UnregisterBrokerResponse
} from "@chronik-effect/core/protocol/messages/64_UnregisterBroker.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

const respond = (errorCode: number, errorMessage: string | null): UnregisterBrokerResponse => ({
  throttleTimeMs: 0,
  errorCode,
  errorMessage
})

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const handler: Handler<UnregisterBrokerRequest, UnregisterBrokerResponse> = {
    api: UnregisterBrokerApi,
    handle: ({ brokerId }) =>
      Effect.suspend(() => {
        if (store.image().brokers.get(brokerId)?.fenced === false) {
          return Effect.succeed(respond(ErrorCode.INVALID_REQUEST, `Node ${brokerId} is up. Stop it first.`))
        }
        return store.propose({ _tag: "UnregisterNode", nodeId: brokerId }).pipe(
          Effect.map((result) =>
            result._tag === "Rejected" ? respond(result.errorCode, result.message) : respond(ErrorCode.NONE, null)
          ),
          Effect.catch((error) => Effect.succeed(respond(ErrorCode.REQUEST_TIMED_OUT, error.message)))
        )
      })
  }
  return handler
})
