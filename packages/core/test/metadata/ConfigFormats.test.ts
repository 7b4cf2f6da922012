import { Result } from "effect"
import { expect, it } from "vitest"
import { defaultBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { DECOMPRESSED_BYTES as name } from "../../src/config/TopicConfig.ts"
import { ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { type Decision, decideCreateTopic } from "../../src/metadata/Decide.ts"
import { decideAlterConfigs } from "../../src/metadata/DecideConfigs.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"

const broker = defaultBrokerConfig()
const partitions = [{ replicas: [1], isr: [1], leader: 1 }]
const base = replayAll([
  { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "d", endpoints: [], rack: null },
  { _tag: "CreateTopic", name: "t", topicId: topicIdOf(0), internal: false, partitions, configs: [] }
])

/** Sets the config, and returns whether the command stores it. */
type Setter = (value: string, image: MetadataImage) => Decision<boolean>

const create: Setter = (value, image) => {
  const request = { name: "u", topicId: topicIdOf(1), numPartitions: 1, replicationFactor: 1, assignments: [] }
  const decision = decideCreateTopic({ ...request, configs: [{ name, value }] }, { image, broker, start: 0 })
  return Result.map(decision, ({ configs }) => new Map(configs).has(name))
}
const alter =
  (resourceType: number, resourceName: string): Setter =>
  (value, image) => {
    const request = { resourceType, resourceName, changes: [{ name, op: ConfigOp.SET, value }] }
    return Result.map(decideAlterConfigs(request, image, broker), ({ changes }) => changes.length > 0)
  }

it.each([
  ["a new topic", create],
  ["an existing topic", alter(ConfigResource.TOPIC, "t")],
  ["the brokers", alter(ConfigResource.BROKER, "")]
])("stores a newer config for %s only after the upgrade, but always accepts its default", (_, set) => {
  const outcome = (value: string, format: number) => Result.merge(set(value, base.with({ format })))
  expect(outcome("100", 14)).toMatchObject({ message: expect.stringContaining(`${name} needs data format 15`) })
  expect([outcome("2147483639", 14), outcome("2147483639", 15), outcome("100", 15)]).toEqual([false, true, true])
})
