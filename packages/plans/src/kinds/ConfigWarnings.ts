/** The config values that are valid, but probably not intended. It is pure. */
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { DEAD_LETTER_TOPIC } from "@chronik-effect/core/config/GroupConfig.ts"
import { LEFT_MIRROR, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { unitWarning } from "@chronik-effect/core/config/RetentionChange.ts"
import { type EffectiveConfigs, tierWarnings } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { present } from "../engine/Plan.ts"
import type { Transition, Values } from "./ConfigValues.ts"

/** What follows if one of these configs is lowered. */
const LOWERED: ReadonlyArray<readonly [RegExp, string]> = [
  [/^min\.insync\.replicas$/, "writes will be accepted with fewer replicas in sync"],
  [/^(max\.message|message\.max|max\.decompressed\.message)\.bytes$/, "larger records will be rejected"],
  [/delete\.retention\.ms$/, "a slow consumer of a compacted topic can miss deletions"],
  [/min\.compaction\.lag\.ms$/, "compaction will delete the older records of a key sooner"],
  [/share\.delivery\.count\.limit$/, "records will be given up after fewer deliveries"],
  [/share\.record\.lock\.duration\.ms$/, "a record that takes longer will be delivered again"],
  [/^archive\..*retention/, "older restore points will be deleted"]
]

/** `typed` is the new value as the user wrote it. */
export function valueWarnings(name: string, typed: string | undefined, values: Transition): ReadonlyArray<string> {
  const [from, to] = [values.before(name).text, values.after(name).text]
  if (from === to || to === undefined) return []
  const isLower = !!from && !!to && Number(to) >= 0 && (Number(to) < Number(from) || Number(from) < 0)
  const consequence = LOWERED.find(([names]) => names.test(name))?.[1]
  return present([
    unitWarning(name, typed),
    isLower && consequence && `${name} will be lowered from ${from} to ${to}, so ${consequence}.`,
    name === "unclean.leader.election.enable" &&
      booleanOf(to ?? "") &&
      `With ${name}=true, a failover can lose acknowledged records.`,
    name === DEAD_LETTER_TOPIC && from && !to && `Without ${name}, the group will discard the records that fail.`
  ])
}

const effectiveOf = (values: Values): EffectiveConfigs => ({
  text: (name) => values(name).text ?? "",
  isOwn: (name) => values(name).isOwn
})

export const topicWarnings = (topic: string, { before, after }: Transition): ReadonlyArray<string> =>
  present([
    ...tierWarnings(effectiveOf(after), effectiveOf(before)),
    mirrorPhase(before(IMPORT_SOURCE).text) && !after(IMPORT_SOURCE).text && LEFT_MIRROR
  ]).map((text) => `After this change, topic ${topic} ${text}`)
