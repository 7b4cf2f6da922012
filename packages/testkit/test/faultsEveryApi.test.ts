/** Injects an error into every version of every API, and checks which fields of the response carry it. */
import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { type Fields, type FieldType, includes } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { expect, onTestFinished, test } from "vitest"
import { type ApiName, startBroker } from "../src/index.ts"
import { FILTER_APIS } from "../src/rules/Layouts.ts"
import { connectTo } from "./FaultWire.ts"

/** No handler returns this error. */
const ERROR = "TELEMETRY_TOO_LARGE"
const TOP = "top"
const PARTITIONS = "topics.partitions"

/**
 * The lists whose entries carry the error of a whole request, from `getErrorResponse` in Kafka's request classes. All
 * other APIs have it at the top level. Metadata, Fetch, ShareFetch and ShareAcknowledge follow Kafka's handlers, which
 * report errors per entry.
 */
const PLACES: { readonly [A in ApiName]?: string | ((version: number) => string) } = {
  Produce: "responses.partitionResponses",
  Fetch: "responses.partitions",
  ListOffsets: PARTITIONS,
  Metadata: "topics",
  OffsetCommit: PARTITIONS,
  OffsetFetch: (version) => (version < 2 ? PARTITIONS : version < 8 ? TOP : "groups"),
  FindCoordinator: (version) => (version < 4 ? TOP : "coordinators"),
  DescribeGroups: "groups",
  CreateTopics: "topics",
  DeleteTopics: "responses",
  DeleteRecords: PARTITIONS,
  OffsetForLeaderEpoch: PARTITIONS,
  AddPartitionsToTxn: (version) => (version < 4 ? "resultsByTopicV3AndBelow.resultsByPartition" : TOP),
  WriteTxnMarkers: "markers.topics.partitions",
  TxnOffsetCommit: PARTITIONS,
  CreateAcls: "results",
  DeleteAcls: "filterResults",
  DescribeConfigs: "results",
  AlterConfigs: "responses",
  AlterReplicaLogDirs: "results.partitions",
  DescribeLogDirs: (version) => (version < 3 ? "results" : TOP),
  CreatePartitions: "results",
  DeleteGroups: "results",
  ElectLeaders: (version) => `${version < 1 ? "" : `${TOP} `}replicaElectionResults.partitionResult`,
  IncrementalAlterConfigs: "responses",
  AlterPartitionReassignments: `${TOP} responses.partitions`,
  AlterClientQuotas: "entries",
  DescribeUserScramCredentials: `${TOP} results`,
  AlterUserScramCredentials: "results",
  DescribeProducers: PARTITIONS,
  DescribeTransactions: "transactionStates",
  ConsumerGroupDescribe: "groups",
  DescribeTopicPartitions: "topics",
  ShareGroupDescribe: "groups",
  ShareFetch: "responses.partitions",
  ShareAcknowledge: "responses.partitions",
  DescribeShareGroupOffsets: "groups"
}

const idOf = (index: number) => uuidFromBytes(new Uint8Array(16).fill(index + 1), 0)
const FIXED: Readonly<Record<string, number>> = {
  acks: -1,
  resourceType: 2,
  keyType: 0,
  sessionEpoch: -1,
  replicaId: -1
}

/** Every list has two entries. Their strings are "n0" and "n1", and their numbers are 0 and 1. */
const sampleOf = (type: FieldType, version: number, index: number): unknown => {
  if (type.kind === "array") return [0, 1].map((at) => sampleOf(type.element, version, at))
  if (type.kind === "struct") return requestOf(type.fields, version, index)
  if (type.kind === "bytes" || type.kind === "records") return new Uint8Array(0)
  return { string: `n${index}`, uuid: idOf(index), bool: false }[type.kind as string] ?? index
}

const requestOf = (fields: Fields, version: number, index = 0): object =>
  Object.fromEntries(
    Object.entries(fields)
      .filter(([, field]) => includes(field.versions, version) && field.tag < 0)
      .map(([name, field]) => [name, FIXED[name] ?? sampleOf(field.type, version, index)])
  )

/** Returns the place of each injected error, and all values on the way to it. */
const errorsOf = (entry: object, path: ReadonlyArray<string> = [], outer: ReadonlyArray<unknown> = []) => {
  const values = [...outer, ...Object.values(entry)]
  const found: Array<{ place: string; values: ReadonlyArray<unknown> }> = []
  for (const [name, value] of Object.entries(entry)) {
    if (/errorCode$/i.test(name) && value === ErrorCode[ERROR]) found.push({ place: path.join(".") || TOP, values })
    if (!Array.isArray(value)) continue
    for (const inner of value) if (typeof inner === "object") found.push(...errorsOf(inner, [...path, name], values))
  }
  return found
}

function* everyVersion(names?: ReadonlyArray<string>) {
  for (const api of apis.values()) {
    if (api.name.startsWith("Sasl") || names?.includes(api.name) === false) continue
    for (let version = api.request.versions.first; version <= api.maxVersion; version++) {
      // The names in the table of APIs are those of `ApiName`.
      const name = api.name as ApiName
      yield { api, name, version, request: requestOf(api.request.fields, version), label: `${name} v${version}` }
    }
  }
}

async function start() {
  const broker = await startBroker({ topics: ["n0", "n1"], partitions: 2 })
  onTestFinished(broker.close)
  return { broker, ...(await connectTo(broker.bootstrap)) }
}

test("an error for a whole request goes where Kafka puts it", async () => {
  const { broker, ask } = await start()
  broker.faults.on("*").error(ERROR)
  for (const { api, name, version, request, label } of everyVersion()) {
    // It continues the session that the last ShareFetch opened.
    if (name === "ShareAcknowledge") Object.assign(request, { shareSessionEpoch: version })
    const places = PLACES[name] ?? TOP
    const expected = (typeof places === "string" ? places : places(version)).split(" ")
    const found = errorsOf((await ask(api, version, request)) as object).map(({ place }) => place)
    expect([...new Set(found)], label).toEqual(expected)
    const place = expected.at(-1)!
    if (name !== "DescribeLogDirs") expect(found.length, label).toBeGreaterThanOrEqual(place === TOP ? 1 : 2)
    expect(broker.requests().at(-1), label).toMatchObject({ api: name, version, errors: [ERROR] })
    broker.clearRequests()
  }
})

test.each(["before", "after"] as const)("%s the work, a filter fails only the parts that it selects", async (phase) => {
  const { broker, ask } = await start()
  /** These responses have no error code for a part. */
  const whole = ["DescribeLogDirs", "ListPartitionReassignments"]
  for (const field of ["topic", "group", "transactionalId"] as const) {
    for (const { api, name, version, request, label } of everyVersion(FILTER_APIS[field])) {
      if (name === "FindCoordinator" && field === "transactionalId") {
        if (version === 0) continue
        Object.assign(request, { keyType: 1 })
      }
      const names = field === "topic" ? ["n0", idOf(0)] : ["n0"]
      const faults = names.map((value) =>
        broker.faults
          .on(name, { [field]: value })
          [phase]()
          .error(ERROR)
      )
      const found = errorsOf((await ask(api, version, request)) as object)
      expect(
        faults.reduce((hits, fault) => hits + fault.hits, 0),
        label
      ).toBe(1)
      expect(found, label).not.toEqual([])
      broker.faults.clear()
      if (field !== "topic" || whole.includes(name)) continue
      for (const { values } of found)
        expect(
          names.some((one) => values.includes(one)),
          label
        ).toBe(true)
    }
  }
})
