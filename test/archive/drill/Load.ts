/**
 * The clients of one cluster. With KafkaJS, a producer writes orders, tellers book them in transactions, and a consumer
 * group reads the bookings. A share group also works on the orders, and an operator adds tenants. The bookings are
 * tiered, and one more client reads them from the archive.
 */
import assert, { AssertionError } from "node:assert/strict"
import { setTimeout as pause } from "node:timers/promises"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import kafkajs, { type Kafka, type Producer } from "kafkajs"
import { kafkaJsSpinGuard } from "../../support/KafkaJsSpin.ts"
import { eventually } from "../../support/Until.ts"
import { readCold } from "./ColdReader.ts"
import { type DrillCluster, PASSWORD, USER } from "./DrillCluster.ts"
import {
  ACCOUNTS,
  AUDITORS,
  COMPACTED,
  type History,
  logOf,
  ORDERS,
  PARTITIONS,
  type Restored,
  TELLERS,
  WORKERS,
  type Written
} from "./History.ts"

const PACE_MS_MAX = 150
const TENANT_MS_MAX = 4_000
const LONG_TRANSACTION_MS_MAX = 3_000
const KEYS = 5
const CLIENTS = ["orders", "tenants", AUDITORS, WORKERS, ...PARTITIONS.map((partition) => `teller-${partition}`)]

const send = async (producer: Pick<Producer, "send">, record: Written): Promise<void> => {
  const [result] = await producer.send({ topic: record.topic, messages: [record] })
  record.offset = Number(result!.baseOffset)
}

export class Load {
  readonly #site: DrillCluster
  readonly #history: History
  readonly #kafka: Kafka
  readonly #violations: Array<unknown> = []
  readonly #closers: Array<() => Promise<unknown>> = []
  /** The clients that have not yet succeeded, with their last errors. */
  readonly #waiting = new Map<string, unknown>(CLIENTS.map((name) => [name, "no error"]))
  readonly #orderEnds: Array<number> = PARTITIONS.map(() => 0)
  #coldRecords = 0
  #isStopped = false

