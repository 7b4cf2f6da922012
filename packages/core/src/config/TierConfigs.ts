/** The rules between the configs of a tiered topic (KIP-405, KIP-950). Errors begin with Kafka's text. */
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

const diskTrap = ({ text }: EffectiveConfigs): string | undefined => {
  const number = (name: string): number => Number(text(name))
  const limits = ["bytes", "ms"].filter((unit) => {
    const [local, total] = [number(`local.retention.${unit}`), number(`retention.${unit}`)]
    return local >= 0 && (total < 0 || local < total)
  })
  if (limits.length === 0)
    return "is tiered, but keeps all its records on disk. Set local.retention.ms or local.retention.bytes below its retention."
  const isCoarse = (unit: string): boolean => number(`segment.${unit}`) > 2 * number(`local.retention.${unit}`)
  return number("segment.bytes") > SMALL_SEGMENT_BYTES && limits.every(isCoarse)
    ? `can exceed its local retention by two segments of ${Math.round(number("segment.bytes") / 2 ** 20)} MiB per replica, because only whole segments leave the disk. Lower segment.bytes.`
    : undefined
}

/** Returns what is valid but probably not intended. Each text follows a subject, such as "Topic orders". */
const tierTraps = (configs: EffectiveConfigs): ReadonlyArray<string> => {
  const { text, isOwn } = configs
  if (!booleanOf(text(TIERED))) {
    return ["local.retention.ms", "local.retention.bytes"]
      .filter((name) => isOwn(name) && Number(text(name)) >= 0)
      .map((name) => `has ${name}, which has no effect without ${TIERED}=true.`)
  }
  const hasDefault =
    !isOwn("retention.ms") && Number(text("retention.ms")) === WEEK_MS && text("cleanup.policy").includes("delete")
  return [
    compactsTier(configs) ? "is tiered, so it is not compacted. Set its cleanup.policy to delete." : undefined,
    booleanOf(text(COPY_DISABLE)) ? undefined : diskTrap(configs),
    booleanOf(text(DELETE_ON_DISABLE))
      ? `has ${DELETE_ON_DISABLE}=true, so resetting ${TIERED} deletes its old records at once. Unless you mean to, set it to false.`
      : undefined,
    hasDefault
      ? `still deletes records after ${durationInWords(WEEK_MS)}, even those in the archive. To keep them longer, set retention.ms.`
      : undefined
  ].filter((trap) => trap !== undefined)
}

/** Returns the warnings for a new topic, or for a change from `before`. */
export const tierWarnings = (after: EffectiveConfigs, before?: EffectiveConfigs): ReadonlyArray<string> => {
  if (before !== undefined && booleanOf(before.text(TIERED)) && !booleanOf(after.text(TIERED)))
    return ["is no longer tiered. Any records that had left its disks are deleted."]
  const known = before === undefined ? [] : tierTraps(before)
  return tierTraps(after).filter((trap) => !known.includes(trap))
}
