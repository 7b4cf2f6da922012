/**
 * Random interleavings of producers, time, markers, failed writes and coordinator restarts. In any order, no producer
 * gets an identity that another holds, an acknowledged commit takes effect once on all its partitions, and no
 * transaction stays open forever.
 */

import * as fc from "fast-check"
import { expect, test } from "vitest"
import type { Decision, TicketResponse } from "../../src/coordinator/Decision.ts"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import type { TransactionCommand, TransactionResult } from "../../src/transaction/Commands.ts"
import { hasPartition, partitionSet } from "../../src/transaction/PartitionSet.ts"
import { TransactionState } from "../../src/transaction/Transaction.ts"
import { type Ending, TransactionMachine } from "../../src/transaction/TransactionMachine.ts"
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type TransactionRecord
} from "../../src/transaction/TransactionRecord.ts"
import { momentAt } from "../model/Moments.ts"

type Action = "initialize" | "again" | "enrol" | "commit" | "abort" | "mark" | "tick" | "forget" | "restart"
interface Step {
  readonly action: Action
  readonly producer: number
  readonly passMs: number
  readonly log: "commit" | "hold" | "fail"
}

interface Producer {
  readonly transactionalId: string
  readonly version: 0 | 2
  producerId: number
  producerEpoch: number
  /** The acknowledged part of the open transaction. */
  verified: Set<number>
}

const TIMEOUT_MS = 500
const EXPIRATION_MS = 20_000

class TransactionModel {
  machine: TransactionMachine
  now = 1_000
  readonly log: Array<TransactionRecord> = []
  /** Each `producerId/epoch` that was issued. */
  readonly given = new Set<string>()
  /** Transaction outcomes by producer identity: as acknowledged, and as written in markers. */
  readonly promised = new Map<string, { readonly committed: boolean; readonly partitions: ReadonlyArray<number> }>()
  readonly marked = new Map<string, boolean>()
  readonly producers: ReadonlyArray<Producer>
  #endings: Array<Ending> = []
  #nextProducerId = 100
  #ticket = 0
  #partition = 0
  readonly #asked = new Map<number, (result: TransactionResult) => void>()
  #held: Array<{
    ticket: number
    command: TransactionCommand | undefined
    decision: Decision<TransactionRecord, TransactionResult>
  }> = []

  constructor() {
    this.machine = this.#make()
    this.producers = ([0, 2, 0, 2] as const).map((version, i) => ({
      transactionalId: `t${i >> 1}`,
      version,
      producerId: -1,
      producerEpoch: -1,
      verified: new Set<number>()
    }))
  }

  #make(): TransactionMachine {
    const config = { timeoutMsMax: () => TIMEOUT_MS, expirationMs: () => EXPIRATION_MS, cleanupIntervalMs: () => 1 }
    return new TransactionMachine(config, () => this.#nextProducerId++, UNLIMITED_ROOM)
  }

  take({ action, producer, passMs, log }: Step): void {
    this.now += passMs
    const who = this.producers[producer]!
    if (action === "restart") this.restart()
    else if (action === "tick") this.#decided(-1, undefined, this.machine.tick(momentAt(this.now)))
    else if (action === "forget") this.#ask({ _tag: "Forget" }, () => {})
    else if (action === "mark") this.mark()
    else this.#act(who, action)
    if (log === "commit") this.commit()
    else if (log === "fail") this.fail()
  }

  #act(who: Producer, action: Exclude<Action, "restart" | "tick" | "forget" | "mark">): void {
    const { transactionalId, producerId, producerEpoch, version } = who
    const held = { producerId, producerEpoch }
    if (producerId < 0) action = "initialize"
    if (action === "initialize" || action === "again") {
      const expected = action === "again" && producerId >= 0 ? held : undefined
      this.#ask({ _tag: "Initialize", transactionalId, timeoutMs: TIMEOUT_MS, expected }, (result) => {
        if (result.errorCode !== ErrorCode.NONE) return
        const key = `${result.producerId}/${result.producerEpoch}`
        // Only a producer that retries its own request gets the same response.
        if (expected === undefined) expect(this.given.has(key), `${key} is given once`).toBe(false)
        this.given.add(key)
        Object.assign(who, { producerId: result.producerId, producerEpoch: result.producerEpoch, verified: new Set() })
      })
    } else if (action === "enrol") {
      const partition = this.#partition++
      const partitions = partitionSet([["t", [partition]]])
      this.#ask({ _tag: "Enrol", transactionalId, ...held, partitions, clientVersion: version }, ({ errorCode }) => {
        if (errorCode === ErrorCode.PRODUCER_FENCED) who.producerId = -1
        if (errorCode === ErrorCode.NONE && who.producerEpoch === producerEpoch) who.verified.add(partition)
      })
    } else {
      const committed = action === "commit"
      this.#ask({ _tag: "End", transactionalId, ...held, committed, clientVersion: version }, (result) => {
        const verified = [...who.verified]
        if (result.errorCode === ErrorCode.PRODUCER_FENCED) who.producerId = -1
        if (result.errorCode !== ErrorCode.NONE || verified.length === 0) return
        const key = `${producerId}/${producerEpoch}/${Math.min(...verified)}`
        const earlier = this.promised.get(key)
        if (earlier !== undefined) expect(earlier.committed).toBe(committed)
        this.promised.set(key, { committed, partitions: verified })
        if (who.producerEpoch !== producerEpoch) return
        who.verified = new Set()
        if (version === 2) Object.assign(who, { producerId: result.producerId, producerEpoch: result.producerEpoch })
      })
    }
  }

  #ask(command: TransactionCommand, told: (result: TransactionResult) => void): void {
    const ticket = this.#ticket++
    this.#asked.set(ticket, told)
    this.#decided(ticket, command, this.machine.decide(ticket, command, momentAt(this.now)))
  }

  #decided(
    ticket: number,
    command: TransactionCommand | undefined,
    decision: Decision<TransactionRecord, TransactionResult>
  ): void {
    this.#held.push({ ticket, command, decision })
  }

  commit(): void {
    const held = this.#held
    this.#held = []
    for (const { ticket, command, decision } of held) {
      if (!this.machine.isStillValid(decision)) {
        this.#send(
          this.machine.reject(ticket, command, decision, ErrorCode.COORDINATOR_NOT_AVAILABLE, momentAt(this.now))
            .responses
        )
        continue
      }
      for (const record of decision.records) {
        this.log.push(record)
        this.machine.replay(record, momentAt(this.now))
      }
      this.#send(decision.responses)
    }
    this.#endings.push(...this.machine.takeEndings())
  }

  /** The round's first write fails, so the writes that depend on it must not happen. */
  fail(): void {
    const first = this.#held.findIndex(({ decision }) => decision.records.length > 0)
    const [failed] = first < 0 ? [] : this.#held.splice(first, 1)
    if (failed !== undefined) {
      const { ticket, command, decision } = failed
      this.#send(
        this.machine.reject(ticket, command, decision, ErrorCode.COORDINATOR_NOT_AVAILABLE, momentAt(this.now))
          .responses
      )
    }
    this.commit()
  }

  mark(): void {
    const endings = this.#endings
    this.#endings = []
    for (const ending of endings) {
      const { transactionalId, transaction } = ending
      const { producerId, producerEpoch, partitions, state } = transaction
      for (const partition of partitions.get("t") ?? []) {
        const committed = state === TransactionState.PrepareCommit
        const earlier = this.marked.get(`${partition}`)
        if (earlier !== undefined) expect(earlier, `markers of partition ${partition} agree`).toBe(committed)
        this.marked.set(`${partition}`, committed)
      }
      this.#ask({ _tag: "Marked", transactionalId, producerId, producerEpoch }, ({ errorCode }) => {
        if (errorCode !== ErrorCode.NONE) this.#endings.push(ending)
      })
    }
  }

  /** Another node takes over, using only the log's bytes. */
  restart(): void {
    this.#held = []
    this.#asked.clear()
    this.#endings = []
    this.machine = this.#make()
    for (const record of this.log) {
      const { key, value } = encodeTransactionRecord(record)
      this.machine.load(decodeTransactionRecord(key, value)!)
    }
    this.machine.loaded(momentAt(this.now))
    this.#endings.push(...this.machine.takeEndings())
  }

  #send(responses: ReadonlyArray<TicketResponse<TransactionResult>>): void {
    for (const { ticket, response } of responses) {
      const told = this.#asked.get(ticket)
      expect(told, "each request gets one response").toBeDefined()
      this.#asked.delete(ticket)
      told!(response)
    }
  }

  /** All producers stop, and open transactions time out. */
  settle(): void {
    this.commit()
    for (let round = 0; round < 8; round++) {
      this.mark()
      this.commit()
      for (let at = this.machine.nextDeadline(); at !== undefined; at = this.machine.nextDeadline()) {
        this.now = Math.max(this.now, at)
        this.#decided(-1, undefined, this.machine.tick(momentAt(this.now)))
        this.commit()
      }
    }
    expect(this.#asked.size, "no request waits").toBe(0)
  }
}

