/**
 * A bank among failing nodes: for each order in its input it takes money from one account and gives it to another, in partitions that other
 * nodes may lead. One transaction in ten is aborted on purpose, and each teller ends at a random moment as a killed one does: its connections close,
 * whatever is under way, and its successor knows nothing of it. One that deserts has no successor.
 *
 * Whenever one reads what is committed, no money is made or lost (`Books`); and at the end each order up to where the bank has read is
 * booked once on both sides, and none behind that.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { LATEST, listOffset, readableEnd } from "@chronik-effect/server/client/kafka/Admin.ts"
import { readPartition } from "@chronik-effect/server/client/kafka/Fetch.ts"
import { groupOffsets } from "@chronik-effect/server/client/kafka/GroupAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import { Effect } from "effect"
import { ACCOUNTS_PARTITIONS, Books, BrokenPromise, sidesOf, VOID } from "./Books.ts"
import { Teller, TRANSACTION_MS_MAX } from "./Teller.ts"

export const ACCOUNTS_TOPIC = "accounts"
const GROUP = "bank"
const ORDERS_MAX = 5
const ABORTED = 0.1
const PAUSE_MS = 20
const LIFE_MS_MAX = 6_000
/** For the abort's record and its markers, and for asking, on a machine that others use as well. */
const ENDING_MS_MAX = 5_000
/** The default of `transaction.abort.timed.out.transaction.cleanup.interval.ms`. */
const CLEANUP_INTERVAL_MS = 10_000
const PARTITIONS = Array.from({ length: ACCOUNTS_PARTITIONS }, (_, partition) => partition)

export interface BankOptions {
  readonly bootstrap: string
  /** The orders: each record of this topic is one. */
  readonly input: string
  readonly inputs: number
  readonly seed: number
}

/** A transaction that was left open: when, and where the partitions ended then. */
export interface Desertion {
  readonly atMs: number
  readonly ends: ReadonlyArray<number>
}

export class Bank {
  committed = 0
  aborted = 0
  /** Lives that ended with an error. */
  lives = 0
  lastError = ""
  readonly #options: BankOptions
  readonly #random: Prng
  readonly #books = new Books()
  /** By partition of the accounts. */
  readonly #readTo: Array<number> = Array.from({ length: ACCOUNTS_PARTITIONS }, () => 0)

  constructor(options: BankOptions) {
    this.#options = options
    this.#random = new Prng(options.seed)
  }

  /** Rejects with the first broken promise. */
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
    return Teller.begin(bootstrap, id, { group: GROUP, input: { topic, partition: input }, output: ACCOUNTS_TOPIC })
  }

  /** Leaves a transaction open in each partition, which only its timeout ends. */
  async desert(): Promise<Desertion> {
    const entries = PARTITIONS.map((partition) => ({ partition, value: VOID }))
    const leave = Effect.scoped(Effect.flatMap(this.#begin(0, "deserter"), (teller) => teller.enter(entries)))
    await Effect.runPromise(Effect.retry(leave, { times: 5 }))
    const ends = await this.#withClient((client) =>
      Effect.forEach(PARTITIONS, (partition) => listOffset(client, ACCOUNTS_TOPIC, partition, LATEST))
    )
    return { atMs: performance.now(), ends }
  }

  /** For a cluster that is whole: readers get past it by its timeout, or now where that is over. Gives the time since it was left. */
  async getsPast({ atMs, ends }: Desertion): Promise<number> {
    const deadlineMs = Math.max(atMs + TRANSACTION_MS_MAX + CLEANUP_INTERVAL_MS, performance.now()) + ENDING_MS_MAX
    for (const [partition, end] of ends.entries()) {
      while ((await this.#withClient((client) => readableEnd(client, ACCOUNTS_TOPIC, partition))) < end) {
        if (performance.now() > deadlineMs) {
          throw new BrokenPromise(`readers of ${ACCOUNTS_TOPIC}-${partition} wait before ${end} beyond the timeout`)
        }
        await new Promise((next) => setTimeout(next, PAUSE_MS))
      }
    }
    return performance.now() - atMs
  }

  readonly #life = Effect.fnUntraced(function* (this: Bank, input: number, stopped: AbortSignal) {
    const { input: topic } = this.#options
    const teller = yield* this.#begin(input)
    while (!stopped.aborted) {
      const { client, position } = teller
      const end = yield* readableEnd(client, topic, input)
      const orders = yield* readPartition(client, topic, input, position, Math.min(end, position + ORDERS_MAX))
      if (orders.length === 0) {
        yield* Effect.sleep(PAUSE_MS)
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
        if (error instanceof BrokenPromise) throw error
      })
      await new Promise((next) => setTimeout(next, PAUSE_MS))
    }
  }

  #withClient<A, E>(use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> {
    const { bootstrap } = this.#options
    return Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap, clientId: "auditor" }), use)))
  }

  readonly #readOn = Effect.fnUntraced(function* (this: Bank, client: KafkaClient) {
    for (const partition of PARTITIONS) {
      const end = yield* readableEnd(client, ACCOUNTS_TOPIC, partition)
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

  /** Throws with a sentence that names the first broken promise. */
  async verify(): Promise<void> {
    const { input: topic, inputs } = this.#options
    // A successor ends what the last teller has left open.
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
            throw new BrokenPromise(`the bank has read ${topic}-${input} to ${position}, and ${value} is not booked`)
          }
        }
      }
    }
    const booked = this.#books.booked.size
    if (booked !== expected) {
      throw new BrokenPromise(`${booked} entries are booked, and the orders that were read are worth ${expected}`)
    }
  }
}
