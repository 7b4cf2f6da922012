import { writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { forgetLongestIdle } from "@chronik-effect/core/log/IdleProducers.ts"
import { ProducerBudget, ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { DoubtedMs } from "@chronik-effect/core/model/Expiry.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"

const IDLE_MS = 1_000
const PRODUCER_ID_AT = 43

const batchOf = (producerId: number, options = {}) =>
  buildBatch([{ timestamp: 1, value: new Uint8Array(1) }], {
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
    ...options
  })

/** Fills a budget. Producer `id` writes at the time and the offset `id`, and the logs take turns. */
function filled(max: number, { logs = 1, doubtedMs = (() => 0) as DoubtedMs } = {}) {
  const budget = new ProducerBudget(max)
  const states = Array.from({ length: logs }, () => new ProducerState(undefined, budget, doubtedMs))
  const bytes = batchOf(0)
  for (let id = 0; id < max; id++) {
    writeInt64(bytes, PRODUCER_ID_AT, id)
    states[id % logs]!.appended(bytes, 0, id, id)
  }
  const forget = (nowMillis: number, highWatermark = Number.POSITIVE_INFINITY): boolean => {
    const all = states.map((producers) => ({ producers, highWatermark }))
    return atOnce(forgetLongestIdle(budget, all, { nowMillis, idleMsMin: IDLE_MS }))
  }
  const forgotten = () => Array.from({ length: max }, (_, id) => id).filter((id) => states[id % logs]!.epochOf(id) < 0)
  return { budget, state: states[0]!, forget, forgotten }
}

it("forgets the longest idle tenth across all logs, and marks that for the next snapshot", () => {
  const { state, forget, forgotten } = filled(30, { logs: 2 })
  expect(state.check(batchOf(99), 0, 5_000).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  expect([forget(5_000), forgotten()]).toEqual([true, [0, 1, 2]])
  expect(state.agings).toBe(1)
  expect(state.check(batchOf(99), 0, 5_000).errorCode).toBe(ErrorCode.NONE)
})

it("keeps that order if it only samples a large budget", () => {
  const { forget, forgotten } = filled(50_000, { logs: 3 })
  expect(forget(100_000)).toBe(true)
  const ids = forgotten()
  expect(ids.at(-1)).toBe(ids.length - 1)
  expect(Math.abs(ids.length - 5_000)).toBeLessThan(1_000)
})

it("keeps a producer that may still retry, however old its timestamps are", () => {
  const { state, forget, forgotten } = filled(30)
  expect([forget(IDLE_MS - 1), forgotten()]).toEqual([false, []])
  expect([forget(IDLE_MS + 1), forgotten()]).toEqual([false, [0, 1]])
  expect(state.check(batchOf(2), 0, IDLE_MS + 1).duplicate).toEqual({ baseOffset: 2, endOffset: 3 })
})

it("keeps a producer with an open transaction, and takes the next one", () => {
  const { state, forget, forgotten } = filled(30)
  state.appended(batchOf(0, { baseSequence: 1, transactional: true }), 0, 30, 0)
  expect([forget(5_000), forgotten()]).toEqual([true, [1, 2, 3]])
})

it("keeps a producer whose last batch is not committed", () => {
  const { forget, forgotten } = filled(30)
  expect([forget(5_000, 2), forgotten()]).toEqual([false, [0, 1]])
})

it("does not count a jump of the clock as idle time", () => {
  const { forget, forgotten } = filled(30, { doubtedMs: () => 4_500 })
  expect([forget(5_000), forgotten()]).toEqual([false, []])
})

it("frees counted producers, also if older ones have only an estimated time", () => {
  const { budget, state, forget } = filled(30)
  for (const id of [100, 101, 102]) state.appended(batchOf(id), 0, id, 0, true)
  expect([forget(5_000), budget.used]).toEqual([true, 27])
})

it("lets a forgotten producer go on while new ones fill the budget, up to a reserve", () => {
  const { state } = filled(16)
  const codeOf = (options: object) => state.check(batchOf(99, options), 0, 0).errorCode
  expect([{}, { baseSequence: 7 }, { producerEpoch: 1 }].map(codeOf)).toEqual([ErrorCode.POLICY_VIOLATION, 0, 0])
  for (const id of [100, 101]) state.appended(batchOf(id), 0, id, 0)
  expect(codeOf({ baseSequence: 7 })).toBe(ErrorCode.POLICY_VIOLATION)
})
