import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { BrokerConfig } from "../../src/config/BrokerConfig.ts"
import { type Command, ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { decideCreateTopic } from "../../src/metadata/Decide.ts"
import { decideAlterConfigs, decideReplaceConfigs } from "../../src/metadata/DecideConfigs.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import type { TopicRequest } from "../../src/metadata/TopicRequest.ts"
import {
  configIn,
  effectiveWantedReplicas,
  formationCommand,
  wantedReplicas,
  wantedReplicasCommand
} from "../../src/metadata/WantedReplicas.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"

const broker = new BrokerConfig("cluster", new Map([["node.id", "1"]]))
const register = (nodeId: number): Command => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation: 1,
  directoryId: "d",
  endpoints: [],
  rack: null
})
const made = (
  request: Partial<TopicRequest>,
  image = replayAll([register(1), register(2)]),
  config = broker
): MetadataImage => {
  const asked = {
    name: "t",
    topicId: topicIdOf(0),
    numPartitions: 1,
    replicationFactor: 3,
    assignments: [],
    configs: []
  }
  const command = Result.getOrThrow(decideCreateTopic({ ...asked, ...request }, { image, broker: config, start: 0 }))
  return replay(image, command, image.offset).image
}
const noted = (image: MetadataImage, count: number) =>
  replay(image, wantedReplicasCommand(topicIdOf(0), count), image.offset).image

describe("a topic's desired replication factor", () => {
  it("lets only a topic that may wait start with as many replicas as there are nodes", () => {
    expect(made({ allowFewerReplicas: true }).topic("t")!.partitions[0]!.replicas).toEqual([1, 2])
    expect(() => made({})).toThrow("only 2 broker(s) are registered")
    expect(made({ allowFewerReplicas: true, replicationFactor: 1 }).topic("t")!.partitions[0]!.replicas).toEqual([1])
  })

  it("requires no more in-sync replicas than such a topic starts with", () => {
    const configs = [{ name: "min.insync.replicas", value: "2" }]
    const minimum = (image: MetadataImage) =>
      made({ allowFewerReplicas: true, configs }, image).topic("t")!.configs.get("min.insync.replicas")
    expect([[1], [1, 2], [1, 2, 3]].map((nodes) => minimum(replayAll(nodes.map(register))))).toEqual(["1", "2", "2"])
  })

  it("comes from the configs for Kafka's internal topics, until it is changed", () => {
    const offsets = made({ name: "__consumer_offsets", allowFewerReplicas: true })
    expect(effectiveWantedReplicas(offsets.topic("__consumer_offsets")!, broker)).toBe(3)
    expect(effectiveWantedReplicas(noted(offsets, 1).topic("__consumer_offsets")!, broker)).toBe(1)
    const other = made({ replicationFactor: 2 })
    expect(effectiveWantedReplicas(other.topic("t")!, broker)).toBe(0)
    expect(effectiveWantedReplicas(noted(other, 3).topic("t")!, broker)).toBe(3)
  })

  it("is hidden from clients, and does not block their changes", () => {
    const image = noted(made({ allowFewerReplicas: true }), 3)
    const topic = { resourceType: ConfigResource.TOPIC, resourceName: "t" }
    const set = (name: string, value: string) =>
      decideAlterConfigs({ ...topic, changes: [{ name, op: ConfigOp.SET, value }] }, image, broker)
    expect(set("cluster.replicas", "9")).toMatchObject({ failure: { errorCode: ErrorCode.INVALID_CONFIG } })
    for (const decision of [
      set("retention.ms", "1000"),
      decideReplaceConfigs({ ...topic, values: [{ name: "retention.ms", value: "1000" }] }, image, broker)
    ]) {
      const after = replay(image, Result.getOrThrow(decision), image.offset).image.topic("t")!
      expect(after.configs.get("retention.ms")).toBe("1000")
      expect(wantedReplicas(after)).toBe(3)
    }
  })
})

