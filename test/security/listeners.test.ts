/**
 * One broker with two listeners, as in a container: a client of one listener is never sent to the other. Also two
 * brokers that advertise one address, as behind a load balancer, which no client can use.
 */
import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import { promisify } from "node:util"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"

let broker: Awaited<ReturnType<typeof startEmbedded>>
beforeAll(async () => {
  broker = await startEmbedded({
    config: {
      listeners: "INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.2:0",
      "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT"
    }
  })
})
afterAll(() => broker.close())

/** Returns the advertised brokers, and a record produced and consumed through `address`. */
const visit = async (address: string) => {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.connect()
  const { brokers } = await admin.describeCluster()
  const topic = `t-${address}`.replace(/[:]/g, "-")
  await admin.createTopics({ topics: [{ topic }] })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: address }] })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.subscribe({ topic, fromBeginning: true })
  const received = new Promise<string>((resolve) => {
    void consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) })
  })
  const value = await received
  await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()])
  return { value, brokers: brokers.map(({ host, port }) => `${host}:${port}`) }
}

describe("a broker with two listeners", () => {
  it("advertises the listener that each client connected to", async () => {
    const [inside, outside] = broker.listeners
    expect([inside!.name, outside!.name]).toEqual(["INSIDE", "OUTSIDE"])
    expect(inside!.bootstrap).toMatch(/^127\.0\.0\.1:/)
    expect(outside!.bootstrap).toMatch(/^127\.0\.0\.2:/)
    for (const { bootstrap } of broker.listeners) {
      expect(await visit(bootstrap)).toEqual({ value: bootstrap, brokers: [bootstrap] })
    }
  })

  it("advertises it to librdkafka too", { tags: ["kcat"] }, async () => {
    for (const { bootstrap } of broker.listeners) {
      const { stdout } = await promisify(execFile)("kcat", ["-b", bootstrap, "-L"], { timeout: 20_000 })
      expect(stdout).toContain(`broker 1 at ${bootstrap}`)
    }
  })
})

it("doctor detects two brokers that advertise the same address", async () => {
  const kafkaPort = await freePort()
  const advertised = { host: "127.0.0.1", port: kafkaPort }
  const peers = await Promise.all([1, 2].map(async (node) => ({ node, host: "127.0.0.1", port: await freePort() })))
  const shared = { peers, advertised, durability: "ephemeral", logLevel: "error" } as const
  await using site = new Site()
  await Promise.all([site.start({ ...shared, kafkaPort }), site.start({ ...shared, nodeId: 2 })])
  const { code, stdout } = await commandLine("doctor", `127.0.0.1:${kafkaPort}`)
  expect(stdout).toContain(`Brokers 1, 2 all advertise 127.0.0.1:${kafkaPort},`)
  expect(code).toBe(1)
})

it("the manual's two listeners advertise the documented addresses", async () => {
  const page = readFileSync(new URL("../../docs/listeners.md", import.meta.url), "utf8")
  const example = page.split("\n## ").find((section) => section.startsWith("Multiple listeners"))!
  const host = "127.0.0.1"
  const ports = [await freePort(), await freePort()]
  const flags = example
    .match(/--listener \S+/g)!
    .flatMap((flag, i) => flag.replace(/0\.0\.0\.0:\d+/, `${host}:${ports[i]}`).split(" "))
  const node = new BrokerProcess({ port: ports[0]!, dataDir: temporaryDirectory(), args: flags, hasListeners: true })
  onTestFinished(() => node.dispose())
  await node.start()
  // Uses plain connections, because a full client would connect to the advertised addresses.
  const told = Effect.forEach(ports, (port) =>
    connect({ host, port, clientId: "test", timeoutMs: 10_000 }).pipe(
      Effect.flatMap((connection) => connection.request(MetadataApi, { topics: [] })),
      Effect.map(({ brokers }) => `${brokers[0]!.host}:${brokers[0]!.port}`)
    )
  )
  expect(await Effect.runPromise(Effect.scoped(told))).toEqual(["kafka:29092", "localhost:9092"])
})
