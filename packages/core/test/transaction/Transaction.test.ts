/**
 * Each step of a transaction in each possible state, for transactions v1 and v2. The expected error codes are Apache
 * Kafka 4.3's.
 */

import { describe, expect, test } from "vitest"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { partitionSet } from "../../src/transaction/PartitionSet.ts"
import {
  addPartitions,
  complete,
  end,
  fence,
  initialize,
  nextIdentity,
  type Step,
  type Transaction,
  TransactionState
} from "../../src/transaction/Transaction.ts"
import { TransactionMachine } from "../../src/transaction/TransactionMachine.ts"
import { momentAt } from "../model/Moments.ts"

const ID = 7
const FRESH = 900
const takeProducerId = () => FRESH
const PARTITIONS = partitionSet([["orders", [2, 0]]])

const of = (step: Step): Transaction => {
  if (typeof step === "number") throw new Error(`expected a step, got error ${step}`)
  return step
}
const begin = (epoch = 4): Transaction => ({
  ...of(initialize(undefined, 60_000, undefined, 1_000, () => ID)),
  producerEpoch: epoch
})
const producer = ({ producerId, producerEpoch }: Transaction) => ({ producerId, producerEpoch })
const before = (transaction: Transaction) => ({
  ...producer(transaction),
  producerEpoch: transaction.producerEpoch - 1
})
const open = (version: number, epoch = 4) => {
  const empty = begin(epoch)
  return of(addPartitions(empty, producer(empty), PARTITIONS, version, 2_000))
}
const ended = (committed: boolean, version: number) => {
  const ongoing = open(version)
  return of(end(ongoing, producer(ongoing), committed, version, 3_000, takeProducerId))
}
const STATES = {
  Empty: () => begin(),
  CompleteAbort: (version: number) => complete(ended(false, version), 4_000),
  CompleteCommit: (version: number) => complete(ended(true, version), 4_000),
  PrepareAbort: (version: number) => ended(false, version),
  PrepareCommit: (version: number) => ended(true, version)
}

const name = (code: Step): string =>
  typeof code === "number"
    ? Object.entries(ErrorCode).find(([, value]) => value === code)![0]
    : Object.entries(TransactionState).find(([, value]) => value === code.state)![0]

describe("EndTxn", () => {
  test.each([
    ["Empty", "INVALID_TXN_STATE", "INVALID_TXN_STATE"],
    ["CompleteAbort", "NONE", "INVALID_TXN_STATE"],
    ["CompleteCommit", "INVALID_TXN_STATE", "NONE"],
    ["PrepareAbort", "CONCURRENT_TRANSACTIONS", "INVALID_TXN_STATE"],
    ["PrepareCommit", "INVALID_TXN_STATE", "CONCURRENT_TRANSACTIONS"]
  ] as const)("first generation in %s: abort %s, commit %s", (state, abort, commit) => {
    const current = STATES[state](0)
    const ask = (committed: boolean) => name(end(current, producer(current), committed, 0, 9_000, takeProducerId))
    expect([ask(false), ask(true)]).toEqual([abort, commit])
    expect(name(end(current, before(current), false, 0, 9_000, takeProducerId))).toBe("PRODUCER_FENCED")
  })

  // A retry carries the epoch before the bump, and the next EndTxn the epoch after it. Kafka fences a producer whose
  // next EndTxn comes too soon.
  test.each([
    ["Empty", "PRODUCER_FENCED", "CompleteAbort", "PRODUCER_FENCED", "INVALID_TXN_STATE"],
    ["CompleteAbort", "NONE", "CompleteAbort", "INVALID_TXN_STATE", "INVALID_TXN_STATE"],
    ["CompleteCommit", "INVALID_TXN_STATE", "CompleteAbort", "NONE", "INVALID_TXN_STATE"],
    [
      "PrepareAbort",
      "CONCURRENT_TRANSACTIONS",
      "CONCURRENT_TRANSACTIONS",
      "INVALID_TXN_STATE",
      "CONCURRENT_TRANSACTIONS"
    ],
    [
      "PrepareCommit",
      "INVALID_TXN_STATE",
      "CONCURRENT_TRANSACTIONS",
      "CONCURRENT_TRANSACTIONS",
      "CONCURRENT_TRANSACTIONS"
    ]
  ] as const)("second generation in %s: abort again %s, abort %s, commit again %s, commit %s", (state, ...expected) => {
    const current = STATES[state](2)
    const ask = (committed: boolean, who: (transaction: Transaction) => ReturnType<typeof producer>) =>
      name(end(current, who(current), committed, 2, 9_000, takeProducerId))
    expect([ask(false, before), ask(false, producer), ask(true, before), ask(true, producer)]).toEqual(expected)
  })

  test("bumps the epoch only for transactions v2, and returns the identity to continue with", () => {
    expect(producer(ended(true, 0))).toEqual({ producerId: ID, producerEpoch: 4 })
    expect(nextIdentity(ended(true, 2))).toEqual({ producerId: ID, producerEpoch: 5 })
  })

  test("the last epoch is followed by a new id, and a retry of that EndTxn is recognized", () => {
    const ongoing = open(2, 32_766)
    const ending = of(end(ongoing, producer(ongoing), true, 2, 3_000, takeProducerId))
    expect(nextIdentity(ending)).toEqual({ producerId: FRESH, producerEpoch: 0 })
    expect(producer(ending)).toEqual({ producerId: ID, producerEpoch: 32_767 })
    expect(name(end(ending, producer(ongoing), true, 2, 4_000, takeProducerId))).toBe("CONCURRENT_TRANSACTIONS")
    const done = complete(ending, 4_000)
    expect(producer(done)).toEqual({ producerId: FRESH, producerEpoch: 0 })
    expect(name(end(done, producer(ongoing), true, 2, 5_000, takeProducerId))).toBe("NONE")
    expect(name(end(done, producer(ongoing), false, 2, 5_000, takeProducerId))).toBe("INVALID_TXN_STATE")
  })
})

