/** Finds out what the client may do. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny, toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { CLUSTER_NAME, Operation, operationBits, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { lackOf, type Need } from "@chronik-effect/core/security/Denial.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { type ClientError, deniedTypeOf } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { merging } from "./MergedRequests.ts"
import { MERGED_MAX } from "./MergeRules.ts"

/** The operations that the client may do on a resource, as bits. It learns them only with the permission Describe. */
type Granted = number | "hidden" | "unknown"

/** Later versions report no permissions for a group that does not exist yet. */
const DESCRIBE_GROUPS_VERSION = 5
export const IMPLY_DESCRIBE: ReadonlyArray<string> = ["describe", "read", "write", "delete", "alter"]

const grantedIn = (errorCode: number | undefined, bits = -1): Granted => {
  if (errorCode !== undefined && deniedTypeOf(errorCode) !== undefined) return "hidden"
  return bits < 0 ? "unknown" : bits || "hidden"
}

/** Asks with Kafka's requests. The broker logs a denial if the client may not describe the resource. */
function reportedOn(client: KafkaClient, { resourceType, name }: Need): Effect.Effect<Granted, ClientError> {
  switch (resourceType) {
    case ResourceType.TOPIC: {
      const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
      return client.send(MetadataApi, request, ({ topics: [topic] }) =>
        grantedIn(topic?.errorCode, topic?.topicAuthorizedOperations)
      )
    }
    case ResourceType.GROUP: {
      const request = { groups: [name], includeAuthorizedOperations: true }
      return Effect.map(
        client.at(toGroup(name), (to) => to.requestIn(DescribeGroupsApi, DESCRIBE_GROUPS_VERSION, request)),
        ({ groups: [group] }) => grantedIn(group?.errorCode, group?.authorizedOperations)
      )
    }
    case ResourceType.CLUSTER:
      return client.send(DescribeClusterApi, { includeClusterAuthorizedOperations: true }, (cluster) =>
        grantedIn(cluster.errorCode, cluster.clusterAuthorizedOperations)
      )
    default:
      return Effect.succeed("unknown")
  }
}

/** Returns undefined for Apache Kafka, and for a node without an authorizer. */
const askQuietly = (connection: Connection, need: Need): Effect.Effect<boolean | undefined, ClientError> =>
  Effect.map(connection.requestIfOffered(DescribePermissionApi, need), (response) => response?.isPermitted)

/** Whether the client has a permission, or why the broker does not tell. */
export type Answer = boolean | Exclude<Granted, number>

/** Asks for one permission. It ignores `alternative`. */
export const permissionOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  need: Need
): Effect.fn.Return<Answer, ClientError> {
  const answer = yield* client.at(toAny(), (connection) => askQuietly(connection, need))
  if (answer !== undefined) return answer
  const granted = yield* ifAllowed(reportedOn(client, need), "hidden" as const)
  if (typeof granted === "number") return (granted & operationBits([need.operation])) !== 0
  return granted === "hidden" && IMPLY_DESCRIBE.includes(lackOf(need).operation) ? false : granted
})

/** Without a topic, it asks about the cluster. It returns true if the broker reports no permissions at all. */
export const isPermitted = (
  client: KafkaClient,
  operation: Operation,
  topic?: string
): Effect.Effect<boolean, ClientError> => {
  const resourceType = topic === undefined ? ResourceType.CLUSTER : ResourceType.TOPIC
  return Effect.map(
    permissionOf(client, { operation, resourceType, name: topic ?? CLUSTER_NAME }),
    (answer) => answer === true || answer === "unknown"
  )
}

/** Without a topic, it asks about the brokers' configs. */
export const mayDescribeConfigs = (client: KafkaClient, topic?: string): Effect.Effect<boolean, ClientError> =>
  isPermitted(client, Operation.DESCRIBE_CONFIGS, topic)

export const isForbidden = ({ code }: ClientError): boolean =>
  code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ||
  code === ErrorCode.GROUP_AUTHORIZATION_FAILED ||
  code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED

/** Returns `fallback` if the client lacks the permission for the call. The broker logs that denial. */
export const ifAllowed = <A, B>(call: Effect.Effect<A, ClientError>, fallback: B): Effect.Effect<A | B, ClientError> =>
  Effect.catchIf(call, isForbidden, () => Effect.succeed(fallback))

/** Whether a request with this need is certain to be denied. The question leaves nothing in any broker's audit log. */
export const lacksAt = (connection: Connection, need: Need): Effect.Effect<boolean, ClientError> =>
  Effect.flatMap(askQuietly(connection, need), (answer) =>
    answer === false && need.alternative ? lacksAt(connection, need.alternative) : Effect.succeed(answer === false)
  )

/** Like `lacksAt`, at any node. */
export const isKnownToLack = (client: KafkaClient, need: Need): Effect.Effect<boolean, ClientError> =>
  client.at(toAny(), (connection) => lacksAt(connection, need))

/** Like `isKnownToLack`, for many needs. Returns those that the client lacks. */
export const lackedAmong = (
  client: KafkaClient,
  needs: ReadonlyArray<Need>
): Effect.Effect<ReadonlyArray<Need>, ClientError> =>
  Effect.map(
    Effect.forEach(chunksOf(needs, MERGED_MAX), (page) =>
      merging(Effect.filter(page, (need) => isKnownToLack(client, need), { concurrency: "unbounded" }))
    ),
    (pages) => pages.flat()
  )

/**
 * Runs an optional call, or returns `fallback` if the client lacks the permission. The audit log gets no denial, except
 * in Apache Kafka. It may log the question too, so the call is tried there.
 */
export const ifPermitted = <A, B>(
  client: KafkaClient,
  need: Need,
  call: Effect.Effect<A, ClientError>,
  fallback: B
): Effect.Effect<A | B, ClientError> =>
  Effect.flatMap(isKnownToLack(client, need), (lacks) => (lacks ? Effect.succeed(fallback) : ifAllowed(call, fallback)))
