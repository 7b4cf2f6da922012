/** What a worker leaves behind: its hooks at a stop, its handlers' contexts, its group's lag and discarded jobs. */
import { AsyncLocalStorage } from "node:async_hooks"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { describe, expect, it, vi } from "vitest"
import { RejectJob, RetryJob } from "../../src/index.ts"
import { anyBroker, forever, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const reject = () => Promise.reject(new RejectJob())

describe("close()", () => {
  it("waits for onDead, which can still send jobs", async () => {
    const t = await setUp(broker)
    const closed = Promise.withResolvers<void>()
    const alerts: Array<unknown> = []
    const onDead = async () => {
      for (const value of range(50)) alerts.push(await t.queue.send("alerts", value))
    }
    await t.send("a")
    await t.work(
      () => {
        closed.resolve(t.queue.close())
        return reject()
      },
      { onDead }
    )
    await closed.promise
    expect(alerts).toHaveLength(50)
  })

  it("does not wait for the onDead that calls it", async () => {
    const t = await setUp(broker)
    const closed = vi.fn()
    await t.send("a")
    await t.work(reject, { onDead: () => t.queue.close().then(closed) })
    await expect.poll(() => closed, { timeout: 25_000 }).toHaveBeenCalled()
  })

  it("does not wait for onDead beyond its timeout", async () => {
    const t = await setUp(broker)
    const closed = vi.fn()
    await t.send("a")
    await t.work(reject, { onDead: forever })
    await t.untilConfirmed("reject a#1")
    void t.queue.close({ timeoutMs: 0 }).then(closed)
    await expect.poll(() => closed, { timeout: 25_000 }).toHaveBeenCalled()
  })
})

it("starts each job in the asynchronous context of work(), not in that of an earlier job", async () => {
  const t = await setUp(broker)
  const tenant = new AsyncLocalStorage<unknown>()
  const seen: Array<unknown> = []
  await t.send("a", "b", "c")
  await tenant.run("none", t.work, ({ value }) => {
    seen.push(tenant.getStore())
    tenant.enterWith(value)
  })
  await t.untilStarted(3)
  expect(seen).toEqual(["none", "none", "none"])
})

it("leaves no lag if it stops during the last delayed job, which a transaction marker follows", async () => {
  const t = await setUp(broker)
  const stopped = Promise.withResolvers<void>()
  await t.create(1)
  const worker = await t.work(() => stopped.resolve(worker.stop()))
  await t.queue.send(t.topic, "a", { delayMs: 1 })
  await stopped.promise
  expect(await t.withClient((client) => shareOffsets(client, t.topic))).toMatchObject([{ offset: 2, lag: 0 }])
})

it.each([
  ["once with Read alone", { configureGroup: false, deadLetter: false, retry: undefined }, 1],
  ["once without dead letters", { deadLetter: false }, 1],
  ["never with dead letters", {}, 0]
])("warns about discarded jobs %s", async (_, options, count) => {
  const t = await setUp(broker)
  using emitWarning = vi.spyOn(process, "emitWarning").mockReturnValue()
  await t.configure("share.auto.offset.reset", "earliest")
  await t.send("a", "b")
  await t.work(() => Promise.reject(new RetryJob("down", { delayMs: 0 })), options)
  await expect.poll(() => t.confirmed.length).toBe(10)
  const warning = [expect.stringMatching(/\(attempt 5\) .* DISCARDED/), { code: "CHRONIK_QUEUE_DISCARD" }]
  expect(emitWarning.mock.calls).toEqual(range(count).map(() => warning))
})

it("risks few last attempts during an outage, if it can store neither retries nor dead letters", async () => {
  const t = await setUp(broker)
  using _ = vi.spyOn(process, "emitWarning").mockReturnValue()
  await t.configure("share.auto.offset.reset", "earliest")
  await t.send(...range(20))
  const failedAtMs: Array<number> = []
  const lostAtMs: Array<number> = []
  await t.work(
    ({ attempt }) => {
      if (lostAtMs.length === 4) return
      if (attempt >= 4) (attempt === 4 ? failedAtMs : lostAtMs).push(performance.now())
      throw new RetryJob("down", { delayMs: attempt === 4 ? 500 : 0 })
    },
    { configureGroup: false, deadLetter: false, retry: undefined }
  )
  await expect.poll(() => t.confirmed.filter((line) => line.startsWith("accept")).length).toBe(16)
  expect(lostAtMs[3]! - failedAtMs[0]!).toBeGreaterThanOrEqual(4 * 500)
})
