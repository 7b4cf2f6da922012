/** What a worker sets up and checks before it starts: dead letters, permissions, TLS, SASL and the broker's version. */
import { updateFeature } from "@chronik-effect/client/FeatureAdmin.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { expect, it, onTestFinished } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/Cert.ts"
import { connectQueue, RejectJob } from "../../packages/cli/src/queue/index.ts"
import { startBroker } from "../../packages/cli/src/testing.ts"
import { startFakeBroker } from "../../packages/client/test/FakeBroker.ts"
import { setUp } from "./Fixture.ts"

const start: typeof startBroker = async (options) => {
  const broker = await startBroker(options)
  onTestFinished(broker.close)
  return broker
}
const reject = () => Promise.reject(new RejectJob())

it("keeps the payloads of rejected, exhausted and invalid jobs in the dead-letter topic", async () => {
  const t = await setUp(await start())
  await t.send("bad", "poison", Buffer.from("{"))
  const fail = () => t.work(({ value }) => (value === "bad" ? reject() : Promise.reject("down")), { deadLetter: true })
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

it("works over TLS and SASL, and warns if it may not configure its group", async () => {
  const pem = await signedCertificates([{ file: "node", subject: "CN=node", names: ["127.0.0.1"] }], 1)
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
  await expect(connectQueue({ ...options, sasl: { username: "alice", password: "x" } })).rejects.toThrow(
    "Authentication"
  )
  const t = await setUp(broker, options)
  const allow = (operation: "read" | "write" | "create", resourceType: "topic" | "group") =>
    broker.adminClient.createAcls({
      acls: [{ principal: "User:alice", operation, resourceType, resourceName: t.topic }]
    })
  for (const operation of ["read", "write", "create"] as const) await allow(operation, "topic")
  await expect(t.work(undefined, { configureGroup: false })).rejects.toThrow("GROUP_AUTHORIZATION_FAILED")
  await allow("read", "group")
  await expect(t.work(undefined, { deadLetter: true })).rejects.toMatchObject({ code: "CONFIG" })
  expect(t.errors).toEqual([])
  await t.work()
  expect(t.errors).toMatchObject([{ code: "CONFIG", message: expect.stringContaining("may skip jobs") }])
  await broker.group(t.topic).waitUntilReady()
  await t.send("a")
  await t.untilConfirmed("accept a#1")
})

it("says which feature level is missing", async () => {
  const t = await setUp(await start())
  await t.withClient((client) => updateFeature(client, "share.version", 1, true))
  await expect(t.work(undefined, { deadLetter: true })).rejects.toThrow("need share.version 2")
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
