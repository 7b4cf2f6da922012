/** Scenarios for flow control (rules 43 to 45). Node 3 receives through a thin link, and the other nodes lead. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { imageAt } from "../ServerWiping.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Play, Scene } from "./Scene.ts"

/** A topic's records, one per batch. */
interface Backlog {
  readonly partitions: number
  readonly batches: number
  readonly batchBytes: number
}

const bytesOf = ({ partitions, batches, batchBytes }: Backlog): number => partitions * batches * batchBytes
const indexes = (length: number): ReadonlyArray<number> => Array.from({ length }, (_, index) => index)

const write = (scene: Scene, topic: string, { partitions, batches, batchBytes }: Backlog): void => {
  const records = [{ value: new Uint8Array(batchBytes), timestamp: EPOCH_MS }]
  scene.ask("the records", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) =>
      Effect.forEach(
        indexes(partitions),
        (partition) => Effect.forEach(indexes(batches), () => producer.send(topic, partition, records)),
        { concurrency: "unbounded" }
      )
    )
  )
}

const create = (scene: Scene, { partitions }: Backlog): void => {
  const assignments = indexes(partitions).map((index) => (index % 2 === 0 ? [1, 2, 3] : [2, 1, 3]))
  const configs = new Map([["max.message.bytes", "16000000"]])
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "old", assignments, configs }))
}

const isCopied = (scene: Scene, { partitions, batches }: Backlog): boolean =>
  indexes(partitions).every((index) => scene.partition(3, "old", index)?.logEndOffset === batches)

/** Restarts node 3 behind the link, after it has missed the backlog. */
const returnBehind = (scene: Scene, backlog: Backlog, bytesPerMs: number) => {
  create(scene, backlog)
  scene.cluster.node(3).crash("killed")
  write(scene, "old", backlog)
  const link = scene.cluster.network.limit([1, 2], 3, bytesPerMs)
  scene.cluster.node(3).start()
  scene.until("the records flow", () => link.bytes > 100_000)
  return link
}

const mustSendOnce = (scene: Scene, sentBytes: number, backlog: Backlog): void => {
  const ratio = sentBytes / bytesOf(backlog)
  scene.must(`the link carries each record once, not ${ratio.toFixed(2)} times`, ratio <= 1.05)
}

const catchUp =
  (backlog: Backlog, bytesPerMs: number) =>
  (scene: Scene): void => {
    const link = returnBehind(scene, backlog, bytesPerMs)
    let wasUp = false
    const isDone = (): boolean => {
      const isUp = imageAt(scene.cluster.node(1))!.brokers.get(3)!.fenced === false
      scene.must("node 3 is not fenced again", isUp || !wasUp)
      wasUp = isUp
      return isCopied(scene, backlog)
    }
    scene.until("the copy uses 80 % of the link", isDone, bytesOf(backlog) / bytesPerMs / 0.8)
    scene.pass(2_000)
    mustSendOnce(scene, link.bytes, backlog)
  }

const MANY: Backlog = { partitions: 40, batches: 8, batchBytes: 50_000 }

/** Each write needs node 3. The first travels in an append request, after a probe, and the second in a proposal. */
const newRecordsFirst = (scene: Scene): void => {
  returnBehind(scene, MANY, 1_000)
  scene.until("node 3 serves", () => scene.cluster.serves)
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "new", assignments: [[1, 3]] }))
  for (const limitMs of [2_500, 1_500]) {
    const startMs = scene.kernel.nowMs()
    write(scene, "new", { partitions: 1, batches: 1, batchBytes: 100 })
    const tookMs = scene.kernel.nowMs() - startMs
    scene.must(`a write takes less than ${limitMs} ms, not ${tookMs}`, tookMs < limitMs)
  }
  scene.must("the catch-up is still running", !isCopied(scene, MANY))
}

/** Each batch takes longer than its leader waits for a response. */
const lateRecords = (scene: Scene): void => {
  const backlog = { partitions: 1, batches: 3, batchBytes: 350_000 }
  create(scene, backlog)
  scene.pass(1_000)
  const link = scene.cluster.network.limit([1, 2], 3, 500)
  write(scene, "old", backlog)
  scene.until("node 3 has the records", () => isCopied(scene, backlog))
  scene.pass(1_000)
  mustSendOnce(scene, link.bytes, backlog)
}

const broker = {
  "broker.heartbeat.interval.ms": "100",
  "broker.session.timeout.ms": "2000",
  "replica.lag.time.max.ms": "30000"
}
const thin = (name: string, play: Play["play"], ...sets: ReadonlyArray<string>): Play => ({
  name,
  nodes: 3,
  broker,
  play,
  sets
})

export const THIN_LINK_SCENES: ReadonlyArray<Play> = [
  thin("a follower catches up at 16 Mbit/s", catchUp(MANY, 2_000)),
  thin("a follower catches up over a long link with losses", catchUp(MANY, 2_000), "delayMs=20", "lossChance=0.08"),
  thin("a batch may take longer than a ping may", catchUp({ partitions: 1, batches: 1, batchBytes: 6e6 }, 1_000)),
  thin("new records overtake a catch-up", newRecordsFirst),
  thin("records that are only late are not sent again", lateRecords)
]