const nodes = (count: number): MetadataImage => replayAll(Array.from({ length: count }, (_, i) => register(i + 1)))
const sizeOf = (image: MetadataImage, name: string, config: BrokerConfig) => {
  const topic = image.topic(name)!
  return { has: topic.partitions[0]!.replicas.length, wants: effectiveWantedReplicas(topic, config) }
}

describe("the cluster's default replication factor", () => {
  const withDefault = (text: string) => broker.withDynamic(new Map([["cluster.replicas", text]]), new Map())
  const formed = withDefault("3")

  it.each([1, 2])("lets a topic start on the %i nodes that have registered, and grow to three", (count) => {
    const configs = [{ name: "min.insync.replicas", value: "3" }]
    const image = made({ replicationFactor: -1, configs }, nodes(count), formed)
    expect(sizeOf(image, "t", formed)).toEqual({ has: count, wants: 3 })
    expect(image.topic("t")!.configs.get("min.insync.replicas")).toBe("3")
  })

  it.each([
    [1, 1, { has: 1, wants: 0 }],
    [2, 2, { has: 2, wants: 3 }],
    [3, 3, { has: 3, wants: 0 }],
    [5, 3, { has: 3, wants: 0 }]
  ])("of %i nodes is %i", (count, factor, size) => {
    const config = configIn(nodes(count), broker)
    expect(config.integer("default.replication.factor")).toBe(factor)
    expect(sizeOf(made({ replicationFactor: -1 }, nodes(count), config), "t", config)).toEqual(size)
  })

  it.each([
    [2, 3],
    [5, 5]
  ])("with a stored factor of %i is %i on three nodes", (stored, factor) => {
    const config = configIn(nodes(3), broker).withDynamic(new Map([["cluster.replicas", `${stored}`]]), new Map())
    expect(config.integer("default.replication.factor")).toBe(factor)
  })

  it("does not soften a factor that an operator has set", () => {
    const explicit = new BrokerConfig("cluster", new Map([["default.replication.factor", "3"]]))
    expect(() => made({ replicationFactor: -1 }, nodes(2), explicit)).toThrow("only 2 broker(s) are registered")
  })

  it("must be a replication factor, and survives a replacement of all cluster-wide configs", () => {
    const image = replayAll([formationCommand(nodes(0), 3)!, register(1)])
    const all = { resourceType: ConfigResource.BROKER, resourceName: "" }
    const changes = [{ name: "cluster.replicas", op: ConfigOp.SET, value: "0" }]
    expect(decideAlterConfigs({ ...all, changes }, image, formed)).toMatchObject({
      failure: { message: expect.stringContaining("at least 1") }
    })
    expect(withDefault("many").integer("default.replication.factor")).toBe(1)
    expect(Result.getOrThrow(decideReplaceConfigs({ ...all, values: [] }, image, formed)).changes).toEqual([])
  })
})

describe.each([
  { name: "_schemas", configs: [] },
  { name: "dlq.jobs", configs: [{ name: "errors.deadletterqueue.group.enable", value: "true" }] }
])("$name", (request) => {
  const standalone = new BrokerConfig("standalone", new Map())

  it.each([-1, 1])("grows once the node that created it with factor %i is part of a cluster", (replicationFactor) => {
    const image = made({ ...request, replicationFactor }, nodes(1), standalone)
    expect(sizeOf(image, request.name, broker)).toEqual({ has: 1, wants: 3 })
  })

  it("keeps a lower factor that was chosen in a cluster", () => {
    const image = made({ ...request, replicationFactor: 1 }, nodes(3))
    expect(sizeOf(image, request.name, broker)).toEqual({ has: 1, wants: 1 })
  })
})

it("a dead-letter topic gets three replicas in a cluster, unless default.replication.factor is set", () => {
  const request = { replicationFactor: -1, configs: [{ name: "errors.deadletterqueue.group.enable", value: "true" }] }
  const explicit = new BrokerConfig("cluster", new Map([["default.replication.factor", "1"]]))
  expect([broker, explicit].map((config) => sizeOf(made(request, nodes(3), config), "t", config))).toEqual([
    { has: 3, wants: 3 },
    { has: 1, wants: 1 }
  ])
})
