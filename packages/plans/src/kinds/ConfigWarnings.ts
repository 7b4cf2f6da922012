/** The config values that are valid, but probably not intended. It is pure. */

import { booleanOf, listElements } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { DEAD_LETTER_TOPIC } from "@chronik-effect/core/config/GroupConfig.ts"
import { LEFT_MIRROR, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import { type EffectiveConfigs, tierFindings } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { counted, listed, noticesFrom, warningsFrom } from "../engine/Plan.ts"
import type { Transition, Values } from "./ConfigValues.ts"

type Consequences = ReadonlyArray<readonly [names: RegExp, consequence: string]>

/** The configs that protect stored data, with what follows if one is lowered. */
const PROTECTIONS: Consequences = [
  [/^min\.insync\.replicas$/, "writes will be accepted with fewer replicas in sync"],
  [/min\.compaction\.lag\.ms$/, "compaction will delete the older records of a key sooner"],
  [/^archive\..*retention/, "older restore points will be deleted"]
]

/** The limits for clients, which operators tune in both directions. */
const LIMITS: Consequences = [
  [/^(max\.message|message\.max|max\.decompressed\.message)\.bytes$/, "larger records will be rejected"],
  [/delete\.retention\.ms$/, "a slow consumer of a compacted topic can miss deletions"],
  [/share\.delivery\.count\.limit$/, "records will be given up after fewer deliveries"],
  [/share\.record\.lock\.duration\.ms$/, "a record that takes longer will be delivered again"]
]

type ConfigReason =
  | { readonly _tag: "config-lowered"; readonly config: string; readonly from: string; readonly to: string }
  | { readonly _tag: "unclean-election"; readonly config: string }
  | { readonly _tag: "dead-letters-disabled"; readonly config: string }
  | { readonly _tag: "mirror-without-cutover"; readonly topic: string }
  | { readonly _tag: "retention-without-delete"; readonly topic: string }
  | { readonly _tag: "too-few-in-sync"; readonly topics: ReadonlyArray<string>; readonly isCapped: boolean }
  | { readonly _tag: "record-loss-unknown" }
  | { readonly _tag: "default-deletes-records"; readonly deletes: string }
  | {
      readonly _tag: "records-deleted"
      readonly topics: ReadonlyArray<string>
      /** Null unless all records were considered. */
      readonly records: number | null
      /** The part that goes within the undo delay, or with the next compaction. */
      readonly soon: number
      /** Whether a new record can keep some of those, by making their segment young again. */
      readonly dependsOnIdle: boolean
      readonly isEstimate: boolean
    }

const consequenceOf = (config: string, among: Consequences = [...PROTECTIONS, ...LIMITS]): string | undefined =>
  among.find(([names]) => names.test(config))?.[1]

export const CONFIG_SENTENCES: Sentences<ConfigReason> = {
  "config-lowered": ({ config, from, to }) =>
    `${config} will be lowered from ${from} to ${to}, so ${consequenceOf(config)}.`,
  "unclean-election": ({ config }) => `With ${config}=true, a failover can lose acknowledged records.`,
  "dead-letters-disabled": ({ config }) => `Without ${config}, the group will discard the records that fail.`,
  "mirror-without-cutover": ({ topic }) => `After this change, topic ${topic} ${LEFT_MIRROR}`,
  "too-few-in-sync": ({ topics, isCapped }) =>
    `min.insync.replicas will exceed the in-sync replicas of ${listed(topics)}` +
    (isCapped
      ? ". A write never needs more replicas than its partition has, except in older versions of Apache Kafka."
      : ", so writes with acks=all can fail."),
  "retention-without-delete": ({ topic }) =>
    `The retention of ${topic} has no effect, because its cleanup.policy lacks "delete".`,
  "record-loss-unknown": () =>
    "It is unknown whether records will be deleted, because a present value or a default cannot be read.",
  "default-deletes-records": ({ deletes }) => `Every topic that inherits this config will delete ${deletes}.`,
  "records-deleted": ({ topics, records, soon, dependsOnIdle, isEstimate }) => {
    if (records === null) return `This change can delete records of ${listed(topics)}.`
    const later = `up to ${isEstimate ? "about " : ""}${counted(records - soon, soon > 0 ? "more record" : "record")}`
    if (soon === 0) return `This change lets ${later} of ${listed(topics)} be deleted later.`
    return `This change deletes up to ${counted(soon, "record")} of ${listed(topics)}${dependsOnIdle ? ", unless newer records reach the same segment first" : ""}${records > soon ? `, and ${later} later` : ""}.`
  }
}

/** `typed` is the new value as the user wrote it. */
export function valueWarnings(name: string, typed: string | undefined, values: Transition): ReadonlyArray<Finding> {
  const [from, to] = [values.before(name).text, values.after(name).text]
  if (from === to || to === undefined) return []
  const isLower = !!from && !!to && Number(to) >= 0 && (Number(to) < Number(from) || Number(from) < 0)
  const lowered = (among: Consequences): ConfigReason | false =>
    isLower && consequenceOf(name, among) !== undefined && { _tag: "config-lowered", config: name, from, to }
  return [
    ...unitFindings(name, typed),
    ...noticesFrom(CONFIG_SENTENCES, [lowered(LIMITS)]),
    ...warningsFrom(CONFIG_SENTENCES, [
      lowered(PROTECTIONS),
      name === "unclean.leader.election.enable" && booleanOf(to ?? "") && { _tag: "unclean-election", config: name },
      name === DEAD_LETTER_TOPIC && !!from && !to && { _tag: "dead-letters-disabled", config: name }
    ])
  ]
}

const effectiveOf = (values: Values): EffectiveConfigs => ({
  text: (name) => values(name).text ?? "",
  isOwn: (name) => values(name).isOwn
})

function setsIdleRetention({ before, after }: Transition): boolean {
  const policy = after("cleanup.policy").text
  const isLimited = (name: string): boolean =>
    after(name).text !== before(name).text && after(name).isOwn && Number(after(name).text) >= 0
  return (
    typeof policy === "string" &&
    !listElements(policy).includes("delete") &&
    ["retention.ms", "retention.bytes"].some(isLimited)
  )
}

export const topicWarnings = (topic: string, { before, after }: Transition): ReadonlyArray<Finding> => [
  ...tierFindings(topic, effectiveOf(after), effectiveOf(before)),
  ...noticesFrom(CONFIG_SENTENCES, [
    setsIdleRetention({ before, after }) && { _tag: "retention-without-delete", topic }
  ]),
  ...warningsFrom(CONFIG_SENTENCES, [
    !!mirrorPhase(before(IMPORT_SOURCE).text) && !after(IMPORT_SOURCE).text && { _tag: "mirror-without-cutover", topic }
  ])
]
