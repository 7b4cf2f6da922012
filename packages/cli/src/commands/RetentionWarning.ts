/** Warnings about retention configs that may delete more than the operator means to, and about tiered storage. */

import type * as Admin from "@chronik-effect/client/Admin.ts"
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import * as ConfigAdmin from "@chronik-effect/client/ConfigAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { LEFT_MIRROR, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import {
  durationInWords,
  newlyDeleted,
  type RetentionRules,
  retentionWarning
} from "@chronik-effect/core/config/RetentionChange.ts"
import { type EffectiveConfigs, tierWarnings } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import * as Effect from "effect/Effect"
import { warn } from "../render/Output.ts"

const RETENTION_CONFIG = /^(log\.)?(retention\.|cleanup\.policy$)|^(remote\.|local\.retention\.)/

const SHORT_RETENTION_MS = 3_600_000

/** Returns a warning if a retention time is a bare number that is small enough to be meant in another unit. */
export function unitWarning(name: string, text: string | undefined): string | undefined {
  if (/\d\s*M$/.test(text ?? ""))
    return `${name}=${text} means minutes. If you meant months, change it to days now, as in ${name}=30d.`
  if (text === undefined || !/^\d+$/.test(text) || Number(text) >= SHORT_RETENTION_MS) return undefined
  return (
    `${name}=${text} keeps records for only ${durationInWords(Number(text))}. If you meant another unit, change it ` +
    `now. The value can have a unit, as in ${name}=7d.`
  )
}

/** Reads the rules from a topic's configs, or from a broker's defaults for them. */
const rulesOf = (configs: ReadonlyArray<ConfigAdmin.DescribedConfig>): RetentionRules => {
  const text = (key: string): string | undefined =>
    configs.find(({ name }) => name === key || name === `log.${key}`)?.value ?? undefined
  const scaled = (key: string, unit: number): number | undefined => (text(key) ? Number(text(key)) * unit : undefined)
  const policy = text("cleanup.policy") ?? ""
  return {
    deletes: policy.includes("delete"),
    compacts: policy.includes("compact"),
    retentionMs:
      scaled("retention.ms", 1) ?? scaled("retention.minutes", 60_000) ?? scaled("retention.hours", 3_600_000) ?? -1,
    retentionBytes: scaled("retention.bytes", 1) ?? -1
  }
}

const effectiveOf = (configs: ReadonlyArray<Admin.CreatedConfig>): EffectiveConfigs => ({
  text: (key) => configs.find(({ name }) => name === key)?.value ?? "",
  isOwn: (key) => configs.some(({ name, configSource }) => name === key && configSource === ConfigSource.TOPIC)
})

export function warnAboutTier(
  topic: string,
  after: ReadonlyArray<Admin.CreatedConfig>,
  before?: ReadonlyArray<Admin.CreatedConfig>
): void {
  for (const text of tierWarnings(effectiveOf(after), before && effectiveOf(before))) warn(`Topic ${topic} ${text}`)
}

/**
 * Changes configs, and warns if a topic now deletes records that it kept before. `effective` is the resource that shows
 * the resulting values, if `resource` holds only overrides.
 */
export const alterAndWarn = Effect.fnUntraced(function* (
  client: KafkaClient,
  resource: ConfigAdmin.ConfigResource,
  changes: ReadonlyArray<ConfigAdmin.ConfigChange>,
  effective: Effect.Effect<ConfigAdmin.ConfigResource, ClientError> = Effect.succeed(resource)
): Effect.fn.Return<void, ClientError> {
  const alter = ConfigAdmin.alterConfigs(client, resource, changes)
  if (!changes.some(({ name }) => name === IMPORT_SOURCE || RETENTION_CONFIG.test(name))) return yield* alter
  const configs = Effect.flatMap(effective, (shown) => ConfigAdmin.describeConfigs(client, shown))
  const subject = resource.kind === "topic" ? `Topic ${resource.name}` : "Every topic that inherits this config"
  // The change must not depend on the check: a user may be allowed to alter configs but not to describe them.
  const before = yield* Effect.exit(configs)
  yield* alter
  const warning = yield* Effect.match(Effect.all([before, configs]), {
    onFailure: ({ message }) => `The config has changed, but it is unknown whether records will be deleted. ${message}`,
    onSuccess: ([old, now]) => {
      if (resource.kind === "topic") warnAboutTier(resource.name, now, old)
      if (mirrorPhase(effectiveOf(old).text(IMPORT_SOURCE)) && effectiveOf(now).text(IMPORT_SOURCE) === "")
        warn(`${subject} ${LEFT_MIRROR}`)
      const deleted = newlyDeleted(rulesOf(old), rulesOf(now))
      return deleted && retentionWarning(subject, deleted)
    }
  })
  if (warning !== undefined) warn(warning)
})
