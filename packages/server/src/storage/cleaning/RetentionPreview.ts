/** Asks the rule of retention what it will do to a log when a change's undo delay ends, and after that. It is pure. */
import { limitOf } from "@chronik-effect/core/config/RetentionChange.ts"
import type { RetentionRules } from "@chronik-effect/core/config/TopicSettings.ts"
import { planRetention, type RetainedLog } from "@chronik-effect/core/log/Retention.ts"
import { type ExpiryTime, NO_DOUBT } from "@chronik-effect/core/model/Expiry.ts"
import type { PreviewConfigsResponse } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"

export type RetentionPreview = Omit<PreviewConfigsResponse["replicas"][number], "errorCode" | "compactedOffset">

interface Terms {
  readonly time: ExpiryTime
  readonly undoMs: number
  readonly checkIntervalMs: number
  readonly heldOffset: number | undefined
}

export function previewRetention(
  log: RetainedLog,
  rules: RetentionRules,
  { time, undoMs, checkIntervalMs, heldOffset }: Terms
): RetentionPreview {
  const startAfter = (ms: number, doubtedMs = time.doubtedMs): number =>
    rules.deletes ? planRetention(log, rules, { nowMs: time.nowMs + ms, doubtedMs }, heldOffset) : log.startOffset
  const expiredOffset = startAfter(undoMs)
  const next = log.segments.find(({ endOffset }) => endOffset > expiredOffset)
  const nextMs = next && next.maxTimestamp + limitOf(rules, "retentionMs") + 1 - time.nowMs
  const expires =
    nextMs !== undefined && Number.isSafeInteger(nextMs + checkIntervalMs) && startAfter(nextMs) > expiredOffset
  return {
    bytes: log.segments.reduce((sum, { bytes }) => sum + bytes, 0),
    expiredOffset,
    activeOffset: Math.max(log.startOffset, log.segments.at(-1)?.baseOffset ?? 0),
    heldOffset: heldOffset ?? -1,
    nextExpiryMs: expires ? nextMs + checkIntervalMs : -1,
    isInDoubt: startAfter(undoMs, NO_DOUBT) > expiredOffset
  }
}
