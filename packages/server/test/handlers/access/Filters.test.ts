/** The guards' decisions that depend on the handler's response or on the metadata, with each limit as the only one that binds. */

import { makeBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { HEALTH_KEY } from "@chronik-effect/core/node/HealthReport.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { aclOf, type Grant, type Needs, trialsOf } from "../../../../../test/access/matrix/Grants.ts"
import { type ApiName, apiNamed, errorsIn } from "../../../../../test/access/matrix/SecuredNode.ts"
import { creation } from "../../metadata/MetadataHarness.ts"
import { accessOf, checkWith, image, onWire } from "./GuardCheck.ts"

const NAMES = {
  topic: "a",
  group: "g",
  transaction: "t",
  cluster: "kafka-cluster",
  token: "k",
  user: "u",
  subject: "a",
  reference: "b"
}
const aclsOf = (grants: ReadonlyArray<Grant>) =>
  [...new Set(grants)].map((grant) => ({ ...aclOf(grant, NAMES), principal: "User:*" }))

interface Exchange {
  readonly request?: object
  readonly handled?: object
  readonly metadata?: typeof image
  readonly broker?: Parameters<typeof accessOf>[3]
}

/** `call` starts with the API and its version. */
const send = (call: string, grants: ReadonlyArray<Grant>, { request = {}, handled, metadata, broker }: Exchange) => {
  const [, name, version] = /^(\w+) v(\d+)/.exec(call)!
  const api = apiNamed(name as ApiName) as Api<object, object>
  const access = accessOf(Number(version), aclsOf(grants), metadata, broker)
  return { ...checkWith(access, api, onWire(api.request, Number(version), request), handled), denials: access.denials }
}

/** Adds a test that the response has the text exactly if the client has all the permissions. */
const shows = (title: string, text: string, needs: Needs, exchange: Exchange) =>
  it(title, () => {
    const wrong = Object.values(trialsOf(needs))
      .flat()
      .filter(({ grants, lacks }) => JSON.stringify(send(title, grants, exchange).response).includes(text) !== !lacks)
    expect(wrong).toEqual([])
  })

const BOTH = ["DESCRIBE group", "DESCRIBE topic"] as const
const OK = { errorCode: 0 }
const topicId = image.topic("a")!.topicId

describe("the states of groups", () => {
  const state = { _tag: "blocked", offset: 77, producerId: 99 }
  const position = { topic: "a", partition: 0, state }
  const cause = { reason: { _tag: "group-blocked", group: "g", ...position }, forMs: 1 }
  const listing = (json: string) => ({ items: [{ groupId: "g", topic: "a", json }] })

  for (const [form, groupId, item] of [
    ["one group", "g", position],
    ["all groups", null, cause],
    ["an item of an unknown kind", null, { state }]
  ] as const) {
    const exchange = { request: { groupId }, handled: listing(JSON.stringify(item)) }
    shows(`DescribeGroupStates v0 shows the state for ${form}`, "77", BOTH, exchange)
    shows(`DescribeGroupStates v0 shows the producer for ${form}`, "99", ["DESCRIBE group", "READ topic"], exchange)
  }

  shows("DescribeGroupStates v0 shows a group's rejected clients", "client", ["DESCRIBE group"], {
    request: { groupId: "g" },
    handled: { rejections: [{ clientId: "client" }] }
  })

  it("denies a named group, so that it does not look healthy", () => {
    const { response } = send("DescribeGroupStates v0", ["DESCRIBE topic"], { request: { groupId: "g" } })
    expect(errorsIn(response)).toEqual(["GROUP_AUTHORIZATION_FAILED"])
  })

  it("denies a further group, and passes on the others", () => {
    const request = { groupId: "g", moreGroupIds: ["closed", "g"] }
    const { response } = send("DescribeGroupStates v0", BOTH, { request, handled: { moreGroups: [{ groupId: "g" }] } })
    const denied = { groupId: "closed", errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }
    expect(response).toMatchObject({ moreGroups: [{ groupId: "g" }, denied] })
  })

  it("hides a producer however its key is written", () => {
    const handled = listing(JSON.stringify(position).replace("producerId", "\\u0070roducerId"))
    const { response } = send("DescribeGroupStates v0", BOTH, { handled })
    expect(response).toEqual(listing(JSON.stringify({ ...position, state: { _tag: "blocked", offset: 77 } })))
  })

  it.each([
    { ...position, state: { _tag: "caught-up" } },
    { ...cause, reason: { ...cause.reason, state: { _tag: "not-advancing" } } },
    { ...cause, reason: { _tag: "jobs-discarded" } }
  ])("passes on an item without a producer as it is (%#)", (item) => {
    const handled = listing(JSON.stringify(item, null, 1))
    expect(send("DescribeGroupStates v0", BOTH, { handled })).toMatchObject({ response: handled, denials: [] })
  })
})

it("denies the preview of a further topic whose configs are closed", () => {
  const errorsWith = (resourceName: string) => {
    const request = { resourceType: 2, resourceName: "a", moreTopics: [{ resourceName }] }
    return errorsIn(send("PreviewConfigs v0", ["DESCRIBE_CONFIGS topic"], { request, handled: {} }).response)
  }
  expect([errorsWith("a"), errorsWith("closed")]).toEqual([[], ["TOPIC_AUTHORIZATION_FAILED"]])
})

describe("lists", () => {
  const topics = [{ name: "a", topicName: "a", topic: "a" }]
  const groups = [{ groupId: "g", ...OK, topics }]
  const all = { groupId: "g", topics: null }
  shows("Metadata v0 lists a topic", '"a"', ["DESCRIBE topic"], { handled: { topics } })
  shows("Metadata v12 lists a topic", '"a"', ["DESCRIBE topic"], { request: { topics: null }, handled: { topics } })
  shows("DescribeTopicPartitions v0 lists a topic", '"a"', ["DESCRIBE topic"], { handled: { topics } })
  shows("ListGroups v5 lists a group", '"g"', [["DESCRIBE group", "DESCRIBE cluster"]], { handled: { groups } })
  shows("ListGroups v5 lists a describable group", '"g"', ["DESCRIBE group"], {
    request: { onlyDescribable: true },
    handled: { groups }
  })
  shows("OffsetFetch v7 lists an offset", '"a"', BOTH, { request: all, handled: { topics } })
  shows("OffsetFetch v9 lists an offset", '"a"', BOTH, { request: { groups: [all] }, handled: { groups } })
  shows("OffsetFetch v10 lists an offset by id", topicId, BOTH, {
    request: { groups: [all] },
    handled: { groups: [{ topics: [{ topicId }] }] }
  })
  shows("DescribeShareGroupOffsets v1 lists an offset", '"a"', BOTH, {
    request: { groups: [all] },
    handled: { groups }
  })
  const transactionStates = [{ transactionalId: "t", topics }]
  shows("ListTransactions v2 lists a transaction", '"t"', ["DESCRIBE transaction"], { handled: { transactionStates } })
  shows("DescribeTransactions v0 lists a topic", '"a"', ["DESCRIBE transaction", "DESCRIBE topic"], {
    request: { transactionalIds: ["t"] },
    handled: { transactionStates }
  })

  it.each(["ConsumerGroupDescribe v1", "ShareGroupDescribe v1"])(
    "%s needs the group, and the assigned topic",
    (call) => {
      const members = [{ assignment: { topicPartitions: topics } }]
      for (const { grants, lacks } of Object.values(trialsOf(BOTH)).flat()) {
        const handled = { groups: lacks === "group" ? [] : [{ groupId: "g", members }] }
        const { request, response } = send(call, grants, { request: { groupIds: ["g"] }, handled })
        expect(request).toMatchObject({ groupIds: lacks === "group" ? [] : ["g"] })
        expect(errorsIn(response)).toEqual(lacks ? [`${lacks.toUpperCase()}_AUTHORIZATION_FAILED`] : [])
      }
    }
  )

  it.each([
    [["a", "b"], ["TOPIC_AUTHORIZATION_FAILED"]],
    [[], []]
  ])("a group whose member has the topics %j gets the errors %j", (names, errors) => {
    const members = [{ assignment: { topicPartitions: names.map((topicName) => ({ topicName })) } }]
    const exchange = { request: { groupIds: ["g"] }, handled: { groups: [{ groupId: "g", members }] } }
    expect(errorsIn(send("ConsumerGroupDescribe v1", BOTH, exchange).response)).toEqual(errors)
  })

  it("DescribeTopicPartitions continues within a topic that the client may only describe", () => {
    const request = { cursor: { topicName: "a", partitionIndex: 1 } }
    expect(send("DescribeTopicPartitions v0", ["DESCRIBE topic"], { request }).request).toMatchObject(request)
  })

  it("OffsetFetch omits the offsets of a deleted topic, whose name it cannot check", () => {
    const handled = { groups: [{ topics: [{ topicId: `${"z".repeat(21)}A` }] }] }
    const { response } = send("OffsetFetch v10", BOTH, { request: { groups: [all] }, handled })
    expect(response).toEqual({ groups: [{ topics: [] }] })
  })

  it("an entry that a list omits is no denial", () => {
    expect(send("DescribeTopicPartitions v0", [], {})).toEqual({ response: { topics: [] }, denials: [] })
  })
})

describe("details", () => {
  shows("CreateTopics v7 shows the configs", "retention", ["DESCRIBE_CONFIGS topic"], {
    handled: { topics: [{ name: "a", ...OK, configs: [{ name: "retention" }] }] }
  })

  it.each<[Grant, string | null]>([
    ["DESCRIBE topic", "a"],
    ["DESCRIBE cluster", null]
  ])("with %s, a denied deletion by id has the name %s", (grant, name) => {
    const { response } = send("DeleteTopics v6", [grant], { request: { topics: [{ name: null, topicId }] } })
    expect(response).toMatchObject({ responses: [{ name }] })
  })

  it.each<[Grant, number]>([
    ["CREATE cluster", 0],
    ["DESCRIBE cluster", 0b1_0000_0000]
  ])("with %s, the client's operations on the cluster are %i", (grant, bits) => {
    for (const call of ["Metadata v10", "DescribeCluster v1"]) {
      const { response } = send(call, [grant], { request: { includeClusterAuthorizedOperations: true }, handled: OK })
      expect(response).toMatchObject({ clusterAuthorizedOperations: bits })
    }
  })

  it.each<[string, ReadonlyArray<Grant>, string]>([
    ["group-ids", ["DESCRIBE cluster"], "whole"],
    ["group-ids", [], "filtered"],
    ["topics", ["DESCRIBE cluster"], "filtered"],
    ["unknown", [], ""]
  ])("DescribeCluster calls the list %s with %j: %s", (list, grants, listVisibility) => {
    const { response } = send("DescribeCluster v2", grants, { request: { list }, handled: OK })
    expect(response).toEqual({ ...OK, listVisibility })
  })

  it.each([
    ["Metadata v3", true, "true", true],
    ["Metadata v4", true, "true", true],
    ["Metadata v4", false, "true", false],
    ["Metadata v3", true, "false", false]
  ])("%s with auto-creation %s at a broker with %s needs Create: %s", (call, allows, isEnabled, needsCreate) => {
    const broker = Result.getOrThrow(makeBrokerConfig("standalone", [["auto.create.topics.enable", isEnabled]]))
    const request = { topics: [{ name: "a" }], allowAutoTopicCreation: allows }
    const metadata = replay(image, { _tag: "DeleteTopic", topicId }, image.offset).image
    expect(send(call, ["DESCRIBE topic"], { request, broker, metadata }).denials).toHaveLength(needsCreate ? 1 : 0)
  })
})

describe("the source of an imported topic", () => {
  const without = replay(image, { _tag: "DeleteTopic", topicId }, image.offset).image
  const imported = replay(without, { ...creation("a", 1), configs: [[IMPORT_SOURCE, "old"]] }, without.offset).image
  const SET = { name: IMPORT_SOURCE, configOperation: 0 }
  const DELETE = { name: IMPORT_SOURCE, configOperation: 1, value: "old" }

  it.each([
    ["setting it", image, [{ name: "other" }, { ...SET, value: "new" }], true],
    ["changing it", imported, [{ ...SET, value: "new" }], true],
    ["removing it", imported, [DELETE], true],
    ["repeating it", imported, [{ ...SET, value: "old" }], false],
    ["removing an absent one", image, [DELETE], false],
    ["another config", imported, [{ name: "other", value: "new" }], false],
    ["another config of a missing topic", without, [{ name: "other", value: "new" }], false]
  ])("%s", (_, metadata, configs, needsCluster) => {
    const request = { resources: [{ resourceType: 2, resourceName: "a", configs }] }
    const errorsWith = (...grants: ReadonlyArray<Grant>) =>
      errorsIn(send("IncrementalAlterConfigs v1", grants, { request, metadata }).response)
    expect(errorsWith("ALTER_CONFIGS topic")).toEqual(needsCluster ? ["CLUSTER_AUTHORIZATION_FAILED"] : [])
    expect(errorsWith("ALTER cluster")).toEqual(["TOPIC_AUTHORIZATION_FAILED"])
    expect(errorsWith("ALTER_CONFIGS topic", "ALTER cluster")).toEqual([])
  })
})

describe("a health report", () => {
  const only = (leaders: Readonly<Record<string, ReadonlyArray<number>>>) =>
    Object.create(image, {
      topics: {
        value: () =>
          Object.entries(leaders).map(([name, all]) => ({ name, partitions: all.map((leader) => ({ leader })) }))
      }
    })
  const entry = { name: HEALTH_KEY, value: "own" }
  const hidden = (lacksLeader: boolean) => [{ ...entry, value: JSON.stringify({ item: "topics-hidden", lacksLeader }) }]

  it.each([
    ["no topic is hidden", [HEALTH_KEY], { a: [-1] }, []],
    ["only a visible topic lacks a leader", [HEALTH_KEY], { a: [-1], b: [0] }, hidden(false)],
    ["a hidden topic lacks a leader", [HEALTH_KEY], { b: [1], c: [1, -1] }, hidden(true)],
    ["it is not requested", ["other"], { b: [1] }, []]
  ])("if %s", (_, configurationKeys, leaders, added) => {
    const resources = [null, configurationKeys].map((keys) => ({ resourceType: 4, configurationKeys: keys }))
    const other = { configs: [{ name: "other" }] }
    const handled = { results: [other, { configs: [entry] }] }
    const exchange = { request: { resources }, handled, metadata: only(leaders) }
    const { response } = send("DescribeConfigs v4", ["DESCRIBE_CONFIGS cluster", "DESCRIBE topic"], exchange)
    expect(response).toEqual({ results: [other, { configs: [entry, ...added] }] })
  })
})
