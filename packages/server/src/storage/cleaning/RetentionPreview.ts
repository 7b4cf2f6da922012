/** Asks the rule of retention what it will do to a log when a change's undo delay ends, and after that. */

import { limitOf } from "@chronik-effect/core/config/RetentionChange.ts"
import type { RetentionRules, TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { planRetention, type RetainedLog } from "@chronik-effect/core/log/Retention.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type ExpiryTime, NO_DOUBT } from "@chronik-effect/core/model/Expiry.ts"
import type { PreviewConfigsResponse } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { expiryTimeOf } from "./Ages.ts"
import type { Hold, Holds } from "./Holds.ts"
import { logOf, type TierPlan, type TierRetention } from "./RetainedLogs.ts"

type RetentionPreview = Omit<PreviewConfigsResponse["replicas"][number], "compactedOffset">

/** The settings that each log would have. */
export type Previewed = ReadonlyMap<PartitionStore, TopicSettings>
export type Previews = ReadonlyMap<PartitionStore, RetentionPreview>

interface Terms {
  readonly time: ExpiryTime
  readonly undoMs: number
  readonly checkIntervalMs: number
  readonly hold: Hold | undefined
}

/** The `nextExpiryMs` of a log whose first remaining segment does not go by time alone. */
const NEVER = -1

function previewRetention(
  log: RetainedLog,
  rules: RetentionRules,
  { time, undoMs, checkIntervalMs, hold }: Terms
): RetentionPreview {
  const startAfter = (ms: number, doubtedMs = time.doubtedMs): number =>
    rules.deletes ? planRetention(log, rules, { nowMs: time.nowMs + ms, doubtedMs }, hold?.offset) : log.startOffset
  const expiredOffset = startAfter(undoMs)
  const nextExpiryMs = (): number => {
    const next = log.segments.find(({ endOffset }) => endOffset > expiredOffset)
    if (next === undefined) return NEVER
    const dueMs = next.maxTimestamp + limitOf(rules, "retentionMs") + 1 - time.nowMs
    // There is no retention time, or the response cannot carry one that is so long.
    if (!Number.isSafeInteger(dueMs + checkIntervalMs)) return NEVER
    // A hold or a doubt about the clock can keep a segment that is old enough.
    return startAfter(dueMs) > expiredOffset ? dueMs + checkIntervalMs : NEVER
  }
  return {
    bytes: log.segments.reduce((sum, { bytes }) => sum + bytes, 0),
    expiredOffset,
    activeOffset: Math.max(log.startOffset, log.segments.at(-1)?.baseOffset ?? 0),
    heldOffset: hold?.offset ?? -1,
    // Such a hold keeps everything, but only until its coordinator responds.
    errorCode: hold?.areOffsetsKnown === false ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.NONE,
    nextExpiryMs: nextExpiryMs(),
    isInDoubt: startAfter(undoMs, NO_DOUBT) > expiredOffset
  }
}

interface Sources extends Pick<Terms, "undoMs" | "checkIntervalMs"> {
  readonly holdOf: Holds
  readonly tiers: TierRetention
}

/** Omits a log that it cannot see as a whole. */
export const previewLogs = Effect.fnUntraced(function* (
  settings: Previewed,
  { holdOf, tiers, ...delays }: Sources
): Effect.fn.Return<Previews> {
  const previews = new Map<PartitionStore, RetentionPreview>()
  const plan: TierPlan = (store, start, older) => {
    const log = logOf(store, start, older, Number.POSITIVE_INFINITY)
    const terms = { ...delays, time: expiryTimeOf(store.context), hold: holdOf(store, start) }
    previews.set(store, previewRetention(log, settings.get(store)!, terms))
    return previews.get(store)!.expiredOffset
  }
  for (const store of settings.keys()) {
    yield* Effect.andThen(store.rolls.updateFully(), pace)
    if (!store.deleted) plan(store, store.logStartOffset, [])
  }
  const tiered = [...settings].flatMap(([store, { isTiered }]) => (isTiered ? store : []))
  for (const store of yield* tiers.preview(tiered, plan)) previews.delete(store)
  return previews
})

/** Returns the size of the segments that leave this node's disk. */
export function localBytesOf(previews: Previews): number {
  let bytes = 0
  for (const [store, { expiredOffset }] of previews)
    for (const segment of store.deleted ? [] : store.rolls.segments())
      if (segment.endOffset > store.logStartOffset && segment.endOffset <= expiredOffset) bytes += segment.bytes
  return bytes
}
