import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { BrokerConfig } from "../../src/config/BrokerConfig.ts"
import { DELETE_ON_DISABLE, TIERED, tierWarnings } from "../../src/config/TierConfigs.ts"
import { acksOf } from "../../src/metadata/Acknowledgement.ts"
import {
  type AdvanceTiers,
  type Command,
  ConfigOp,
  ConfigResource,
  type TierChange
} from "../../src/metadata/Command.ts"
import { type Decision, decideCreateTopic } from "../../src/metadata/Decide.ts"
import { decideAlterConfigs, decideReplaceConfigs } from "../../src/metadata/DecideConfigs.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { configsOn } from "../../src/metadata/TieredTopics.ts"
import { tierOf, tiersOf } from "../../src/metadata/Tiers.ts"
import type { NodeDetails } from "../../src/model/Registration.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"

type Configs = Record<string, string | null>

const ON = { [TIERED]: "true" }
const topicId = topicIdOf(0)
const broker = new BrokerConfig("standalone", new Map([["node.id", "1"]]))
const node = (nodeId: number, details: NodeDetails = { hasArchive: true }): Command => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation: 1,
  directoryId: `d${nodeId}`,
  endpoints: [],
  ...details,
  rack: null
})
const empty = replayAll([node(1)])
const changesOf = (configs: Configs) =>
  Object.entries(configs).map(([name, value]) => ({ name, value, op: value === null ? ConfigOp.DELETE : ConfigOp.SET }))
const create = (configs: Configs, image = empty, name = "t") =>
  decideCreateTopic(
    { name, topicId, numPartitions: 1, replicationFactor: 1, assignments: [], configs: changesOf(configs) },
    { image, broker, start: 0 }
  )
const TOPIC = { resourceType: ConfigResource.TOPIC, resourceName: "t" }
const alter = (image: MetadataImage, configs: Configs, on = broker) =>
  decideAlterConfigs({ ...TOPIC, changes: changesOf(configs) }, image, on)
const after = (image: MetadataImage, decision: Decision<Command>) => replayAll([Result.getOrThrow(decision)], image)
const reason = (decision: Decision<unknown>) => (Result.isFailure(decision) ? decision.failure.message : "accepted")
const end = (endOffset: number, epoch = 0) => ({ endOffset, timeline: "l", epoch })
const advance = (change: Partial<TierChange>, archiver: AdvanceTiers["archiver"] = null): Command => ({
  _tag: "AdvanceTiers",
  tiers: [{ topicId, partition: 0, leaderEpoch: 0, startOffset: 0, end: null, ...change }],
  archiver
})
const plain = after(empty, create({}))
const tiered = replayAll([advance({ startOffset: 2, end: end(10) })], after(empty, create(ON)))
const TIER = { startOffset: 2, ...end(10) }
const tierAfter = (...commands: Array<Command>) => tierOf(replayAll(commands, tiered), topicId, 0)

describe("a tier", () => {
  it("only advances, so an archiver cannot undo DeleteRecords (Redpanda 27952)", () => {
    expect(tierAfter(advance({ end: end(9, 7) }))).toEqual(TIER)
    expect(tierAfter(advance({ startOffset: 5 }), advance({ end: end(12, 1) }))).toEqual({
      startOffset: 5,
      ...end(12, 1)
    })
  })

  it("is empty once its start passes its end", () => {
    expect(tierAfter(advance({ startOffset: 20 }))).toMatchObject({ startOffset: 20, endOffset: 20 })
    expect(tiersOf(replayAll([advance({ startOffset: 10 })], tiered))).toEqual([])
  })

  it("ignores another leader epoch, an unknown partition and an untiered topic", () => {
    for (const change of [{ leaderEpoch: 1 }, { partition: 1 }, { topicId: topicIdOf(1) }])
      expect(replayAll([advance({ ...change, end: end(20) })], tiered).variables).toEqual(tiered.variables)
    expect(replayAll([advance({ end: end(20) })], plain).variables.size).toBe(0)
  })

  it("grows only for the current archiver", () => {
    const owner: Command = { _tag: "CompareAndSet", name: "a", expected: null, value: "new" }
    expect(tierAfter(owner, advance({ end: end(20) }, { name: "a", value: "old" }))).toEqual(TIER)
    expect(tierAfter(owner, advance({ end: end(20) }, { name: "a", value: "new" }))?.endOffset).toBe(20)
  })

  it("survives a snapshot, and goes with its topic", () => {
    expect(tiersOf(decodeSnapshot(encodeSnapshot(tiered)))).toMatchObject([TIER])
    expect(tierAfter({ _tag: "DeleteTopic", topicId })).toBeUndefined()
  })
})

