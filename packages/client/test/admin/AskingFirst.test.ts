import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeAclsApi } from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import { DescribeUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { ListConfigResourcesApi } from "@chronik-effect/core/protocol/messages/74_ListConfigResources.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { askingFirst } from "../../src/admin/AskingFirst.ts"
import { RESOURCE_TYPES } from "../../src/admin/ConfigAdmin.ts"
import { lacksOf } from "../../src/connection/ClientError.ts"
import { RequestGate } from "../../src/connection/Connection.ts"
import { BROKERS, type Handler, on, play } from "../MemoryCluster.ts"

const permitting = (isPermitted: boolean): Handler => on(DescribePermissionApi, () => ({ isPermitted }))

/** Returns the APIs that were sent, and the permissions that a denial names. */
function send(api: Api, request: object, ...handlers: ReadonlyArray<Handler>) {
  const { result, asked } = play([on(api, () => ({})), ...handlers], (client) =>
    Effect.flatMap(client.any, (connection) => Effect.result(askingFirst(connection.request(api, request))))
  )
  const lacks = result._tag === "Failure" ? lacksOf(result.failure) : []
  return { sent: asked.map((one) => one.api), lacks: lacks.map((lack) => Object.values(lack).join(" ")) }
}

it.each<[Api, object, string]>([
  [FindCoordinatorApi, { coordinatorKeys: ["g"] }, "describe group g"],
  [FindCoordinatorApi, { keyType: 1, coordinatorKeys: ["x"] }, "describe transactional-id x"],
  [
    DescribeConfigsApi,
    { resources: [{ resourceType: RESOURCE_TYPES.topic, resourceName: "t" }] },
    "describe-configs topic t"
  ],
  [DescribeProducersApi, { topics: [{ name: "t" }] }, "read topic t"],
  [DescribeConfigsApi, { resources: [{ resourceType: RESOURCE_TYPES.topic }] }, "describe-configs topic "],
  [DescribeProducersApi, { topics: [{}] }, "read topic "],
  [DescribeAclsApi, {}, "describe cluster kafka-cluster"],
  [DescribeLogDirsApi, {}, "describe cluster kafka-cluster"],
  [DescribeUserScramCredentialsApi, {}, "describe cluster kafka-cluster"],
  [DescribeClientQuotasApi, {}, "describe-configs cluster kafka-cluster"],
  [ListConfigResourcesApi, {}, "describe-configs cluster kafka-cluster"]
])("sends $name only with its permission, or to a broker that does not tell", (api, request, lack) => {
  expect(send(api, request, permitting(false))).toEqual({ sent: ["DescribePermission"], lacks: [lack] })
  expect(send(api, request, permitting(true))).toEqual({ sent: ["DescribePermission", api.name], lacks: [] })
  expect(send(api, request)).toEqual({ sent: [api.name], lacks: [] })
})

it.each<[Api, object]>([
  [MetadataApi, { topics: null }],
  [MetadataApi, { topics: [{ name: "t" }, { name: "u" }] }],
  [MetadataApi, { topics: [{ name: null }] }],
  [FindCoordinatorApi, {}],
  [DescribeConfigsApi, {}],
  [DescribeProducersApi, {}],
  [ListGroupsApi, {}]
])("sends $name at once unless it is about one named resource", (api, request) => {
  expect(send(api, request, permitting(false))).toEqual({ sent: [api.name], lacks: [] })
})

it("returns the brokers beside a hidden topic, and never names that topic in a Metadata request", () => {
  const { result, asked } = play([permitting(false)], (client) => askingFirst(client.metadata(["t"])))
  const hidden = {
    name: "t",
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    partitions: [],
    replicaCounts: [],
    isInternal: false,
    hasJobRetention: false,
    topicAuthorizedOperations: -1
  }
  expect(result).toMatchObject({ brokers: BROKERS, topics: [hidden] })
  expect(asked.map(({ request }) => request)).toMatchObject([onTopic("DESCRIBE", "t"), { topics: [] }])
})

it("does not take a question without a response for a denial", () => {
  const handlers = [on(DescribePermissionApi, () => "silent")]
  expect(() => play(handlers, (client) => askingFirst(client.metadata(["t"])))).toThrow(
    expect.objectContaining({ kind: "timeout" })
  )
})

it.each([[[]], [[permitting(true)]]])(
  "passes every request through an outer gate once, such as a rehearsal's",
  (handlers) => {
    const gated: Array<string> = []
    const { asked } = play(handlers, (client) =>
      Effect.provideService(
        askingFirst(Effect.andThen(client.metadata(["t"]), client.metadata(null))),
        RequestGate,
        (_, { name }) => void gated.push(name)
      )
    )
    expect(gated).toEqual(asked.map(({ api }) => api))
  }
)
