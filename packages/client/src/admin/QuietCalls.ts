/** Lets optional work report a missing permission without attempting the request, which the audit log would show. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import { lackOf, type Need } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { type ClientError, denialOf, withLacks } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"
import { askingFirst } from "./AskingFirst.ts"
import { isKnownToLack } from "./Permitted.ts"

/** Returns the error of a request that lacks a permission, with the client's principal. */
export const denialFor = (client: KafkaClient, need: Need): ClientError =>
  withLacks(denialOf(need, "Checking access"), client.principal, [lackOf(need)])

/** Like `askingFirst`, for a call whose permission that function cannot derive from its requests. */
export const quietly = <A, E>(
  client: KafkaClient,
  need: Need,
  call: Effect.Effect<A, E>
): Effect.Effect<A, E | ClientError> =>
  Effect.flatMap(
    isKnownToLack(client, need),
    (lacks): Effect.Effect<A, E | ClientError> => (lacks ? Effect.fail(denialFor(client, need)) : call)
  )

/** Whether the broker is a node of this release or a later one, and has an authorizer. */
export const tellsPermissions = (at: Connection): boolean => at.offeredPrivately.has(DescribePermissionApi.key)

/** Returns a topic's metadata, which has an error code if the topic does not exist. */
export const topicUnlessHidden = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string
): Effect.fn.Return<TopicMetadata | undefined, ClientError> {
  const { topics } = yield* askingFirst(client.retry(() => client.metadata([name])))
  return topics.find(({ errorCode }) => errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

/** Returns the listed topics whose configs the client is known to be denied, with one request for all of them. */
export const topicsWithClosedConfigs = (client: KafkaClient): Effect.Effect<ReadonlySet<string>, ClientError> =>
  client.at(
    toAny(),
    Effect.fnUntraced(function* (at) {
      if (!tellsPermissions(at)) return new Set<string>()
      const { topics } = yield* at.request(MetadataApi, { topics: null, includeTopicAuthorizedOperations: true })
      const needed = operationBits([Operation.DESCRIBE_CONFIGS])
      return new Set(
        topics.flatMap(({ name, topicAuthorizedOperations: bits }) => (bits > 0 && !(bits & needed) ? name! : []))
      )
    })
  )
