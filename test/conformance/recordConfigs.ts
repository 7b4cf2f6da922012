/**
 * Records the configs of a real Kafka. kafkaConfigs.json gets each listed key with its type, its default and whether it is
 * read-only. kafkaSetConfigs.json gets what Kafka describes after each setting of `SetConfigs.ts` that it accepts.
 *
 * ```sh
 * node test/conformance/recordConfigs.ts 19092   # a new single-node Kafka on this host
 * biome check --write test/conformance/*.json
 * ```
 * A key's default is its value from the source DEFAULT_CONFIG, or its current value if it has no source. This script is
 * run only by hand.
 */
import { writeFileSync } from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { Peer } from "../support/raw/Peer.ts"
import { type Config, createTopic, describeAll, effectOf, settings, titleOf } from "./SetConfigs.ts"

/** Kafka's controller confirms a change before its broker applies it. */
const settle = () => sleep(100)

const defaultOf = (config: Config): string | null => {
  const fallback = config.synonyms.find(({ source }) => source === ConfigSource.DEFAULT)
  if (fallback !== undefined) return fallback.value
  return config.configSource === ConfigSource.DEFAULT ? config.value : null
}

const rowOf = (config: Config) => [config.configType, defaultOf(config), config.readOnly] as const

using peer = await Peer.connect(Number(process.argv[2] ?? 19092))
await createTopic(peer)
await settle()
const described = (await describeAll(peer)).toSorted(([, a], [, b]) => (a.name < b.name ? -1 : 1))
const lines = ["topic", "broker", "clientMetrics", "group"].map((kind) => {
  const rows = described
    .filter(([scope]) => scope === kind)
    .map(([, config]) => `    ${JSON.stringify(config.name)}: ${JSON.stringify(rowOf(config))}`)
  return `  ${JSON.stringify(kind)}: {\n${rows.join(",\n")}\n  }`
})
writeFileSync(new URL("kafkaConfigs.json", import.meta.url), `{\n${lines.join(",\n")}\n}\n`)

const effects: Record<string, ReadonlyArray<string> | undefined> = {}
for (const setting of settings()) effects[titleOf(setting)] = await effectOf(peer, setting, settle)
writeFileSync(new URL("kafkaSetConfigs.json", import.meta.url), JSON.stringify(effects, undefined, 2))
