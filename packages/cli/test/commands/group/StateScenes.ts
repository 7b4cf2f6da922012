/** Applications on KafkaJS that bring a group into each state. The tests of the command and of the console share them. */

import type { Broker } from "@chronik-effect/testkit/index.ts"
import { type Consumer, type ConsumerRunConfig, Kafka, logLevel, Partitioners, type Transaction } from "kafkajs"

/** No member may time out while a test looks at it. */
const PATIENCE_MS = 600_000

/** A topic, and the group of the same name that reads it. */
export class Application implements AsyncDisposable {
  readonly name: string
  readonly #broker: Broker
  readonly #kafka: Kafka
  readonly #stops: Array<() => Promise<unknown>> = []
  readonly #ended = Promise.withResolvers<void>()
  #step = Promise.withResolvers<void>()

  constructor(broker: Broker, name: string) {
    this.name = name
    this.#broker = broker
    this.#kafka = new Kafka({ brokers: [broker.bootstrap], clientId: name, logLevel: logLevel.NOTHING })
  }

  /** Creates the topic with this many records in each partition. */
  async create(records: number, partitions = 1): Promise<void> {
    await this.#broker.adminClient.createTopic({ topic: this.name, partitions })
    for (let partition = 0; partition < partitions; partition++) await this.produce(records, partition)
  }

  async produce(records: number, partition = 0): Promise<void> {
    await this.#broker.produce(this.name, Array(records).fill({ value: "order", partition }))
  }

  /** Resolves once the consumer has joined. It commits each record that it has handled. */
  async consume(config: ConsumerRunConfig = {}, fromBeginning = true): Promise<Consumer> {
    const timeouts = { sessionTimeout: PATIENCE_MS, rebalanceTimeout: PATIENCE_MS, heartbeatInterval: 200 }
    const consumer = this.#kafka.consumer({ groupId: this.name, maxWaitTimeInMs: 100, ...timeouts })
    this.#stops.push(() => consumer.disconnect())
    await consumer.subscribe({ topic: this.name, fromBeginning })
    await consumer.run({ autoCommitThreshold: 1, eachMessage: async () => {}, ...config })
    return consumer
  }

  /** Resolves once the consumer's handler hangs at this offset. */
  async hangAt(offset: number): Promise<void> {
    const reached = Promise.withResolvers<void>()
    await this.consume({
      eachMessage: async ({ message }) => {
        if (Number(message.offset) < offset) return
        reached.resolve()
        await this.#ended.promise
      }
    })
    await reached.promise
  }

  /** Starts a consumer that handles one record per call of `step`. */
  async consumeInSteps(): Promise<void> {
    await this.consume({ eachMessage: () => Promise.race([this.#step.promise, this.#ended.promise]) })
  }

  step(): void {
    this.#step.resolve()
    this.#step = Promise.withResolvers()
  }

  /** Starts a consumer whose join has to wait for the other members. */
  joinLater(): void {
    const joined = this.consume()
    this.#stops.unshift(() => joined)
  }

  async openTransaction(transactionalId: string): Promise<Transaction> {
    const createPartitioner = Partitioners.DefaultPartitioner
    const producer = this.#kafka.producer({ transactionalId, transactionTimeout: PATIENCE_MS, createPartitioner })
    this.#stops.push(() => producer.disconnect())
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: this.name, messages: [{ value: "open", partition: 0 }] })
    return transaction
  }

  caughtUp(): Promise<void> {
    return this.#broker.group(this.name).waitUntilCaughtUp()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.resolve()
    for (const stop of this.#stops) await stop()
  }
}

export interface Scene {
  readonly name: string
  readonly provoke: (application: Application) => Promise<unknown>
  /** The state of partition 0. */
  readonly reason: { readonly _tag: string; readonly [field: string]: unknown }
  readonly label: string
  /** The sentence that explains it. Absent if there is nothing to explain. */
  readonly cause?: RegExp
  /** Absent if no remedy may appear. */
  readonly remedy?: string
}

/** The scenes that take ten seconds to show come last, so that their time passes during the others. */
export const SCENES: ReadonlyArray<Scene> = [
  {
    name: "billing",
    provoke: async (application) => {
      await application.create(3, 2)
      await application.consume()
    },
    reason: { _tag: "caught-up" },
    label: "caught up"
  },
  {
    name: "indexer",
    provoke: async (application) => {
      await application.create(5_000)
      await application.consumeInSteps()
    },
    reason: { _tag: "advancing", trend: "catching-up" },
    label: "advancing",
    cause: /indexer-0: The group is advancing, and will catch up in about \d/
  },
  {
    name: "ledger",
    provoke: async (application) => {
      await application.create(1, 2)
      await application.openTransaction("importer")
      await application.produce(2)
      await application.consume()
    },
    reason: { _tag: "blocked", offset: 1, transactionalId: "importer" },
    label: "blocked",
    cause: /ledger-0: The transaction of "importer" has been open/,
    remedy: "Let the producer finish"
  },
  {
    name: "reports",
    provoke: async (application) => {
      await application.create(1, 3)
      const consumer = await application.consume()
      await application.caughtUp()
      await consumer.disconnect()
      for (const partition of [0, 1, 2]) await application.produce(2, partition)
    },
    reason: { _tag: "no-member" },
    label: "no member",
    cause: /reports-2.*: No member is assigned/,
    remedy: "The consumer has stopped"
  },
  {
    name: "shipping",
    provoke: async (application) => {
      await application.create(3)
      await application.hangAt(1)
      application.joinLater()
    },
    reason: { _tag: "rebalancing" },
    label: "rebalancing",
    cause: /shipping-0: The group is rebalancing/,
    remedy: "Wait for the rebalance"
  },
  {
    name: "mailer",
    provoke: async (application) => {
      await application.create(10, 2)
      await application.consume({}, false)
    },
    reason: { _tag: "no-commit" },
    label: "no commit",
    cause: /mailer-0, mailer-1: .* starts at the end\. .* unknown, and at most 20 records/
  },
  {
    name: "invoices",
    provoke: async (application) => {
      await application.create(5)
      await application.hangAt(2)
    },
    reason: { _tag: "not-advancing" },
    label: "not advancing",
    cause: /invoices-0: No commit for \d/,
    remedy: "still working on a long batch"
  },
  {
    name: "audit",
    provoke: async (application) => {
      await application.create(5)
      await application.hangAt(0)
    },
    reason: { _tag: "no-commit" },
    label: "no commit",
    cause: /audit-0: The member has had records to read for \d.* never committed/,
    remedy: "retries its first record"
  }
]

export interface Stage extends AsyncDisposable {
  /** Lets the slow consumer handle a record. Call it before each look, so that a slow host cannot make it stall. */
  readonly step: () => void
}

/** Starts the applications of all scenes. */
export async function stageScenes(broker: Broker): Promise<Stage> {
  const applications = SCENES.map(({ name }) => new Application(broker, name))
  await Promise.all(SCENES.map(({ provoke }, at) => provoke(applications[at]!)))
  return {
    step: () => {
      for (const one of applications) one.step()
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all(applications.map((one) => one[Symbol.asyncDispose]())))
  }
}
