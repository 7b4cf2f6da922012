/** The coordinators that a client has looked up. It keeps each until a request to it fails. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Coordinated } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { onGroup, onTransaction } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "./ClientError.ts"
import type { BrokerAddress } from "./ClientOptions.ts"
import type { Connection } from "./Connection.ts"

const KNOWN_MAX = 1_024

export interface CoordinatorKey {
  readonly of: Coordinated
  readonly key: string
}

const nameOf = ({ of, key }: CoordinatorKey): string => `${of} ${key}`

export class KnownCoordinators {
  readonly #known = new Map<string, BrokerAddress>()

  get(key: CoordinatorKey): BrokerAddress | undefined {
    return this.#known.get(nameOf(key))
  }

  remember(key: CoordinatorKey, broker: BrokerAddress): BrokerAddress {
    this.#known.set(nameOf(key), broker)
    if (this.#known.size > KNOWN_MAX) this.#known.delete(this.#known.keys().next().value!)
    return broker
  }

  forget(key: CoordinatorKey): void {
    this.#known.delete(nameOf(key))
  }
}

/** Whether any part of a response says that the broker is not the coordinator. */
export function isMisdirected(part: unknown): boolean {
  if (typeof part !== "object" || part === null || ArrayBuffer.isView(part)) return false
  const { errorCode, partitionErrorCode } = part as Record<string, unknown>
  const code = errorCode ?? partitionErrorCode
  if (code === ErrorCode.NOT_COORDINATOR || code === ErrorCode.COORDINATOR_NOT_AVAILABLE) return true
  return Object.values(part).some(isMisdirected)
}

/**
 * Finds the coordinator of a group or a transactional id. Versions 0 to 3 of the request have one key, later versions a
 * list.
 */
export const findCoordinator = Effect.fnUntraced(function* (
  connection: Connection,
  { of, key }: CoordinatorKey
): Effect.fn.Return<BrokerAddress, ClientError> {
  const version = connection.versionOf(FindCoordinatorApi)
  if (typeof version !== "number") return yield* version
  const many = version >= 4
  const keyType = of === "group" ? 0 : 1
  const request = many ? { keyType, coordinatorKeys: [key] } : { keyType, key }
  const response = yield* connection.requestIn(FindCoordinatorApi, version, request)
  const found = many ? response.coordinators[0] : response
  const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (found === undefined || code !== ErrorCode.NONE) {
    return yield* brokerError(code, `Finding the coordinator of ${of} ${key}`, found?.errorMessage, [
      onGroup("DESCRIBE", key),
      onTransaction("DESCRIBE", key)
    ])
  }
  return found
})
