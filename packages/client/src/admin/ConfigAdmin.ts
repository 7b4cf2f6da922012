/**
 * Client calls that describe and incrementally alter the configs of topics, brokers and groups.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Destination, toConfigOwner, toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import {
  DescribeConfigsApi,
  type DescribeConfigsResponse
} from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ListConfigResourcesApi } from "@chronik-effect/core/protocol/messages/74_ListConfigResources.ts"
import { type OperationName, onConfigs } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, notRetriable } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

/** Kafka's ids of the resource types that have configs. */
export const RESOURCE_TYPES = { topic: 2, broker: 4, group: 32 } as const
export type ResourceKind = keyof typeof RESOURCE_TYPES

export interface ConfigResource {
  readonly kind: ResourceKind
  /** The topic or group name, the broker id, or "" for the cluster-wide broker defaults. */
  readonly name: string
}

export type DescribedConfig = DescribeConfigsResponse["results"][number]["configs"][number]

export type ConfigChange =
  | { readonly _tag: "Set"; readonly name: string; readonly value: string }
  | { readonly _tag: "Unset"; readonly name: string }

const DOCUMENTATION_FROM = 3
const SET = 0
const DELETE = 1

const labelOf = ({ kind, name }: ConfigResource): string =>
  kind === "broker" && name === "" ? "The configs of all brokers" : `The configs of ${kind} ${name}`

/** Returns the error for a config request. A missing topic is final here, so that error is not retriable. */
const rejection = (
  code: number,
  resource: ConfigResource,
  detail: string | null | undefined,
  operation: OperationName
): ClientError => {
  const error = brokerError(code, labelOf(resource), detail, [onConfigs(operation, resource)])
  return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? notRetriable(error) : error
}

const ownerOf = ({ kind, name }: ConfigResource): Destination =>
  toConfigOwner({ resourceType: RESOURCE_TYPES[kind], resourceName: name })

/** The documentation and the synonyms are most of a response. */
type Wanted = { readonly omitsDocumentation?: boolean; readonly omitsSynonyms?: boolean }

/** Returns all configs of the resource, sorted by name. */
export const describeConfigs = (
  client: KafkaClient,
  resource: ConfigResource,
  wanted?: Wanted
): Effect.Effect<ReadonlyArray<DescribedConfig>, ClientError> =>
  client.at(ownerOf(resource), (connection) => describeConfigsAt(connection, resource, wanted))

/** Returns the sorted names of the groups that have configs of their own, whether or not the groups exist. */
export const configuredGroups = (client: KafkaClient): Effect.Effect<ReadonlyArray<string>, ClientError> =>
  client.at(
    toController(),
    Effect.fnUntraced(function* (connection) {
      const what = "Listing the configs of groups"
      if (connection.versionOf(ListConfigResourcesApi) === 0)
        return yield* brokerError(ErrorCode.UNSUPPORTED_VERSION, what, "Kafka can do this from 4.1 on. Name a group.")
      const response = yield* connection.request(ListConfigResourcesApi, { resourceTypes: [RESOURCE_TYPES.group] })
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, what)
      return response.configResources.map(({ resourceName }) => resourceName).sort()
    })
  )

/** Like `describeConfigs`, as one broker knows them. */
export const describeConfigsAt = (
  connection: Connection,
  resource: ConfigResource,
  { omitsDocumentation, omitsSynonyms }: Wanted = {}
): Effect.Effect<ReadonlyArray<DescribedConfig>, ClientError> =>
  Effect.gen(function* () {
    const asked = {
      resourceType: RESOURCE_TYPES[resource.kind],
      resourceName: resource.name,
      configurationKeys: null
    }
    const response = yield* connection.request(DescribeConfigsApi, {
      resources: [asked],
      includeSynonyms: !omitsSynonyms,
      includeDocumentation:
        !omitsDocumentation && Number(connection.versionOf(DescribeConfigsApi)) >= DOCUMENTATION_FROM
    })
    const result = response.results[0]
    const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (result === undefined || code !== ErrorCode.NONE)
      return yield* rejection(code, resource, result?.errorMessage, "DESCRIBE_CONFIGS")
    return [...result.configs].sort((a, b) => (a.name < b.name ? -1 : 1))
  })

/** Changes configs atomically. */
export const alterConfigs = Effect.fn("ConfigAdmin.alterConfigs")(
  (
    client: KafkaClient,
    resource: ConfigResource,
    changes: ReadonlyArray<ConfigChange>,
    validateOnly = false
  ): Effect.Effect<void, ClientError> =>
    client.at(ownerOf(resource), (connection) =>
      Effect.gen(function* () {
        const configs = changes.map((change) =>
          change._tag === "Set"
            ? { name: change.name, configOperation: SET, value: change.value }
            : { name: change.name, configOperation: DELETE, value: null }
        )
        const response = yield* connection.request(IncrementalAlterConfigsApi, {
          resources: [{ resourceType: RESOURCE_TYPES[resource.kind], resourceName: resource.name, configs }],
          validateOnly
        })
        const result = response.responses[0]
        const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
        if (code !== ErrorCode.NONE) return yield* rejection(code, resource, result?.errorMessage, "ALTER_CONFIGS")
      })
    )
)
