/** Compares the producer state after a truncation with the state of a replica that never had the truncated records. */
import { readInt32, readInt64, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { MARKS_REMEMBERED } from "@chronik-effect/core/log/ProducerMarks.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import * as fc from "fast-check"
import { expect, test } from "vitest"

const IDS = [1, 2]

const records = (producerId: number, producerEpoch: number, baseSequence: number) =>
  buildBatch([{ timestamp: 1, value: null }], { producerId, producerEpoch, baseSequence, transactional: true })
const marker = (producerId: number, producerEpoch: number, coordinatorEpoch = 0, committed = true) =>
  buildMarkerBatch({ producerId, producerEpoch, committed, coordinatorEpoch, timestamp: 1 })

const told = (log: ReadonlyArray<Uint8Array>, state = new ProducerState(), from = 0) => {
  for (let offset = from; offset < log.length; offset++) state.appended(log[offset]!, 0, offset, 0)
  return state
}

const shown = (state: ProducerState) => ({
  producers: [...state.entries()].sort((a, b) => a.producerId - b.producerId),
  coordinators: IDS.map((id) => state.transactions.coordinatorEpochOf(id)),
  open: IDS.map((id) => state.transactions.firstOffsetOf(id)),
  aborted: state.transactions.aborted
})

const step = fc.record({
  kind: fc.constantFrom("records", "records", "offsets", "commit", "abort", "cut", "restart", "settle"),
  id: fc.constantFrom(...IDS),
  raise: fc.nat({ max: 1 }),
  amount: fc.nat({ max: 15 })
})

test("matches the remaining log after truncations and restarts, and a short truncation needs no log read", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120, size: "max" }), (steps) => {
      const state = new ProducerState()
      const log: Array<Uint8Array> = []
      let [committed, longest] = [0, 0]
      for (const { kind, id, raise, amount } of steps) {
        const epoch = Math.max(0, state.epochOf(id)) + raise
        const end = log.length
        if (kind === "restart") state.decode(state.encode())
        else if (kind === "settle") {
          committed = Math.max(committed, end - amount)
          state.transactions.firstUnstable(committed)
        } else if (kind === "cut") {
          log.length = Math.max(0, end - (raise === 0 ? amount % 3 : amount))
          const copy = state.copyAt(log.length)
          const isExact = state.truncateTo(log.length)
          expect(shown(copy)).toEqual(shown(state))
          if (!isExact) {
            expect(log.length < committed || longest - log.length >= MARKS_REMEMBERED).toBe(true)
            state.truncateTo(0)
            told(log, state)
            longest = log.length
          }
          committed = Math.min(committed, log.length)
          expect(shown(state)).toEqual(shown(told(log)))
        } else {
          const isMarker = kind === "commit" || kind === "abort"
          const sequence = kind === "offsets" ? -1 : end
          log.push(isMarker ? marker(id, epoch, amount % 3, kind === "commit") : records(id, epoch, sequence))
          told(log, state, end)
          longest = Math.max(longest, log.length)
        }
      }
    }),
    { numRuns: 400 }
  )
})

test.each([
  ["a marker that stays keeps its epoch", [records(1, 3, 0), marker(1, 4), records(1, 4, 0)]],
  ["a marker that ended nothing takes both epochs along", [records(1, 3, 0), marker(1, 4), marker(1, 5, 1)]],
  ["a producer of whom only a marker is left stays", [marker(1, 4), records(1, 4, 0)]],
  ["offsets of a transaction that is open again keep their epoch", [records(1, 3, -1), marker(1, 4)]]
])("%s", (_, log) => {
  const state = told(log)
  expect(state.truncateTo(log.length - 1)).toBe(true)
  expect(shown(state)).toEqual(shown(told(log.slice(0, -1))))
})

test("truncating more markers than are remembered requires reading the log", () => {
  const log = Array.from({ length: 20 }, (_, epoch) => marker(1, epoch))
  expect(told(log).truncateTo(21 - MARKS_REMEMBERED)).toBe(true)
  expect(told(log).truncateTo(20 - MARKS_REMEMBERED)).toBe(false)
})

test("a producer's last pair is its coordinator epoch, and a state with no other pairs can be read", () => {
  const state = told([records(1, 3, 0), marker(1, 4, 6), records(1, 4, 0), marker(1, 5, 7)])
  const bytes = state.transactions.encode()
  expect([readInt64(bytes, bytes.length - 16), readInt64(bytes, bytes.length - 8)]).toEqual([1, 7])
  const bare = Uint8Array.of(...bytes.subarray(0, -16 * readInt32(bytes, 12)), ...bytes.subarray(-16))
  writeInt32(bare, 12, 1)
  state.transactions.decode(bare)
  expect([state.truncateTo(4), state.epochOf(1), state.transactions.coordinatorEpochOf(1)]).toEqual([true, 5, 7])
  expect([state.truncateTo(3), state.epochOf(1), state.transactions.firstOffsetOf(1)]).toEqual([false, 4, 2])
})
