/** The rules between the configs of a tiered topic (KIP-405, KIP-950). Errors begin with Kafka's text. */
import { type Finding, type Sentences, sentenceOf } from "../model/Reason.ts"
import { booleanOf, listElements } from "./ConfigDefinition.ts"
import { durationInWords } from "./RetentionChange.ts"

export const TIERED = "remote.storage.enable"
export const DELETE_ON_DISABLE = "remote.log.delete.on.disable"
const COPY_DISABLE = "remote.log.copy.disable"

const SAME_AS_TOTAL = -2
const WEEK_MS = 604_800_000
/** Segments up to this size cost too little disk space for a warning. */
const SMALL_SEGMENT_BYTES = 128 * 1024 * 1024

export interface EffectiveConfigs {
  readonly text: (name: string) => string
  /** Returns whether the topic sets the config itself. */
  readonly isOwn: (name: string) => boolean
}

export const compactsTier = ({ text }: EffectiveConfigs): boolean =>
  booleanOf(text(TIERED)) && listElements(text("cleanup.policy")).includes("compact")

const limitProblem = ({ text }: EffectiveConfigs, name: string): string | undefined => {
  const [local, total] = [Number(text(`local.${name}`)), Number(text(name))]
  if (local === SAME_AS_TOTAL || local === total) return undefined
  if (booleanOf(text(COPY_DISABLE)))
    return `When \`${COPY_DISABLE}\` is set to true, the \`local.${name}\` and \`${name}\` must be set to the identical value, because no more records leave the disk. Set local.${name}=-2.`
  if (total < 0 || (local >= 0 && local < total)) return undefined
  const rule = local < 0 ? `-1 as ${name} value is set as` : `more than ${name} property value:`
  return `Invalid value ${local} for configuration local.${name}: Value must not be ${rule} ${total}.`
}

export const tierConflicts = (configs: EffectiveConfigs): ReadonlyArray<string> => {
  if (!booleanOf(configs.text(TIERED))) return []
  return [
    compactsTier(configs)
      ? "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."
      : undefined,
    limitProblem(configs, "retention.bytes"),
    limitProblem(configs, "retention.ms")
  ].filter((conflict) => conflict !== undefined)
}

/** Whether a topic config concerns tiered storage. */
export const isTierConfig = (name: string): boolean => /^(remote|local)\./.test(name)

/** What is valid but probably not intended. */
export type TierReason =
  | { readonly _tag: "tier-keeps-all-on-disk" }
  | { readonly _tag: "tier-large-segments"; readonly segmentBytes: number }
  | { readonly _tag: "local-retention-without-tier"; readonly config: string; readonly value: string }
  | { readonly _tag: "remote-config-without-tier"; readonly config: string }
  | { readonly _tag: "tier-not-compacted" }
  | { readonly _tag: "tier-deletes-on-disable" }
  | { readonly _tag: "tier-default-retention" }
  | { readonly _tag: "tier-disabled" }

/** Each text follows a subject, such as "Topic orders". */
const SENTENCES: Sentences<TierReason> = {
  "tier-keeps-all-on-disk": () =>
    "is tiered, but keeps all its records on disk. Set local.retention.ms or local.retention.bytes below its retention.",
  "tier-large-segments": ({ segmentBytes }) =>
    `can exceed its local retention by two segments of ${Math.round(segmentBytes / 2 ** 20)} MiB per replica, because only whole segments leave the disk. Lower segment.bytes.`,
  "local-retention-without-tier": ({ config }) => `has ${config}, which has no effect without ${TIERED}=true.`,
  "remote-config-without-tier": ({ config }) => `has ${config}=true, which has no effect without ${TIERED}=true.`,
  "tier-not-compacted": () => "is tiered, so it is not compacted. Set its cleanup.policy to delete.",
  "tier-deletes-on-disable": () =>
    `has ${DELETE_ON_DISABLE}=true, so resetting ${TIERED} deletes its old records at once. Unless you mean to, set it to false.`,
  "tier-default-retention": () =>
    `still deletes records after ${durationInWords(WEEK_MS)}, even those in the archive. To keep them longer, set retention.ms.`,
  "tier-disabled": () => "is no longer tiered. Any records that had left its disks are deleted."
}

const diskTraps = ({ text }: EffectiveConfigs): ReadonlyArray<TierReason> => {
  const number = (name: string): number => Number(text(name))
  const limits = ["bytes", "ms"].filter((unit) => {
    const [local, total] = [number(`local.retention.${unit}`), number(`retention.${unit}`)]
    return local >= 0 && (total < 0 || local < total)
  })
  if (limits.length === 0) return [{ _tag: "tier-keeps-all-on-disk" }]
  const isCoarse = (unit: string): boolean => number(`segment.${unit}`) > 2 * number(`local.retention.${unit}`)
  const segmentBytes = number("segment.bytes")
  return segmentBytes > SMALL_SEGMENT_BYTES && limits.every(isCoarse)
    ? [{ _tag: "tier-large-segments", segmentBytes }]
    : []
}

const tierTraps = (configs: EffectiveConfigs): ReadonlyArray<TierReason> => {
  const { text, isOwn } = configs
  if (!booleanOf(text(TIERED))) {
    const limits = ["local.retention.ms", "local.retention.bytes"].filter(
      (name) => isOwn(name) && Number(text(name)) >= 0
    )
    const switches = [COPY_DISABLE, "remote.log.skip.damaged"].filter((name) => isOwn(name) && booleanOf(text(name)))
    return [
      ...limits.map((config): TierReason => ({ _tag: "local-retention-without-tier", config, value: text(config) })),
      ...switches.map((config): TierReason => ({ _tag: "remote-config-without-tier", config }))
    ]
  }
  const traps: Array<TierReason> = []
  if (compactsTier(configs)) traps.push({ _tag: "tier-not-compacted" })
  if (!booleanOf(text(COPY_DISABLE))) traps.push(...diskTraps(configs))
  if (booleanOf(text(DELETE_ON_DISABLE))) traps.push({ _tag: "tier-deletes-on-disable" })
  if (!isOwn("retention.ms") && Number(text("retention.ms")) === WEEK_MS && text("cleanup.policy").includes("delete"))
    traps.push({ _tag: "tier-default-retention" })
  return traps
}

/** Returns the reasons to warn about a new topic, or about a change from `before`. */
const tierReasons = (after: EffectiveConfigs, before?: EffectiveConfigs): ReadonlyArray<TierReason> => {
  if (before !== undefined && booleanOf(before.text(TIERED)) && !booleanOf(after.text(TIERED)))
    return [{ _tag: "tier-disabled" }]
  const known = before === undefined ? [] : tierTraps(before).map((trap) => JSON.stringify(trap))
  return tierTraps(after).filter((trap) => !known.includes(JSON.stringify(trap)))
}

/** Returns the warnings without their subject, so that many topics can share one. */
export const tierWarnings = (after: EffectiveConfigs, before?: EffectiveConfigs): ReadonlyArray<string> =>
  tierReasons(after, before).map((reason) => sentenceOf(SENTENCES, reason))

export const tierFindings = (
  topic: string,
  after: EffectiveConfigs,
  before?: EffectiveConfigs
): ReadonlyArray<Finding> =>
  tierReasons(after, before).map((reason) => ({
    level: reason._tag === "tier-disabled" || reason._tag === "tier-not-compacted" ? "warning" : "notice",
    reason: { ...reason, topic },
    message: `${before === undefined ? "Topic" : "After this change, topic"} ${topic} ${sentenceOf(SENTENCES, reason)}`
  }))
