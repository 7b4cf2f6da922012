import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { CONDITIONS, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { countOf, shortened } from "@chronik-effect/core/conditions/Lists.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { expect, it } from "vitest"
import type { PartitionStatus } from "../../src/admin/ClusterAdmin.ts"
import {
  type ClusterState,
  checkPartitions,
  clusterConditions,
  underReplicated,
  withFewReplicas
} from "../../src/health/ClusterConditions.ts"
import { clusterWarnings } from "../../src/health/ClusterWarnings.ts"
import { fewReplicasFindings } from "../../src/health/FewReplicas.ts"
import { upgradeOf } from "../../src/health/UpgradeHealth.ts"

const STATE: ClusterState = {
  controller: 1,
  nodes: [{ node: 1, host: "a", port: 9092, alive: true }],
  partitions: [],
  moves: null
}

/** Takes the items as JSON, because other releases send what this one's types do not allow. */
const reportsOf = (...items: ReadonlyArray<object>) => new Map([[1, items as ReadonlyArray<HealthItem>]])
const conditionsOf = (...items: ReadonlyArray<object>) => clusterConditions(STATE, reportsOf(...items), [])

it("finds no condition in the empty report of Apache Kafka, or in a disk of unknown size", () => {
  expect(conditionsOf()).toEqual([])
  expect(conditionsOf({ item: "disk", usedBytes: 1, freeBytes: null, totalBytes: null })).toEqual([])
})

it("gives a problem its code and remedy", () => {
  const reason = { _tag: "replica-failed", topic: "t", partition: 2 }
  expect(conditionsOf({ item: "problem", kind: "replica-failed", reason, message: "Damaged." })).toMatchObject([
    { code: "replica-failed", severity: "problem", reason, remedy: CONDITIONS["replica-failed"].remedy }
  ])
})

it("passes on a newer node's codes with their own texts, and ignores its other items", () => {
  const newer = {
    code: "hot",
    severity: "unknown",
    reason: { _tag: "hot", degrees: 90 },
    message: "Hot.",
    remedy: "Cool it."
  }
  const items = [
    { item: "problem", kind: "melted", message: "Melted." },
    { item: "warning", ...newer },
    { item: "memory", freeBytes: 0, totalBytes: 100 }
  ]
  expect(conditionsOf(...items)).toMatchObject([
    { code: "melted", severity: "problem" },
    { ...newer, node: 1 }
  ])
  expect(clusterWarnings(reportsOf(...items), 1)).toEqual(["On node 1: Hot."])
})

it("a shortened list keeps every code, and counts what it leaves out", () => {
  const many = Array.from({ length: 100 }, (_, i) => conditionOf({ _tag: "unfinished-restore", topic: `t${i}` }))
  const list = shortened([...many, conditionOf({ _tag: "no-quorum" })])
  expect(list.slice(19)).toMatchObject([
    { omitted: 80, message: expect.stringContaining("leaves out 80 more") },
    { code: "no-quorum" }
  ])
  expect(countOf(list)).toBe(101)
  expect(shortened(list)).toEqual(list)
})

it("a shortened list keeps the conditions of every node", () => {
  const on = (node: number) => conditionOf({ _tag: "unchecked" }, node)
  const list = shortened([...Array.from({ length: 30 }, () => on(1)), on(2)])
  expect(list.slice(19)).toMatchObject([{ node: 1, omitted: 10 }, { node: 2 }])
})

it("a fenced node is down only if it reports no problem of its own", () => {
  const fenced = { ...STATE, nodes: STATE.nodes.map((node) => ({ ...node, alive: false })) }
  const codesOf = (...items: ReadonlyArray<object>) =>
    clusterConditions(fenced, reportsOf(...items), []).map(({ code }) => code)
  expect(codesOf()).toEqual(["down"])
  expect(codesOf({ item: "problem", kind: "disk-full", message: "Full.", reason: { _tag: "disk-full" } })).toEqual([
    "disk-full"
  ])
})

it("names the nodes that keep an upgrade from ending", () => {
  const release = { version: "1.0.0", format: 18, directoryFormat: 17, holdsUpgrade: false }
  const item: HealthItem = { item: "release", release, lacksSpace: true, clusterFormat: 17, members: [1, 2] }
  const nodes = [...STATE.nodes, { node: 2, host: "b", port: 9092, alive: true }]
  const older: HealthItem = { ...item, release: { ...release, format: 17 }, lacksSpace: false }
  const reports = new Map([...reportsOf(item), [2, [older]]])
  expect(clusterConditions({ ...STATE, nodes }, reports, [])).toMatchObject([
    {
      reason: { _tag: "unfinished-upgrade", format: 17, targetFormat: 18, heldBy: [], older: [2], lackingSpace: [1] },
      message: expect.stringContaining("Upgrade node 2. Free disk space on node 1.")
    }
  ])
  expect(conditionsOf({ ...item, lacksSpace: false, clusterFormat: 18 })).toEqual([])
})

it.each([
  ["a planned move", [1, 2, 4, 3], [1, 2, 3], [4], [3], false],
  ["a raised replication factor", [1, 2, 3, 4], [1, 2, 3], [4], [], false],
  ["a move whose new copy has replaced one that is down", [1, 2, 4, 5, 3], [1, 2, 4], [4, 5], [3], false],
  ["a lowered replication factor, while a remaining replica lags", [1, 2, 3, 4], [1, 2, 4], [], [4], true],
  ["a move away from a node that is down", [1, 2, 4, 3], [1, 2], [4], [3], true],
  ["a move during which a remaining replica lags", [1, 2, 4, 3], [1, 3], [4], [3], true]
])("%s: under-replicated or not", (_, replicas, inSync, adding, removing, isUnder) => {
  const place = { topic: "t", partition: 0 }
  const state = {
    ...STATE,
    partitions: [{ ...place, leader: 1, replicas, inSync }],
    moves: [{ ...place, adding, removing }]
  }
  expect(clusterConditions(state, new Map(), []).some(({ code }) => code === "under-replicated")).toBe(isUnder)
})

it.each([
  [100, []],
  [101, ["offload-behind"]]
])("a backlog of %i bytes beside 1,000 free ones, with an archive that is on time", (backlogBytes, codes) => {
  const status = { location: "a", lagMs: 1, lagMaxMs: 10, retentionMs: 1, problem: null }
  const disk = { item: "disk", usedBytes: 1, freeBytes: 1_000, totalBytes: 2_000 }
  const archive = { item: "archive", status, tiers: { backlogBytes, readFailure: null } }
  expect(conditionsOf(archive, disk).map(({ code }) => code)).toEqual(codes)
})

it("a replica is behind if the leader reports it, or if it is out of sync and not being removed", () => {
  const place = { topic: "t", partition: 0 }
  const state = {
    ...STATE,
    partitions: [{ ...place, leader: 2, replicas: [1, 2, 3, 4, 5], inSync: [1, 2, 3] }],
    moves: [{ ...place, adding: [], removing: [5] }]
  }
  const reportOf = (behind: number): HealthItem => ({
    item: "partition",
    ...place,
    rejectsWrites: false,
    behind: [behind]
  })
  const reports = new Map([
    [1, [reportOf(2)]],
    [2, [reportOf(3)]]
  ])
  expect(atOnce(checkPartitions(state, reports)).trouble).toMatchObject([{ behind: [4, 3] }])
})

/** Of the nodes 0 to 4, the last one is down. */
const NODES = [0, 1, 2, 3, 4].map((node) => ({ node, host: "a", port: node, alive: node < 4 }))
const WHOLE: PartitionStatus = { topic: "t", partition: 0, leader: 0, replicas: [0, 1, 2], inSync: [0, 1, 2] }

const stateOf = (...changes: ReadonlyArray<Partial<PartitionStatus>>): ClusterState => ({
  ...STATE,
  nodes: NODES,
  partitions: changes.map((change, partition) => ({ ...WHOLE, partition, ...change }))
})
const reasonsOf = (state: ClusterState, ...items: ReadonlyArray<HealthItem>) =>
  clusterConditions(state, new Map([[0, items]]), []).flatMap(({ code, reason }) => (code === "down" ? [] : reason))
const inTopic = (_tag: string, partitions: number, nodes: ReadonlyArray<number>, topic = "t") => ({
  _tag,
  topic,
  partitions,
  nodes
})
const REJECTS: HealthItem = { item: "partition", topic: "t", partition: 0, rejectsWrites: true, behind: [] }

it.each<[string, ClusterState, ReadonlyArray<HealthItem>, ReadonlyArray<object>]>([
  ["all replicas are in sync", stateOf({}), [], []],
  ["the leader reports no trouble", stateOf({}), [{ ...REJECTS, rejectsWrites: false }], []],
  [
    "a replica of a leaderless partition is down",
    stateOf({ leader: -1, replicas: [0, 1, 4] }),
    [],
    [inTopic("leaderless", 1, [4])]
  ],
  ["no replica of a leaderless partition is down", stateOf({ leader: -1 }), [], [inTopic("leaderless", 1, [0, 1, 2])]],
  ["the leader rejects writes by itself", stateOf({}), [REJECTS], [inTopic("rejecting-writes", 1, [0])]],
  ["the leader lacks followers", stateOf({ inSync: [0] }), [REJECTS], [inTopic("rejecting-writes", 1, [1, 2])]],
  ["two partitions lag", stateOf({ inSync: [0, 1] }, { inSync: [0, 2] }), [], [inTopic("under-replicated", 2, [1, 2])]],
  [
    "a topic has several kinds of trouble",
    stateOf({}, { inSync: [0, 1] }, { topic: "u", inSync: [0, 1] }),
    [REJECTS],
    [inTopic("rejecting-writes", 1, [0]), inTopic("under-replicated", 1, [2], "u")]
  ]
])("a topic's condition names the nodes at fault if %s", (_, state, items, reasons) => {
  expect(reasonsOf(state, ...items)).toEqual(reasons)
})

it("during a move, a replica that the leader reports as lagging does not count although it is in sync", () => {
  const state = { ...stateOf({ replicas: [0, 1, 2, 3] }), moves: [{ ...WHOLE, adding: [3], removing: [] }] }
  expect(reasonsOf(state, { ...REJECTS, rejectsWrites: false, behind: [1] })).toEqual([
    inTopic("under-replicated", 1, [1, 3])
  ])
})

it.each([
  ["a factor that is being raised from 1", 0, [0, 1, 2], [0], [1, 2], [], [[0]]],
  ["the same, once a copy is complete", 0, [0, 1, 2], [0, 1], [1, 2], [], [[0, 1]]],
  ["the same, without a leader", -1, [0, 1, 2], [0, 1], [1, 2], [], [[0]]],
  ["the same, once all copies are complete", 0, [0, 1, 2], [0, 1, 2], [1, 2], [], []],
  ["a factor that is being lowered to 2", 0, [0, 1, 2], [0], [], [2], [[0, 1]]],
  ["the same, while the replica is still in sync", 0, [0, 1, 2], [0, 1, 2], [], [2], []],
  ["a move of three replicas", 0, [0, 1, 3, 2], [0, 1], [3], [2], []]
])("the replicas that would save the records of %s", (_, leader, replicas, inSync, adding, removing, fragile) => {
  const state = { ...stateOf({ leader, replicas, inSync }), moves: [{ ...WHOLE, adding, removing }] }
  expect(withFewReplicas(state).map((one) => one.replicas)).toEqual(fragile)
})

it("lists the topics with few replicas once per number of replicas", () => {
  const on = (topic: string, ...replicas: Array<number>) => ({ topic, replicas })
  expect(reasonsOf(stateOf(on("b", 0), on("c", 0, 1), on("a", 0), on("b", 0), {}))).toEqual([
    { _tag: "few-replicas", topics: ["a", "b"], replicas: 1, nodes: 5 },
    { _tag: "few-replicas", topics: ["c"], replicas: 2, nodes: 5 }
  ])
})

it("warns of a new topic with few replicas, unless the node is alone or the number is unknown", () => {
  const reason = { _tag: "few-replicas", topics: ["t"], replicas: 2, nodes: 2 } as const
  expect(fewReplicasFindings("t", 2, 2)).toEqual([{ level: "notice", reason, message: conditionOf(reason).message }])
  expect([fewReplicasFindings("t", 3, 3), fewReplicasFindings("t", 1, 1), fewReplicasFindings("t", 0, 3)]).toEqual([
    [],
    [],
    []
  ])
})

it("finds the live nodes that share an address", () => {
  const nodes = NODES.map((node) => ({ ...node, port: Math.min(node.port, 2) }))
  expect(reasonsOf({ ...STATE, nodes })).toEqual([{ _tag: "shared-address", address: "a:2", nodes: [2, 3] }])
})

it.each([
  [9, 100, [{ node: 1, reason: { _tag: "low-disk-space", node: 1, freeBytes: 9, expiringBytes: 5 } }]],
  [10, 100, []],
  [null, 100, []]
])("a disk with %s of %s bytes free", (freeBytes, totalBytes, conditions) => {
  expect(conditionsOf({ item: "disk", usedBytes: 1, freeBytes, totalBytes, expiringBytes: 5 })).toMatchObject(
    conditions
  )
})

it("an upgrade waits for a member that has not registered, is fenced or lacks space", () => {
  const release = { version: "1.0.0", format: 18, directoryFormat: 17, holdsUpgrade: false }
  const item = { item: "release" as const, release, lacksSpace: false, clusterFormat: 17, members: [0, 1, 2, 3, 4, 10] }
  const reports = new Map(NODES.map(({ node }) => [node, [{ ...item, lacksSpace: node === 2 }]]))
  expect(upgradeOf(NODES, reports)).toMatchObject({ state: "in-progress", older: [], unknown: [2, 4, 10] })
  expect(upgradeOf(NODES, reports.set(1, [{ ...item, clusterFormat: 18 }]))).toMatchObject({ state: "none" })
})

it("a partition that rejects writes with all its replicas in sync is not under-replicated", () => {
  expect(underReplicated([{ ...WHOLE, rejectsWrites: true, behind: [] }], null)).toEqual([])
})

it("takes no other item for the report of a partition or of a session", () => {
  const failed = {
    item: "problem",
    kind: "replica-failed",
    topic: "t",
    partition: 0,
    message: "",
    reason: { _tag: "replica-failed" }
  } as const
  const session = { item: "session", timeoutMs: 1, extensionMs: 0 } as const
  expect(reasonsOf(stateOf({}), failed, session).map(({ _tag }) => _tag)).toEqual(["replica-failed"])
})
