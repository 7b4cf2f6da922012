/** Finds out what the target can do. It changes nothing. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { nodeCount } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import { validateTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE, UNFINISHED, VALIDATION_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { SAFE_REPLICAS } from "@chronik-effect/core/metadata/Replicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MIRROR_CHECK_TOPIC, MIRROR_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { destinationOf, tierObstacle } from "../../backup/RestorePlan.ts"
import { requireImportAccess } from "../../import/Importer.ts"
import type { Configs } from "../../import/TopicRequests.ts"
import type { TargetRules } from "./TopicConfigs.ts"

export interface Target extends TargetRules {
  /** Including those that are down. */
  readonly nodes: number
  readonly factorFor: (sourceFactor: number) => number
}

const UNSUPPORTED = "The target cannot have mirrored topics. It must be a chronik-effect cluster."
const DENIED = `The target's user needs Alter on the cluster, and all operations on the copies and on the topic prefix ${MIRROR_TOPIC}.`

export function wrongSource(target: MetadataResponse, source: MetadataResponse, clusterId: string): string | undefined {
  if (isSameCluster(target, source)) return "The source and the target are the same cluster."
  const found = source.clusterId || clusterId
  return found === clusterId ? undefined : `The source is now cluster ${found} instead of ${clusterId}.`
}

/** Distinct clusters can have the same id, and one cluster can have several listeners. */
function isSameCluster(a: MetadataResponse, b: MetadataResponse): boolean {
  if (a.clusterId !== b.clusterId) return false
  const ids = new Set(a.topics.map(({ topicId }) => topicId))
  return (
    b.topics.some(({ topicId }) => topicId !== ZERO_UUID && ids.has(topicId)) ||
    a.brokers.some(({ host, port }) => b.brokers.some((other) => other.host === host && other.port === port))
  )
}

/** Fails if the target cannot have mirrored topics. */
export const describeTarget = Effect.fnUntraced(function* (
  client: KafkaClient,
  { brokers }: MetadataResponse
): Effect.fn.Return<Target, ClientError> {
  const check = (configs: Configs): Effect.Effect<TargetRules["defaults"], ClientError> =>
    validateTopic(client, {
      name: MIRROR_CHECK_TOPIC,
      partitions: 1,
      replicationFactor: 1,
      configs: new Map(Object.entries(configs))
    })
  const accepts = (configs: Configs): Effect.Effect<boolean, ClientError> =>
    Effect.catch(Effect.as(check(configs), true), (error) =>
      error.code === ErrorCode.INVALID_CONFIG ? Effect.succeed(false) : error
    )
  const defaults = yield* Effect.mapError(check({ [IMPORT_SOURCE]: mirrorSource("mirror", "check", "") }), (error) => {
    if (error.code === ErrorCode.INVALID_CONFIG) return clientError("unsupported", `${UNSUPPORTED} ${error.message}`)
    return error.code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? clientError("unsupported", DENIED) : error
  })
  // A broker that does not know mirrors may accept any value.
  if (yield* accepts({ [IMPORT_SOURCE]: "in>valid" })) return yield* clientError("unsupported", UNSUPPORTED)
  if (defaults.size === 0 || !(yield* mayImport(client))) return yield* clientError("unsupported", DENIED)
  const canTier = (yield* tierObstacle(check)) === undefined
  const canValidate = yield* accepts({ [VALIDATION_CONFIGS[0]]: "true" })
  const canKeepUnfinished = yield* accepts({ [UNFINISHED]: "keep" })
  const nodes = yield* nodeCount(client)
  const { replicasMin } = yield* destinationOf(client, brokers)
  // Two replicas tolerate a failure in Kafka, which takes three here.
  const factorFor = (factor: number): number =>
    Math.min(nodes, Math.max(replicasMin, factor === 2 ? SAFE_REPLICAS : factor))
  return { defaults, canTier, canValidate, canKeepUnfinished, nodes, factorFor }
})

const mayImport = (client: KafkaClient): Effect.Effect<boolean, ClientError> =>
  ifAllowed(Effect.as(requireImportAccess(client, MIRROR_CHECK_TOPIC), true), false)

export const brokerConfigs = (client: KafkaClient, node: number): Effect.Effect<Configs | undefined, ClientError> =>
  askingFirst(describeConfigs(client, { kind: "broker", name: `${node}` })).pipe(
    Effect.map((all) => Object.fromEntries(all.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])))),
    ifOffered
  )

export const hasRegistry = (client: KafkaClient, { brokers }: MetadataResponse): Effect.Effect<boolean, ClientError> =>
  Effect.map(
    Effect.forEach(brokers, ({ nodeId }) => brokerConfigs(client, nodeId)),
    (all) => all.some((configs) => booleanOf(configs?.["schema.registry.enable"] ?? "false"))
  )