  constructor(site: DrillCluster, history: History, random: Prng, restored: Restored | undefined) {
    this.#site = site
    this.#history = history
    const guard = kafkaJsSpinGuard()
    this.#kafka = new kafkajs.Kafka({
      brokers: [...site.nodes.bootstraps],
      sasl: { mechanism: "scram-sha-512", username: USER, password: PASSWORD },
      connectionTimeout: 10_000,
      retry: { initialRetryTime: 30, retries: 6 },
      logLevel: kafkajs.logLevel.DEBUG,
      logCreator:
        () =>
        ({ log }) =>
          guard(log.message)
    })
    const start = (name: string, client: (random: Prng) => Promise<void>): void => {
      const own = random.fork()
      void this.#retry(name, () => client(own))
    }
    start("orders", (own) => this.#order(own))
    start("tenants", (own) => this.#addTenants(own))
    for (const partition of PARTITIONS) start(`teller-${partition}`, (own) => this.#book(partition, own))
    start(AUDITORS, () => this.#audit(restored))
    start(WORKERS, () => this.#work())
    start("cold reader", (own) => this.#readCold(own))
  }

  /** Waits until every client has succeeded on this cluster. */
  async works(): Promise<void> {
    await eventually("the clients", () => this.#waiting.size === 0 || this.#violations.length > 0).catch(() =>
      assert.fail(`clients make no progress: ${[...this.#waiting].join("; ")}`)
    )
  }

  /** Whether this cluster has served offloaded records, or `stop` will report why not. */
  get hasReadCold(): boolean {
    return this.#coldRecords > 0 || this.#violations.length > 0
  }

  /** Throws the first violation that a client has seen. */
  stop(): void {
    this.#isStopped = true
    // The cluster is gone, so the clients close only after their timeouts.
    void Promise.allSettled(this.#closers.map((close) => close()))
    if (this.#violations.length > 0) throw this.#violations[0]
  }

  async #retry(name: string, client: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      try {
        return await client()
      } catch (error) {
        if (error instanceof AssertionError) this.#violations.push(error)
        if (this.#waiting.has(name)) this.#waiting.set(name, error)
        await pause(PACE_MS_MAX)
      }
    }
  }

  /** Keeps a violation from a client library, which would retry the handler. */
  #check(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#violations.push(error)
    }
  }

  async #producer(transactionalId?: string): Promise<Producer> {
    const producer = this.#kafka.producer({
      idempotent: true,
      retry: { retries: 6 },
      ...(transactionalId && { transactionalId })
    })
    this.#closers.push(() => producer.disconnect())
    await producer.connect()
    return producer
  }

  async #order(random: Prng): Promise<void> {
    const producer = await this.#producer()
    for (; !this.#isStopped; await pause(random.below(PACE_MS_MAX))) {
      const partition = random.pick(PARTITIONS)
      const write = this.#history.begin((value) => [{ topic: ORDERS, partition, key: "order", value }])
      write.state = "sent"
      await send(producer, write.records[0]!)
      write.acknowledgedMs = performance.now()
      this.#orderEnds[partition] = write.records[0]!.offset! + 1
      this.#waiting.delete("orders")
    }
  }

  async #book(partition: number, random: Prng): Promise<void> {
    const name = `teller-${partition}`
    const producer = await this.#producer(name)
    for (; !this.#isStopped; await pause(random.below(PACE_MS_MAX))) {
      const [offset, key] = [this.#orderEnds[partition]!, `${name}/${random.below(KEYS)}`]
      const write = this.#history.begin(
        (value) => [
          ...PARTITIONS.map((partition) => ({ topic: ACCOUNTS, partition, key, value })),
          { topic: COMPACTED, partition, key, value: random.chance(0.2) ? null : value }
        ],
        { group: TELLERS, topic: ORDERS, partition, offset }
      )
      const transaction = await producer.transaction()
      for (const record of write.records) await send(transaction, record)
      const topics = [{ topic: ORDERS, partitions: [{ partition, offset: String(offset) }] }]
      await transaction.sendOffsets({ consumerGroupId: TELLERS, topics })
      if (random.chance(0.03)) await pause(random.below(LONG_TRANSACTION_MS_MAX))
      if (this.#isStopped || random.chance(0.2)) {
        write.state = "aborted"
        await transaction.abort()
        continue
      }
      write.state = "sent"
      await transaction.commit()
      write.acknowledgedMs = performance.now()
      this.#waiting.delete(name)
    }
  }

  async #audit(restored: Restored | undefined): Promise<void> {
    const unread = PARTITIONS.map((partition) => {
      const from = restored?.positions.find((one) => one.group === AUDITORS && one.partition === partition)?.offset ?? 0
      return restored?.records.find(
        (one) => one.topic === ACCOUNTS && one.partition === partition && one.offset >= from
      )
    })
    const consumer = this.#kafka.consumer({
      groupId: AUDITORS,
      maxWaitTimeInMs: 500,
      retry: { restartOnFailure: async () => !this.#isStopped }
    })
    this.#closers.push(() => consumer.disconnect())
    await consumer.connect()
    await consumer.subscribe({ topic: ACCOUNTS, fromBeginning: true })
    await consumer.run({
      autoCommit: false,
      eachBatch: async ({ batch: { topic, partition, messages } }) => {
        if (this.#isStopped || messages.length === 0) return
        this.#check(() => {
          // Only restored records count: KafkaJS can return an aborted one if a fetch starts inside two aborted transactions.
          const end = restored?.ends.get(logOf({ topic, partition })) ?? 0
          for (const { value, offset } of messages) if (Number(offset) < end) this.#history.checkVisible(String(value))
          if (unread[partition])
            assert.equal(Number(messages[0]!.offset), unread[partition].offset, "where a group resumes")
        })
        unread[partition] = undefined
        const offset = Number(messages.at(-1)!.offset) + 1
        const commit = { group: AUDITORS, topic, partition, offset, acknowledgedMs: Infinity }
        this.#history.commits.push(commit)
        await consumer.commitOffsets([{ topic, partition, offset: String(offset) }])
        commit.acknowledgedMs = performance.now()
        this.#waiting.delete(AUDITORS)
        await pause(PACE_MS_MAX)
      }
    })
  }

  async #work(): Promise<void> {
    const { jobs } = this.#history
    const queue = await connectQueue({
      brokers: [...this.#site.nodes.bootstraps],
      sasl: { username: USER, password: PASSWORD }
    })
    this.#closers.push(() => queue.close())
    await queue.work(
      ORDERS,
      ({ value }) => {
        this.#check(() =>
          assert(jobs.get(value)?.acknowledgedMs !== -Infinity, `the finished order ${value} runs again`)
        )
        jobs.set(value, { acknowledgedMs: Infinity })
      },
      {
        group: WORKERS,
        format: "text",
        concurrency: 6,
        onError: (error) => void (this.#waiting.has(WORKERS) && this.#waiting.set(WORKERS, error)),
        onAcknowledged: ({ value }, outcome) => {
          if (outcome !== "accept" || value === undefined) return
          jobs.set(value, { acknowledgedMs: performance.now() })
          this.#waiting.delete(WORKERS)
        }
      }
    )
  }

  #readCold(random: Prng): Promise<void> {
    return this.#site.as(USER, (client) =>
      Effect.gen({ self: this }, function* () {
        for (; !this.#isStopped; yield* Effect.sleep(PACE_MS_MAX))
          this.#coldRecords += yield* readCold(client, this.#history, random.pick(PARTITIONS))
      })
    )
  }

  async #addTenants(random: Prng): Promise<void> {
    for (; !this.#isStopped; await pause(random.below(TENANT_MS_MAX))) {
      const tenant = await this.#site.addTenant(`tenant${random.below(2 ** 30)}`)
      assert(
        this.#history.tenants.every(({ schemaId }) => schemaId !== tenant.schemaId),
        "a schema id is used twice"
      )
      this.#history.tenants.push(tenant)
      this.#waiting.delete("tenants")
    }
  }
}
