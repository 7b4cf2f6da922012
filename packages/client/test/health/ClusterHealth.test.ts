import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { HEALTH_KEY } from "@chronik-effect/core/node/HealthReport.ts"
import {
  DescribeConfigsApi,
  type DescribeConfigsResponse
} from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import {
  DescribeLogDirsApi,
  type DescribeLogDirsResponse
} from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { archiveStatus, clusterHealth, statedNodesMax } from "../../src/health/ClusterHealth.ts"
import { BROKERS, type Handler, ledBy, on, play, type Reply, requestsOf, withTopics } from "../MemoryCluster.ts"

type Report = ReadonlyArray<object> | Reply<DescribeConfigsResponse>

const USE = { usedBytes: 1, freeBytes: 5, totalBytes: 10 }
const DISK = { item: "disk", ...USE }
const PLACE = { topic: "t", partition: 0 }
const SESSION = { item: "session", timeoutMs: 1, extensionMs: 0 }
const DENIED = { results: [{ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }] }
const FULL = { item: "problem", kind: "disk-full", message: "Full.", reason: { _tag: "disk-full" } }
const STATUS = { location: "a", lagMs: 1, lagMaxMs: 10, retentionMs: 1, problem: null }

/** Like Kafka, a node returns its ordinary configs unless the request names a key. */
const reporting = (reports: Record<number, Report>): Handler =>
  on(DescribeConfigsApi, ({ resources: [resource] }, node) => {
    const report = reports[node] ?? [DISK]
    if (!Array.isArray(report)) return report as Reply<DescribeConfigsResponse>
    const isAsked = resource?.resourceName === `${node}` && resource.configurationKeys?.includes(HEALTH_KEY)
    const items = (isAsked ? report : []).map((item) => ({ name: HEALTH_KEY, value: JSON.stringify(item) }))
    return { results: [{ configs: [{ name: "log.dirs", value: "/data" }, ...items] }] }
  })

const cluster = (controllerId: number, fenced?: number): Handler =>
  on(DescribeClusterApi, () => ({
    controllerId,
    brokers: BROKERS.map(({ nodeId, host, port }) => ({ brokerId: nodeId, host, port, isFenced: nodeId === fenced }))
  }))

const CALM = [cluster(1), withTopics({ t: ledBy(1) })]
const check = (reports: Record<number, Report>, ...more: ReadonlyArray<Handler>) =>
  play([...CALM, reporting(reports), ...more], clusterHealth)
const verdictOf = ({ result: { healthy, conditions, problems, unchecked } }: ReturnType<typeof check>) => ({
  healthy,
  codes: conditions.map(({ code }) => code),
  problems: problems.map(({ node, kind }) => `${node} ${kind}`),
  unchecked
})

it("a cluster is healthy if every node reports, and none has a problem", () => {
  const { result } = check({})
  expect(result).toMatchObject({ healthy: true, conditions: [], problems: [], trouble: [], unchecked: [] })
  expect(result.nodes.map(({ disk }) => disk)).toEqual([USE, USE, USE])
  expect(Object.keys(result).filter((key) => /archive|warnings|upgrade/.test(key))).toEqual([])
  expect(result.nodes[0]).not.toHaveProperty("release")
})

describe.each([1, 2])("node %i", (node) => {
  it.each<[string, Report]>([
    ["does not respond", "silent"],
    ["returns an error", { results: [{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }] }],
    ["returns no result", { results: [] }]
  ])("%s, so the cluster is not healthy", (_, report) => {
    const played = check({ [node]: report })
    expect(verdictOf(played)).toEqual({
      healthy: false,
      codes: ["unreachable"],
      problems: [`${node} unreachable`],
      unchecked: []
    })
    expect(played.result.conditions[0]!.reason.address).toBe(`node:${node}`)
    expect(played.result.nodes[node - 1]).not.toHaveProperty("disk")
  })

  it("denies its report, so the health is unknown", () => {
    expect(verdictOf(check({ [node]: DENIED }))).toEqual({
      healthy: null,
      codes: ["unchecked"],
      problems: [],
      unchecked: [node]
    })
  })

  it.each([
    ["a problem", FULL, ["disk-full"]],
    [
      "a partition that it may no longer lead",
      { item: "partition", ...PLACE, behind: [3] },
      node === 1 ? ["under-replicated"] : []
    ],
    ["a hidden topic without a leader", { item: "topics-hidden", lacksLeader: true }, ["topics-hidden"]]
  ])("reports %s, so the cluster is not healthy", (_, item, codes) => {
    expect(verdictOf(check({ [node]: [DISK, item] }))).toMatchObject({ healthy: false, codes })
  })
})

it("a known problem outweighs a report that is denied, and the problems are in the order of their nodes", () => {
  expect(verdictOf(check({ 1: "silent", 2: DENIED, 3: [DISK, FULL] }))).toMatchObject({
    healthy: false,
    problems: ["1 unreachable", "3 disk-full"],
    unchecked: [2]
  })
})

it("a problem names its partition only if it has one", () => {
  const failed = {
    item: "problem",
    kind: "replica-failed",
    message: "Damaged.",
    ...PLACE,
    reason: { _tag: "replica-failed", ...PLACE }
  }
  expect(check({ 2: [FULL, failed] }).result.problems).toStrictEqual([
    { node: 2, kind: "disk-full", message: "Full." },
    { node: 2, kind: "replica-failed", message: "Damaged.", ...PLACE }
  ])
})

