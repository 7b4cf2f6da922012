/**
 * A response repeats the keys of its request, even if the broker resolves or normalizes them.
 *
 * The keys come from the descriptors. The requests come from the permission matrix, which has one for every version of
 * every API. Each is also sent with unknown and oddly spelled keys, by users who may do everything, a part, and nothing.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { Context } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { CLUSTER_ROWS } from "../../access/matrix/ClusterRows.ts"
import { type Fixture, prepare } from "../../access/matrix/Fixture.ts"
import { aclOf } from "../../access/matrix/Grants.ts"
import { GROUP_ROWS } from "../../access/matrix/GroupRows.ts"
import { changes, type KafkaRow, reads } from "../../access/matrix/KafkaRow.ts"
import { PRIVATE_ROWS } from "../../access/matrix/PrivateRows.ts"
import { apiNamed, errorsIn, type SecuredNode, startSecuredNode, textOf } from "../../access/matrix/SecuredNode.ts"
import { TOPIC_ROWS } from "../../access/matrix/TopicRows.ts"
import { fieldsOf, type Item, itemsOf, type Kind, type Struct, sharedKinds, withKey } from "./Keys.ts"

const NAMES = ["Unknown", "", " not/valid É "]
const OTHER_KEYS: Readonly<Record<Kind, ReadonlyArray<unknown>>> = {
  topic: NAMES,
  topicId: [`${"z".repeat(21)}A`, ZERO_UUID],
  partition: [99, -1],
  group: NAMES,
  member: NAMES,
  instance: NAMES,
  coordinator: NAMES,
  transaction: NAMES,
  producer: [987_654],
  resourceType: [0, 99],
  resource: [...NAMES, "+01"],
  entityType: ["client-id", "ip", "USER"],
  entity: [...NAMES, null, "<default>", "a%2Fb"],
  principalType: ["Group", "user", "a:b"],
  principal: [...NAMES, "a:b"],
  user: NAMES,
  feature: NAMES,
  state: [...NAMES, "ONGOING"],
  position: []
}

const isEmpty = (key: unknown): boolean => key === null || key === "" || key === ZERO_UUID
const given = (keys: Item["keys"]) => Object.fromEntries(Object.entries(keys).filter(([, key]) => !isEmpty(key)))

/** As in Kafka, these APIs repeat only the keys that the function returns, and fill in the others. */
const FILLED: Readonly<Record<string, (keys: Item["keys"], version: number) => Item["keys"]>> = {
  Metadata: ({ topic = null, topicId }, version) => {
    if (version >= 12 && topicId !== undefined && !isEmpty(topicId)) return { topicId }
    return topic === null ? {} : { topic }
  },
  DeleteTopics: given,
  JoinGroup: given,
  ConsumerGroupHeartbeat: given,
  DescribeGroupStates: (keys) => (keys.group === null ? {} : keys),
  CreateDelegationToken: (keys) => (isEmpty(keys.principal) ? {} : given(keys))
}
/** These requests are filters, so a key may have no result. */
const FILTERS = [
  "DescribeLogDirs",
  "ListPartitionReassignments",
  "DescribeClientQuotas",
  "ListTransactions",
  "DescribeGroupStates"
]
/** The text fields of responses that repeat no key. A new field must be added here or in `Keys.ts`. */
const NOT_KEYS = new RegExp(
  `\\.(${String.raw`\w*[eE]rrorMessage host rack rackId clusterId clientId clientHost metadata protocol\w+ leader groupState
  groupType mechanisms \w+Features.name configs.name synonyms.name listeners.name value values.key documentation description logDir
  tokenId principal (tokenRequesterP|p)rincipal(Type|Name) replicaDirectoryId transactionState assignorName items.json
  rejections.reason listVisibility kafkaHost otherLogins\..* subscribedTopic\w+ targetAssignment\..*
  rebalances.(trigger|cause) throttled.quota`
    .split(/\s+/)
    .join("|")})$`
)

const instance = { memberId: "", groupInstanceId: "static" }
const leaving = { from: 3, request: (f: Fixture) => ({ groupId: f.group, members: [instance] }) }
const quota = (entityType: string, entityName: string, key: string) => ({
  entries: [{ entity: [{ entityType, entityName }], ops: [{ key, value: 1_000_000 }] }]
})
const address = quota("ip", "0:0:0:0:0:FFFF:10.0.0.1", "connection_creation_rate")
const described = (f: Fixture) => ({
  topics: [{ name: f.topic, topic: f.topic, partitions: [0], partitionIndexes: [0] }]
})

