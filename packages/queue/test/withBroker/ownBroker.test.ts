/** The tests of the queue that need the test kit: faults, dead letters and security. */

import { createPrivateKey } from "node:crypto"
import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { updateFeature } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { Locks } from "@chronik-effect/client/share/Locks.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, Schema } from "effect"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { signedCertificates } from "../../../cli/src/commands/cert/Cert.ts"
import { startFakeBroker } from "../../../client/test/FakeBroker.ts"
import { JobQueue } from "../../src/effect.ts"
import { connectQueue, RejectJob } from "../../src/index.ts"
import { range, setUp, untilAborted } from "./Fixture.ts"

const start: typeof startBroker = async (options) => {
  const broker = await startBroker(options)
  onTestFinished(broker.close)
  return broker
}
const reject = () => Promise.reject(new RejectJob())

async function withBroker() {
  const broker = await start()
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
    await expect(t.send("a")).rejects.toMatchObject({
      code: "BROKER",
      reason: { _tag: "broker-error", error: "UNKNOWN_SERVER_ERROR" }
    })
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

  it("accepts and fetches in one request during a backlog, and confirms only what the broker has", async () => {
    const { broker, t } = await withBroker()
    await t.send(...range(60))
    const held: Array<number> = []
    await t.work(
      ({ value }) => {
        held.push(t.started.length - t.confirmed.length - t.codes().length)
        if (value === 58) broker.faults.on("ShareFetch").times(1).after().disconnect()
      },
      { concurrency: 2 }
    )
    await expect.poll(t.codes).toEqual(["LOCK_LOST", "LOCK_LOST"])
    expect(t.confirmed).toEqual(range(58).map((value) => `accept ${value}#1`))
    expect(Math.max(...held)).toBe(2)
    expect(broker.requests({ api: "ShareAcknowledge" }).length).toBeLessThan(15)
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

  it("declines a new job that arrives while it stops, which is no attempt, but runs a redelivered one", async () => {
    const { broker, t } = await withBroker()
    await t.send("a")
    for (const confirmed of [[], [], ["accept a#2"]]) {
      if (confirmed.length > 0) await t.crash()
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

  it("joins again if the coordinator has forgotten it", async () => {
    const { broker, t } = await withBroker()
    await t.work()
    broker.clearRequests()
    broker.faults.on("ShareGroupHeartbeat").times(1).error("UNKNOWN_MEMBER_ID")
    await broker.waitForRequest({ api: "ShareGroupHeartbeat", where: ({ request }) => request?.memberEpoch === 0 })
    await t.send("a")
    await t.untilConfirmed("accept a#1")
  })

  it("reports a defect in a session, and opens a new one", async () => {
    const { t } = await withBroker()
    using _defect = vi.spyOn(Locks.prototype, "acquire").mockImplementationOnce(() => {
      throw new Error("planted")
    })
    await t.send("a")
    await t.work()
    await t.untilStarted(1)
    expect(t.errors).toMatchObject([{ message: expect.stringContaining("planted") }])
  })

  it("fetches nothing during the last delivery of a job that may have crashed a worker", async () => {
    const { t } = await withBroker()
    await t.configure("share.delivery.count.limit", "2")
    await t.send("a")
    const gate = Promise.withResolvers<void>()
    await t.configure("share.auto.offset.reset", "earliest")
    await t.crash()
    await t.work(({ value }) => value === "a" && gate.promise, { concurrency: 5 })
    await t.untilStarted(1)
    await t.send("b")
    const taken = Promise.withResolvers<unknown>()
    const other = await t.queue.work(t.topic, ({ value }) => taken.resolve(value))
    expect(t.started).toHaveLength(1)
    expect(await taken.promise).toBe("b")
    await other.stop()
    gate.resolve()
    await t.send("c")
    await t.untilConfirmed("accept a#2", "accept c#1")
  })

  it("releases a job whatever its handler throws", async () => {
    const { t } = await withBroker()
    await t.send("a")
    await t.work(({ attempt }) => attempt < 3 && Promise.reject(attempt === 1 ? Object.create(null) : { status: 500 }))
    await t.untilConfirmed("release a#1", "release a#2", "accept a#3")
    expect(t.errors[1]!.message).toContain("{ status: 500 }")
  })

  it("closes without waiting for the request timeout of a frozen broker", async () => {
    const broker = await start()
    const t = await setUp(broker, { requestTimeoutMs: 3_600_000 })
    await t.send("a")
    await t.work(untilAborted)
    await t.untilStarted(1)
    using _gate = broker.faults.on("*").hold()
    const pending = Promise.allSettled([t.send("b"), t.work()])
    await t.queue.close({ timeoutMs: 0 })
    expect(await pending).toMatchObject([{ reason: { code: "CLOSED" } }, { reason: { code: "CLOSED" } }])
  })

  it("can be interrupted while it starts", async () => {
    const { brokers, faults } = await start()
    using gate = faults.on("ShareGroupHeartbeat").hold()
    const starting = JobQueue.use((queue) => queue.topic("jobs", Schema.String).work(() => Effect.void)).pipe(
      Effect.scoped,
      Effect.provide(JobQueue.layer({ brokers, requestTimeoutMs: 3_600_000 }))
    )
    const first = await Effect.runPromise(
      Effect.raceFirst(
        starting,
        Effect.promise(() => gate.waitUntilHeld())
      )
    )
    expect(first).toMatchObject({ api: "ShareGroupHeartbeat" })
  })

  it("says what to do if its group has another type", async () => {
    const { broker, t } = await withBroker()
    await t.send("a")
    await broker.adminClient.resetGroup({ group: t.topic, to: "earliest", topics: [{ topic: t.topic }] })
    await expect(t.work()).rejects.toThrow("Choose another name")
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

describe("the setup of a worker", () => {
  it("continues if the broker whose configs it reads is killed", async () => {
    await using cluster = await startCluster()
    const t = await setUp(cluster)
    const gate = cluster.faults
      .on("DescribeConfigs", { where: ({ request }) => request?.resources[0]?.resourceType === RESOURCE_TYPES.broker })
      .times(1)
      .hold()
    const [worker] = await Promise.all([t.work(), gate.waitUntilHeld().then(() => cluster.kill(cluster.controller()))])
    await worker.stop()
    expect(t.codes()).toEqual([])
  })

  it("keeps the payloads of rejected, exhausted and invalid jobs in the dead-letter topic", async () => {
    const t = await setUp(await start())
    await t.send("bad", "poison", Buffer.from("{"))
    const fail = () =>
      t.work(({ value }) => (value === "bad" ? reject() : Promise.reject("down")), { deadLetter: true })
    await Promise.all([fail(), fail()])
    const dead: Array<string> = []
    await t.queue.work(
      `dlq.${t.topic}`,
      ({ value, headers }) => dead.push(`${value} ${headers["__dlq.errors.delivery.count"]}`),
      { format: "text" }
    )
    await expect.poll(() => dead.sort()).toEqual(['"bad" 1', '"poison" 5', "{ 1"])
  })

  it("uses an operator's dead-letter topic, and refuses to replace it", async () => {
    const broker = await start({ topics: ["dlq.ours"] })
    const t = await setUp(broker)
    await expect(t.work(reject, { deadLetter: "failed" })).rejects.toThrow("dlq.")
    await t.configure("errors.deadletterqueue.topic.name", "dlq.ours")
    await expect(t.work(reject, { deadLetter: "dlq.other" })).rejects.toThrow('is already "dlq.ours"')
    expect(broker.requests({ api: "CreateTopics" })).toEqual([])
    await t.send("a")
    await t.work(reject, { deadLetter: true })
    expect(await new Promise((resolve) => t.queue.work("dlq.ours", resolve))).toMatchObject({ value: "a" })
  })

  it("works over TLS and SASL, and starts with Read alone only if it is told to", async () => {
    const pem = await signedCertificates([{ file: "node", subject: "CN=node", names: ["127.0.0.1", "kafka.test"] }], 1)
    const config = {
      listeners: "SASL_SSL://127.0.0.1:0",
      "ssl.keystore.type": "PEM",
      "ssl.keystore.certificate.chain": pem.get("node")!,
      "ssl.keystore.key": pem.get("node")!,
      "ssl.truststore.type": "PEM",
      "ssl.truststore.certificates": pem.get("ca.pem")!,
      "authorizer.class.name": "standard"
    }
    const broker = await start({ config, users: { alice: "secret" } })
    const options = {
      brokers: broker.brokers,
      tls: { ca: pem.get("ca.pem") },
      sasl: { username: "alice", password: "secret" }
    }
    await expect(connectQueue({ ...options, tls: true })).rejects.toThrow("certificate")
    const [ca, node] = [Buffer.from(pem.get("ca.pem")!), pem.get("node")!]
    await (await connectQueue({ ...options, tls: { ca: [ca], servername: "kafka.test" } })).close()
    await expect(connectQueue({ ...options, tls: { ca, servername: "other.test" } })).rejects.toThrow(
      "different hostname"
    )
    const key = createPrivateKey(node).export({ type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "a" })
    for (const [tls, reason] of [
      [{ cert: node, key, passphrase: "b" }, "passphrase"],
      [{ cert: ca, key: node }, "does not match"],
      [{ ca: "ca.pem" }, "no PEM certificate"],
      [{ ca: Buffer.from(pem.get("ca.pem")!, "utf16le") }, "UTF-16 without a byte-order mark"]
    ] as const) {
      await expect(connectQueue({ ...options, tls })).rejects.toMatchObject({
        code: "CONFIG",
        message: expect.stringContaining(reason)
      })
    }
    await expect(connectQueue({ ...options, sasl: { username: "alice", password: "x" } })).rejects.toThrow(
      "Authentication"
    )
    const t = await setUp(broker, options)
    const allow = (operation: "read" | "write" | "create", resourceType: "topic" | "group") =>
      broker.adminClient.createAcls({
        acls: [{ principal: "User:alice", operation, resourceType, resourceName: t.topic }]
      })
    for (const operation of ["read", "write", "create"] as const) await allow(operation, "topic")
    const byOperator = { configureGroup: false, deadLetter: false }
    await expect(t.work(undefined, byOperator)).rejects.toThrow("GROUP_AUTHORIZATION_FAILED")
    await allow("read", "group")
    await expect(t.work()).rejects.toMatchObject({ code: "CONFIG" })
    expect(t.errors).toEqual([])
    await t.work(({ attempt }) => attempt === 1 && Promise.reject("down"), {
      ...byOperator,
      retry: { delaysMs: [300] }
    })
    expect(t.errors).toMatchObject([{ code: "CONFIG", message: expect.stringContaining("cannot store retries") }])
    await broker.waitForRequest({ api: "ShareFetch", where: ({ request }) => request?.shareSessionEpoch === 3 })
    await t.send("a")
    await t.untilConfirmed("release a#1", "accept a#2")
  })

  it("says which feature level is missing", async () => {
    const t = await setUp(await start())
    await t.withClient((client) => updateFeature(client, "share.version", 1, true))
    await (await t.work()).stop()
    expect(t.errors.join()).toContain("need share.version 2")
    await t.withClient((client) => updateFeature(client, "share.version", 0, true))
    await expect(t.work()).rejects.toThrow("share.version is 0")
  })

  it("says that a broker is too old", async () => {
    await using old = await startFakeBroker([{ api: MetadataApi, minVersion: 1, maxVersion: 12 }], ({ reply }) =>
      reply({ controllerId: 1 })
    )
    const t = await setUp({ brokers: [`127.0.0.1:${old.port}`] })
    await expect(t.work()).rejects.toThrow("Apache Kafka 4.2 or later")
  })
})
