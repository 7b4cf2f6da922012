/** What the guides tell a team to do. The recipes build on each other, and leave marked data of every kind behind. */
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { type Job, RejectJob, RetryJob } from "@chronik-effect/queue/index.ts"
import { Partitioners } from "kafkajs"
import { expect, onTestFinished } from "vitest"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { NO_REGISTRY_URL, type User } from "./User.ts"

const DAY_MS = 86_400_000

export const schemaOf = (name: string, field: string, type = "string"): object => ({
  type: "record",
  name,
  fields: [{ name: field, type }]
})

async function records(team: User): Promise<void> {
  const { name, marker } = team
  await team.run(`topic create ${name}.orders --partitions 3`)
  await team.run(
    `produce ${name}.orders --key ${marker} --header note=${marker} --partition 0`,
    `${marker}\n`.repeat(3)
  )
  expect(await team.run(`consume ${name}.orders --group ${name}.billing --count 1`)).toContain(marker)
  expect(await team.run("topic list")).toContain(`${name}.orders`)
  await team.run(`topic describe ${name}.orders`)
}

async function kafkaJs(team: User): Promise<void> {
  const { name, marker, privateName: topic } = team
  const kafka = team.kafka()
  const admin = kafka.admin()
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  onTestFinished(() => admin.disconnect())
  onTestFinished(() => consumer.disconnect())
  await admin.createTopics({ topics: [{ topic }] })
  for (const transactionalId of [topic, `${name}.checkout`]) {
    const producer = kafka.producer({ transactionalId, createPartitioner: Partitioners.DefaultPartitioner })
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: `${marker} ${transactionalId}` }] })
    const topics = [{ topic: `${name}.orders`, partitions: [{ partition: 0, offset: "1" }] }]
    await transaction.sendOffsets({ consumerGroupId: topic, topics })
    await (transactionalId === topic ? transaction.abort() : transaction.commit())
  }
  const values: Array<string> = []
  await consumer.subscribe({ topics: [/unannounced/], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(team.see("KafkaJS", `${message.value}`)) })
  await eventually("the committed record", () => values.length > 0)
  expect(values[0]).toBe(`${marker} ${name}.checkout`)
  team.see("KafkaJS", JSON.stringify([await admin.listTopics(), await admin.listGroups()]))
  expect(await team.run("transaction list")).toContain(`${name}.checkout`)
  await team.run(`transaction describe ${name}.checkout`)
  await team.run("transaction find-hanging")
}

async function groups(team: User): Promise<void> {
  const { name } = team
  await team.run(`group reset ${name}.billing --topic ${name}.orders --to-earliest --execute`)
  await team.run(`group reset ${name}.copy --copy-from ${name}.billing --execute`)
  expect(await team.run(`group describe ${name}.copy`)).toContain(`${name}.orders`)
  await team.run(`group delete ${name}.copy --yes`)
  await team.run(`group delete-offsets ${team.privateName} --topic ${name}.orders --yes`)
  expect(await team.run("group list")).toContain(`${name}.billing`)
}

async function shareGroups(team: User): Promise<void> {
  const { name, marker } = team
  const group = `${name}.sharers`
  await team.run(`topic create dlq.${group} --config errors.deadletterqueue.group.enable=true`)
  await team.run(
    `config alter group ${group} --set share.auto.offset.reset=earliest --set errors.deadletterqueue.topic.name=dlq.${group}`
  )
  expect(await team.run(`consume ${name}.orders --share --group ${group} --count 2`)).toContain(marker)
  expect(await team.run(`group describe ${group}`)).toContain(`${name}.orders`)
}

/** Leaves a delayed job, a waiting retry and a dead letter. */
async function queue(team: User): Promise<void> {
  const { name, marker } = team
  const topic = `${name}.jobs`
  const group = `${name}.workers`
  const outcomes = new Set<string>()
  const reached = (...wanted: Array<string>): Promise<void> =>
    eventually(wanted.join(), () => wanted.every((one) => outcomes.has(one)))
  const handle = ({ value: { kind }, attempt }: Job<{ kind: string }>): void => {
    if (kind === "postponed") throw new RetryJob(marker, { delayMs: DAY_MS })
    if (kind === "rejected" || kind === "discarded") throw new RejectJob(marker)
    if (kind === "flaky" && attempt === 1) throw new Error(marker)
    if (kind === "redriven" && !outcomes.has("redriven dead")) throw new Error(marker)
    outcomes.add(`${kind} done`)
  }
  await using jobs = await team.queue()
  const send = (kind: string, delayMs = 0) => jobs.send(topic, { kind, marker }, { delayMs })
  await Promise.all([send("postponed"), send("flaky"), send("rejected"), send("delayed", 500), send("later", DAY_MS)])
  const [redriven, discarded] = await Promise.all([send("redriven"), send("discarded")])
  await jobs.work(topic, handle, {
    group,
    retry: { delaysMs: [500] },
    onDead: ({ value }) => void outcomes.add(`${value?.kind} dead`),
    onError: ({ code, message }) => {
      expect.soft(`${code}: ${team.see("onError", message)}`).not.toMatch(/^CONFIG|AUTHORIZATION|permission/)
    }
  })
  await reached("flaky done", "delayed done", "rejected dead", "redriven dead", "discarded dead")
  await untilSuccess(async () => expect(await team.run(`group jobs ${group}`)).toMatch(/2 waiting jobs.*3 dead jobs/s))
  expect.soft(await team.run(`group redrive ${group} --id ${redriven.id}`)).toMatch(/^1 job redriven.*\n$/)
  await reached("redriven done")
  expect.soft(await team.run(`group discard ${group} --id ${discarded.id}`)).not.toMatch(/AUTHORIZATION|permission/)
  expect(await team.run(`group jobs ${group}`)).toContain("1 dead job")
  await team.run(`group describe ${group}`)
}

