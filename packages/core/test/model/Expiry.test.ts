/** The deadlines of everything but segments (`log/Retention.test.ts`), to the millisecond at which Kafka has them. */
import type { CommittedOffset } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { isExpired } from "@chronik-effect/core/group/offsets/Expiry.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { type ExpiryTime, mayExpire, mayExpireAt, plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { expect, it } from "vitest"

const offsetExpires =
  (expireTimestamp: number) =>
  (time: ExpiryTime): boolean => {
    const value = { commitTimestamp: 1_000, expireTimestamp } as CommittedOffset
    return isExpired({ value, agesFrom: 2_000, isHeld: false }, time, { offsetsRetentionMs: 500 })
  }

it.each<readonly [string, number, (time: ExpiryTime) => boolean]>([
  ["a tombstone expires at its delete horizon", 1_500, (time) => mayExpireAt(time, 500, 1_500)],
  ["a longer delete.retention.ms does not move a horizon", 1_500, (time) => mayExpireAt(time, 2 ** 63, 1_500)],
  ["a shorter one does not either", 1_500, (time) => mayExpireAt(time, 0, 1_500)],
  ["an offset expires when its age equals offsets.retention.minutes", 2_500, offsetExpires(-1)],
  ["an offset with its own deadline expires then", 9_000, offsetExpires(9_000)],
  [
    "a producer expires when its age equals producer.id.expiration.ms",
    1_500,
    ({ nowMs, doubtedMs }) => new ProducerState(() => 500, undefined, doubtedMs).isIdleSince(1_000, nowMs)
  ]
])("%s, and later by the time in doubt", (_, dueMs, hasExpired) => {
  expect([dueMs - 1, dueMs].map((nowMs) => hasExpired(plainTime(nowMs)))).toEqual([false, true])
  expect([dueMs + 69, dueMs + 70].map((nowMs) => hasExpired({ nowMs, doubtedMs: () => 70 }))).toEqual([false, true])
})

it.each([
  ["is held", 1, 0, true],
  ["has no retention time", -1, 0, false],
  ["is kept forever", Number.POSITIVE_INFINITY, 0, false],
  ["has no timestamp", 1, -1, false]
])("keeps data that %s", (_, retentionMs, sinceMs, isHeld) => {
  expect(mayExpire(plainTime(1e15), retentionMs, sinceMs, isHeld)).toBe(false)
})

it("keeps a tombstone that has no horizon yet", () => {
  expect(mayExpireAt(plainTime(1e15), 0, Number.POSITIVE_INFINITY)).toBe(false)
})
