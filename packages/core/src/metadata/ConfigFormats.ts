/** Decides whether the cluster's data format allows a config, by the `firstFormat` of its definition. */
import { BROKER_CONFIGS } from "../config/BrokerConfigDefinitions.ts"
import { CLIENT_METRICS_CONFIGS } from "../config/ClientMetricsConfig.ts"
import type { ConfigDefinition } from "../config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "../config/GroupConfig.ts"
import { THROTTLED_RATES } from "../config/ReassignmentThrottle.ts"
import { TOPIC_CONFIGS } from "../config/TopicConfig.ts"
import type { MetadataImage } from "./MetadataImage.ts"

/** The definitions of all configs that a node obeys. A name has the same first format in each table that has it. */
export const CONFIG_TABLES: Readonly<Record<string, ReadonlyMap<string, ConfigDefinition>>> = {
  topic: TOPIC_CONFIGS,
  broker: BROKER_CONFIGS,
  throttle: THROTTLED_RATES,
  group: GROUP_CONFIGS,
  metrics: CLIENT_METRICS_CONFIGS
}

/** Returns the first format that can store a config, or 0 if every format can. */
export const firstFormatOf = (name: string): number =>
  Object.values(CONFIG_TABLES)
    .find((table) => table.has(name))
    ?.get(name)?.firstFormat ?? 0

/**
 * Returns whether the cluster cannot store this config yet. Its inherited value is still accepted, and is left out,
 * because tools copy a topic's whole description.
 */
export const isTooNew = (name: string, image: MetadataImage): boolean => firstFormatOf(name) > image.format

/** Returns a message if the cluster cannot store one of these configs yet. */
export const configFormatProblem = (names: Iterable<string>, image: MetadataImage): string | undefined => {
  const name = [...names].find((one) => isTooNew(one, image))
  return (
    name &&
    `${name} needs data format ${firstFormatOf(name)}, but the cluster uses format ${image.format} until its ` +
      'upgrade ends. "cluster status" shows what the upgrade is waiting for.'
  )
}