it("the metadata alone can make a cluster unhealthy", () => {
  expect(verdictOf(check({}, cluster(-1)))).toMatchObject({ healthy: false, codes: ["no-quorum"] })
  expect(verdictOf(check({}, cluster(0)))).toMatchObject({ healthy: true, codes: [] })
  expect(verdictOf(check({}, withTopics({ t: ledBy(-1) })))).toMatchObject({ healthy: false, codes: ["leaderless"] })
})

it("a fenced node that does not respond is down, explains its effects, and is not waited for as long", () => {
  const lagging = withTopics({ t: [{ ...ledBy(1)[0], isrNodes: [1, 2] }] })
  const played = check({ 3: "silent" }, cluster(1, 3), lagging)
  expect(verdictOf(played)).toMatchObject({ healthy: false, problems: ["3 down"] })
  expect(played.result.conditions).toMatchObject([{ code: "down" }, { code: "under-replicated", causedBy: "down" }])
  expect(played.seconds).toBe(1)
})

it("waits for all silent nodes at once, and no longer than the client's timeout", () => {
  const silent = [...CALM, reporting({ 2: "silent", 3: "silent" })]
  expect(play(silent, clusterHealth).seconds).toBe(5)
  expect(play(silent, clusterHealth, { timeoutMs: 2_000 }).seconds).toBe(2)
})

it("warnings, hidden topics and the archive's problems leave a cluster healthy", () => {
  const archive = { item: "archive", status: { ...STATUS, problem: "Denied." } }
  const items = [
    archive,
    { item: "warning", ...conditionOf({ _tag: "only-own-peer" }), message: "Slow." },
    { item: "topics-hidden", lacksLeader: false }
  ]
  expect(check({ 1: items, 2: [archive], 3: [archive] }).result).toMatchObject({
    healthy: true,
    warnings: ["On node 1: Slow."],
    archive: { problems: ["Denied."] }
  })
})

it("tells a node of an older release from one whose release is unknown", () => {
  const release = { version: "1.0.0", format: 18, directoryFormat: 17, holdsUpgrade: false }
  const item = { item: "release", release, lacksSpace: false, clusterFormat: 17, members: [1, 2, 3] }
  const older = { ...release, format: 17 }
  const { nodes, upgrade } = check({ 1: [DISK, item], 2: [{ ...item, release: older }], 3: "silent" }).result
  expect(nodes.map((node) => ("release" in node ? node.release : "unknown"))).toEqual([release, older, "unknown"])
  expect(upgrade).toMatchObject({ state: "in-progress", older: [2], unknown: [3] })
})

describe("the disk use of a broker that does not report it", () => {
  const directory = (totalBytes: number, errorCode = 0) => ({
    errorCode,
    totalBytes,
    usableBytes: 50,
    topics: [{ name: "t", partitions: [{ partitionSize: 3 }, { partitionSize: 4 }] }]
  })
  const sizeless = { freeBytes: null, totalBytes: null }

  it.each<[string, Reply<DescribeLogDirsResponse>, object | undefined]>([
    ["one directory", { results: [directory(100)] }, { usedBytes: 7, freeBytes: 50, totalBytes: 100 }],
    ["a directory of unknown size", { results: [directory(0)] }, { usedBytes: 7, ...sizeless }],
    ["two directories", { results: [directory(100), directory(100)] }, { usedBytes: 14, ...sizeless }],
    ["a failed directory", { results: [directory(100), directory(100, ErrorCode.KAFKA_STORAGE_ERROR)] }, undefined],
    ["a denial", { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }, undefined],
    ["no response", "silent", undefined]
  ])("%s", (_, response, disk) => {
    const played = check(
      { 1: [SESSION, DISK], 2: [SESSION] },
      on(DescribeLogDirsApi, () => response)
    )
    expect(played.result.nodes.map((node) => node.disk)).toEqual([USE, disk, USE])
    expect(played.result.healthy).toBe(true)
    expect(requestsOf(played, DescribeLogDirsApi)).toEqual([{ topics: null }])
  })

  it("is not asked of a fenced node", () => {
    const played = check(
      { 2: [FULL] },
      cluster(1, 2),
      on(DescribeLogDirsApi, () => "silent")
    )
    expect(requestsOf(played, DescribeLogDirsApi)).toEqual([])
    expect(verdictOf(played).problems).toEqual(["2 disk-full"])
  })
})

describe("the report of any node", () => {
  const read = (report: Report, ...more: ReadonlyArray<Handler>) =>
    play([...CALM, reporting({ 1: report }), ...more], (client) =>
      Effect.all([archiveStatus(client), statedNodesMax(client)])
    ).result
  const items = [DISK, { item: "archive", status: STATUS }, { item: "release", nodesMax: 1 }]

  it("has the archive's status and the number of nodes, if the node states them", () => {
    expect(read(items)).toEqual([STATUS, 1])
    expect(read([DISK])).toEqual([undefined, undefined])
    expect(read({ results: [{ configs: [{ name: HEALTH_KEY, value: null }] }] })).toEqual([undefined, undefined])
  })

  it("is empty without the permission, but an error is not taken for an empty report", () => {
    expect(read(DENIED)).toEqual([undefined, undefined])
    expect(
      read(
        items,
        on(DescribePermissionApi, () => ({ isPermitted: false }))
      )
    ).toEqual([undefined, undefined])
    expect(() => read({ results: [{ errorCode: ErrorCode.INVALID_REQUEST }] })).toThrow("INVALID_REQUEST")
  })
})

it("passes on the controller's conditions without a node", () => {
  const restore = conditionOf({ _tag: "unfinished-restore", topic: "t" })
  expect(check({ 1: [DISK, { item: "condition", ...restore }] }).result.conditions).toEqual([restore])
})
