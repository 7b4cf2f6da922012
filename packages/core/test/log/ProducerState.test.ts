import { writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { mostActive } from "@chronik-effect/core/log/ActiveProducers.ts"
import { EXPIRED, PRODUCERS_PER_TABLE, ProducerBudget, ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { sequenceAfter } from "@chronik-effect/core/log/ProducerTable.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"

const MAX = 2_147_483_647
const PRODUCER = 7
const PRODUCER_ID_AT = 43

const batch = (epoch: number, sequence: number, count: number, producerId = PRODUCER) =>
  buildBatch(
    Array.from({ length: count }, () => ({ timestamp: 1, value: new Uint8Array(1) })),
    { producerId, producerEpoch: epoch, baseSequence: sequence }
  )

const appendedTo = (
  state: ProducerState,
  log: ReadonlyArray<readonly [epoch: number, sequence: number, count: number]>
) => {
  let offset = 0
  for (const [epoch, sequence, count] of log) {
    state.appended(batch(epoch, sequence, count), 0, offset, 0)
    offset += count
  }
  return state
}

describe("ProducerState", () => {
  it("accepts any sequence from a producer that it does not know, and batches without producer", () => {
    const state = new ProducerState()
    expect(state.check(batch(3, 500, 2), 0, 0)).toEqual({ errorCode: ErrorCode.NONE, duplicate: undefined })
    expect(state.check(batch(-1, 0, 2, -1), 0, 0).errorCode).toBe(ErrorCode.NONE)
    state.appended(batch(-1, 0, 2, -1), 0, 0, 0)
    expect(state.size).toBe(0)
  })

  it("acknowledges a transactional duplicate only within the open transaction", () => {
    const transactional = (baseSequence: number, count = 1) =>
      buildBatch(
        Array.from({ length: count }, () => ({ timestamp: 1 })),
        { producerId: PRODUCER, producerEpoch: 0, baseSequence, transactional: true }
      )
    const state = new ProducerState()
    state.appended(transactional(0), 0, 0, 0)
    expect(state.check(transactional(0), 0, 0).duplicate).toEqual({ baseOffset: 0, endOffset: 1 })
    const abort = { producerId: PRODUCER, producerEpoch: 0, committed: false, coordinatorEpoch: 0, timestamp: 1 }
    state.appended(buildMarkerBatch(abort), 0, 1, 0)
    state.appended(transactional(1), 0, 2, 0)
    const decoded = new ProducerState()
    decoded.decode(state.encode())
    for (const one of [state, decoded]) {
      const rejected = { errorCode: ErrorCode.UNKNOWN_PRODUCER_ID, duplicate: undefined }
      expect(one.check(transactional(0), 0, 0)).toEqual(rejected)
      expect(one.check(transactional(0, 3), 0, 0)).toEqual(rejected)
      expect(one.check(transactional(1), 0, 0).duplicate).toEqual({ baseOffset: 2, endOffset: 3 })
    }
  })

  it("acknowledges each of the last five batches with its original offsets and rejects older ones", () => {
    const state = appendedTo(
      new ProducerState(),
      [0, 2, 4, 6, 8, 10].map((sequence) => [0, sequence, 2] as const)
    )
    for (const sequence of [2, 4, 6, 8, 10]) {
      const duplicate = { baseOffset: sequence, endOffset: sequence + 2 }
      expect(state.check(batch(0, sequence, 2), 0, 0)).toEqual({ errorCode: ErrorCode.NONE, duplicate })
    }
    expect(state.check(batch(0, 0, 2), 0, 0).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    // Not the same batch: the same first sequence with another length.
    expect(state.check(batch(0, 10, 1), 0, 0).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  })

  it("requires the next sequence, which wraps from 2^31-1 to 0", () => {
    const state = appendedTo(new ProducerState(), [[0, MAX - 1, 2]])
    expect(state.check(batch(0, 0, 1), 0, 0)).toEqual({ errorCode: ErrorCode.NONE, duplicate: undefined })
    expect(state.check(batch(0, 1, 1), 0, 0).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    const across = appendedTo(new ProducerState(), [[0, MAX, 3]])
    expect(across.check(batch(0, 2, 1), 0, 0)).toEqual({ errorCode: ErrorCode.NONE, duplicate: undefined })
    expect([sequenceAfter(MAX, 1), sequenceAfter(MAX - 1, 1), sequenceAfter(MAX, MAX)]).toEqual([0, MAX, MAX - 1])
  })

  it("fences an older epoch and lets a new epoch begin at 0 only", () => {
    const state = appendedTo(new ProducerState(), [[4, 9, 1]])
    expect(state.check(batch(3, 10, 1), 0, 0).errorCode).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
    expect(state.check(batch(5, 10, 1), 0, 0).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    expect(state.check(batch(5, 0, 1), 0, 0).errorCode).toBe(ErrorCode.NONE)
    state.appended(batch(5, 0, 1), 0, 1, 0)
    expect(state.check(batch(4, 9, 1), 0, 0).errorCode).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
  })

  it("a sequence of the old epoch is not a duplicate in the new one", () => {
    const state = appendedTo(new ProducerState(), [
      [0, 0, 1],
      [0, 1, 1],
      [1, 0, 1]
    ])
    expect(state.check(batch(1, 1, 1), 0, 0)).toEqual({ errorCode: ErrorCode.NONE, duplicate: undefined })
  })

  it("expires producers that were idle for the expiration time", () => {
    const state = new ProducerState(() => 1000)
    state.appended(batch(0, 0, 1), 0, 0, 5000)
    expect(state.check(batch(0, 7, 1), 0, 5999).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    expect(state.check(batch(0, 7, 1), 0, 6000).errorCode).toBe(ErrorCode.NONE)
    state.expire(5999)
    expect(state.size).toBe(1)
    state.expire(6000)
    expect(state.size).toBe(0)
  })

  it("starts from scratch with an expired producer that returns, whatever its epoch was", () => {
    const state = new ProducerState(() => 1000)
    state.appended(batch(5, 0, 1), 0, 0, 0)
    expect(state.check(batch(3, 7, 1), 0, 1000).errorCode).toBe(ErrorCode.NONE)
    state.appended(batch(3, 7, 1), 0, 1, 1000)
    expect(state.check(batch(3, 8, 1), 0, 1000).errorCode).toBe(ErrorCode.NONE)
    expect(state.size).toBe(1)
  })

  it("evicts no producer by itself, and rejects a new one over the limit", () => {
    const budget = new ProducerBudget(3)
    const [state, other] = [new ProducerState(() => 1000, budget), new ProducerState(() => 1000, budget)]
    state.appended(batch(0, 0, 1, 1), 0, 0, 0)
    state.appended(batch(0, 0, 1, 2), 0, 1, 0)
    other.appended(batch(0, 0, 1, 1), 0, 0, 0)
    expect(state.check(batch(0, 0, 1, 3), 0, 10).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
    expect(state.check(batch(0, 0, 1, 1), 0, 10).duplicate).toEqual({ baseOffset: 0, endOffset: 1 })
    expect(state.check(batch(0, 1, 1, 1), 0, 10).errorCode).toBe(ErrorCode.NONE)
    expect(state.check(batch(-1, -1, 1, -1), 0, 10).errorCode).toBe(ErrorCode.NONE)
    // Batches in the log are tracked even beyond the limit.
    state.appended(batch(0, 0, 1, 3), 0, 2, 0)
    expect(state.size).toBe(3)
    other.expire(1000)
    state.clear()
    expect(budget.used).toBe(0)
  })

  it("remembers a hundred thousand producers within 9 MB, and releases the memory", () => {
    const state = new ProducerState(() => 1000)
    const producers = 100_000
    const bytes = batch(0, 0, 1)
    for (let id = 0; id < producers; id++) {
      writeInt64(bytes, PRODUCER_ID_AT, id)
      state.appended(bytes, 0, id, id % 2)
    }
    expect(state.size).toBe(producers)
    expect(state.memoryBytes).toBeLessThan(9_000_000)
    for (const id of [0, 1, 99, 54_321, producers - 1]) {
      expect(state.check(batch(0, 0, 1, id), 0, 5).duplicate).toEqual({ baseOffset: id, endOffset: id + 1 })
    }
    const copy = new ProducerState(() => 1000)
    copy.decode(state.encode())
    expect(new Set([...copy.entries()].map((entry) => entry.producerId)).size).toBe(producers)
    const rounds = 8
    for (let i = 0; i < rounds; i++) state.expire(1000)
    expect(state.size).toBe(producers / 2)
    for (let i = 0; i < rounds; i++) state.expire(1001)
    expect([state.size, state.memoryBytes]).toEqual([0, 0])
  })

  it("is the same in one table and in many", async () => {
    const events = fc.array(
      fc.record({
        id: fc.integer({ min: 0, max: 20 }),
        epoch: fc.integer({ min: 0, max: 2 }),
        sequence: fc.integer({ min: 0, max: 9 }),
        truncation: fc.integer({ min: 0, max: 30 })
      }),
      { maxLength: 60 }
    )
    const many = new ProducerState()
    const strangers = 1_000_000
    for (let i = 0; i <= PRODUCERS_PER_TABLE; i++) many.appended(batch(0, 0, 1, strangers + i), 0, 0, 0)
    const encoded = many.encode()
    const known = (state: ProducerState) => [...state.entries()].filter(({ producerId }) => producerId < strangers)
    const byId = (state: ProducerState) => known(state).sort((a, b) => a.producerId - b.producerId)
    await fc.assert(
      fc.property(events, (script) => {
        const one = new ProducerState()
        many.decode(encoded)
        let end = 1
        for (const { id, epoch, sequence, truncation } of script) {
          const bytes = batch(epoch, sequence, 1, id)
          const check = one.check(bytes, 0, 0)
          expect(many.check(bytes, 0, 0)).toEqual(check)
          if (check.errorCode === ErrorCode.NONE && check.duplicate === undefined) {
            for (const state of [one, many]) state.appended(bytes, 0, end, 0)
            end++
          } else if (truncation > 28) {
            end = Math.max(1, end - 3)
            expect(many.truncateTo(end)).toBe(one.truncateTo(end))
          }
          expect(many.lastBatchBelow(id, end - 1)).toBe(one.lastBatchBelow(id, end - 1))
        }
        expect(byId(many)).toEqual(byId(one))
      }),
      { numRuns: 25 }
    )
  })

  it("counts a batch once if it is reported twice", () => {
    const state = new ProducerState()
    const log = Array.from({ length: 9 }, (_, i) => batch(0, i, 1))
    for (const [offset, bytes] of log.entries()) state.appended(bytes, 0, offset, 0)
    const encoded = state.encode()
    for (const [offset, bytes] of log.entries()) state.appended(bytes, 0, offset, 0)
    expect(state.encode()).toEqual(encoded)
  })

  it("rewinds with the log, even across an epoch change, and reports when it must read the log", () => {
    const log = [
      [0, 0, 1],
      [0, 1, 1],
      [1, 0, 1],
      [1, 1, 1]
    ] as const
    const state = appendedTo(new ProducerState(), log)
    expect(state.truncateTo(2)).toBe(true)
    expect(state.check(batch(0, 2, 1), 0, 0).errorCode).toBe(ErrorCode.NONE)
    expect(state.check(batch(0, 1, 1), 0, 0).duplicate).toEqual({ baseOffset: 1, endOffset: 2 })
    expect(state.truncateTo(0)).toBe(true)
    expect(state.size).toBe(0)
    const long = appendedTo(
      new ProducerState(),
      Array.from({ length: 9 }, (_, i) => [0, i, 1] as const)
    )
    expect(long.truncateTo(3)).toBe(false)
  })

  it("truncating a marker undoes its epoch bump, so that it can be written again", () => {
    const state = new ProducerState()
    const options = { producerId: PRODUCER, producerEpoch: 3, baseSequence: 0, transactional: true }
    state.appended(buildBatch([{ timestamp: 1, value: null }], options), 0, 0, 0)
    const marker = { producerId: PRODUCER, producerEpoch: 4, committed: true, coordinatorEpoch: 0, timestamp: 1 }
    state.appended(buildMarkerBatch(marker), 0, 1, 0)
    expect([state.epochOf(PRODUCER), state.transactions.firstOffsetOf(PRODUCER)]).toEqual([4, -1])
    expect(state.truncateTo(1)).toBe(true)
    expect([state.epochOf(PRODUCER), state.transactions.firstOffsetOf(PRODUCER)]).toEqual([3, 0])
  })

  it("matches the remaining log after any truncation, unless it asks for a rebuild", async () => {
    const batches = fc.array(
      fc.record({ producer: fc.integer({ min: 1, max: 3 }), bump: fc.integer({ min: 0, max: 9 }) }),
      {
        maxLength: 30
      }
    )
    await fc.assert(
      fc.property(batches, fc.integer({ min: 0, max: 30 }), (script, truncation) => {
        const next = new Map<number, { epoch: number; sequence: number }>()
        const whole = new ProducerState()
        const rest = new ProducerState()
        script.forEach(({ producer, bump }, offset) => {
          const at = next.get(producer) ?? { epoch: 0, sequence: 0 }
          const now = bump === 0 ? { epoch: at.epoch + 1, sequence: 0 } : at
          next.set(producer, { epoch: now.epoch, sequence: now.sequence + 1 })
          const bytes = batch(now.epoch, now.sequence, 1, producer)
          whole.appended(bytes, 0, offset, 0)
          if (offset < truncation) rest.appended(bytes, 0, offset, 0)
        })
        if (!whole.truncateTo(truncation)) return
        expect(new Map([...whole.entries()].map((e) => [e.producerId, e]))).toEqual(
          new Map([...rest.entries()].map((e) => [e.producerId, e]))
        )
      })
    )
  })

  it("survives encode and decode", () => {
    const state = appendedTo(new ProducerState(), [
      [0, MAX, 3],
      [2, 0, 1]
    ])
    for (let i = 0; i < 8; i++) state.appended(batch(1, i, 1, 2 ** 40), 0, 100 + i, 12.5)
    const copy = new ProducerState()
    copy.decode(state.encode())
    expect(copy.encode()).toEqual(state.encode())
    expect(copy.check(batch(1, 7, 1, 2 ** 40), 0, 20).duplicate).toEqual({ baseOffset: 107, endOffset: 108 })
    expect(copy.truncateTo(0)).toBe(false)
    expect(() => copy.decode(state.encode().subarray(0, 30))).toThrow("as many batches as its count says")
  })
})

const markerOf = (producerEpoch: number, producerId = PRODUCER) =>
  buildMarkerBatch({ producerId, producerEpoch, committed: true, coordinatorEpoch: 4, timestamp: 1 })
const unsequenced = (transactional: boolean) =>
  buildBatch([{ timestamp: 1 }], { producerId: PRODUCER, producerEpoch: 0, baseSequence: -1, transactional })

it("knows nothing about a producer that has not written", () => {
  for (const state of [new ProducerState(), appendedTo(new ProducerState(), [[0, 0, 1]])]) {
    expect([state.epochOf(8), state.lastBatchBelow(8, 9), state.isOnlyMarked(8, 0)]).toEqual([-1, -1, false])
    expect(state.isEmpty).toBe(state.size === 0)
  }
})

it("recognizes a retry of producer 0, however often its batches are replayed", () => {
  const state = new ProducerState()
  for (const offset of [0, 1, 0, 0, 0, 0, 0]) state.appended(batch(0, offset, 1, 0), 0, offset, 0)
  expect(state.check(batch(0, 1, 1, 0), 0, 0).duplicate).toEqual({ baseOffset: 1, endOffset: 2 })
  expect([0, 1, 2].map((end) => state.lastBatchBelow(0, end))).toEqual([-1, 0, 1])
})

it("expects sequence 0 after a marker with a new epoch, and a replay does not lower that epoch", () => {
  const state = appendedTo(new ProducerState(), [[0, 0, 3]])
  state.appended(markerOf(1), 0, 3, 0)
  state.appended(batch(0, 0, 3), 0, 0, 0)
  expect([0, 3].map((sequence) => state.check(batch(1, sequence, 1), 0, 0).errorCode)).toEqual([
    ErrorCode.NONE,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
  ])
  expect([...state.entries()]).toMatchObject([{ epoch: 1, lastSequence: -1 }])
  expect([0, 1, 2].map((epoch) => state.isOnlyMarked(PRODUCER, epoch))).toEqual([false, true, false])
})

it("expires a producer and its marks, counting from its last append", () => {
  const state = appendedTo(new ProducerState(() => 100), [[0, 0, 1]])
  state.appended(markerOf(0), 0, 1, 50)
  expect([149, 150].map((now) => atOnce(mostActive(state, now, 9)).length)).toEqual([1, 0])
  state.expire(150)
  expect([state.memoryBytes, state.transactions.coordinatorEpochOf(PRODUCER), state.isEmpty]).toEqual([0, -1, false])
})

it.each([
  [true, 1],
  [false, 0]
])("a batch without a sequence keeps its producer from expiring if it opens a transaction (%s)", (opens, size) => {
  const state = new ProducerState(() => 100)
  state.appended(unsequenced(opens), 0, 0, 0)
  expect(state.lastBatchBelow(PRODUCER, 9)).toBe(-1)
  state.expire(100)
  expect(state.size).toBe(size)
})

it("decoding replaces all state, and counts as a rewind like a truncation", () => {
  const state = new ProducerState()
  state.appended(unsequenced(true), 0, 0, 0)
  state.truncateTo(1)
  state.decode(new ProducerState().encode())
  expect([state.isEmpty, state.transactions.openCount, state.rewinds]).toEqual([true, 0, 2])
})

it("shrinks its table when most producers have expired, and keeps the others as they were", () => {
  const [crowded, alone] = [new ProducerState(() => 100), new ProducerState(() => 100)]
  for (let id = 100; id < 140; id++) crowded.appended(batch(0, 0, 1, id), 0, id, 0)
  for (const state of [crowded, alone]) for (let i = 0; i < 7; i++) state.appended(batch(0, i, 1), 0, 200 + i, 50)
  crowded.expire(100)
  expect([crowded.encode(), crowded.memoryBytes]).toEqual([alone.encode(), alone.memoryBytes])
  expect([crowded.truncateTo(205), crowded.truncateTo(202)]).toEqual([true, false])
})

describe("estimated ages", () => {
  const copied = (count: number, budget = new ProducerBudget(2)) => {
    const state = new ProducerState(() => 1_000, budget)
    for (let id = 0; id < count; id++) state.appended(batch(0, 0, 1, id), 0, id, 5_000, true)
    return state
  }

  it("do not keep a new producer out until the leader has confirmed them", () => {
    const state = copied(2)
    expect(state.check(batch(0, 0, 1), 0, 5_000).errorCode).toBe(ErrorCode.NONE)
    state.adoptAges(state.askAges(2), [400, 400], 5_000)
    expect(state.check(batch(0, 0, 1), 0, 5_000).errorCode).toBe(ErrorCode.POLICY_VIOLATION)
    expect(state.ageOf(1, 5_100)).toBe(500)
  })

  it("are all asked for, across tables, and leave the budget", () => {
    const budget = new ProducerBudget(2)
    const state = copied(PRODUCERS_PER_TABLE + 1, budget)
    for (const count of [4_000, 97, 0]) {
      const ids = state.askAges(4_000)
      expect(ids).toHaveLength(count)
      state.adoptAges(ids, Array(count).fill(EXPIRED), 5_000)
    }
    copied(3, budget).clear()
    expect(budget).toMatchObject({ used: 0, estimates: 0 })
  })

  it("ignore an answer from before the producer's latest batch, or from before a truncation", () => {
    const state = copied(1)
    for (const change of [() => state.appended(batch(0, 1, 1, 0), 0, 1, 5_000, true), () => state.truncateTo(1)]) {
      const ids = state.askAges(1)
      change()
      state.adoptAges(ids, [EXPIRED], 5_000)
      expect([state.ageOf(0, 5_000), state.estimates]).toEqual([0, 1])
    }
  })

  it("keep and list an expired producer while its transaction is open", () => {
    const state = copied(0)
    const fields = { producerId: PRODUCER, producerEpoch: 0, baseSequence: 0, transactional: true }
    state.appended(buildBatch([{ timestamp: 1 }], fields), 0, 0, 5_000, true)
    state.adoptAges(state.askAges(1), [EXPIRED], 5_000)
    expect(atOnce(mostActive(state, 5_000, 9))).toMatchObject([{ producerId: PRODUCER }])
  })
})

it("a limited list has the open transactions and the most recent producers", () => {
  const state = new ProducerState()
  const fields = { producerId: 0, producerEpoch: 0, baseSequence: 0, transactional: true }
  state.appended(buildBatch([{ timestamp: 1 }], fields), 0, 0, 0)
  for (let id = 1; id <= 5_000; id++) state.appended(batch(0, 0, 1, id), 0, id, id)
  expect(atOnce(mostActive(state, 5_000, 3)).map(({ producerId }) => producerId)).toEqual([0, 5_000, 4_999])
})
