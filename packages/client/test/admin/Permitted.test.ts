import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { Operation, operationBits, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { type Need, onCluster, onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { type Answer, ifPermitted, isKnownToLack, mayDescribeConfigs, permissionOf } from "../../src/admin/Permitted.ts"
import { brokerError } from "../../src/connection/ClientError.ts"
import { BROKERS, type Handler, on, play, requestsOf } from "../MemoryCluster.ts"

const NOT_REPORTED = -(2 ** 31)
const { ALTER, DESCRIBE, DESCRIBE_CONFIGS } = Operation

/** A broker that answers questions about permissions. */
const granting = (...needs: ReadonlyArray<Need>): Handler =>
  on(DescribePermissionApi, (asked) => ({
    isPermitted: needs.some(
      ({ operation, resourceType, name }) =>
        operation === asked.operation && resourceType === asked.resourceType && name === asked.name
    )
  }))

/** A broker that reports permissions only with Kafka's requests, and only if it is asked for them. */
const reporting = (bits: number, errorCode = 0): ReadonlyArray<Handler> => {
  const bitsIf = (isAsked: boolean) => (isAsked ? bits : NOT_REPORTED)
  return [
    on(MetadataApi, ({ topics, includeTopicAuthorizedOperations: isAsked }) => ({
      brokers: BROKERS,
      topics: (topics ?? []).map(({ name }) => ({
        name,
        errorCode,
        topicAuthorizedOperations: bitsIf(isAsked && name === "a")
      }))
    })),
    on(DescribeGroupsApi, ({ groups, includeAuthorizedOperations: isAsked }) => ({
      groups: groups.map((groupId) => ({ groupId, errorCode, authorizedOperations: bitsIf(isAsked) }))
    })),
    on(DescribeClusterApi, ({ includeClusterAuthorizedOperations: isAsked }) => ({
      errorCode,
      clusterAuthorizedOperations: bitsIf(isAsked)
    }))
  ]
}

const answerTo = (need: Need, handlers: ReadonlyArray<Handler>): Answer =>
  play(handlers, (client) => permissionOf(client, need)).result

describe.each([
  ["topic", onTopic, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  ["group", onGroup, ErrorCode.GROUP_AUTHORIZATION_FAILED],
  ["cluster", onCluster, ErrorCode.CLUSTER_AUTHORIZATION_FAILED]
])("on a %s", (_, needOf, denied) => {
  const [alter, configs] = [needOf("ALTER", "a"), needOf("DESCRIBE_CONFIGS", "a")]

  it.each<[string, ReadonlyArray<Handler>, Answer, Answer]>([
    ["grants Alter", [granting(alter)], true, false],
    ["reports Alter", reporting(operationBits([ALTER, DESCRIBE])), true, false],
    ["reports DescribeConfigs", reporting(operationBits([DESCRIBE_CONFIGS, DESCRIBE])), false, true],
    // Alter implies Describe, but DescribeConfigs does not.
    ["reports no permission", reporting(0), false, "hidden"],
    ["denies the question", reporting(NOT_REPORTED, denied), false, "hidden"],
    ["does not tell", reporting(NOT_REPORTED), "unknown", "unknown"]
  ])("a broker %s", (_, handlers, mayAlter, maySeeConfigs) => {
    expect([answerTo(alter, handlers), answerTo(configs, handlers)]).toEqual([mayAlter, maySeeConfigs])
  })

  it("an optional call is left out if it would be denied, and a denial does not fail it", () => {
    const outcome = (handlers: ReadonlyArray<Handler>, call: Parameters<typeof ifPermitted>[2]) =>
      play(handlers, (client) => ifPermitted(client, alter, call, "left out")).result
    const call = Effect.succeed("made")
    expect([[granting(alter)], [granting()], []].map((one) => outcome(one, call))).toEqual(["made", "left out", "made"])
    expect(outcome([], brokerError(denied, "Call"))).toBe("left out")
    expect(() => outcome([], brokerError(ErrorCode.INVALID_REQUEST, "Call"))).toThrow("INVALID_REQUEST")
  })
})

it("a group's permissions come from its coordinator, and are hidden if the client may not find it", () => {
  const need = onGroup("DESCRIBE_CONFIGS", "a")
  const ofGroup = on(DescribeGroupsApi, () => ({
    groups: [{ authorizedOperations: operationBits([DESCRIBE_CONFIGS]) }]
  }))
  const denial = on(FindCoordinatorApi, () => ({ coordinators: [{ errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }] }))
  expect([answerTo(need, [...reporting(0), ofGroup]), answerTo(need, [ofGroup, denial])]).toEqual([true, "hidden"])
})

it.each([onTopic("ALTER", "a"), onGroup("ALTER", "a")])(
  "a response without the resource tells nothing (%#)",
  (need) => {
    const empty = [on(MetadataApi, () => ({ brokers: BROKERS })), on(DescribeGroupsApi, () => ({}))]
    expect(answerTo(need, empty)).toBe("unknown")
  }
)

it("Kafka's requests report no permissions on a transactional id", () => {
  const need = { ...onTopic("ALTER", "a"), resourceType: ResourceType.TRANSACTIONAL_ID }
  expect(answerTo(need, reporting(0))).toBe("unknown")
})

it("a question about a topic does not create it", () => {
  const played = play(reporting(0), (client) => permissionOf(client, onTopic("READ", "a")))
  expect(requestsOf(played, MetadataApi).at(-1)).toMatchObject({
    topics: [{ name: "a" }],
    allowAutoTopicCreation: false
  })
})

it.each<[string, ReadonlyArray<Handler>, boolean, boolean]>([
  ["grants them on the topic", [granting(onTopic("DESCRIBE_CONFIGS", "a"))], true, false],
  ["grants them on the cluster", [granting(onCluster("DESCRIBE_CONFIGS"))], false, true],
  ["hides the resources", reporting(0), false, false],
  ["does not tell", reporting(NOT_REPORTED), true, true]
])("the configs, if the broker %s", (_, handlers, ofTopic, ofBrokers) => {
  const { result } = play(handlers, (client) =>
    Effect.all([mayDescribeConfigs(client, "a"), mayDescribeConfigs(client)])
  )
  expect(result).toEqual([ofTopic, ofBrokers])
})

it.each<[string, ReadonlyArray<Handler>, boolean]>([
  ["grants the first", [granting(onTopic("CREATE", "a"))], false],
  ["grants the second", [granting(onCluster("CREATE"))], false],
  ["grants neither", [granting()], true],
  ["does not tell", [], false]
])("a need with an alternative, if the broker %s", (_, handlers, isLacked) => {
  const need = { ...onTopic("CREATE", "a"), alternative: onCluster("CREATE") }
  expect(play(handlers, (client) => isKnownToLack(client, need)).result).toBe(isLacked)
})
