/**
 * Tests @confluentinc/kafka-javascript: its promise API, its node-rdkafka API and its admin
 * client.
 * Usage: confluent.mjs HOST:PORT. The package must be resolvable from the working directory.
 *
 * Prints one line per case, which External.ts parses.
 */
import { deepEqual, equal } from "node:assert/strict"
import { randomBytes } from "node:crypto"
import { createRequire } from "node:module"

const require = createRequire(`${process.cwd()}/`)
const confluent = require("@confluentinc/kafka-javascript")
const { Kafka, logLevel, ErrorCodes } = confluent.KafkaJS
const bootstrap = process.argv[2]
const kafka = new Kafka({ kafkaJS: { brokers: [bootstrap], logLevel: logLevel.NOTHING } })

const LIMIT_MS = 60_000
const name = (prefix) => `${prefix}-${randomBytes(6).toString("hex")}`

const within = (promise, what) => {
  let timer
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what}: timed out after ${LIMIT_MS} ms`)), LIMIT_MS)
  })
  return Promise.race([promise, late]).finally(() => clearTimeout(timer))
}

const withAdmin = async (body) => {
  const admin = kafka.admin()
  await admin.connect()
  try {
    return await body(admin)
  } finally {
    await admin.disconnect()
  }
}

const newTopic = (prefix, numPartitions = 1) =>
  withAdmin(async (admin) => {
    const topic = name(prefix)
    equal(await admin.createTopics({ topics: [{ topic, numPartitions }] }), true)
    return topic
  })

const produce = async (topic, values, options = {}) => {
  const producer = kafka.producer({ kafkaJS: { acks: -1, ...options } })
  await producer.connect()
  const sent = await producer.send({
    topic,
    messages: values.map((value, i) => ({ key: `k${i}`, value, partition: 0 }))
  })
  await producer.disconnect()
  return sent
}

/** Joins a group, and resolves with the first `count` values. */
const consume = async (topic, groupId, count, options = {}) => {
  const consumer = kafka.consumer({
    ...options.raw,
    kafkaJS: { groupId, fromBeginning: true, autoCommit: false, ...options.kafkaJS }
  })
  await consumer.connect()
  await consumer.subscribe({ topic })
  const values = []
  await within(
    new Promise((resolve) =>
      consumer.run({
        eachMessage: async ({ message, topic, partition }) => {
          values.push(message.value.toString())
          if (values.length === count) {
            await consumer.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1) }])
            resolve()
          }
        }
      })
    ),
    `${count} records`
  )
  await consumer.disconnect()
  return values
}

const roundTrip = (compression) => async () => {
  const topic = await newTopic("cj")
  const values = Array.from({ length: 200 }, (_, i) => `value ${i}`)
  await produce(topic, values, { ...(compression === undefined ? {} : { compression }), idempotent: true })
  deepEqual(await consume(topic, `g-${topic}`, 200), values)
}

const continues = (protocol) => async () => {
  const topic = await newTopic("cj-group")
  const raw = { "group.protocol": protocol }
  await produce(topic, ["a", "b"])
  deepEqual(await consume(topic, `g-${topic}`, 2, { raw }), ["a", "b"])
  await produce(topic, ["c"])
  deepEqual(await consume(topic, `g-${topic}`, 1, { raw }), ["c"])
}

const topics = () =>
  withAdmin(async (admin) => {
    const topic = name("cj-topics")
    equal(await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] }), true)
    equal(await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] }), false)
    equal((await admin.listTopics()).includes(topic), true)
    const described = await admin.fetchTopicMetadata({ topics: [topic] })
    equal((described.topics ?? described)[0].partitions.length, 3)
    await admin.deleteTopics({ topics: [topic] })
    equal((await admin.listTopics()).includes(topic), false)
  })

const groups = async () => {
  const topic = await newTopic("cj-groups")
  const groupId = `g-${topic}`
  await produce(topic, ["a", "b", "c"])
  await consume(topic, groupId, 3)
  await withAdmin(async (admin) => {
    equal(
      (await admin.listGroups()).groups.some((group) => group.groupId === groupId),
      true
    )
    equal((await admin.describeGroups([groupId])).groups[0].groupId, groupId)
    const offsets = await admin.fetchOffsets({ groupId })
    equal(Number(offsets[0].partitions[0].offset), 3)
    await admin.deleteGroups([groupId])
    const error = await admin.deleteGroups([groupId]).catch((refused) => refused)
    equal((error.groups ?? error)[0].errorCode ?? error.code, ErrorCodes.ERR_GROUP_ID_NOT_FOUND)
  })
}

const records = async () => {
  const topic = await newTopic("cj-records")
  await produce(topic, ["a", "b", "c", "d"])
  await withAdmin(async (admin) => {
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "3" }] })
    const [offsets] = await admin.fetchTopicOffsets(topic)
    deepEqual([Number(offsets.low), Number(offsets.high)], [3, 4])
  })
}

/** Tests the node-rdkafka API. */
const callbacks = async () => {
  const topic = await newTopic("cj-callbacks")
  const producer = new confluent.Producer({ "bootstrap.servers": bootstrap, dr_cb: true })
  await within(
    new Promise((resolve, reject) => producer.connect({}, (error) => (error ? reject(error) : resolve()))),
    "connect"
  )
  producer.setPollInterval(20)
  const report = new Promise((resolve, reject) =>
    producer.once("delivery-report", (error, delivered) => (error ? reject(error) : resolve(delivered)))
  )
  producer.produce(topic, 0, Buffer.from("value"), "key")
  equal((await within(report, "delivery")).offset, 0)
  await new Promise((resolve) => producer.disconnect(resolve))
}

const TRANSACTION_MS_MAX = 30_000

/** Returns a connected transactional producer. */
const teller = async (transactionalId) => {
  const producer = kafka.producer({ kafkaJS: { transactionalId, transactionTimeout: TRANSACTION_MS_MAX } })
  await producer.connect()
  return producer
}

/** Returns the first `count` values of a topic, without committing offsets. */
const heard = async (topic, count, readUncommitted) => {
  const consumer = kafka.consumer({
    kafkaJS: { groupId: name("g"), fromBeginning: true, autoCommit: false, readUncommitted }
  })
  await consumer.connect()
  await consumer.subscribe({ topic })
  const values = []
  const eachMessage = async (resolve, { message }) => {
    if (values.push(message.value.toString()) === count) resolve()
  }
  const all = new Promise((resolve) => consumer.run({ eachMessage: (payload) => eachMessage(resolve, payload) }))
  await within(all, `${count} records`)
  await consumer.disconnect()
  return values
}

const together = async () => {
  const [source, target] = [await newTopic("cj-source"), await newTopic("cj-target")]
  const member = kafka.consumer({ kafkaJS: { groupId: `g-${source}`, fromBeginning: true, autoCommit: false } })
  await member.connect()
  const producer = await teller(`t-${target}`)
  for (const [value, offset, end] of [
    ["first", "1", "commit"],
    ["lost", "9", "abort"],
    ["second", "2", "commit"]
  ]) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: target, messages: [{ value, partition: 0 }] })
    const topics = [{ topic: source, partitions: [{ partition: 0, offset }] }]
    await transaction.sendOffsets({ consumer: member, topics })
    await transaction[end]()
  }
  await Promise.all([producer.disconnect(), member.disconnect()])
  deepEqual(await heard(target, 2, false), ["first", "second"])
  deepEqual(await heard(target, 3, true), ["first", "lost", "second"])
  const [offsets] = await withAdmin((admin) => admin.fetchOffsets({ groupId: `g-${source}` }))
  equal(Number(offsets.partitions[0].offset), 2)
}

const younger = async () => {
  const topic = await newTopic("cj-fenced")
  const old = await teller(`t-${topic}`)
  await old.transaction()
  await old.send({ topic, messages: [{ value: "old", partition: 0 }] })
  const young = await teller(`t-${topic}`)
  const refused = await old.commit().then(
    () => undefined,
    (error) => error
  )
  equal(refused?.code, ErrorCodes.ERR__FENCED)
  await young.transaction()
  await young.send({ topic, messages: [{ value: "young", partition: 0 }] })
  await young.commit()
  deepEqual(await heard(topic, 1, false), ["young"])
  await Promise.allSettled([old.disconnect(), young.disconnect()])
}

/** Reads the topic of test/support/GappedTopic.ts. */
const gapped = async () => {
  const expected = process.env.GAPPED_VALUES.split("\n")
  deepEqual(await heard(process.env.GAPPED_TOPIC, expected.length, false), expected)
}

const CASES = [
  ["round-trips records with none", roundTrip(undefined)],
  ...["gzip", "snappy", "lz4", "zstd"].map((codec) => [`round-trips records with ${codec}`, roundTrip(codec)]),
  ["resumes from committed offsets, classic protocol", continues("classic")],
  ["resumes from committed offsets, consumer protocol", continues("consumer")],
  ["creates, describes and deletes topics", topics],
  ["lists, describes and deletes groups", groups],
  ["deletes records", records],
  ["produces through the node-rdkafka API", callbacks],
  ["commits records and offsets together, and aborts them together", together],
  ["is fenced by a newer producer with the same transactional id", younger],
  ...(process.env.GAPPED_CASE ? [[process.env.GAPPED_CASE, gapped]] : [])
]

const only = (process.env.CASES ?? "").split("\n")
for (const [title, body] of CASES.filter(([name]) => only.some((part) => name.includes(part)))) {
  const started = performance.now()
  let verdict = `ok ${title}`
  try {
    await body()
  } catch (error) {
    const reason = String(error?.message ?? error).replace(/\s+/g, " ")
    // A codec that is missing from the librdkafka build is not a broker failure.
    verdict = `${/not available at build time/.test(reason) ? "skip" : "not ok"} ${title}: ${reason}`
  }
  process.stdout.write(`${verdict}\t${((performance.now() - started) / 1000).toFixed(1)}\n`)
}
process.exit(0)
