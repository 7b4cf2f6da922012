/**
 * Kafka's own broker configs (`log.retention.ms`) as an operator writes them: `--set`, `CHRONIK_BROKER_*`, `[broker]`.
 *
 * Names, types and limits are `core/config`'s; here are only the sentences.
 */
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { hasPlaceholder } from "@chronik-effect/core/config/ConfigProviders.ts"
import { definitionOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { isAboutSecurity, verdictOf } from "@chronik-effect/core/config/SettingRule.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { didYouMean } from "../args/Suggest.ts"
import { usage } from "../CliFailure.ts"
import { plainAmount } from "./Quantity.ts"

/** Settings of ours that a user of Kafka would look for under Kafka's name. */
const OURS: ReadonlyMap<string, string> = new Map([
  ["log.dir", "--data-dir"],
  ["log.dirs", "--data-dir"],
  ["node.id", "--node-id"],
  ["broker.id", "--node-id"]
])

/** A name of Kafka's `server.properties`, whether it is set by that name here or not. */
export const isKafkaName = (name: string): boolean => BROKER_CONFIGS.has(name) || name.startsWith("listener.name.")

export const isSecret = (name: string): boolean =>
  (definitionOf(name)?.type ?? (/password|passphrase|secret/.test(name) ? "password" : "")) === "password"

/**
 * Puts one broker config into `broker`; throws a sentence about an unknown name or an invalid value. Security settings and values with
 * placeholders are checked later, all together (`core/config/SettingReview.ts`).
 */
export function applyBrokerSetting(name: string, written: string, where: string, broker: Map<string, string>): void {
  const text = plainAmount(name, written)
  const ours = OURS.get(name)
  if (ours !== undefined) throw usage(`${where}: the broker config "${name}" is set with ${ours} here.`)
  if (verdictOf(name, text).kind === "unknown") {
    const ofTopics = TOPIC_CONFIGS.get(name)?.synonyms[0]
    const hint =
      ofTopics === undefined
        ? didYouMean(name, BROKER_CONFIGS.keys())
        : ` That is a topic's; for all topics it is "${ofTopics.name}".`
    throw usage(`${where}: there is no broker config "${name}".${hint}`)
  }
  const definition = isAboutSecurity(name) || hasPlaceholder(text) ? undefined : BROKER_CONFIGS.get(name)
  const reason = definition === undefined ? undefined : invalidReason(definition, text)
  if (reason !== undefined) throw usage(`${where}: ${reason}.`)
  broker.set(name, text.trim())
}

/** `CHRONIK_BROKER_LOG_RETENTION_MS` → `log.retention.ms`: a variable cannot hold dots. */
export const brokerNameOfVariable = (variable: string, prefix: string): string =>
  variable.slice(prefix.length).toLowerCase().replaceAll("_", ".")
