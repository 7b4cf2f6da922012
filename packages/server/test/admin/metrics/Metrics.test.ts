/**
 * The metrics page of a node that has served every kind of traffic. If promtool is installed, it checks the format and
 * the naming conventions. A parser from npm reads the page on every host.
 */
import { spawnSync } from "node:child_process"
import { metricsText } from "@chronik-effect/server/admin/metrics/Metrics.ts"
import { TOPICS_MAX } from "@chronik-effect/server/admin/metrics/TopicMetrics.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import parse from "parse-prometheus-text-format"
import { afterAll, expect, it } from "vitest"
import { rejectionOf } from "../../../../../test/support/Reasons.ts"
import { startNode } from "../../../../../test/support/Site.ts"

const node = await startNode({ logLevel: "error" })
afterAll(() => node.close())
const page = () => Effect.runPromiseWith(node.services)(metricsText)
const kafka = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 2 } })

const samples = async (name: string) => parse(await page()).find((family) => family.name === name)!.metrics

const traffic = async () => {
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ value: "a" }, { value: "b" }, { value: "c" }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: "billing" })
  await consumer.connect()
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await new Promise<void>((done) => {
    void consumer.run({
      autoCommit: false,
      eachMessage: async ({ message }) => void (message.offset === "2" && done())
    })
  })
  await consumer.commitOffsets([{ topic: "orders", partition: 0, offset: "1" }])
  await consumer.disconnect()
  const admin = kafka.admin()
  await admin.connect()
  expect(await rejectionOf(admin.deleteTopics({ topics: ["missing"] }))).toContain("does not host this topic")
  return admin
}

it("counts traffic, failures and consumer lag", async () => {
  const admin = await traffic()
  expect(await samples("chronik_topic_in_records_total")).toContainEqual({ value: "3", labels: { topic: "orders" } })
  expect(await samples("chronik_group_lag_records")).toEqual([
    { value: "2", labels: { group: "billing", topic: "orders" } }
  ])
  expect(await samples("chronik_request_errors_total")).toContainEqual({
    // Sent three times, as the error tells a client to retry.
    value: "3",
    labels: { api: "DeleteTopics", error: "UNKNOWN_TOPIC_OR_PARTITION" }
  })
  const text = await page()
  for (const stage of ["append", "write", "sync", "replicate"]) {
    expect(text).toContain(`chronik_produce_stage_seconds_count{stage="${stage}"} 1\n`)
  }
  expect(text).toMatch(/chronik_request_duration_seconds_count\{api="Fetch"\} [1-9]/)
  const total = async () => Number((await samples("chronik_in_records_total"))[0]!.value)
  const before = await total()
  await admin.deleteTopics({ topics: ["orders"] })
  await admin.disconnect()
  // A separate record deletes the group's offsets for the topic.
  expect(await total()).toBeGreaterThanOrEqual(before)
})

it("reports a limited number of topics, the busiest first, and keeps that selection", async () => {
  const admin = kafka.admin()
  await admin.connect()
  const topics = Array.from({ length: 2 * TOPICS_MAX }, (_, i) => ({ topic: `t${i}`, numPartitions: 1 }))
  await admin.createTopics({ topics })
  await admin.disconnect()
  const named = await samples("chronik_topic_in_bytes_total")
  expect(named).toHaveLength(TOPICS_MAX)
  const producer = kafka.producer()
  await producer.connect()
  const quiet = topics.find(({ topic }) => !named.some(({ labels }) => (labels as { topic: string }).topic === topic))!
  await producer.send({ topic: quiet.topic, messages: [{ value: "late" }] })
  await producer.disconnect()
  expect((await samples("chronik_topic_in_bytes_total")).map(({ labels }) => labels)).toEqual(
    named.map(({ labels }) => labels)
  )
  expect(Number((await samples("chronik_topics_unnamed"))[0]!.value)).toBeGreaterThanOrEqual(TOPICS_MAX)
})

it("is what Prometheus expects, in format and names", { tags: ["promtool"] }, async () => {
  const { status, stdout, stderr } = spawnSync("promtool", ["check", "metrics"], {
    input: await page(),
    encoding: "utf8"
  })
  expect([stdout, stderr, status]).toEqual(["", "", 0])
})