describe("turning tiered storage on", () => {
  it("needs an archive on every node", () => {
    const expected = /^Tiered Storage functionality is disabled in the broker. Node 2 has no archive/
    const joined = (image: MetadataImage) => replayAll([node(2, {})], image)
    expect(reason(create(ON, joined(empty)))).toMatch(expected)
    expect(reason(alter(joined(plain), { [TIERED]: " TRUE " }))).toMatch(expected)
    expect(reason(alter(joined(tiered), { "retention.ms": "-1" }))).toBe("accepted")
  })

  it("cannot shorten the retention by omitting it from AlterConfigs", () => {
    const image = after(empty, create({ "retention.ms": "-1" }))
    const replace = (configs: Configs) =>
      reason(decideReplaceConfigs({ ...TOPIC, values: changesOf(configs) }, image, broker))
    expect(replace(ON)).toContain("leaves out retention.ms=-1, which would delete records older than 7 days")
    expect(replace({ ...ON, "retention.ms": "5" })).toBe("accepted")
  })

  it.each(["__consumer_offsets", "_schemas"])("is rejected for %s", (name) => {
    expect(reason(create({ ...ON, "cleanup.policy": "delete" }, empty, name))).toContain(`${name} cannot be tiered`)
  })

  it.each<[Configs, string]>([
    [{ "cleanup.policy": "delete,compact" }, "only supports topics with cleanup.policy=delete"],
    [{ "local.retention.ms": "-1" }, "must not be -1 as retention.ms"],
    [{ "local.retention.bytes": "11", "retention.bytes": "10" }, "must not be more than retention.bytes"],
    [{ "local.retention.bytes": "10", "retention.bytes": "10" }, "accepted"],
    [{ "local.retention.ms": "5", "retention.ms": "-1" }, "accepted"],
    [{ "local.retention.ms": "5", "remote.log.copy.disable": "true" }, "identical value"],
    [{ "remote.log.copy.disable": "true" }, "accepted"]
  ])("with %j: %s", (configs, text) => {
    expect(reason(create({ ...ON, ...configs }))).toContain(text)
    expect(reason(alter(tiered, configs))).toContain(text)
    expect(reason(alter(after(plain, alter(plain, configs)), ON))).toContain(text)
  })

  it("rules out a default that compacts the topic", () => {
    const changes = changesOf({ "log.cleanup.policy": "compact" })
    const compact = (image: MetadataImage) =>
      reason(decideAlterConfigs({ resourceType: ConfigResource.BROKER, resourceName: "", changes }, image, broker))
    expect(compact(tiered)).toContain("The tiered topic t inherits")
    expect(compact(after(tiered, alter(tiered, { "cleanup.policy": "delete" })))).toBe("accepted")
  })

  it("allows other changes after a default has caused a conflict", () => {
    const changed = new BrokerConfig("standalone", new Map([["log.local.retention.ms", "-1"]]))
    expect(reason(alter(tiered, { "segment.ms": "5" }, changed))).toBe("accepted")
  })
})

describe("turning tiered storage off", () => {
  const UNCONFIRMED = expect.stringContaining("invalid to disable remote storage")

  it.each(["false", null])("with %s needs a confirmation and a quorum, and drops the tier", (value) => {
    expect(reason(alter(tiered, { [TIERED]: value }))).toEqual(UNCONFIRMED)
    const command = Result.getOrThrow(alter(tiered, { [TIERED]: value, [DELETE_ON_DISABLE]: "true" }))
    expect(acksOf(command, "leader")).toBe("quorum")
    expect(tierAfter(command)).toBeUndefined()
  })

  it("does not happen because AlterConfigs omits the config", () => {
    expect(reason(decideReplaceConfigs({ ...TOPIC, values: [] }, tiered, broker))).toEqual(UNCONFIRMED)
  })

  it("is rejected in replay if the proposer's metadata was stale", () => {
    const { image, result } = replay(tiered, Result.getOrThrow(alter(plain, { [TIERED]: "false" })), tiered.offset)
    expect(result).toMatchObject({ _tag: "Rejected", message: UNCONFIRMED })
    expect(tiersOf(image)).toMatchObject([TIER])
  })
})

const KEPT = { ...ON, "retention.ms": "-1" }

it.each<[Record<string, string>, Array<string>]>([
  [{ "local.retention.ms": "-2" }, []],
  [{ "local.retention.ms": "5" }, ["no effect without remote.storage.enable"]],
  [{ ...KEPT, "remote.log.delete.on.disable": "true" }, ["keeps all", "deletes its old records at once"]],
  [ON, ["keeps all its records on disk", "after 7 days"]],
  [{ ...KEPT, "remote.log.copy.disable": "true" }, []],
  [{ ...KEPT, "local.retention.bytes": "1000000" }, ["of 1024 MiB"]],
  [{ ...KEPT, "local.retention.ms": "1000" }, ["of 1024 MiB"]],
  [{ ...KEPT, "local.retention.ms": "1000", "segment.ms": "1000" }, []],
  [{ ...KEPT, "local.retention.ms": "1000", "segment.bytes": "10000000" }, []]
])("%j warns once about %j", (values, texts) => {
  const configs = configsOn(broker, { configs: new Map(Object.entries(values)) })
  expect(tierWarnings(configs)).toEqual(texts.map((text) => expect.stringContaining(text)))
  expect(tierWarnings(configs, configs)).toEqual([])
})
