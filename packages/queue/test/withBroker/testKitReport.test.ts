/** The test kit prints the errors of the application's jobs, and its report starts with them. */

import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { TestBroker } from "@chronik-effect/testkit/runners/effect.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Layer, Schema } from "effect"
import { afterAll, beforeEach, onTestFinished, vi } from "vitest"
import { JobQueue } from "../../src/effect.ts"
import { RejectJob, RetryJob } from "../../src/index.ts"
import { forever, range, setUp } from "./Fixture.ts"

const broker = await startBroker({ waitTimeout: 60_000 })
afterAll(() => broker.close())
beforeEach(() => broker.reset())

/** Returns the lines before those about the groups. */
const errorsIn = (report: string): ReadonlyArray<string> => report.slice(0, report.indexOf('\nGroup "')).split("\n")

/** Collects what the kit prints, until the test ends. */
function watchStderr(): (prefix?: string) => ReadonlyArray<string> {
  const printed = vi.spyOn(console, "error").mockReturnValue()
  onTestFinished(() => printed.mockRestore())
  return (prefix = "chronik-effect: ") =>
    printed.mock.calls.map((call) => call.join(" ")).filter((text) => text.startsWith(prefix))
}

/** A copy has the stored jobs, but has not seen their workers. So it is like the broker of another process. */
async function storedReport(): Promise<string> {
  await using copy = await broker.fork()
  return await copy.report()
}

it.effect("prints the failures of an Effect handler and of its hook, each once", () =>
  Effect.gen(function* () {
    const printed = watchStderr()
    const test = Effect.gen(function* () {
      const jobs = (yield* JobQueue).topic("billing", Schema.Int)
      const onDead = () => Effect.die(new Error("no pager"))
      yield* jobs.work(() => Effect.sync(() => JSON.parse("null").amount), { retry: { attempts: 3 }, onDead })
      for (const id of ["first", "second"]) yield* jobs.send(1, { id })
      yield* (yield* TestBroker).group("billing").waitUntilCaughtUp({ timeout: 60_000 })
    })
    yield* Effect.provide(test, Layer.provideMerge(JobQueue.layer(), TestBroker.layer()))
    expect(printed()).toEqual([
      expect.stringMatching(
        /"billing", the handler failed for job first \(attempt 1\): Cannot read.*\nTypeError.*\n +at .*testKitReport/
      ),
      expect.stringMatching(
        /"billing", onDead failed for job \w+ \(attempt 3\): no pager\nError: no pager\n +at .*testKitReport/
      )
    ])
  })
)

it("prints a failure while its job waits, and only on its own broker, which remembers it until a reset", async () => {
  const printed = watchStderr()
  await using other = await startBroker()
  const t = await setUp(broker)
  const onAcknowledged = () => Promise.reject("no audit")
  await t.work(({ value }) => new RetryJob(`no ${value}`, { delayMs: 3_600_000 }), { onAcknowledged })
  await t.send("user", "order", "user")
  await expect.poll(() => printed("chronik-effect/queue: onAcknowledged")).toHaveLength(3)
  expect(printed().map((text) => /: (no \w+)/.exec(text)![1])).toEqual(["no user", "no audit", "no order"])
  await t.queue.close()
  expect(errorsIn(await broker.report()).slice(1)).toEqual([
    "  onAcknowledged: no audit",
    "  handler: no user",
    "  handler: no order",
    "  The test kit has printed the details to stderr."
  ])
  expect(await other.report()).not.toContain("no user")
  await broker.stop()
  expect(await broker.report()).toContain("no user")
  await broker.reset()
  expect(await broker.report()).not.toContain("no user")
})

