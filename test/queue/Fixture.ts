/** The fixture of the queue's tests: a topic and a group of their own, and a record of what the workers report. */
import { createTopic } from "@chronik-effect/client/Admin.ts"
import { alterConfigs } from "@chronik-effect/client/ConfigAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { expect, onTestFinished } from "vitest"
import {
  connectQueue,
  type Handler,
  type Job,
  type QueueError,
  type QueueOptions,
  type WorkOptions
} from "../../packages/cli/src/queue/index.ts"

let topics = 0

export const forever = (): Promise<never> => new Promise(() => {})
export const untilAborted = ({ signal }: Job): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener("abort", resolve))
export const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

export async function setUp({ brokers }: Pick<QueueOptions, "brokers">, options: Partial<QueueOptions> = {}) {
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
          onAcknowledged: ({ value, attempt }, outcome) => confirmed.push(`${outcome} ${value}#${attempt}`),
          onError: (error) => errors.push(error),
          ...more
        }
      ),
    untilStarted: (count: number) => expect.poll(() => started.length, { interval: 10 }).toBe(count),
    /** Waits for exactly these entries, in any order. */
    untilConfirmed: (...entries: Array<string>) =>
      expect.poll(() => confirmed.toSorted(), { interval: 10 }).toEqual(entries.toSorted())
  }
}