describe("InitProducerId", () => {
  test("a new producer raises the epoch; the predecessor cannot begin again", () => {
    const first = begin()
    const second = of(initialize(first, 60_000, undefined, 5_000, takeProducerId))
    expect(producer(second)).toEqual({ producerId: ID, producerEpoch: 5 })
    expect(name(initialize(second, 60_000, producer(first), 6_000, takeProducerId))).toBe("PRODUCER_FENCED")
  })

  test("a producer that reinitializes has its epoch bumped once, however often it retries", () => {
    const first = begin()
    const again = of(initialize(first, 60_000, producer(first), 5_000, takeProducerId))
    expect(producer(again)).toEqual({ producerId: ID, producerEpoch: 5 })
    expect(producer(of(initialize(again, 60_000, producer(first), 5_000, takeProducerId)))).toEqual(producer(again))
    expect(name(initialize(again, 60_000, { producerId: 8, producerEpoch: 4 }, 5_000, takeProducerId))).toBe(
      "PRODUCER_FENCED"
    )
  })

  test("an open transaction is aborted with an epoch that no producer gets", () => {
    const fenced = of(initialize(open(0), 60_000, undefined, 5_000, takeProducerId))
    expect([name(fenced), fenced.producerEpoch]).toEqual(["PrepareAbort", 5])
    expect(name(initialize(fenced, 60_000, undefined, 5_000, takeProducerId))).toBe("CONCURRENT_TRANSACTIONS")
    expect(producer(of(initialize(complete(fenced, 6_000), 60_000, undefined, 7_000, takeProducerId)))).toEqual({
      producerId: ID,
      producerEpoch: 6
    })
  })

  test("after the last epoch comes a new id, even if the last one was used to fence", () => {
    const last = begin(32_766)
    expect(producer(of(initialize(last, 60_000, undefined, 5_000, takeProducerId)))).toEqual({
      producerId: FRESH,
      producerEpoch: 0
    })
    const fenced = of(fence(open(2, 32_766), 5_000, takeProducerId))
    expect(fenced.producerEpoch).toBe(32_767)
    expect(producer(complete(fenced, 6_000))).toEqual({ producerId: FRESH, producerEpoch: 0 })
  })

  test("the producer must retry if no id is available", () => {
    expect(name(initialize(undefined, 60_000, undefined, 0, () => -1))).toBe("COORDINATOR_LOAD_IN_PROGRESS")
    expect(name(end(open(2, 32_766), { producerId: ID, producerEpoch: 32_766 }, true, 2, 0, () => -1))).toBe(
      "CONCURRENT_TRANSACTIONS"
    )
  })
})