/** Requests with keys that the matrix does not send. */
const MORE_ROWS: ReadonlyArray<KafkaRow> = [
  changes("LeaveGroup", ["READ group"], {
    variant: "for an instance in a classic group",
    given: [(f) => f.root("JoinGroup", { ...f.join, ...instance })],
    ...leaving
  }),
  changes("LeaveGroup", ["READ group"], {
    variant: "for an instance in a consumer group",
    given: ["topic", (f) => f.root("ConsumerGroupHeartbeat", { ...f.consumerSubscription, instanceId: "static" })],
    ...leaving
  }),
  reads("AlterClientQuotas", ["ALTER_CONFIGS cluster"], { variant: "of an address", request: () => address }),
  reads("DescribeClientQuotas", ["DESCRIBE_CONFIGS cluster"], {
    variant: "of an address",
    given: [(f) => f.root("AlterClientQuotas", address)],
    request: () => ({ components: [{ entityType: "ip", match: address.entries[0]!.entity[0]!.entityName }] })
  }),
  reads("DescribeUserScramCredentials", ["DESCRIBE cluster"], {
    variant: "by name",
    allowed: "RESOURCE_NOT_FOUND",
    request: (f) => ({ users: [{ name: f.topic }] })
  }),
  reads("AlterUserScramCredentials", ["ALTER cluster"], {
    variant: "with a deletion",
    allowed: "RESOURCE_NOT_FOUND",
    request: (f) => ({ deletions: [{ name: f.topic, mechanism: 1 }] })
  }),
  reads("UpdateFeatures", ["ALTER cluster"], {
    variant: "by name",
    request: () => ({ featureUpdates: [{ feature: "transaction.version", maxVersionLevel: 2 }] })
  }),
  reads("ListTransactions", [], { variant: "by state", request: () => ({ stateFilters: ["Ongoing"] }) }),
  reads("DescribeLogDirs", ["DESCRIBE cluster"], { variant: "by name", given: ["topic"], request: described }),
  reads("ListPartitionReassignments", ["DESCRIBE cluster"], {
    variant: "by name",
    given: ["topic"],
    request: described
  })
]

const ALL_APIS = [...apis.values(), ...privateApis.values()] as ReadonlyArray<Api>
const ROWS = [...TOPIC_ROWS, ...GROUP_ROWS, ...CLUSTER_ROWS, ...PRIVATE_ROWS, ...MORE_ROWS]

const versionsOf = (api: Api, from = 0, upTo = api.maxVersion): ReadonlyArray<number> =>
  Array.from({ length: upTo - from + 1 }, (_, i) => from + i).filter(api.serves)

const keyFieldsOf = (api: Api, version: number) => {
  const kinds = sharedKinds(api, version)
  return fieldsOf(api.request, version).filter(({ kind }) => kind !== undefined && kinds.has(kind))
}

/** Returns the first version, and the last of each run of versions with the same keys. */
const distinctVersionsOf = ({ api: name, from, upTo }: KafkaRow): ReadonlyArray<number> => {
  const api = apiNamed(name)
  const versions = versionsOf(api, from, upTo)
  const shapes = versions.map((version) => String(keyFieldsOf(api, version).map(({ path }) => path)))
  return versions.filter((_, i) => shapes[i] !== "" && (i === 0 || shapes[i] !== shapes[i + 1]))
}

/** Returns the request as the broker decodes it, with all defaults. No fetch waits for records. */
const completed = (api: Api, version: number, request: object): Struct => {
  const writer = new Writer()
  codecOf(api.request, version).encode(writer, { ...request, maxWaitMs: 0 })
  return codecOf(api.request, version).decode(new Reader(writer.finishBytes())) as Struct
}

/** Returns the results that were not requested, and the parts of the request that have no result. */
const mismatchesOf = (api: Api, version: number, request: Struct, response: Struct): ReadonlyArray<string> => {
  const kinds = sharedKinds(api, version)
  const asked = itemsOf(api.request, version, kinds, request).map(
    ({ keys }) => FILLED[api.name]?.(keys, version) ?? keys
  )
  const results = itemsOf(api.response, version, kinds, response)
  const fits = (keys: Item["keys"], result: Item, mayOmit: boolean): boolean =>
    (Object.keys(keys) as ReadonlyArray<Kind>).every((kind) => {
      const repeated = result.keys[kind]
      if (repeated === undefined) return mayOmit || result.failed.has(kind)
      return repeated === keys[kind] || (isEmpty(repeated) && result.failed.has(kind))
    })
  const unasked = results.filter((result) => !asked.some((keys) => fits(keys, result, true)))
  const unanswered = asked.filter((keys) => !results.some((result) => fits(keys, result, false)))
  return [
    ...unasked.map(({ keys }) => `an unrequested result for ${textOf(keys)}`),
    ...(FILTERS.includes(api.name) ? [] : unanswered).map((keys) => `no result for ${textOf(keys)}`)
  ]
}