it.each([
  [undefined, /To see its dead letter, run "chronik-effect group jobs \S+ --id a"\.$/],
  ["dlq.own", /--id a --dead-letter dlq\.own"\.$/],
  [false, /This worker has stored no dead letter/]
] as const)("the default log tells a death from a retry, with deadLetter: %s", async (deadLetter, advice) => {
  const printed = watchStderr()
  const t = await setUp(broker)
  const handler = () => Promise.reject(new Error("down", { cause: 503 }))
  await t.queue.work(t.topic, handler, { retry: { delaysMs: [0] }, deadLetter })
  await t.queue.send(t.topic, 1, { id: "a" })
  await expect
    .poll(() => printed("chronik-effect/queue: "))
    .toEqual([
      expect.stringMatching(/\(attempt 1\) failed: down \[job a]\nError: down\n.*Caused by: 503$/s),
      expect.stringContaining("(attempt 2) failed"),
      expect.stringContaining("Job a is dead after attempt 2, and will not run again: down: 503.")
    ])
  expect(printed("chronik-effect/queue: ")[2]).toMatch(advice)
})

it("for the workers of another process, shows dead and waiting jobs, each error once and the latest first", async () => {
  const t = await setUp(broker)
  await t.queue.send(t.topic, "delayed", { delayMs: 3_600_000 })
  const reasons = ["first", "second", "third", "same", "same"]
  await t.work(({ value }) => {
    if (typeof value === "number") throw Object.assign(new RejectJob(reasons[value]), { stack: undefined })
    throw new RetryJob("Status 503", { delayMs: 3_600_000 })
  })
  for (const value of [...range(5), "a"]) await t.send(value)
  await t.untilConfirmed(...range(5).map((value) => `reject ${value}#1`), "release a#1")
  const { message } = await broker.topic(t.topic).waitForRecords(99, { timeout: 0 }).then(Object, Object)
  expect(errorsIn(message).slice(2, 4)).toEqual([`Failed jobs of group "${t.topic}":`, "  handler: Status 503"])
  const lines = errorsIn(await storedReport())
  expect(lines.map((line) => line.replace(/[\da-f-]{36}/, "ID").replace(t.topic, "T"))).toEqual([
    'Failed jobs of group "T":',
    "  2 dead jobs, such as ID of T, after 1 attempt:",
    "    same",
    "  1 dead job, ID of T, after 1 attempt:",
    "    third",
    "  1 dead job, ID of T, after 1 attempt:",
    "    second",
    "  and 1 dead job with other errors",
    "  1 retrying job, ID of T, after 1 attempt:",
    "    Status 503"
  ])
})

it("shows the last error of a retry that is running, and none once it has succeeded", async () => {
  const t = await setUp(broker)
  const second = Promise.withResolvers<void>()
  await t.work(({ attempt }) => (attempt === 1 ? new RetryJob("Status 503", { delayMs: 250 }) : second.promise))
  await t.send("a")
  await t.untilStarted(2)
  expect(errorsIn(await storedReport()).slice(1)).toEqual([expect.stringContaining("1 retrying job"), "    Status 503"])
  second.resolve()
  await t.untilConfirmed("release a#1", "accept a#2")
  expect(await storedReport()).toMatch(/^Group "/)
})

it("shows the latest error of more dead jobs than it lists", async () => {
  const t = await setUp(broker)
  await t.work(({ value }) => new RejectJob(value === "last" ? "latest" : "earlier"), { concurrency: 200 })
  await t.send(...range(1_000))
  await expect.poll(() => t.confirmed.length).toBe(1_000)
  await t.send("last")
  await expect.poll(() => t.confirmed.length).toBe(1_001)
  expect(errorsIn(await storedReport())[2]).toContain("latest")
})

it("shows the failed jobs of three groups, and names the others", async () => {
  const t = await setUp(broker)
  for (const group of "abcde")
    await t.work(({ attempt }) => (attempt === 1 ? new RetryJob("busy") : forever()), { group })
  await t.send("a")
  await t.untilStarted(10)
  const titles = errorsIn(await broker.report()).filter((line) => !line.startsWith(" "))
  expect(titles.map((title) => title.replace(/\b[a-e]\b/g, "G"))).toEqual([
    ...range(3).map(() => 'Failed jobs of group "G":'),
    "Other groups with failed jobs: G, G"
  ])
})

it("names the jobs that it cannot read after the groups", async () => {
  await using cluster = await startCluster()
  const t = await setUp(cluster)
  await t.work()
  await cluster.pause(cluster.coordinatorOf(t.topic), { wait: false })
  const others = cluster.nodes.filter(({ state }) => state === "running")
  await cluster.pause(others[0]!.id, { wait: false })
  const text = await cluster.report()
  expect(text).not.toContain("Failed jobs")
  expect(text).toContain(`cannot elect leaders.\nGroups whose dead letters and retries could not be read: ${t.topic}`)
  await cluster.heal({ wait: false })
})
