/**
 * Warns about a batch that is already past its topic's retention when it arrives. The node acknowledges it, as Kafka
 * does, but may delete it at the next retention check.
 */
import { expiredSentence, isExpired, ORDINARY_AGE_MS } from "@chronik-effect/core/config/ExpiredRecords.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"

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
    if (ageMs < ORDINARY_AGE_MS || !isExpired(settings, timestamp, nowMillis)) return
    if (nowMillis >= repeatMillis) {
      warned.clear()
      repeatMillis = nowMillis + REPEAT_MS
    }
    if (warned.has(topic) || warned.size >= TOPICS_MAX) return
    warned.add(topic)
    Effect.runSyncWith(context)(
      Effect.logWarning(expiredSentence({ topic, timestampMs: timestamp, ageMs, retentionMs: settings.retentionMs }))
    )
  }
})
