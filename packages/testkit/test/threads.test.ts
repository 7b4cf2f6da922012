import { CompressionTypes, Kafka, logLevel } from "kafkajs"
import { expect, onTestFinished, test } from "vitest"
import { reportCores } from "../../../test/support/Cores.ts"
import { signedCertificates } from "../../cli/src/commands/cert/Cert.ts"
import { clientSettings, startBroker } from "../src/index.ts"

reportCores(8)

test("a test broker receives a large compressed batch over TLS without starting a thread", async () => {
  let threads = 0
  const count = () => threads++
  process.on("worker", count)
  onTestFinished(() => void process.off("worker", count))
  const pem = await signedCertificates([{ file: "node", subject: "CN=node", names: ["127.0.0.1"] }], 1)
  const config = {
    listeners: "SSL://127.0.0.1:0",
    "ssl.keystore.type": "PEM",
    "ssl.keystore.certificate.chain": pem.get("node")!,
    "ssl.keystore.key": pem.get("node")!
  }
  await using broker = await startBroker({ topics: ["large"], config })
  const client = { brokers: broker.brokers, ssl: { ca: pem.get("ca.pem") }, logLevel: logLevel.NOTHING }
  const kafka = new Kafka({ ...clientSettings.kafkajs.client, ...client })
  const producer = kafka.producer(clientSettings.kafkajs.producer)
  await producer.connect()
  await producer.send({
    topic: "large",
    compression: CompressionTypes.GZIP,
    messages: [{ value: "x".repeat(900_000) }]
  })
  await producer.disconnect()

  expect((await broker.topic("large").records())[0]?.value).toHaveLength(900_000)
  expect(threads).toBe(0)
})
