// The same tests for every runner. `fake` has the runner's `install`, `uninstall`, `advance` and `setDate`.
const assert = require("node:assert/strict")
const { mkdtempSync, rmSync } = require("node:fs")
const { tmpdir } = require("node:os")
const { join } = require("node:path")
const { performance } = require("node:perf_hooks")
const { connectAdmin } = require("chronik-effect/admin/promises")
const { startBroker, startCluster } = require("chronik-effect/testing")
const { Kafka, logLevel, Partitioners } = require("kafkajs")

const HOUR_MS = 3_600_000
const topics = ["orders", { name: "stamped", config: { "message.timestamp.type": "LogAppendTime" } }]

async function roundTrip(broker, sasl) {
  const kafka = new Kafka({ brokers: broker.brokers, sasl, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ value: "book" }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: "billing" })
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await new Promise((resolve, reject) => {
    // Only the broker's own timer ends an empty Fetch.
    consumer.on(consumer.events.END_BATCH_PROCESS, () => consumer.on(consumer.events.FETCH, resolve))
    consumer.run({ eachMessage: async () => {} }).catch(reject)
  })
  await consumer.disconnect()
}

async function keepsRealTime(broker, fake) {
  const waiting = broker.topic("stamped").waitForRecords(1, { timeout: "1 hour" })
  await assert.rejects(broker.topic("stamped").waitForRecords(1, { timeout: 5 }), /stamped/)
  fake.advance(2 * HOUR_MS)
  fake.setDate(Date.UTC(2080, 0))
  await broker.produce("stamped", { value: "now" })
  const [{ timestamp }] = await waiting
  const sinceStartMs = timestamp - performance.timeOrigin
  assert.ok(sinceStartMs > 0 && sinceStartMs < HOUR_MS, `The broker's time is ${new Date(timestamp).toISOString()}.`)
}

module.exports = (test, fake) => {
  test("timers are faked before the start of a broker with users and a data directory", async () => {
    const dataDir = mkdtempSync(join(tmpdir(), "chronik-timers-"))
    fake.install()
    try {
      const broker = await startBroker({ topics, dataDir, adminPort: 0, users: { alice: "secret" } })
      await keepsRealTime(broker, fake)
      await broker.adminClient.createTopic({ topic: "in-process" })
      if (!fake.stopsFetch) await connectAdmin({ address: broker.admin }).createTopic({ topic: "over-http" })
      await broker.restart()
      await roundTrip(broker, { mechanism: "scram-sha-256", username: "alice", password: "secret" })
      await broker.close()
    } finally {
      fake.uninstall()
      rmSync(dataDir, { recursive: true })
    }
  })

  test("timers are faked after the start of a broker", async () => {
    const broker = await startBroker({ topics })
    fake.install()
    try {
      await keepsRealTime(broker, fake)
      await roundTrip(broker)
      await broker.close()
    } finally {
      fake.uninstall()
    }
  })

  test("timers are faked during the failover of a cluster", async () => {
    fake.install()
    try {
      const cluster = await startCluster({ topics })
      await cluster.pause(cluster.controller())
      await keepsRealTime(cluster, fake)
      await cluster.close()
    } finally {
      fake.uninstall()
    }
  })
}
