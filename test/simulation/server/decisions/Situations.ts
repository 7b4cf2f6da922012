/** The situations in which the decisions are made. */

import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { ARCHIVE } from "../../recovery/Audit.ts"
import { recordOf } from "../archive/ArchiveClients.ts"
import { DAY_MS, HOUR_MS } from "../expiry/Ledger.ts"
import { Writer } from "../scenes/Writer.ts"
import { type Configs, configsOf } from "../tier/TierClients.ts"
import type { Deployment } from "./Deployment.ts"

export const LETTERS = "dlq.workers"
export const RETRIES = retryTopicOf("workers", "jobs")
export const KEPT: Configs = { "retention.unfinished": "keep" }
const RECORDS = 3
const LONG_MS = 20 * DAY_MS
/** Members and transactions outlast a sweep, and each node coordinates some groups. */
const LASTING: Configs = {
  "offsets.topic.num.partitions": 3,
  "transaction.max.timeout.ms": LONG_MS,
  "group.consumer.max.session.timeout.ms": LONG_MS,
  "group.consumer.session.timeout.ms": LONG_MS
}

export function write(world: Deployment, topic: string, partition: number, record: RecordInput): number {
  const records = [{ timestamp: world.shell.nowMs, ...record }]
  world.site.scene.pass(2)
  return world.ask((kafka) => Effect.flatMap(makeProducer(kafka), (one) => one.send(topic, partition, records)))
    .baseOffset
}

/** Creates a topic with a replica on every node, whose partitions have different leaders. */
export function create(
  world: Deployment,
  name: string,
  partitions: number,
  configs: Configs = {},
  records = RECORDS
): void {
  const nodes = world.site.nodes.map(({ node }) => node)
  const assignments = Array.from({ length: partitions }, (_, at) =>
    nodes.map((_, i) => nodes[(at + i) % nodes.length]!)
  )
  world.ask((kafka) => createTopic(kafka, { name, assignments, configs: configsOf(configs) }))
  for (let at = 0; at < partitions * records; at++) write(world, name, at % partitions, recordOf("key", world.mark()))
}

export const offsetsIn = (topic: string, partitions: number, offset: number) =>
  Array.from({ length: partitions }, (_, partition) => ({ topic, partition, offset }))

/** Writes a dead letter of the group `workers`, and returns its offset. */
export function writeLetter(world: Deployment, value: string): number {
  const fields = Object.entries({ group: "workers", topic: "jobs", partition: "0", offset: "0" })
  const headers = fields.map(([key, text]) => ({ key: DEAD_LETTER_HEADER_PREFIX + key, value: Buffer.from(text) }))
  const own = { key: "job", value: Buffer.from(value) }
  return write(world, LETTERS, 0, { ...recordOf("key", value), headers: [...headers, own] })
}

/** Only the nodes see this time pass. */
export function leap({ site }: Deployment, ms: number): void {
  for (const { process } of site.nodes) {
    process!.wallOffsetMs += ms
    process!.leapedMs += ms
  }
}

/** Three nodes, and a topic that the group `billing` has not finished reading. */
export function shop(world: Deployment, configs: Configs = {}, flags: ReadonlyArray<string> = []): void {
  world.found(3, { ...LASTING, ...configs }, flags).start()
  create(world, "orders", 2, { "segment.ms": 1 })
  world.ask((kafka) => setGroupOffsets(kafka, "billing", offsetsIn("orders", 2, 1)))
}

/** Adds a queue with unfinished jobs, finished retries, waiting jobs and dead letters. */
export async function queue(world: Deployment, configs: Configs = KEPT): Promise<void> {
  shop(world)
  create(world, "jobs", 3, { "segment.ms": 1, ...configs })
  create(world, RETRIES, 1)
  create(world, waitTopicOf("jobs"), 2)
  create(world, LETTERS, 1, KEPT, 0)
  await world.must(
    `config alter group workers --set share.auto.offset.reset=earliest --set errors.deadletterqueue.topic.name=${LETTERS}`
  )
  world.ask((kafka) => setShareOffsets(kafka, "workers", [...offsetsIn("jobs", 3, 1), ...offsetsIn(RETRIES, 1, 2)]))
  for (let count = 0; count < 2; count++) writeLetter(world, world.mark())
}

export function archived(world: Deployment): void {
  shop(world, { "archive.lag.max.ms": HOUR_MS }, ["--archive", ARCHIVE])
  world.site.sync()
}

/** The last node that is not the controller cannot read the archive. */
export function blindFollower(world: Deployment): void {
  archived(world)
  const { scene } = world.site
  const blind = scene.othersThan(scene.controller).at(-1)
  world.store.faults.add(({ call, process }) => (process.machine === blind && call === "get" ? "forbidden" : undefined))
}

/** The group `billing` has a member, and has not advanced for an hour. Records were deleted before `audit` read them. */
export async function stuckGroups(world: Deployment): Promise<void> {
  shop(world)
  world.ask((kafka) => setGroupOffsets(kafka, "audit", offsetsIn("orders", 2, 0)))
  await world.must("topic delete-records orders -p 0 --before-offset 1 --yes")
  const member = { groupId: "billing", memberId: "member", memberEpoch: 0, rebalanceTimeoutMs: LONG_MS }
  const request = { ...member, subscribedTopicNames: ["orders"], topicPartitions: [] }
  world.ask((kafka) => kafka.at(toGroup("billing"), (one) => one.request(ConsumerGroupHeartbeatApi, request)))
  world.site.scene.pass(40_000)
  leap(world, HOUR_MS)
  world.site.scene.pass(40_000)
}

/** A transaction has been open at offset 3 of `orders-0` for a minute. If it hangs, no coordinator knows it. */
export const transaction =
  (state: "hangs" | "runs") =>
  (world: Deployment): void => {
    shop(world, { "transaction.partition.verification.enable": false })
    const writer = new Writer("writer", 1)
    const write = state === "hangs" ? writer.write : writer.send
    const record = { ...recordOf("key", "open"), timestamp: world.shell.nowMs }
    world.ask((kafka) => Effect.andThen(writer.initialize(kafka, LONG_MS), write(kafka, "orders", record)))
    world.site.scene.pass(61_000)
  }

/** The last node that is not the controller is down for good. */
export function nodeDown(world: Deployment): void {
  shop(world)
  world.lose()
}