describe("AddPartitionsToTxn", () => {
  test("starts a transaction with the first partition and keeps its start time", () => {
    const ongoing = open(0)
    const more = of(
      addPartitions(
        ongoing,
        producer(ongoing),
        partitionSet([
          ["orders", [1]],
          ["bills", [3]]
        ]),
        0,
        8_000
      )
    )
    expect([more.startedAt, more.updatedAt]).toEqual([2_000, 8_000])
    expect([...more.partitions]).toEqual([
      ["orders", [0, 1, 2]],
      ["bills", [3]]
    ])
    expect(name(addPartitions(more, producer(more), PARTITIONS, 0, 9_000))).toBe("NONE")
  })

  test.each([
    [{ producerId: 8, producerEpoch: 4 }, "INVALID_PRODUCER_ID_MAPPING"],
    [{ producerId: ID, producerEpoch: 3 }, "PRODUCER_FENCED"],
    [{ producerId: ID, producerEpoch: 5 }, "PRODUCER_FENCED"]
  ])("rejects %o with %s", (who, expected) => {
    expect(name(addPartitions(open(0), who, PARTITIONS, 0, 9_000))).toBe(expected)
    expect(name(addPartitions(undefined, who, PARTITIONS, 0, 9_000))).toBe("INVALID_PRODUCER_ID_MAPPING")
  })

  test("waits for the previous transaction to end", () => {
    const ending = ended(true, 0)
    expect(name(addPartitions(ending, producer(ending), PARTITIONS, 0, 9_000))).toBe("CONCURRENT_TRANSACTIONS")
    const next = of(addPartitions(complete(ending, 9_000), producer(ending), PARTITIONS, 0, 9_500))
    expect([next.startedAt, [...next.partitions]]).toEqual([9_500, [...PARTITIONS]])
  })
})

test("an overdue transaction can commit until the next clean-up", () => {
  const config = { timeoutMsMax: () => 60_000, expirationMs: () => 1e9, cleanupIntervalMs: () => 10_000 }
  const machine = new TransactionMachine(config, takeProducerId, UNLIMITED_ROOM)
  machine.load({ transactionalId: "t", value: { ...open(2), startedAt: 12_000, timeoutMs: 100 } })
  machine.loaded(momentAt(12_000))
  expect(machine.tick(momentAt(19_999)).records).toEqual([])
  expect(machine.tick(momentAt(20_000)).records).toMatchObject([{ value: { state: TransactionState.PrepareAbort } }])
})

test.each([
  [TransactionState.CompleteCommit, true, "NONE"],
  [TransactionState.CompleteAbort, false, "NONE"],
  [TransactionState.CompleteAbort, true, "COORDINATOR_LOAD_IN_PROGRESS"]
])("after the state %d, and with a full heap (%s), a new transaction gets %s", (state, isHeapFull, expected) => {
  const config = { timeoutMsMax: () => 60_000, expirationMs: () => 1e9, cleanupIntervalMs: () => 1 }
  const machine = new TransactionMachine(config, takeProducerId, { ...UNLIMITED_ROOM, isHeapFull })
  const value = { ...open(2), state, partitions: new Map() }
  machine.load({ transactionalId: "t", value })
  machine.loaded(momentAt(0))
  const { producerId, producerEpoch } = value
  const command = { transactionalId: "t", producerId, producerEpoch, partitions: PARTITIONS, clientVersion: 2 }
  const { responses } = machine.decide(1, { _tag: "Enrol", ...command }, momentAt(1))
  expect(responses).toMatchObject([{ response: { errorCode: ErrorCode[expected as "NONE"] } }])
})

describe("a coordinator that takes over", () => {
  test.each([
    ["in the future", -1, 0, 100],
    ["recent", 30, 0, 70],
    ["long overdue", 400, 0, -300],
    ["old only by a time that is in doubt", 1_000, 970, 70]
  ])("sets the timer of a transaction whose start is %s", (_, ageMs, doubtedMs, leftMs) => {
    const config = { timeoutMsMax: () => 60_000, expirationMs: () => 1e9, cleanupIntervalMs: () => 1 }
    const machine = new TransactionMachine(config, takeProducerId, UNLIMITED_ROOM)
    machine.load({ transactionalId: "t", value: { ...open(2), startedAt: 1e12, timeoutMs: 100 } })
    machine.loaded({ ...momentAt(500, 1e12 + ageMs), expiry: { nowMs: 1e12 + ageMs, doubtedMs: () => doubtedMs } })
    expect(machine.nextDeadline()).toBe(500 + leftMs)
  })

  test("waits no longer than the timeout for a transaction that began by a clock ahead of its own", () => {
    const machine = new TransactionMachine(
      { timeoutMsMax: () => 60_000, expirationMs: () => 1e9, cleanupIntervalMs: () => 1 },
      takeProducerId,
      UNLIMITED_ROOM
    )
    const value = { ...open(2), startedAt: 5_000_000 }
    machine.load({ transactionalId: "t", value })
    machine.loaded(momentAt(10_000))
    expect(machine.nextDeadline()).toBe(10_000 + value.timeoutMs)
    expect(machine.tick(momentAt(70_000)).records).toMatchObject([{ value: { state: TransactionState.PrepareAbort } }])
  })
})
