/**
 * A transactional bank workload for a failing cluster. For each order in the input topic, it debits one account and
 * credits another, in partitions that may have different leaders. One transaction in ten is aborted on purpose. Each
 * teller stops at a random moment as if it were killed: its connections close mid-request, and its successor has no
 * state from it. A teller that deserts has no successor.
 *
 * No read_committed read may show money created or lost (`Ledger`). At the end, each order below the bank's committed
 * offset must be booked once on both sides, and no later order may be booked.
 */

import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { LATEST, lastStableOffset, listOffset } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPartition } from "@chronik-effect/client/consume/Fetch.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect } from "effect"
import { ACCOUNTS_PARTITIONS, BankViolation, Ledger, sidesOf, VOID } from "./Ledger.ts"
import { TRANSACTION_MS_MAX, TransactionalProcessor } from "./TransactionalProcessor.ts"

export const ACCOUNTS_TOPIC = "accounts"
const GROUP = "bank"
const ORDERS_MAX = 5
const ABORTED = 0.1
const LIFE_MS_MAX = 6_000
/** Time for the abort record, its markers and the check, on a busy host. */
const ENDING_MS_MAX = 5_000
/** The default of `transaction.abort.timed.out.transaction.cleanup.interval.ms`. */
const CLEANUP_INTERVAL_MS = 10_000
const PARTITIONS = Array.from({ length: ACCOUNTS_PARTITIONS }, (_, partition) => partition)

export interface BankOptions {
  readonly bootstrap: string
  /** The input topic. Each record is one order. */
  readonly input: string
  readonly inputs: number
  readonly seed: number
  /** The pause between two polls. */
  readonly paceMs: number
}

/** An abandoned transaction: when it was left open, and the partitions' end offsets at that time. */
export interface AbandonedTransaction {
  readonly atMs: number
  readonly ends: ReadonlyArray<number>
}

export class Bank {
  committed = 0
  aborted = 0
  /** The number of teller runs that ended with an error. */
  lives = 0
  lastError = ""
  readonly #options: BankOptions
  readonly #random: Prng
  readonly #books = new Ledger()
  /** The next offset to read, by partition of the accounts topic. */
  readonly #readTo: Array<number> = Array.from({ length: ACCOUNTS_PARTITIONS }, () => 0)

  constructor(options: BankOptions) {
    this.#options = options
    this.#random = new Prng(options.seed)
  }

