import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { BrokerConfig } from "../../src/config/BrokerConfig.ts"
import { type Command, ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { decideCreateTopic, type TopicRequest } from "../../src/metadata/Decide.ts"
import { decideAlterConfigs, decideReplaceConfigs } from "../../src/metadata/DecideConfigs.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { effectiveWantedReplicas, wantedReplicas, wantedReplicasCommand } from "../../src/metadata/WantedReplicas.ts"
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
const made = (request: Partial<TopicRequest>, image = replayAll([register(1), register(2)])): MetadataImage => {
  const asked = {
    name: "t",
    topicId: topicIdOf(0),
    numPartitions: 1,
    replicationFactor: 3,
    assignments: [],
    configs: []
  }
  const command = Result.getOrThrow(decideCreateTopic({ ...asked, ...request }, { image, broker, start: 0 }))
  return replay(image, command, image.offset).image
}
const noted = (image: MetadataImage, count: number) =>
  replay(image, wantedReplicasCommand(topicIdOf(0), count), image.offset).image

describe("a topic's desired replication factor", () => {
  it("lets only a topic that may wait start with as many replicas as there are nodes", () => {
    expect(made({ allowFewerReplicas: true }).topic("t")!.partitions[0]!.replicas).toEqual([1, 2])
    expect(() => made({})).toThrow()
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
    const other = made({ allowFewerReplicas: true })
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
