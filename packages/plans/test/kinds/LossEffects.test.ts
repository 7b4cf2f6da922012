import type { LogPreview } from "@chronik-effect/client/admin/ConfigPreview.ts"
import type { Threat } from "@chronik-effect/core/config/DataLoss.ts"
import { expect, it } from "vitest"
import { dependsOnIdle, lossEffect, onFollower, soonOf } from "../../src/kinds/LossEffects.ts"
import type { Expired, Loss } from "../../src/kinds/Losses.ts"
import { previewOf } from "./ScriptedLogs.ts"

const BY_AGE: Threat = {
  text: "old records",
  ms: 1,
  bytes: undefined,
  compacts: false,
  losesTier: false,
  needsShareGroups: false
}
const BY_SIZE: Threat = { ...BY_AGE, ms: undefined, bytes: 1 }
const COMPACTS: Threat = { ...BY_AGE, compacts: true }

/** A log that starts at 10, and loses the offsets below 40. */
const logOf = (preview?: Partial<LogPreview>, change: Partial<Expired> = {}): Expired => ({
  ...{ topic: "t", partition: 0, start: 10, end: 40, tierEnd: 10, preview: preview && previewOf(preview) },
  ...change
})
const compacting = (count: number, soon: number, isComplete = true) => ({
  threat: COMPACTS,
  compacted: { count, soon, isComplete }
})
const effectOf = (expired: ReadonlyArray<Expired> | undefined, change: Partial<Loss> = {}) =>
  lossEffect({ topic: "t", total: 100, hasGaps: false, expired, ...compacting(0, 0), threat: BY_AGE, ...change })

const undo = (count: number, more = {}) => ({ event: "undo-delay", count, afterMs: 60_000, ...more })
const expiry = (count: number, afterMs?: number) => ({ event: "segment-expiry", count, afterMs })
const part = (event: string, count: number) => ({ event, count })

it.each<[string, ReadonlyArray<Expired> | undefined, Partial<Loss>, number | undefined, string]>([
  ["the offsets are unknown", undefined, { total: undefined }, undefined, "unknown"],
  ["the topic is empty", undefined, { total: 0 }, 0, "no records"],
  ["nothing goes", [logOf({}, { end: 10 })], {}, 0, "at most 100 records, and none"],
  ["the expired records are unknown", undefined, {}, undefined, "any of its records. It has at most 100"],
  ["the keys are unknown", [], { compacted: undefined }, undefined, "any of its"],
  ["only some keys were read", [], compacting(0, 0, false), undefined, "any of its"],
  [
    "records expire, and the keys are unknown",
    [logOf()],
    { compacted: undefined },
    undefined,
    "30 of at most 100 records, and maybe more"
  ],
  [
    "only some keys were read, and repeat",
    [],
    compacting(2, 0, false),
    undefined,
    "2 of at most 100 records, and maybe more"
  ],
  [
    "keys repeat, and the expired records are unknown",
    undefined,
    compacting(2, 0),
    undefined,
    "2 of at most 100 records, and maybe more"
  ]
])("has a count only if all records were considered: %s", (_, expired, change, count, words) => {
  expect(effectOf(expired, change)).toEqual({
    kind: "records",
    topic: "t",
    count,
    total: "total" in change ? change.total : 100,
    text: expect.stringContaining(words)
  })
})

it("is only a bound if a single partition has no preview", () => {
  const [known, unknown] = [logOf({ expiredOffset: 40 }), logOf(undefined, { partition: 1, end: 10 })]
  expect(effectOf([known])).not.toHaveProperty("isBound")
  expect(effectOf([known, unknown])).toMatchObject({ count: 30, isBound: true })
})

interface Expected {
  readonly when: ReadonlyArray<{
    readonly event: string
    readonly count: number
    readonly afterMs?: number | undefined
  }>
  readonly soon: number
  readonly isBound?: true
  readonly says: RegExp
}