const step: fc.Arbitrary<Step> = fc.record({
  action: fc.oneof(
    { weight: 1, arbitrary: fc.constantFrom<Action>("initialize", "again") },
    { weight: 8, arbitrary: fc.constantFrom<Action>("enrol", "enrol", "commit", "abort", "mark", "mark") },
    { weight: 1, arbitrary: fc.constantFrom<Action>("tick", "forget", "restart") }
  ),
  // Producers 1 and 3 share the transactional ids of 0 and 2, and fence them when they start.
  producer: fc.constantFrom(0, 0, 0, 0, 0, 2, 2, 2, 2, 2, 1, 3),
  passMs: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 50, 50, 600, 30_000),
  log: fc.constantFrom("commit", "commit", "commit", "hold", "fail")
})

test("the coordinator's guarantees hold in any order of events", async () => {
  let promises = 0
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 120, size: "max" }), (steps) => {
      const world = new TransactionModel()
      for (const next of steps) world.take(next)
      world.settle()
      for (const { committed, partitions } of world.promised.values()) {
        promises++
        for (const partition of partitions) expect(world.marked.get(`${partition}`)).toBe(committed)
      }
      for (const [, transaction] of world.machine.transactions()) {
        expect([TransactionState.Ongoing, TransactionState.PrepareAbort, TransactionState.PrepareCommit]).not.toContain(
          transaction.state
        )
        expect(hasPartition(transaction.partitions, "t", 0)).toBe(false)
      }
    }),
    { numRuns: 500 }
  )
  expect(promises, "transactions ended in the runs").toBeGreaterThan(500)
})
