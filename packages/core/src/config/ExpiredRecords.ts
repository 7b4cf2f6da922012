/** The rule for a record that is already past its topic's retention when it is written. Kafka accepts such a record. */
import { durationInWords, limitOf } from "./RetentionChange.ts"
import type { RetentionRules } from "./TopicSettings.ts"

/** A record can be this old after an ordinary delay in its producer. */
export const ORDINARY_AGE_MS = 3_600_000

interface Expired {
  readonly topic: string
  readonly timestampMs: number
  readonly ageMs: number
  readonly retentionMs: number
}

/** A negative timestamp means that the record has none. */
export const isExpired = (rules: RetentionRules, timestampMs: number, nowMs: number): boolean =>
  timestampMs >= 0 && nowMs - timestampMs > limitOf(rules, "retentionMs")

export const expiredSentence = ({ topic, timestampMs, ageMs, retentionMs }: Expired): string =>
  `Topic ${topic} received records that are already ${durationInWords(ageMs)} old (timestamp ${timestampMs}), but ` +
  `keeps records for ${durationInWords(retentionMs)}. The next retention check may delete them. To ` +
  "keep them, raise retention.ms now. Check this host's clock and that the producer's timestamps are in " +
  "milliseconds, or set message.timestamp.type=LogAppendTime."