let node: SecuredNode

beforeAll(async () => {
  node = await startSecuredNode()
})
afterAll(() => node.close())

/** Sends the request without any permission, with those for the fixture's own resources, and as a super user. */
const exchange = async (row: KafkaRow, version: number, vary: (request: Struct) => Struct | undefined) => {
  const api = apiNamed(row.api)
  const authorizer = Context.get(node.services, AccessControl).authorizer!
  const outcomes = []
  let fixture = await prepare(node, row.given)
  for (const caller of ["denied", "limited", "root"]) {
    if (caller === "root" && row.changes) fixture = await prepare(node, row.given)
    const request = vary(completed(api, version, row.request(fixture, version)))
    if (request === undefined) break
    const acls = caller === "limited" ? row.needs.map((need) => aclOf([need].flat()[0]!, fixture)) : []
    for (const acl of acls) authorizer.add(acl)
    const response = await (caller === "root" ? node.root : node.guest)(row.api, request, version)
    for (const acl of acls) authorizer.remove(acl)
    const mismatches = mismatchesOf(api, version, request, response as Struct)
    outcomes.push({ caller, mismatches, errors: errorsIn(response) })
  }
  return outcomes
}

it("knows for every text field of every response whether it is a key", () => {
  const fields = ALL_APIS.flatMap((api) => versionsOf(api).flatMap((version) => fieldsOf(api.response, version)))
  const texts = fields.filter(({ type, kind }) => ["string", "uuid"].includes(type.kind) && kind === undefined)
  expect([...new Set(texts.map(({ path }) => path))].filter((path) => !NOT_KEYS.test(path))).toEqual([])
})

it("has a request with each key that a response can repeat", async () => {
  const fixture = await prepare(node, ["topic"])
  const lacking = ALL_APIS.flatMap((api) =>
    versionsOf(api).flatMap((version) => {
      const kinds = sharedKinds(api, version)
      const sent = ROWS.filter((row) => row.api === api.name && versionsOf(api, row.from, row.upTo).includes(version))
        .flatMap((row) => itemsOf(api.request, version, kinds, completed(api, version, row.request(fixture, version))))
        .flatMap(({ keys }) => Object.keys(keys))
      return [...kinds].filter((kind) => !sent.includes(kind)).map((kind) => `${api.name} v${version} ${kind}`)
    })
  )
  expect(lacking).toEqual([])
})

it("Fetch keeps the order of a request that interleaves topics", async () => {
  const fixtures = [await prepare(node, ["topic"]), await prepare(node, ["topic"])]
  const topics = [0, 1].flatMap((partition) =>
    fixtures.map(({ topic, topicId }) => ({ topic, topicId, partitions: [{ partition }] }))
  )
  const { responses } = await node.root("Fetch", { topics })
  expect(responses.map(({ topicId, partitions }) => [topicId, partitions.map((one) => one.partitionIndex)])).toEqual(
    topics.map(({ topicId, partitions }) => [topicId, partitions.map((one) => one.partition)])
  )
})

it("Produce and Fetch treat the all-zero topic id as unknown, and not as denied", async () => {
  const fixture = await prepare(node)
  fixture.topicId = ZERO_UUID
  const responses = [await node.guest("Produce", fixture.produce()), await node.guest("Fetch", fixture.fetch)]
  expect(responses.map(errorsIn)).toEqual([["UNKNOWN_TOPIC_ID"], ["UNKNOWN_TOPIC_ID"]])
})

for (const row of ROWS.filter((one) => distinctVersionsOf(one).length > 0)) {
  it(`${[row.api, row.variant].join(" ").trim()} repeats its keys`, async () => {
    const found: Array<string> = []
    for (const version of distinctVersionsOf(row)) {
      const plain = await exchange(row, version, (request) => request)
      expect(plain.at(-1)!.errors.join(), `the errors of v${version}`).toBe(row.allowed ?? "")
      const outcomes = [...plain]
      for (const { path, kind } of keyFieldsOf(apiNamed(row.api), version)) {
        for (const key of OTHER_KEYS[kind!])
          outcomes.push(...(await exchange(row, version, (request) => withKey(request, path, key))))
      }
      for (const { caller, mismatches, errors } of outcomes)
        found.push(...mismatches.map((text) => `v${version}, ${caller}: ${text} (${errors})`))
    }
    expect(found).toEqual([])
  })
}
