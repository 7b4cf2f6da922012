/**
 * Kafka's own broker configs (`log.retention.ms`) as an operator writes them: `--set`, `CHRONIK_BROKER_*`, `[broker]`.
 *
 * `core/config` defines the names, types and limits. This module adds the error messages.
 */

import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { hasPlaceholder } from "@chronik-effect/core/config/ConfigProviders.ts"
import { definitionOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { isAboutSecurity, verdictOf } from "@chronik-effect/core/config/SettingRule.ts"
import { sizeWarnings, withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

/** Kafka configs that are set with a dedicated flag instead. */
const REPLACED_BY_FLAG: ReadonlyMap<string, string> = new Map([
  ["log.dir", "--data-dir"],
  ["log.dirs", "--data-dir"],
  ["node.id", "--node-id"],
  ["broker.id", "--node-id"]
])

/** A shorter archive retention needs a unit, because a mistake deletes the restore points seconds after the start. */
const PLAIN_RETENTION_MS_MIN = 3_600_000

/** Whether the name is a key of Kafka's `server.properties`, even if chronik-effect uses a flag for it. */
export const isKafkaName = (name: string): boolean => BROKER_CONFIGS.has(name) || name.startsWith("listener.name.")

export const isSecret = (name: string): boolean =>
  (definitionOf(name)?.type ?? (/password|passphrase|secret/.test(name) ? "password" : "")) === "password"

/**
 * Adds one broker config to `broker`. Throws if the name is unknown or the value is invalid. Security settings and values
 * with placeholders are validated together later (`core/config/SettingReview.ts`).
 */
export function applyBrokerSetting(name: string, written: string, where: string, broker: Map<string, string>): void {
  const choice = definitionOf(name)?.values?.find((one) => one.toLowerCase() === written.trim().toLowerCase())
  const text = choice ?? toConfigUnit(name, written)
  const flag = REPLACED_BY_FLAG.get(name)
  if (flag !== undefined) throw usage(`${where}: use ${flag} instead of the broker config "${name}".`)
  if (verdictOf(name, text).kind === "unknown") {
    const brokerSynonym = TOPIC_CONFIGS.get(name)?.synonyms[0]
    const hint =
      brokerSynonym === undefined
        ? didYouMean(name, BROKER_CONFIGS.keys())
        : ` That is a topic config. The broker-wide default is "${brokerSynonym.name}".`
    throw usage(`${where}: there is no broker config "${name}".${hint}`)
  }
  const definition = isAboutSecurity(name) || hasPlaceholder(text) ? undefined : BROKER_CONFIGS.get(name)
  const reason = definition === undefined ? undefined : invalidReason(definition, withinSizeLimit(name, text))
  if (reason !== undefined) throw usage(`${where}: ${reason}.`)
  if (name === "archive.retention.ms" && Number(written) >= 0 && Number(written) < PLAIN_RETENTION_MS_MIN)
    throw usage(
      `${where}: ${name}=${text} is in milliseconds, and would delete nearly all restore points. Add a unit, as in 7d or ${text}ms, or use -1 for no limit.`
    )
  broker.set(name, text.trim())
}

/** Lowers the sizes that are above this broker's limits, and returns a warning for each. */
export function lowerSizes(configs: Map<string, string>): ReadonlyArray<string> {
  const warnings = sizeWarnings(Array.from(configs, ([name, value]) => ({ name, value })))
  for (const [name, value] of configs) configs.set(name, withinSizeLimit(name, value))
  return warnings
}

/** Maps `CHRONIK_BROKER_LOG_RETENTION_MS` to `log.retention.ms`, because a variable name cannot contain dots. */
export const brokerNameOfVariable = (variable: string, prefix: string): string =>
  variable.slice(prefix.length).toLowerCase().replaceAll("_", ".")

export const archiveConfigIn = (broker: ReadonlyMap<string, string>): string | undefined =>
  [...broker.keys()].find((name) => name.startsWith("archive."))
