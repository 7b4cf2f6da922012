/** Finds the topics that every client could read if they were copied into a cluster. */

import { authorizerOptions, listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isLacked } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Acl, EVERY_ACL, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { coveredBy } from "./Coverage.ts"

export interface OpenTopics {
  readonly hasAuthorizer: boolean
  /** Sorted. */
  readonly names: ReadonlyArray<string>
}

export const listTopicAcls = (client: KafkaClient): Effect.Effect<ReadonlyArray<Acl>, ClientError> =>
  askingFirst(listAcls(client, { ...EVERY_ACL, resourceType: ResourceType.TOPIC }))

/** Any other error says nothing about the authorizer. */
const orDenial = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A | ClientError, ClientError> =>
  Effect.catchIf(call, (error) => isLacked(error) || error.code === ErrorCode.SECURITY_DISABLED, Effect.succeed)

/** A cluster that denies the question has an authorizer, and is taken to have its default, which opens nothing. */
export const openAmong = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<string>
): Effect.fn.Return<OpenTopics, ClientError> {
  const names = topics.toSorted()
  const acls = yield* orDenial(listTopicAcls(client))
  if ("code" in acls)
    return acls.code === ErrorCode.SECURITY_DISABLED
      ? { hasAuthorizer: false, names }
      : { hasAuthorizer: true, names: [] }
  const options = yield* orDenial(askingFirst(authorizerOptions(client)))
  if ("code" in options || !options.allowUnlisted) return { hasAuthorizer: true, names: [] }
  const covered = coveredBy(acls, names)
  return { hasAuthorizer: true, names: names.filter((name) => !covered.has(name)) }
})
