/**
 * Warns about a batch that is already past its topic's retention when it arrives. The node acknowledges it, as Kafka
 * does, but may delete it at the next retention check.
 */
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"

/** A batch can be this old after an ordinary delay in the producer. */
const AGE_MS_MIN = 3_600_000
/** The node warns once per topic, about at most this many topics, and then starts over after `REPEAT_MS`. */
const TOPICS_MAX = 100
const REPEAT_MS = 3_600_000

export type ExpiryCheck = (
  partition: { readonly topic: string; readonly settings: TopicSettings },
  batch: Uint8Array,
  nowMillis: number
) => void

export const makeExpiryCheck: Effect.Effect<ExpiryCheck> = Effect.map(Effect.context<never>(), (context) => {
  const warned = new Set<string>()
  let repeatMillis = 0
  return ({ topic, settings }, batch, nowMillis) => {
    const timestamp = RecordBatch.maxTimestamp(batch, 0)
    const ageMs = nowMillis - timestamp
    if (ageMs < AGE_MS_MIN || ageMs <= settings.retentionMs) return
    if (timestamp < 0 || !settings.deletes || settings.retentionMs < 0) return
    if (nowMillis >= repeatMillis) {
      warned.clear()
      repeatMillis = nowMillis + REPEAT_MS
    }
    if (warned.has(topic) || warned.size >= TOPICS_MAX) return
    warned.add(topic)
    Effect.runSyncWith(context)(
      Effect.logWarning(
        `Topic ${topic} received records that are already ${durationInWords(ageMs)} old (timestamp ${timestamp}), but ` +
          `keeps records for ${durationInWords(settings.retentionMs)}. The next retention check may delete them. To ` +
          "keep them, raise retention.ms now. Check this host's clock and that the producer's timestamps are in " +
          "milliseconds, or set message.timestamp.type=LogAppendTime."
      )
    )
  }
})
