/** Chooses the configs of a copy, so that it keeps and accepts the same records as its source. */
import { booleanOf, invalidReason, LONG_MAX } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { printedValue } from "@chronik-effect/core/config/PrintedValue.ts"
import {
  fittedLocalRetention,
  hasTier,
  isUnsetDefault,
  LOCAL_RETENTION,
  withoutTier
} from "@chronik-effect/core/config/RestoredTier.ts"
import { DELETE_ON_DISABLE } from "@chronik-effect/core/config/TierConfigs.ts"
import {
  DECOMPRESSED_BYTES,
  IMPORT_SOURCE,
  MAX_MESSAGE_BYTES_LIMIT,
  RECORD_BYTES_UNLIMITED,
  TOPIC_CONFIGS,
  UNFINISHED,
  VALIDATION_CONFIGS
} from "@chronik-effect/core/config/TopicConfig.ts"
import { hasPolicy } from "../../backup/Manifest.ts"
import type { ConfigChanges, Configs, TopicConfigs } from "../../import/TopicRequests.ts"

export interface TargetRules {
  readonly defaults: ReadonlyMap<string, string | null>
  readonly canTier: boolean
  readonly canValidate: boolean
  readonly canKeepUnfinished: boolean
}

export interface Translation {
  readonly configs: Record<string, string>
  /** They do not name the topic, so that topics can share one. */
  readonly notes: Array<string>
}

export const BATCH_BYTES = "max.message.bytes"
const IN_SYNC = "min.insync.replicas"
const SEGMENT_BYTES_MIN = Number(TOPIC_CONFIGS.get("segment.bytes")!.min)
const TIME_LIMITS = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"]
/** Before Kafka 4, this applies in place of each time limit that is not set. */
const OLD_TIME_LIMIT = "message.timestamp.difference.max.ms"
const REQUIRED = ["cleanup.policy", "retention.ms"]
/** The configs that a copy gets even if its source only inherits them. */
export const PINNED: ReadonlyArray<string> = [
  ...REQUIRED,
  "retention.bytes",
  "delete.retention.ms",
  "min.compaction.lag.ms",
  "max.compaction.lag.ms",
  BATCH_BYTES,
  "message.timestamp.type",
  ...TIME_LIMITS,
  "compression.type"
]

/** Returns whether the config belongs to an operation in one cluster, such as a reassignment. */
const isLocal = (name: string): boolean =>
  name.endsWith(".throttled.replicas") || name === DELETE_ON_DISABLE || name === IMPORT_SOURCE

