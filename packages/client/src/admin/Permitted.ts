/** Finds out what the client may do. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

/**
 * Without a topic, it asks about the cluster. It returns true if the broker does not report permissions. Unlike
 * a request that is denied, it leaves no entry in the broker's audit log.
 */
export const isPermitted = (
  client: KafkaClient,
  operation: Operation,
  topic?: string
): Effect.Effect<boolean, ClientError> =>
  client
    .atAny((connection) =>
      topic === undefined
        ? Effect.map(
            connection.request(DescribeClusterApi, { includeClusterAuthorizedOperations: true }),
            (response) => response.clusterAuthorizedOperations
          )
        : Effect.map(
            connection.request(MetadataApi, {
              topics: [{ name: topic }],
              allowAutoTopicCreation: false,
              includeTopicAuthorizedOperations: true
            }),
            ({ topics }) => topics[0]?.topicAuthorizedOperations ?? -1
          )
    )
    .pipe(Effect.map((bits) => bits < 0 || (bits & operationBits([operation])) !== 0))

/** Without a topic, it asks about the brokers' configs. */
export const mayDescribeConfigs = (client: KafkaClient, topic?: string): Effect.Effect<boolean, ClientError> =>
  isPermitted(client, Operation.DESCRIBE_CONFIGS, topic)

export const isForbidden = ({ code }: ClientError): boolean =>
  code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ||
  code === ErrorCode.GROUP_AUTHORIZATION_FAILED ||
  code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED

/** Returns `fallback` if the client lacks the permission for the call. */
export const ifAllowed = <A, B>(call: Effect.Effect<A, ClientError>, fallback: B): Effect.Effect<A | B, ClientError> =>
  Effect.catchIf(call, isForbidden, () => Effect.succeed(fallback))
