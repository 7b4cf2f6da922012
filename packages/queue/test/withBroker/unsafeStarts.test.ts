/** A worker that would lose jobs does not start, in any API, and leaves the waiting jobs to a later worker. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Schema, Stream } from "effect"
import { afterAll, expect, it } from "vitest"
import { JobQueue } from "../../src/effect.ts"
import { setUp } from "./Fixture.ts"

const broker = await startBroker({ config: { "authorizer.class.name": "standard" }, users: { alice: "secret" } })
afterAll(() => broker.close())
const admin = broker.adminClient
const sasl = { username: "alice", password: "secret" }

type Options = { readonly deadLetter?: boolean; readonly configureGroup?: boolean }
type Start = (t: Awaited<ReturnType<typeof setUp>>, options: Options) => Promise<unknown>

const allow = (operation: "read" | "all", resourceName: string) =>
  admin.createAcls({
    acls: (["topic", "group"] as const).map((resourceType) => ({
      principal: "User:alice",
      operation,
      resourceType,
      resourceName
    }))
  })

const inLayer = <A, E>(program: Effect.Effect<A, E, JobQueue>): Promise<A> =>
  Effect.runPromise(Effect.provide(program, JobQueue.layer({ brokers: broker.brokers, sasl })))

const STARTS: Record<string, Start> = {
  promise: (t, options) => t.work(undefined, options),
  effect: ({ topic }, options) =>
    inLayer(JobQueue.use((queue) => Effect.scoped(queue.topic(topic, Schema.String).work(() => Effect.void, options)))),
  stream: ({ topic }, options) =>
    inLayer(JobQueue.use((queue) => Stream.runDrain(queue.topic(topic, Schema.String).stream(options))))
}

const CASES: ReadonlyArray<readonly [Options, string]> = [
  [{}, "could lose failed jobs"],
  [{ configureGroup: false }, "could lose failed jobs"],
  [{ deadLetter: false }, "could skip jobs"]
]

it.each(Object.keys(STARTS))("a worker of the %s API does not start with Read alone", async (api) => {
  const t = await setUp(broker, { sasl })
  await admin.createTopic({ topic: t.topic, configs: { "retention.unfinished": "keep" } })
  await broker.produce(t.topic, { value: '"a"' })
  await allow("read", t.topic)
  for (const [options, risk] of CASES)
    await expect(STARTS[api]!(t, options)).rejects.toMatchObject({
      code: "CONFIG",
      message: expect.stringMatching(`${risk}.*acl add User:alice work --topic ${t.topic}`)
    })
  for (const name of [t.topic, `dlq.${t.topic}`]) await allow("all", name)
  await t.work()
  await t.untilConfirmed("accept a#1")
})

it.for<[string, () => unknown]>([
  ["an Effect", () => Effect.sync(() => {})],
  ["a generator", async function* () {}]
])("does not finish a job whose handler only returns %s", async ([_, handler]) => {
  const t = await setUp(broker, { sasl })
  await allow("all", "*")
  await t.send("a")
  await t.work(handler, { retry: { attempts: 1 } })
  expect(await t.deadLetters(1)).toMatchObject([{ value: '"a"' }])
})
