/** Authorization guards for the config and quota APIs. */

import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { HEALTH_KEY, type HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import {
  DescribeConfigsApi,
  type DescribeConfigsResponse
} from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import { AlterClientQuotasApi } from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { ListConfigResourcesApi } from "@chronik-effect/core/protocol/messages/74_ListConfigResources.ts"
import { PreviewConfigsApi } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Access } from "./Access.ts"
import { dataGuard, failure, type Guard, guard, partition } from "./Guard.ts"

const { CLUSTER_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = ErrorCode

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs?: ReadonlyArray<{
    readonly name: string
    readonly value: string | null
    readonly configOperation?: number
  }>
}

const TOPIC = 2
const GROUP = 32
/** The resource types that are authorized on the cluster: brokers, broker loggers and client metrics subscriptions. */
const CLUSTER_RESOURCE_TYPES: ReadonlySet<number> = new Set([4, 8, 16])

/** Otherwise, a topic's owner could open a mirrored topic, write to it, and pass the records off as the source's. */
const importRejection = ({ resourceName, configs = [] }: Resource, access: Access) => {
  const current = access.image.topic(resourceName)?.configs.get(IMPORT_SOURCE)
  const isChanged = configs.some(
    ({ name, value, configOperation }) =>
      name === IMPORT_SOURCE && (configOperation === ConfigOp.DELETE ? undefined : value) !== current
  )
  return !isChanged || access.mayCluster(Operation.ALTER)
    ? undefined
    : { errorCode: CLUSTER_AUTHORIZATION_FAILED, errorMessage: `Changing ${IMPORT_SOURCE} needs Alter on the cluster.` }
}

/**
 * Returns the error for a denied resource. Returns undefined for an allowed resource, and for a resource of an unknown
 * type, which the handler rejects.
 */
const rejection = (operation: Operation, resource: Resource, access: Access) => {
  const { resourceType, resourceName } = resource
  if (resourceType === TOPIC) {
    return access.mayTopic(operation, resourceName)
      ? importRejection(resource, access)
      : failure(TOPIC_AUTHORIZATION_FAILED)
  }
  if (resourceType === GROUP) {
    return access.mayGroup(operation, resourceName) ? undefined : failure(GROUP_AUTHORIZATION_FAILED)
  }
  return !CLUSTER_RESOURCE_TYPES.has(resourceType) || access.mayCluster(operation)
    ? undefined
    : failure(CLUSTER_AUTHORIZATION_FAILED)
}

/** Splits the resources into the allowed resources and the error results for the rest. */
const splitAuthorized = <R extends Resource>(operation: Operation, resources: ReadonlyArray<R>, access: Access) => {
  const rejections = new Map(resources.map((resource) => [resource, rejection(operation, resource, access)]))
  const [kept, rejected] = partition(resources, (resource) => rejections.get(resource) === undefined)
  const responses = rejected.map((resource) => ({
    resourceType: resource.resourceType,
    resourceName: resource.resourceName,
    ...rejections.get(resource)!
  }))
  return { kept, answers: responses }
}

/** Returns what a health report must add if the client's list of topics is incomplete. */
function hiddenTopicsOf(access: Access): HealthItem | undefined {
  const { image } = access
  const hidden = [...image.topics()].filter(({ name }) => !access.sees(Operation.DESCRIBE, ResourceType.TOPIC, name))
  const lacksLeader = hidden.some(({ partitions }) => partitions.some(({ leader }) => leader < 0))
  return hidden.length === 0 ? undefined : { item: "topics-hidden", lacksLeader }
}

const withItem = (result: Partially<DescribeConfigsResponse["results"][number]>, item: HealthItem | undefined) => {
  const entry = item && result.configs?.find(({ name }) => name === HEALTH_KEY)
  return entry ? { ...result, configs: [...result.configs!, { ...entry, value: JSON.stringify(item) }] } : result
}

const describeConfigs = dataGuard(DescribeConfigsApi, (request, access) => {
  const { kept, answers: responses } = splitAuthorized(Operation.DESCRIBE_CONFIGS, request.resources, access)
  const asksForHealth = kept.some(({ configurationKeys }) => configurationKeys?.includes(HEALTH_KEY))
  const hidden = asksForHealth ? hiddenTopicsOf(access) : undefined
  if (responses.length === 0 && hidden === undefined) return undefined
  return {
    request: { ...request, resources: kept },
    finish: ({ results = [], ...response }) => ({
      ...response,
      results: [...results.map((result) => withItem(result, hidden)), ...responses]
    })
  }
})

const alterConfigs = guard(AlterConfigsApi, (request, access) => {
  const { kept, answers: responses } = splitAuthorized(Operation.ALTER_CONFIGS, request.resources, access)
  if (responses.length === 0) return undefined
  return {
    request: { ...request, resources: kept },
    finish: (response) => ({ ...response, responses: [...(response.responses ?? []), ...responses] })
  }
})

const incrementalAlterConfigs = guard(IncrementalAlterConfigsApi, (request, access) => {
  const { kept, answers: responses } = splitAuthorized(Operation.ALTER_CONFIGS, request.resources, access)
  if (responses.length === 0) return undefined
  return {
    request: { ...request, resources: kept },
    finish: (response) => ({ ...response, responses: [...(response.responses ?? []), ...responses] })
  }
})

/** A preview shows a log's offsets, size and retention, whichever resource it changes. */
const previewConfigs = dataGuard(PreviewConfigsApi, ({ resourceType, resourceName, replicas, moreTopics }, access) => {
  const isHidden = (): boolean =>
    moreTopics.some((one) => !access.mayTopic(Operation.DESCRIBE_CONFIGS, one.resourceName)) ||
    replicas.some(
      ({ topic }) => !access.mayTopic(Operation.DESCRIBE, topic) || !access.mayTopic(Operation.DESCRIBE_CONFIGS, topic)
    )
  const response =
    rejection(Operation.DESCRIBE_CONFIGS, { resourceType, resourceName }, access) ??
    (isHidden() ? failure(TOPIC_AUTHORIZATION_FAILED) : undefined)
  return response && { response }
})

const listConfigResources = dataGuard(ListConfigResourcesApi, (_request, access) =>
  access.mayCluster(Operation.DESCRIBE_CONFIGS) ? undefined : { response: { errorCode: CLUSTER_AUTHORIZATION_FAILED } }
)

const describeClientQuotas = dataGuard(DescribeClientQuotasApi, (_request, access) =>
  access.mayCluster(Operation.DESCRIBE_CONFIGS)
    ? undefined
    : { response: { ...failure(CLUSTER_AUTHORIZATION_FAILED), entries: null } }
)

const alterClientQuotas = guard(AlterClientQuotasApi, (request, access) =>
  access.mayCluster(Operation.ALTER_CONFIGS)
    ? undefined
    : {
        response: {
          entries: request.entries.map(({ entity }) => ({ entity, ...failure(CLUSTER_AUTHORIZATION_FAILED) }))
        }
      }
)

export const CONFIG_GUARDS: ReadonlyArray<Guard> = [
  describeConfigs,
  alterConfigs,
  incrementalAlterConfigs,
  previewConfigs,
  listConfigResources,
  describeClientQuotas,
  alterClientQuotas
]
