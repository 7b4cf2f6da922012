/**
 * The two npm clients, with kafkajs as transport. The first argument is `confluent` or `kafkajs`; schemaClients.ts
 * describes the rest. The working directory contains the installed clients.
 */
import { createRequire } from "node:module"
import { join } from "node:path"
import { json } from "node:stream/consumers"
import kafkajs from "kafkajs"

const [library, action, bootstrap, url] = process.argv.slice(2)
const require = createRequire(join(process.cwd(), "package.json"))
const referencesOf = ({ reference }) => reference && [{ name: reference.name, subject: reference.name, version: 1 }]

const confluent = () => {
  const sr = require("@confluentinc/schemaregistry")
  const buf = require("@bufbuild/protobuf")
  const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt")
  const connect = () => new sr.SchemaRegistryClient({ baseURLs: [url] })
  const typesOf = (step) =>
    buf.createFileRegistry(buf.fromBinary(FileDescriptorSetSchema, Buffer.from(step.descriptors, "base64")))
  const deserializers = { AVRO: sr.AvroDeserializer, PROTOBUF: sr.ProtobufDeserializer, JSON: sr.JsonDeserializer }
  return {
    encode: async (job, step, headers) => {
      // A client caches a subject's latest version, so each step has its own client.
      const client = connect()
      const framing = job.header ? { schemaIdSerializer: sr.HeaderSchemaIdSerializer } : {}
      if (job.type === "PROTOBUF") {
        const registry = typesOf(step)
        const config = { autoRegisterSchemas: true, registry, ...framing }
        const message = buf.fromJson(registry.getMessage(job.message), step.value)
        return new sr.ProtobufSerializer(client, sr.SerdeType.VALUE, config).serialize(job.topic, message, headers)
      }
      const schemaType = job.type
      if (job.reference) await client.register(job.reference.name, { schemaType, schema: job.reference.schema })
      await client.register(`${job.topic}-value`, { schemaType, schema: step.schema, references: referencesOf(job) })
      const Serializer = job.type === "AVRO" ? sr.AvroSerializer : sr.JsonSerializer
      const serializer = new Serializer(client, sr.SerdeType.VALUE, { useLatestVersion: true, ...framing })
      return serializer.serialize(job.topic, step.value, headers)
    },
    decode: async (job, { value, headers }) => {
      const deserializer = new deserializers[job.type](connect(), sr.SerdeType.VALUE, {})
      const decoded = await deserializer.deserialize(job.topic, value, headers)
      if (job.type !== "PROTOBUF") return decoded
      if (decoded.$typeName !== job.message) throw new Error(`decoded as ${decoded.$typeName}`)
      return buf.toJson(deserializer.fileRegistry.getMessage(job.message), decoded)
    }
  }
}

const kafkajsRegistry = () => {
  const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry")
  const registry = new SchemaRegistry({ host: url })
  return {
    encode: async (job, step) => {
      const { type, reference } = job
      if (reference) await registry.register({ type, schema: reference.schema }, { subject: reference.name })
      const schema = { type, schema: step.schema, references: referencesOf(job) }
      const { id } = await registry.register(schema, { subject: `${job.topic}-value` })
      // protobufjs encodes enum numbers, and `fromObject` converts the names.
      const value = type === "PROTOBUF" ? (await registry.getSchema(id)).message.fromObject(step.value) : step.value
      return registry.encode(id, value)
    },
    decode: (_, { value }) => registry.decode(value)
  }
}

const client = { confluent, kafkajs: kafkajsRegistry }[library]()
const kafka = new kafkajs.Kafka({ brokers: [bootstrap], logLevel: kafkajs.logLevel.NOTHING })
const jobs = await json(process.stdin)
const describe = (error) => `${error.status} ${error.message}`

if (action === "write") {
  const producer = kafka.producer()
  await producer.connect()
  const write = async (job, step) => {
    const headers = {}
    const value = await client.encode(job, step, headers)
    await producer.send({ topic: job.topic, messages: [{ value, headers }] })
    return "written"
  }
  for (const job of jobs) {
    const outcomes = []
    for (const step of job.steps) outcomes.push(await write(job, step).catch(describe))
    console.log(JSON.stringify(outcomes))
  }
  await producer.disconnect()
} else {
  const consumer = kafka.consumer({ groupId: library, maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topics: jobs.map(({ topic }) => topic), fromBeginning: true })
  const records = []
  await new Promise((resolve, reject) => {
    const eachMessage = async (record) => records.push(record) === 2 * jobs.length && resolve()
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  for (const job of jobs) {
    const own = records.filter(({ topic }) => topic === job.topic)
    console.log(
      JSON.stringify(await Promise.all(own.map(({ message }) => client.decode(job, message).catch(describe))))
    )
  }
}
