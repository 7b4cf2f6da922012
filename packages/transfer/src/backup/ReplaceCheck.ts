/** `restore --check-replace`. ACLs belong to a topic's name, so a trial restore under another name does not test them. */

import { validateTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { cliNameOf, Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import type { Lack } from "../errors/TransferFailure.ts"
import { describeAt } from "../import/TopicRequests.ts"

const NEEDED = [Operation.READ, Operation.WRITE, Operation.DELETE, Operation.DESCRIBE_CONFIGS, Operation.ALTER_CONFIGS]

/** A permission on the cluster also allows this, which the topic's own operations do not show. */
const mayCreate = (client: KafkaClient, name: string): Effect.Effect<boolean, ClientError> =>
  Effect.catch(Effect.as(validateTopic(client, { name }), true), (error) => {
    if (error.code === ErrorCode.TOPIC_ALREADY_EXISTS) return Effect.succeed(true)
    return error.code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? Effect.succeed(false) : error
  })

/** Fails unless the client's user may delete the topics, and then restore them. It changes nothing. */
export const checkReplace = Effect.fnUntraced(function* (
  client: KafkaClient,
  names: ReadonlyArray<string>
): Effect.fn.Return<void, ClientError | TransferError> {
  const lacks: Array<Lack> = []
  const unreported: Array<string> = []
  const topics = yield* client.at(toAny(), (at) => describeAt(at, names))
  for (const { name, errorCode, topicAuthorizedOperations: bits } of topics) {
    const lacked: Array<Operation> = NEEDED.filter(
      (one) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED || (bits > 0 && !(bits & (1 << one)))
    )
    if (!(yield* mayCreate(client, name!))) lacked.push(Operation.CREATE)
    if (lacked.length > 0)
      lacks.push({ resourceType: "topic", resource: name!, operations: lacked.map((one) => cliNameOf(Operation, one)) })
    else if (bits <= 0 && errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) unreported.push(name!)
  }
  if (lacks.length + unreported.length > 0)
    return yield* new TransferError({ _tag: "replace-not-permitted", lacks, unreported })
})
