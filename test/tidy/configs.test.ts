/**
 * Every config that DescribeConfigs shows is either read by the code or documented as having no effect.
 *
 * A broker key counts as read if its name appears in the source outside the definitions (`group.consumer.min.${key}`
 * covers all matching keys). A broker key that is the default for a topic or group key is read through that key. A
 * topic key counts as read if its `TopicSettings` property is read.
 */
import { readdirSync, readFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { type ConfigDefinition, NO_EFFECT } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { expect, it } from "vitest"

const packages = resolve(import.meta.dirname, "../../packages")
const DEFINITIONS =
  /config[\\/](?:Broker\w*Configs|BrokerConfigDefinitions|BrokerRules|TopicConfig|ConfigDefinition)\.ts$/
const SETTINGS = /config[\\/]TopicSettings\.ts$/
/** These files name configs only to describe them. */
const DESCRIPTIONS = /(?:ConfigEntries|KafkaOnlyConfigs)\.ts$/
const SAYS_SO = "Accepted for compatibility with Kafka's tools"

const withoutComments = (text: string): string => text.replace(/^\s*(?:\/\*\*?|\*|\/\/).*$/gm, "")

const sources = ["core", "transfer", "plans", "server", "admin", "embedded", "testkit", "cli"].flatMap((name) => {
  const directory = join(packages, name, "src")
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts"))
    .map((path) => ({ path, text: withoutComments(readFileSync(join(directory, path), "utf8")) }))
})
const settings = sources.find(({ path }) => SETTINGS.test(path))!.text
const readers = sources.filter(({ path }) => ![DEFINITIONS, SETTINGS, DESCRIPTIONS].some((files) => files.test(path)))
const text = readers.map((source) => source.text).join("\n")

const words = new Set(text.match(/\w+/g))
const quoted = /"([a-z][a-z.]+)"/g
const names = new Set(
  Array.from(`${text} ${settings.match(/broker\.\w+\("[a-z.]+"\)/g)?.join(" ")}`.matchAll(quoted), (match) => match[1])
)
const patterns = Array.from(text.matchAll(/`([a-z]+\.[a-z.]*)\$\{\w+\}`/g), (match) => match[1]!)

/**
 * The property through which each topic key is read, as in `segmentMs: integer("segment.ms")`. The cleanup policy has
 * two.
 */
const properties = new Map([
  ["cleanup.policy", "compacts"],
  ["remote.storage.enable", "isTiered"],
  ["remote.log.copy.disable", "localRetentionMs"],
  ["retention.unfinished", "unfinishedModeOf"],
  // Only a change of the configs reads this one.
  ["remote.log.delete.on.disable", "disablingProblem"],
  ...Array.from(settings.matchAll(/(\w+): \w+\(\w*\(?"([a-z.]+)"/g), (match) => [match[2]!, match[1]!] as const)
])

const isRead = (kind: string, { name }: ConfigDefinition): boolean => {
  if (kind === "topic") return words.has(properties.get(name) ?? "-")
  if (names.has(name) || patterns.some((pattern) => name.startsWith(pattern))) return true
  return [...TOPIC_CONFIGS.values()].some((topic) => topic.synonyms.some((synonym) => synonym.name === name))
}

const saysSo = ({ documentation }: ConfigDefinition): boolean => documentation.startsWith(SAYS_SO)

it("every config that is shown is read, or documents why it is not", () => {
  const silent: Array<string> = []
  for (const [kind, definitions] of [
    ["broker", BROKER_CONFIGS],
    ["topic", TOPIC_CONFIGS],
    ["group", GROUP_CONFIGS]
  ] as const) {
    for (const definition of definitions.values()) {
      const key = `${kind} ${definition.name}`
      if (!isRead(kind, definition) && !saysSo(definition)) silent.push(key)
    }
  }
  expect(silent, "implement these configs, or start their documentation with KEPT").toEqual([])
})

it("no code reads a config that is documented as having no effect", () => {
  const read = [...BROKER_CONFIGS.values()].filter(
    (definition) => definition.documentation.startsWith(NO_EFFECT) && names.has(definition.name)
  )
  expect(read.map(({ name }) => name)).toEqual([])
})

it("detects a config that no code reads", () => {
  const nobody = { ...BROKER_CONFIGS.get("log.dirs")!, name: "nobody.reads.this", documentation: "Does wonders." }
  expect([isRead("broker", nobody), isRead("topic", nobody), saysSo(nobody)]).toEqual([false, false, false])
})