/** Returns the configs of the copy, or why there can be none. `current` has those that are set on it now. */
export function translateConfigs(
  source: TopicConfigs,
  current: Configs,
  replicas: number,
  rules: TargetRules
): Translation | string {
  const unknown = REQUIRED.find((name) => !(name in source.all))
  if (unknown !== undefined) return `The source does not report its ${unknown}.`
  // A limit that the source does not report gets the value that loses nothing.
  const all: Record<string, string> = {
    "retention.bytes": "-1",
    [BATCH_BYTES]: `${MAX_MESSAGE_BYTES_LIMIT}`,
    [DECOMPRESSED_BYTES]: `${RECORD_BYTES_UNLIMITED}`,
    ...source.all
  }
  for (const name of TIME_LIMITS) if ((all[name] ?? LONG_MAX) === LONG_MAX) all[name] = all[OLD_TIME_LIMIT] ?? LONG_MAX
  const { configs, notes }: Translation = { configs: {}, notes: [] }
  const replace = (name: string, value: number | string, reason: string): void => {
    notes.push(`${name} becomes ${value} instead of ${all[name]}. ${reason}`)
    configs[name] = `${value}`
  }
  if (Number(all[BATCH_BYTES]) > MAX_MESSAGE_BYTES_LIMIT)
    replace(BATCH_BYTES, MAX_MESSAGE_BYTES_LIMIT, "A larger batch can be neither copied nor produced.")
  if (Number(source.own["segment.bytes"]) < SEGMENT_BYTES_MIN)
    replace("segment.bytes", SEGMENT_BYTES_MIN, "That is the minimum.")
  if (all["delete.retention.ms"] === "-1") replace("delete.retention.ms", LONG_MAX, "Tombstones are kept forever.")
  if (all[UNFINISHED] === "keep" && !rules.canKeepUnfinished && all["retention.ms"] !== "-1")
    replace("retention.ms", -1, "Otherwise, unfinished jobs would expire.")
  // The target always waits for a majority, so a default up to that makes no difference.
  const pinsInSync = Number(all[IN_SYNC]) > (replicas >> 1) + 1 || Number(rules.defaults.get(IN_SYNC)) > replicas
  if (Number(all[IN_SYNC]) > replicas) replace(IN_SYNC, replicas, "That is the replication factor.")
  const pinned = [
    ...PINNED,
    // An older target lacks this config, so only a default that would reject the source's producers is replaced.
    ...(Number(rules.defaults.get(DECOMPRESSED_BYTES)) < Number(all[DECOMPRESSED_BYTES]) ? [DECOMPRESSED_BYTES] : []),
    ...(pinsInSync ? [IN_SYNC] : []),
    ...(hasTier(all) && rules.canTier ? LOCAL_RETENTION : [])
  ]
  for (const name of new Set([...Object.keys(source.own), ...pinned])) {
    const [value, isOwn] = [all[name], name in source.own]
    if (value === undefined || name in configs || name === OLD_TIME_LIMIT) continue
    if (!isOwn && (value === rules.defaults.get(name) || isUnsetDefault(name, value))) continue
    const reason = dropReason(name, value, rules)
    if (reason !== undefined && PINNED.includes(name)) return `${reason} Change it in the source.`
    if (reason !== undefined) notes.push(`${name} is left out. ${reason}`)
    else {
      configs[name] = value
      if (!isOwn)
        notes.push(`${name}=${value} is set, to match the source. The target's default is ${rules.defaults.get(name)}.`)
    }
  }
  const tiered = withTier({ configs, notes }, current, hasPolicy(all, "compact"), rules)
  return { configs: { ...tiered, ...fittedLocalRetention(tiered, (name) => rules.defaults.get(name)) }, notes }
}

function dropReason(name: string, value: string, { canValidate, canKeepUnfinished }: TargetRules): string | undefined {
  const definition = TOPIC_CONFIGS.get(name)
  if (definition === undefined) return "The target does not have this config."
  if (isLocal(name)) return "It applies only to the source."
  if (!canKeepUnfinished && name === UNFINISHED) return "It needs data format 19 on the target."
  if (!canValidate && VALIDATION_CONFIGS.some((one) => one === name))
    return booleanOf(value) ? "It needs --schema-registry on every node of the target." : "It is off by default."
  return invalidReason(definition, value)?.concat(".")
}

function withTier(
  { configs, notes }: Translation,
  current: Configs,
  isCompacted: boolean,
  rules: TargetRules
): Configs {
  if (hasTier(current) && !hasTier(configs)) {
    notes.push("Tiered storage stays on, unlike in the source, because turning it off deletes records.")
    const others = withoutTier(current)
    return {
      ...withoutTier(configs),
      ...Object.fromEntries(Object.entries(current).filter(([name]) => !(name in others)))
    }
  }
  if (!hasTier(configs) || hasTier(current) || (rules.canTier && !isCompacted)) return configs
  const need = isCompacted ? "cleanup.policy=delete" : "--archive on every node of the target"
  notes.push(`All records stay on disk, because tiered storage needs ${need}.`)
  return withoutTier(configs)
}

/** A cluster may describe a value as it was set, or in Kafka's spelling. */
const printed = (configs: Configs, name: string): string | undefined =>
  configs[name] && printedValue(TOPIC_CONFIGS.get(name)?.type ?? "string", configs[name])

export const configChanges = (current: Configs, wanted: Configs): ConfigChanges =>
  Object.keys({ ...current, ...wanted })
    .filter((name) => !isLocal(name) && printed(current, name) !== printed(wanted, name))
    .map((name) => [name, wanted[name] ?? null])
