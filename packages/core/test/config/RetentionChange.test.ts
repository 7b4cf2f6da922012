import { newlyDeleted } from "@chronik-effect/core/config/RetentionChange.ts"
import type { RetentionRules } from "@chronik-effect/core/config/TopicSettings.ts"
import { expect, it } from "vitest"

const WEEK: RetentionRules = { deletes: true, compacts: false, retentionMs: 604_800_000, retentionBytes: -1 }
const COMPACTED = { deletes: false, compacts: true }

it.each<readonly [before: Partial<RetentionRules>, after: Partial<RetentionRules>, deleted: string | undefined]>([
  [{}, { retentionMs: 604_800 }, "records older than 10.1 minutes"],
  [{}, { retentionMs: 0 }, "records older than 0 milliseconds"],
  [{ retentionMs: -1 }, {}, "records older than 7 days"],
  [COMPACTED, {}, "records older than 7 days"],
  [{}, { retentionBytes: 10 }, "the oldest records beyond 10 bytes per partition"],
  [{}, COMPACTED, "all but the newest record of each key, and records without a key"],
  [{}, {}, undefined],
  [{}, { retentionMs: -1 }, undefined],
  [{ retentionMs: 1 }, {}, undefined],
  [COMPACTED, { ...COMPACTED, retentionMs: 1 }, undefined]
])("a change from %j to %j newly deletes %s", (before, after, deleted) => {
  expect(newlyDeleted({ ...WEEK, ...before }, { ...WEEK, ...after })).toBe(deleted)
})