async function schemas(team: User): Promise<void> {
  const { name, marker, privateName } = team
  const subject = `${name}.people-value`
  const file = team.file("avsc", schemaOf("Person", marker))
  await team.run(`schema register ${subject} ${file}`)
  await team.run(`schema check ${subject} ${file}`)
  await team.run(`schema compatibility ${subject} --set FULL`)
  await team.run(`topic create ${name}.people --config confluent.value.schema.validation=true`)
  await team.run(`produce ${name}.people --schema ${subject}`, JSON.stringify({ [marker]: "Alice" }))
  expect(await team.run(`consume ${name}.people`)).toContain(marker)
  // Without the registry's URL, a record stays encoded.
  expect(await team.attempt(`consume ${name}.people`, { env: NO_REGISTRY_URL })).toMatchObject({ status: 0 })
  const schema = JSON.stringify(schemaOf("Team", marker, "Person"))
  const references = [{ name: "Person", subject, version: 1 }]
  for (const one of [privateName, `${name}.draft`])
    expect(await team.registry(`POST /subjects/${one}/versions`, { schema, references })).toMatchObject({ status: 200 })
  await team.run(`schema delete ${name}.draft`)
  expect(await team.run("schema list")).toContain(subject)
}

async function changes(team: User): Promise<void> {
  const topic = `${team.name}.scratch`
  const file = team.file("yaml", { topics: { [topic]: { partitions: 2, configs: { "retention.ms": "30d" } } } })
  expect(await team.run(`apply ${file}`)).toContain(`create topic ${topic}`)
  await team.run(`apply ${file} --check`)
  await team.run(`produce ${topic}`, team.marker)
  await team.run(`topic alter ${topic} --partitions 3`)
  await team.run(`config alter topic ${topic} --set retention.ms=1d`)
  expect(await team.run(`config describe topic ${topic}`)).toContain("86400000")
  await team.run(`topic delete-records ${topic} --all --yes`)
  await team.run(`topic delete ${topic}`)
}

async function backups(team: User): Promise<void> {
  const { name, marker } = team
  await team.run(`backup @${name}-backup`)
  for (const file of globSync(`${name}-backup/**`, { cwd: team.directory, withFileTypes: true }))
    if (file.isFile()) team.see("the backup's files", readFileSync(join(file.parentPath, file.name), "latin1"))
  expect(team.sourcesOf(marker)).toContain("the backup's files")
  for (const topic of await team.topics()) await team.result("DeleteTopic", { topic })
  await team.run(`restore @${name}-backup`)
  expect(await team.run(`group jobs ${name}.workers`)).toMatch(/2 waiting jobs.*1 dead job/s)
  await team.run(`restore @${name}-backup --topic ${name}.orders=${name}.restored`)
  expect(await team.run(`consume ${name}.restored`)).toContain(marker)
}

async function adminApi(team: User): Promise<void> {
  const topic = `${team.name}.invoices`
  await team.result("CreateTopic", { topic })
  await team.result("Produce", { topic, records: [{ value: team.marker }] })
  await team.result("ResendRecord", { topic, partition: 0, offset: 0 })
  expect((await team.call("Records", { topic }, 2)).text).toContain(team.marker)
  for (const change of [
    { call: "alterConfigs", kind: "topic", name: topic, set: { "retention.ms": "1d" } },
    { call: "resetGroup", group: topic, to: "earliest", topics: [{ topic }] },
    { call: "deleteRecords", topic, partition: 0, offset: 1 },
    { call: "deleteGroup", group: topic },
    { call: "deleteTopic", topic }
  ])
    await team.result("ApplyPlan", { ...Object(await team.result("Plan", change)), yes: true })
}

/** Sets up a second queue, and then removes it with the topics and groups that the library has added. */
async function retirement(team: User): Promise<void> {
  const topic = `${team.name}.retired`
  await using jobs = await team.queue()
  const dead = Promise.withResolvers<unknown>()
  await jobs.send(topic, team.marker)
  const worker = await jobs.work(topic, () => Promise.reject(new Error(team.marker)), {
    retry: { delaysMs: [500] },
    onError: ({ message }) => void team.see("onError", message),
    onDead: dead.resolve
  })
  await dead.promise
  await worker.stop()
  expect(await jobs.discard(topic, { all: true })).toMatchObject({ discarded: 1 })
  await jobs.close()
  expect.soft(await team.run(`group delete ${topic}`)).not.toMatch(/AUTHORIZATION/)
  for (const one of await team.topics()) if (one.includes(topic)) await team.result("DeleteTopic", { topic: one })
  for (const group of await team.groups()) if (group.includes(topic)) await team.result("DeleteGroup", { group })
}

async function health(team: User): Promise<void> {
  await team.run("doctor")
  await team.run("cluster status")
}

export const RECIPES: Readonly<Record<string, (team: User) => Promise<void>>> = {
  "produces and consumes with commands": records,
  "uses transactions and a consumer group in KafkaJS": kafkaJs,
  "resets, copies and deletes groups": groups,
  "consumes as a share group": shareGroups,
  "delays, retries, redrives and discards jobs": queue,
  "removes a queue": retirement,
  "registers and uses schemas": schemas,
  "applies a file, and changes topics": changes,
  "backs up and restores its topics": backups,
  "applies plans through the admin API": adminApi,
  "checks the cluster's health": health
}
