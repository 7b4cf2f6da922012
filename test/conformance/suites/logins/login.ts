/**
 * Authenticates with a Node.js client over TLS, produces a record and consumes it.
 *
 *   login.ts kafkajs|platformatic HOST:PORT CA-FILE MECHANISM USER PASSWORD-OR-TOKEN TOPIC
 */
import { readFileSync } from "node:fs"
import { inspect } from "node:util"
import type { SASLOptions } from "kafkajs"

const [library, address = "", file = "", mechanism = "", username = "", secret = "", topic = ""] = process.argv.slice(2)
const tls = { ca: readFileSync(file, "utf8") }
const value = Buffer.from(mechanism)

const kafkajs = async (): Promise<unknown> => {
  const { Kafka, logLevel } = (await import("kafkajs")).default
  const sasl: SASLOptions =
    mechanism === "OAUTHBEARER"
      ? { mechanism: "oauthbearer", oauthBearerProvider: async () => ({ value: secret }) }
      : ({ mechanism: mechanism.toLowerCase(), username, password: secret } as SASLOptions)
  const kafka = new Kafka({ brokers: [address], ssl: tls, sasl, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value }] })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.subscribe({ topic, fromBeginning: true })
  return new Promise((read, failed) => {
    consumer.run({ eachMessage: async ({ message }) => read(message.value) }).catch(failed)
  })
}

const platformatic = async (): Promise<unknown> => {
  const { Consumer, Producer } = await import("@platformatic/kafka")
  const sasl =
    mechanism === "OAUTHBEARER"
      ? ({ mechanism, token: secret } as const)
      : { mechanism: mechanism as "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512", username, password: secret }
  const how = { clientId: "login", bootstrapBrokers: [address], tls, sasl, autocreateTopics: true }
  await new Producer(how).send({ messages: [{ topic, value }] })
  const stream = await new Consumer({ ...how, groupId: topic }).consume({ topics: [topic], mode: "earliest" })
  return new Promise((read, failed) => stream.once("data", (message) => read(message.value)).once("error", failed))
}

try {
  console.log(`read ${await (library === "kafkajs" ? kafkajs() : platformatic())}`)
  process.exit(0)
} catch (error) {
  console.log(`rejected: ${inspect(error, { depth: 8 })}`)
  process.exit(3)
}