  /** Runs the workload. Rejects at the first violation. */
  async run(stopped: AbortSignal): Promise<void> {
    const tellers = Array.from({ length: this.#options.inputs }, (_, input) => this.#serve(input, stopped))
    await Promise.all([...tellers, this.#audit(stopped)])
  }

  async #serve(input: number, stopped: AbortSignal): Promise<void> {
    while (!stopped.aborted) {
      const life = Effect.timeoutOption(Effect.scoped(this.#life(input, stopped)), this.#random.below(LIFE_MS_MAX))
      await Effect.runPromise(
        Effect.catch(life, (error) =>
          Effect.sync(() => {
            this.lives++
            this.lastError = error.message
          })
        )
      )
    }
  }

  #begin(input: number, id = `${GROUP}-${input}`) {
    const { bootstrap, input: topic } = this.#options
    return TransactionalProcessor.begin(bootstrap, id, {
      group: GROUP,
      input: { topic, partition: input },
      output: ACCOUNTS_TOPIC
    })
  }

  /** Leaves a transaction open in each partition, which only its timeout can end. */
  async abandonTransaction(): Promise<AbandonedTransaction> {
    const entries = PARTITIONS.map((partition) => ({ partition, value: VOID }))
    const leave = Effect.scoped(Effect.flatMap(this.#begin(0, "deserter"), (teller) => teller.enter(entries)))
    await Effect.runPromise(Effect.retry(leave, { times: 5 }))
    const ends = await this.#withClient((client) =>
      Effect.forEach(PARTITIONS, (partition) => listOffset(client, ACCOUNTS_TOPIC, partition, LATEST))
    )
    return { atMs: performance.now(), ends }
  }

  /**
   * Checks on a healthy cluster that consumers get past an abandoned transaction by its timeout, or now if the timeout
   * has passed. Returns the time since it was abandoned. A restart of all nodes also restarts their cleanup interval.
   */
  async getsPast({ atMs, ends }: AbandonedTransaction, allRestarted: boolean): Promise<number> {
    const earliestMs = performance.now() + (allRestarted ? CLEANUP_INTERVAL_MS : 0)
    const deadlineMs = Math.max(atMs + TRANSACTION_MS_MAX + CLEANUP_INTERVAL_MS, earliestMs) + ENDING_MS_MAX
    for (const [partition, end] of ends.entries()) {
      while ((await this.#withClient((client) => lastStableOffset(client, ACCOUNTS_TOPIC, partition))) < end) {
        if (performance.now() > deadlineMs) {
          throw new BankViolation(
            `consumers of ${ACCOUNTS_TOPIC}-${partition} are still blocked before ${end} after the transaction ` +
              "timeout"
          )
        }
        await new Promise((next) => setTimeout(next, this.#options.paceMs))
      }
    }
    return performance.now() - atMs
  }

  readonly #life = Effect.fnUntraced(function* (this: Bank, input: number, stopped: AbortSignal) {
    const { input: topic } = this.#options
    const teller = yield* this.#begin(input)
    while (!stopped.aborted) {
      const { client, position } = teller
      const end = yield* lastStableOffset(client, topic, input)
      const orders = yield* readPartition(client, topic, input, position, Math.min(end, position + ORDERS_MAX))
      if (orders.length === 0) {
        yield* Effect.sleep(this.#options.paceMs)
        continue
      }
      const isCommitted = !this.#random.chance(ABORTED)
      const sides = orders.flatMap(({ offset }) => sidesOf(input, offset))
      const entries = isCommitted ? sides : sides.map((side) => ({ ...side, value: VOID }))
      yield* teller.book(entries, orders.at(-1)!.offset + 1, isCommitted)
      if (isCommitted) this.committed++
      else this.aborted++
    }
  })

  async #audit(stopped: AbortSignal): Promise<void> {
    while (!stopped.aborted) {
      await this.#withClient((client) => this.#readOn(client)).catch((error: unknown) => {
        if (error instanceof BankViolation) throw error
      })
      await new Promise((next) => setTimeout(next, this.#options.paceMs))
    }
  }

  #withClient<A, E>(use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> {
    const { bootstrap } = this.#options
    return Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap, clientId: "auditor" }), use)))
  }

  readonly #readOn = Effect.fnUntraced(function* (this: Bank, client: KafkaClient) {
    for (const partition of PARTITIONS) {
      const end = yield* lastStableOffset(client, ACCOUNTS_TOPIC, partition)
      for (const { value, offset } of yield* readPartition(
        client,
        ACCOUNTS_TOPIC,
        partition,
        this.#readTo[partition]!,
        end
      )) {
        this.#books.read({ partition, value: Buffer.from(value!).toString() }, offset)
      }
      this.#readTo[partition] = end
    }
  })

  /** Checks the final state. Throws at the first violation. */
  async verify(): Promise<void> {
    const { input: topic, inputs } = this.#options
    // A new teller aborts any transaction that the last teller left open.
    for (let input = 0; input < inputs; input++) await Effect.runPromise(Effect.scoped(this.#begin(input)))
    await this.#withClient((client) => this.#readOn(client))
    const offsets = await this.#withClient((client) => groupOffsets(client, GROUP))
    let expected = 0
    for (let input = 0; input < inputs; input++) {
      const position = offsets.find((one) => one.topic === topic && one.partition === input)?.offset ?? 0
      const orders = await this.#withClient((client) => readPartition(client, topic, input, 0, position))
      for (const { offset } of orders) {
        for (const { value } of sidesOf(input, offset)) {
          expected++
          if (!this.#books.booked.has(value)) {
            throw new BankViolation(`the bank has read ${topic}-${input} to ${position}, but ${value} is not booked`)
          }
        }
      }
    }
    const booked = this.#books.booked.size
    if (booked !== expected) {
      throw new BankViolation(`${booked} entries are booked, but the orders that were read have ${expected}`)
    }
  }
}
