/** Asks what the client may do. Unlike a request that is denied, this leaves no entry in the broker's audit log. */
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

/** Without a topic, it asks about the brokers' configs. It returns true if the broker does not report permissions. */
export const mayDescribeConfigs = (client: KafkaClient, topic?: string): Effect.Effect<boolean, ClientError> =>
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
    .pipe(Effect.map((bits) => bits < 0 || (bits & operationBits([Operation.DESCRIBE_CONFIGS])) !== 0))
