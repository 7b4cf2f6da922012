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
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect } from "effect"
import { type Cluster, clientOptions, patienceOf } from "../../support/cluster/Contact.ts"
import { lastStableOffset, listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { ACCOUNTS_PARTITIONS, BankViolation, Ledger, sidesOf, VOID } from "./Ledger.ts"
import { type Forget, forgetAll, Receipts } from "./Receipts.ts"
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

export interface BankOptions extends Cluster {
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
  /** The entries that the auditor has read, which the log must keep. */
  readonly #entries = PARTITIONS.map((partition) => new Receipts(ACCOUNTS_TOPIC, partition))
  /** The first order of each input that is not forgotten. */
  readonly #firstOrders: Array<number>

  constructor(options: BankOptions) {
    this.#options = options
    this.#random = new Prng(options.seed)
    this.#firstOrders = Array.from({ length: options.inputs }, () => 0)
  }

  /** Runs the workload. Rejects at the first violation. */
  async run(stopped: AbortSignal): Promise<void> {
    const tellers = Array.from({ length: this.#options.inputs }, (_, input) => this.#serve(input, stopped))
    await Promise.all([...tellers, this.#follow(stopped)])
  }

  async #serve(input: number, stopped: AbortSignal): Promise<void> {
    const lifeMsMax = patienceOf(this.#options.login) * LIFE_MS_MAX
    while (!stopped.aborted) {
      const life = Effect.timeoutOption(Effect.scoped(this.#life(input, stopped)), this.#random.below(lifeMsMax))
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
    const { input: topic } = this.#options
    return TransactionalProcessor.begin(this.#options, id, {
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

  async #follow(stopped: AbortSignal): Promise<void> {
    const read = (client: KafkaClient) =>
      Effect.repeat(Effect.delay(this.#readOn(client), this.#options.paceMs), { until: () => stopped.aborted })
    while (!stopped.aborted) {
      await this.#withClient(read).catch((error: unknown) => {
        if (error instanceof BankViolation) throw error
      })
    }
  }

  #withClient<A, E>(use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> {
    const options = { ...clientOptions(this.#options), clientId: "auditor" }
    return Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient(options), use)))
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
        const entry = Buffer.from(value!).toString()
        this.#books.read({ partition, value: entry }, offset)
        this.#entries[partition]!.add(offset, entry)
      }
      this.#readTo[partition] = end
    }
  })

  /** Checks that the log still has its entries. The processed orders must be booked by the time that they are forgotten. */
  async audit(): Promise<Forget> {
    const positions = await this.#positions()
    const forgets = await Promise.all(this.#entries.map((entries) => entries.audit(this.#options)))
    const forgetOrders = (): void => {
      for (const entry of this.#bookedBefore(positions)) this.#books.booked.delete(entry)
      for (const [input, position] of positions.entries()) this.#firstOrders[input] = position
    }
    return forgetAll([...forgets, forgetOrders])
  }

  /** Checks the final state. Throws at the first violation. */
  async verify(): Promise<void> {
    // A new teller aborts any transaction that the last teller left open.
    for (const input of this.#firstOrders.keys()) await Effect.runPromise(Effect.scoped(this.#begin(input)))
    await this.#withClient((client) => this.#readOn(client))
    await this.audit()
    const expected = this.#bookedBefore(await this.#positions()).length
    const booked = this.#books.booked.size
    if (booked !== expected) {
      throw new BankViolation(`${booked} entries are booked, but the orders that were read have ${expected}`)
    }
  }

  /** Returns the committed offset of each input. */
  async #positions(): Promise<ReadonlyArray<number>> {
    const offsets = await this.#withClient((client) => groupOffsets(client, GROUP))
    return this.#firstOrders.map(
      (_, input) => offsets.find((one) => one.topic === this.#options.input && one.partition === input)?.offset ?? 0
    )
  }

  /** Returns the entries of the orders before these offsets, and throws if one is not booked. The input has no gaps. */
  #bookedBefore(positions: ReadonlyArray<number>): ReadonlyArray<string> {
    return positions.flatMap((position, input) => {
      const first = this.#firstOrders[input]!
      const read = `the bank has read ${this.#options.input}-${input} to ${position}`
      if (position < first) throw new BankViolation(`${read}, but was at ${first} before`)
      const sides = Array.from({ length: position - first }, (_, i) => sidesOf(input, first + i)).flat()
      const missing = sides.find(({ value }) => !this.#books.booked.has(value))
      if (missing !== undefined) throw new BankViolation(`${read}, but ${missing.value} is not booked`)
      return sides.map(({ value }) => value)
    })
  }
}
