import { Result } from "effect"
import { expect, it, vi } from "vitest"
import { defaultBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { DECOMPRESSED_BYTES as name } from "../../src/config/TopicConfig.ts"
import { ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { CONFIG_TABLES, firstFormatOf } from "../../src/metadata/ConfigFormats.ts"
import { type Decision, decideCreateTopic } from "../../src/metadata/Decide.ts"
import { decideAlterConfigs } from "../../src/metadata/DecideConfigs.ts"
import { FORMATS, newestOf } from "../../src/metadata/Formats.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"
import { RELEASED_CONFIGS, RELEASED_FORMAT } from "./ReleasedConfigs.ts"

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
  using _newer = vi.spyOn(CONFIG_TABLES.topic!.get(name)!, "firstFormat", "get").mockReturnValue(21)
  const outcome = (value: string, format: number) => Result.merge(set(value, base.with({ format })))
  expect(outcome("100", 20)).toMatchObject({ message: expect.stringContaining(`${name} needs data format 21`) })
  expect([outcome("2147483639", 20), outcome("2147483639", 21), outcome("100", 21)]).toEqual([false, true, true])
})

const definitions = Object.entries(CONFIG_TABLES).flatMap(([table, byName]) =>
  Array.from(byName.values(), (definition) => ({ ...definition, table }))
)

it("keeps the first format of each released config, and gives no new config a released format", () => {
  const actual = definitions
    .filter(({ mutability, firstFormat }) => mutability !== "read-only" && firstFormat <= RELEASED_FORMAT)
    .map(({ table, name, firstFormat }) => `${table} ${name} ${firstFormat}`)
  const released = RELEASED_CONFIGS.flatMap(([firstFormat, table, names]) =>
    names.split(/\s+/).map((name) => `${table} ${name} ${firstFormat}`)
  )
  expect(actual.sort(), 'see "Changing the data format" in CONTRIBUTING.md').toEqual(released.sort())
})

it("gives each name one first format, which this release supports", () => {
  for (const { name, firstFormat, mutability } of definitions) {
    expect(firstFormatOf(name), name).toBe(firstFormat)
    expect(firstFormat, name).toBeLessThanOrEqual(mutability === "read-only" ? 0 : newestOf(FORMATS).format)
  }
})