it.each<[string, ReadonlyArray<Expired>, Partial<Loss>, Expected]>([
  [
    "Apache Kafka",
    [logOf()],
    {},
    {
      when: [part("retention-check", 30)],
      soon: 0,
      isBound: true,
      says: /to 30 of .* They can .* whole segments.* upper bound\.$/
    }
  ],
  [
    "Apache Kafka, with a tier and compaction",
    [logOf(undefined, { tierEnd: 40 })],
    compacting(5, 0),
    {
      when: [part("change", 30), part("compaction", 5)],
      soon: 30,
      isBound: true,
      says: /30 .* at once\. 5 .* compaction on.* upper bound/
    }
  ],
  [
    "whole segments",
    [logOf({ expiredOffset: 50 })],
    {},
    { when: [undo(30)], soon: 30, says: /They .* 1 minute after .* undone\.$/ }
  ],
  [
    "one record of a compacted topic",
    [logOf({ expiredOffset: 11 }, { end: 11 })],
    { hasGaps: true },
    { when: [undo(1)], soon: 1, says: /up to 1 of at most 100 records\. It will/ }
  ],
  [
    "the active segment",
    [logOf({ expiredOffset: 40, activeOffset: 5 })],
    {},
    { when: [undo(30, { ifIdle: 30 })], soon: 30, says: /delay that until/ }
  ],
  [
    "a tier, a closed segment and the active one",
    [logOf({ expiredOffset: 40, activeOffset: 33 }, { tierEnd: 15 })],
    {},
    { when: [part("change", 5), undo(25, { ifIdle: 7 })], soon: 30, says: /delay 7 of them until/ }
  ],
  [
    "parts of segments",
    [logOf({ expiredOffset: 20, nextExpiryMs: 0 }), logOf({ nextExpiryMs: 7_200_000 }), logOf({ expiredOffset: 40 })],
    {},
    { when: [undo(40), expiry(50, 7_200_000)], soon: 40, says: /\. 50 will stay .* has expired, within 2 hours/ }
  ],
  [
    "a segment that time alone does not delete",
    [logOf({ nextExpiryMs: 5 }), logOf({})],
    {},
    { when: [expiry(60)], soon: 0, says: /has expired\. To delete/ }
  ],
  [
    "a partition without a preview, which has no time",
    [logOf({ nextExpiryMs: 5 }), logOf()],
    {},
    { when: [expiry(60)], soon: 0, isBound: true, says: /has expired\. To delete/ }
  ],
  [
    "a size",
    [logOf({ expiredOffset: 20, nextExpiryMs: 5 })],
    { threat: BY_SIZE },
    {
      when: [undo(10), expiry(20)],
      soon: 10,
      isBound: true,
      says: /about 30 of .* records\. 10 will .* About 20 .* beyond the limit\./
    }
  ],
  [
    "a node that doubts its clock",
    [logOf({ isInDoubt: true }), logOf({ expiredOffset: 20, nextExpiryMs: 5 })],
    {},
    { when: [undo(10), expiry(20, 5), part("clock-trusted", 30)], soon: 10, says: /30 .*accept-clock/ }
  ],
  [
    "compaction",
    [logOf({ expiredOffset: 40, compactedOffset: 40 })],
    compacting(5, 2),
    {
      when: [undo(30), { event: "compaction", count: 2, afterMs: 15_000 }, part("segment-end", 3)],
      soon: 32,
      says: /2 .* within 15 seconds\. 3 .* later compaction/
    }
  ],
  [
    "compaction that may merge expired segments",
    [logOf({ expiredOffset: 40, compactedOffset: 41 }), logOf({ expiredOffset: 40 })],
    compacting(0, 0),
    { when: [undo(30), part("retention-check", 30)], soon: 30, isBound: true, says: /30 can be deleted from now on/ }
  ],
  [
    "a topic that is compacted already",
    [logOf({ expiredOffset: 40, compactedOffset: 41 })],
    {},
    { when: [undo(30)], soon: 30, says: /undone\.$/ }
  ]
])("says how many records go when: %s", (_, expired, change, { when, soon, isBound, says }) => {
  const effect = effectOf(expired, change)
  const count = when.reduce((sum, one) => sum + one.count, 0)
  expect(effect).toEqual({
    kind: "records",
    topic: "t",
    total: 100,
    count,
    when,
    isBound,
    text: expect.stringMatching(says)
  })
  expect([soonOf([effect]), dependsOnIdle([effectOf([]), effect])]).toEqual([soon, when.some((one) => "ifIdle" in one)])
})

it("mentions unfinished jobs only if a log holds some against a retention time", () => {
  const mentions = (heldOffset: number, threat: Threat) =>
    /Unfinished/.test(effectOf([logOf(), logOf({ heldOffset })], { threat }).text)
  expect(mentions(5, BY_AGE)).toBe(true)
  expect([mentions(0, BY_AGE), mentions(-1, BY_AGE), mentions(0, BY_SIZE)]).toEqual([true, false, false])
})

it("a follower's loss is only a bound, unless it is known to be none", () => {
  expect(onFollower(effectOf([]), "2")).toEqual(effectOf([]))
  for (const effect of [effectOf(undefined), effectOf([logOf({ expiredOffset: 40 })])])
    expect(onFollower(effect, "2")).toEqual({ ...effect, isBound: true, text: expect.stringContaining("node 2") })
  expect(soonOf([effectOf(undefined)])).toBe(0)
})
