/**
 * Describes the changes that make a topic lose data, for the warnings of the node and the command line. Kafka accepts
 * all of these changes, so none is rejected.
 */
import { type Finding, findingOf, type Sentences } from "../model/Reason.ts"
import { splitQuantity, timeUnitOf } from "./Quantity.ts"
import type { RetentionRules } from "./TopicSettings.ts"

/** How long retention leaves a topic alone after such a change, unless its check interval is shorter. */
export const UNDO_MS = 60_000

const UNITS: ReadonlyArray<readonly [ms: number, name: string]> = [
  [86_400_000, "day"],
  [3_600_000, "hour"],
  [60_000, "minute"],
  [1_000, "second"],
  [1, "millisecond"]
]

/** Returns a duration in its largest unit, so that a value in the wrong unit stands out: "10.1 minutes". */
export const durationInWords = (ms: number): string => {
  const [unitMs, name] = UNITS.find(([size]) => ms >= size) ?? UNITS.at(-1)!
  const count = Math.round((ms / unitMs) * 10) / 10
  return `${count} ${name}${count === 1 ? "" : "s"}`
}

/** Returns the limit that is in effect, or infinity. */
export const limitOf = (rules: RetentionRules, name: "retentionMs" | "retentionBytes"): number =>
  rules.deletes && rules[name] >= 0 ? rules[name] : Number.POSITIVE_INFINITY

/** Returns the records that the new rules delete and the old ones kept, or undefined if there are none. */
export const newlyDeleted = (before: RetentionRules, after: RetentionRules): string | undefined => {
  const isLower = (name: "retentionMs" | "retentionBytes"): boolean => limitOf(after, name) < limitOf(before, name)
  const kinds = [
    ...(isLower("retentionMs") ? [`records older than ${durationInWords(after.retentionMs)}`] : []),
    ...(isLower("retentionBytes") ? [`the oldest records beyond ${after.retentionBytes} bytes per partition`] : []),
    ...(after.compacts && !before.compacts ? ["all but the newest record of each key, and records without a key"] : [])
  ]
  return kinds.length === 0 ? undefined : kinds.join(", and ")
}

const SHORT_RETENTION_MS = 3_600_000
const SMALL_RETENTION_BYTES = 1024 * 1024
const DAY_SECONDS = 86_400

/** `value` is the config's value as the user wrote it. */
export type UnitReason = {
  readonly config: string
  readonly value: string
} & (
  | { readonly _tag: "retention-unit"; readonly unit: "bytes" | "minutes" | "milliseconds" }
  | { readonly _tag: "time-in-minutes" }
)

const meansMinutes = (config: string, value: string): string =>
  `${config}=${value} means minutes. If you meant months, use days, as in ${config}=30d.`

const UNIT_SENTENCES: Sentences<UnitReason> = {
  "time-in-minutes": ({ config, value }) => meansMinutes(config, value),
  "retention-unit": ({ config, value, unit }) =>
    ({
      bytes: `${config}=${value} is in bytes. If you meant another unit, add it, as in ${config}=10GB. For no limit, use -1.`,
      minutes: meansMinutes(config, value),
      milliseconds: `${config}=${value} keeps records for only ${durationInWords(Number(value))}. If you meant another unit, add it, as in ${config}=7d.`
    })[unit]
}

function doubtfulUnit(config: string, value: string): UnitReason | undefined {
  const retention = { _tag: "retention-unit", config, value } as const
  const bare = /^\d+$/.test(value) ? Number(value) : Number.NaN
  if (/^(log\.)?retention\.bytes$/.test(config) && bare < SMALL_RETENTION_BYTES) return { ...retention, unit: "bytes" }
  const mayBeMonths = timeUnitOf(config) !== undefined && splitQuantity(value).word === "M"
  if (!/^(log\.)?retention\.ms$/.test(config))
    return mayBeMonths ? { _tag: "time-in-minutes", config, value } : undefined
  if (mayBeMonths) return { ...retention, unit: "minutes" }
  // Such a number is whole days if read as seconds, but not even whole minutes as milliseconds.
  const looksLikeSeconds = bare % DAY_SECONDS === 0 && bare % 60_000 !== 0
  return bare < SHORT_RETENTION_MS || looksLikeSeconds ? { ...retention, unit: "milliseconds" } : undefined
}

/** Returns a warning if a retention limit or a length of time, as the user wrote it, is probably meant in another unit. */
export function unitFindings(config: string, value: string = ""): ReadonlyArray<Finding<UnitReason>> {
  const reason = doubtfulUnit(config, value)
  return reason === undefined ? [] : [findingOf("warning", UNIT_SENTENCES, reason)]
}

const NAMED_MAX = 10

export const subjectOf = (topics: ReadonlyArray<string>): string => {
  const more = topics.length > NAMED_MAX ? ` and ${topics.length - NAMED_MAX} more` : ""
  return `${topics.length === 1 ? "Topic" : "Each of the topics"} ${topics.slice(0, NAMED_MAX).join(", ")}${more}`
}

/** Returns the warning for `newlyDeleted` records. `subject` is singular, such as "Topic orders". */
export const retentionWarning = (subject: string, deleted: string): string =>
  `${subject} now deletes ${deleted}. If that is a mistake, change the config back immediately.`

const INTERNAL_LOSSES: ReadonlyMap<string, string> = new Map([
  [
    "__consumer_offsets",
    "Every group has lost its committed offsets, so its consumers will skip or repeat records. Stop them, and set " +
      'their offsets with "chronik-effect group reset".'
  ],
  [
    "__transaction_state",
    "Transactions that were open can no longer end, and block read_committed consumers. Look for them with " +
      '"chronik-effect transaction find-hanging".'
  ]
])

/** Returns the warning for a deleted topic that held more than its own records. */
export const deletionWarning = (topic: string): string | undefined => {
  const loss = INTERNAL_LOSSES.get(topic)
  return loss === undefined ? undefined : `The internal topic ${topic} was deleted. ${loss}`
}
