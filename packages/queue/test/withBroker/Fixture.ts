/** The fixture of the queue's tests: a topic and a group of their own, and a record of what the workers report. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { makeShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { afterAll, expect, onTestFinished } from "vitest"
import {
  type ConnectOptions,
  connectQueue,
  type Handler,
  type Job,
  type QueueError,
  type WorkOptions
} from "../../src/index.ts"

let topics = 0

export const forever = (): Promise<never> => new Promise(() => {})
export const untilAborted = ({ signal }: Job): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener("abort", resolve))
export const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

/** Returns Apache Kafka under `npm run test:queue:kafka`, and otherwise a broker for this file. */
export async function anyBroker(): Promise<{ brokers: Array<string> }> {
  const external = process.env.QUEUE_TEST_BROKERS?.split(",")
  const own = external === undefined ? await startBroker() : undefined
  afterAll(() => own?.close())
  return { brokers: external ?? [...own!.brokers] }
}

export async function setUp({ brokers }: Pick<ConnectOptions, "brokers">, options: Partial<ConnectOptions> = {}) {
  const topic = `jobs-${process.pid}-${topics++}`
  const queue = await connectQueue({ brokers, ...options })
  onTestFinished(() => queue.close({ timeoutMs: 0 }))
  const started: Array<Job> = []
  /** Entries such as `accept a#2`: the outcome, the value and the attempt. */
  const confirmed: Array<string> = []
  const errors: Array<QueueError> = []
  const withClient = <A, E>(use: (client: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): Promise<A> =>
    Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: brokers.join() }), use)))
  return {
    topic,
    queue,
    started,
    confirmed,
    errors,
    withClient,
    /** The codes of the errors that are not retried broker errors. */
    codes: () => errors.map(({ code }) => code).filter((code) => code !== "BROKER"),
    send: (...values: Array<unknown>) => Promise.all(values.map((value) => queue.send(topic, value))),
    create: (partitions: number, configs: Record<string, string> = {}) =>
      withClient((client) =>
        createTopic(client, { name: topic, partitions, configs: new Map(Object.entries(configs)) })
      ),
    configure: (name: string, value: string) =>
      withClient((client) => alterConfigs(client, { kind: "group", name: topic }, [{ _tag: "Set", name, value }])),
    work: (handler: Handler<unknown> = () => {}, more: WorkOptions = {}) =>
      queue.work(
        topic,
        (job) => {
          started.push(job)
          return handler(job)
        },
        {
          retry: { delaysMs: [0], attempts: 5 },
          onAcknowledged: ({ value, attempt }, outcome) => confirmed.push(`${outcome} ${value}#${attempt}`),
          onError: (error) => errors.push(error),
          ...more
        }
      ),
    /** Takes the next job and gives it back, as a worker that crashes does. */
    crash: () =>
      withClient(
        Effect.fnUntraced(function* (client) {
          const consumer = yield* makeShareConsumer(client, { group: topic, topic, onError: () => {} })
          consumer.request(1)
          yield* Effect.repeat(consumer.take, { until: (taken) => taken.length > 0 })
        })
      ),
    /** Reads the dead letters as text. */
    deadLetters: async (count: number, name = `dlq.${topic}`) => {
      const letters: Array<Job<string>> = []
      await queue.work(name, (job) => letters.push(job), { format: "text", deadLetter: false })
      await expect.poll(() => letters.length, { interval: 10 }).toBe(count)
      return letters.sort((a, b) => (a.value < b.value ? -1 : 1))
    },
    untilStarted: (count: number) => expect.poll(() => started.length, { interval: 10 }).toBe(count),
    /** Waits for exactly these entries, in any order. */
    untilConfirmed: (...entries: Array<string>) =>
      expect.poll(() => confirmed.toSorted(), { interval: 10 }).toEqual(entries.toSorted())
  }
}
