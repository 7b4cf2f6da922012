/** The queue under faults that only the test kit can provoke. */
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { startBroker, startCluster } from "../../packages/cli/src/testing.ts"
import { range, setUp, untilAborted } from "./Fixture.ts"

async function withBroker() {
  const broker = await startBroker()
  onTestFinished(broker.close)
  return { broker, t: await setUp(broker) }
}

describe("send", () => {
  it("sends concurrent jobs as one batch, which is stored once if its response is lost", async () => {
    const { broker, t } = await withBroker()
    broker.faults.on("Produce").times(1).after().disconnect()
    expect((await t.send(...range(100))).map(({ offset }) => offset)).toEqual(range(100))
    expect(broker.requests({ api: "Produce" })).toMatchObject([{ request: { acks: -1 } }, { request: { acks: -1 } }])
  })

  it("stores the job after one that failed although it was stored", async () => {
    const { broker, t } = await withBroker()
    broker.faults.on("Produce").times(1).after().error("UNKNOWN_SERVER_ERROR")
    await expect(t.send("a")).rejects.toMatchObject({ code: "BROKER" })
    expect(await t.send("b")).toMatchObject([{ offset: 1 }])
  })
})

describe("a worker", () => {
  it("aborts its job when the broker restarts, and continues", async () => {
    const { broker, t } = await withBroker()
    await t.send("a")
    await t.work((job) => t.started.length === 1 && untilAborted(job))
    await t.untilStarted(1)
    await broker.restart()
    await expect.poll(() => t.confirmed).toEqual([expect.stringContaining("accept a")])
    expect([t.codes(), t.started.length]).toEqual([["LOCK_LOST"], 2])
  })

  it("does not report an acknowledgement that was not confirmed", async () => {
    const { broker, t } = await withBroker()
    broker.faults.on("ShareAcknowledge").times(1).disconnect()
    await t.send("a")
    await t.work()
    await t.untilConfirmed("accept a#2")
    expect(t.codes()).toEqual(["LOCK_LOST"])
  })

  it("aborts its job when the lock expires during a renewal that hangs", async () => {
    const { broker, t } = await withBroker()
    await t.configure("share.record.lock.duration.ms", "1000")
    using _gate = broker.faults.on("ShareAcknowledge").hold()
    await t.send("a")
    await t.work(untilAborted)
    await expect.poll(() => t.started[0]?.signal.reason?.message).toContain("The lock expired")
  })

  it("loses only one job if one lock fails a whole acknowledgement", async () => {
    const { broker, t } = await withBroker()
    broker.faults.on("ShareAcknowledge").times(2).after().error("INVALID_RECORD_STATE")
    await t.send("a", "b", "c")
    await t.work(undefined, { concurrency: 3 })
    await t.untilConfirmed("accept b#1", "accept c#1")
    expect(t.codes()).toEqual(["LOCK_LOST"])
  })

  it("releases a new job that arrives while it stops, but runs a redelivered one", async () => {
    const { broker, t } = await withBroker()
    await t.send("a")
    for (const confirmed of [[], ["accept a#2"]]) {
      const gate = broker.faults
        .on("ShareFetch", {
          where: ({ response }) => response?.responses[0]?.partitions[0]?.acquiredRecords.length === 1
        })
        .after()
        .hold()
      const worker = await t.work()
      await gate.waitUntilHeld()
      const stopped = worker.stop()
      gate.open()
      await stopped
      expect(t.confirmed).toEqual(confirmed)
    }
  })

  it("joins again after an eviction", async () => {
    const { broker, t } = await withBroker()
    await t.work()
    broker.clearRequests()
    await broker.group(t.topic).evict()
    await broker.waitForRequest({ api: "ShareGroupHeartbeat", where: ({ request }) => request?.memberEpoch === 0 })
    await t.send("a")
    await t.untilConfirmed("accept a#1")
  })

  it("prints the failure of a hook, and continues", async () => {
    const { t } = await withBroker()
    using printed = vi.spyOn(console, "error").mockImplementation(() => {})
    await t.send("a")
    await t.work(({ attempt }) => attempt === 1 && Promise.reject(null), { onError: () => Promise.reject("bug") })
    await t.untilConfirmed("release a#1", "accept a#2")
    expect(printed).toHaveBeenCalledWith("chronik-effect/queue: onError failed:", "bug")
  })

  it("shares its slots among three leaders, and follows them", async () => {
    const cluster = await startCluster()
    onTestFinished(cluster.close)
    const t = await setUp(cluster)
    await t.create(3)
    await t.send(...range(30))
    const running: Array<number> = []
    await t.work(() => running.push(t.started.length - t.confirmed.length), { concurrency: 2 })
    await t.untilConfirmed(...range(30).map((value) => `accept ${value}#1`))
    expect(Math.max(...running)).toBe(2)
    for (const disturb of [() => cluster.moveLeader(t.topic, 0), () => cluster.kill(cluster.leaderOf(t.topic, 0))]) {
      t.confirmed.length = 0
      await disturb()
      await t.send(...range(6))
      await expect
        .poll(() => t.confirmed.map((one) => one.split("#")[0]).sort())
        .toEqual(range(6).map((value) => `accept ${value}`))
    }
  })
})
