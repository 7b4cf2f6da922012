/**
 * A run in which node 3 catches up through a thin link (rules 43 to 45). No other fault occurs, so the run can limit the
 * bytes and the time. The seed chooses the link, the backlog, why the node is behind, and what clients do meanwhile.
 */

import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { WINDOW_BYTES_MIN } from "@chronik-effect/core/node/SendWindow.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { importBatches } from "@chronik-effect/transfer/import/Importer.ts"
import { Cause, Context, Effect, Exit } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { Violation } from "../../check/Checker.ts"
import type { Bottleneck } from "../../kernel/Bottleneck.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { Options } from "../../kernel/Options.ts"
import { OperatedCluster, PATIENCE_MS } from "../operators/OperatedCluster.ts"
import { operatorOptions } from "../operators/OperatorRun.ts"
import { KAFKA_PORT, WAL } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import { addressOf } from "../SimTcpNetwork.ts"

/** How long the backlog would take alone on the link. */
const BACKLOG_MS = 8_000
const BYTES_RATIO_MAX = 1.1
const USE_MIN = 0.8
/** How long a small write may wait, besides the smallest windows or large batches in front of it. */
const WRITE_MS_MAX = 2_000
const WRITE_EVERY_MS = 100
/** With the simulator's usual sizes, the WAL would be slower than the link. */
const LARGE_WAL = { ...WAL, chunkBytes: 2048 * 1024, blockBytesMax: 512 * 1024 }

const CAUSES = ["restart", "empty disk", "reassignment", "burst"] as const
const EVENTS = ["new write", "blocked write", "transfer", "nothing"] as const

/** Keeps the delays small and even, so that the run alone decides what the link can carry. */
export const catchUpOptions = (options: Options): Options => ({
  ...operatorOptions(options),
  ...{ delayMs: 0.5, jitterMs: 0.02, fsyncMs: 1, fsyncJitterMs: 0.1 }
})

const drawPlan = (random: Prng) => {
  const bytesPerMs = random.pick([250, 1_000, 2_000, 3_000])
  const batchMs = random.pick([20, 50, 50, 200, 3_500])
  const partitions = Math.min(random.pick([1, 4, 24]), Math.floor(BACKLOG_MS / batchMs))
  const event = random.pick(EVENTS)
  // Only a replica that still counts can replace node 2 in a quorum, and other writes would be blocked too.
  const isBlocked = event === "blocked write"
  return {
    bytesPerMs,
    batchMs,
    partitions,
    leaders: isBlocked ? 1 : random.pick([1, 2, 2]),
    batches: Math.ceil(BACKLOG_MS / batchMs / partitions),
    roundTripMs: random.pick([1, 10, 40]),
    syncMs: random.pick([1, 5, 80, 120]),
    /** The part of the link that new records take. */
    load: isBlocked ? 0 : random.pick([0, 0, 0.2, 0.4]),
    cause: isBlocked ? "restart" : random.pick(CAUSES),
    event
  }
}

const indexes = (length: number): ReadonlyArray<number> => Array.from({ length }, (_, index) => index)

export class CatchUpRun {
  readonly #site: OperatedCluster
  readonly #plan: ReturnType<typeof drawPlan>
  /** In an old cluster, the backlog follows a wide gap and crosses 2^32. */
  readonly #firstOffset: number
  #writtenBytes = 0

  constructor(kernel: Kernel) {
    this.#site = new OperatedCluster(kernel, 3, new Map([["message.max.bytes", "16000000"]]))
    this.#plan = drawPlan(kernel.stream("catch-up"))
    this.#firstOffset = kernel.options.aged ? 2 ** 32 - 1 : 0
  }

  play(): void {
    const site = this.#site
    const { kernel, cluster } = site
    const { bytesPerMs, batches, partitions, cause, event } = this.#plan
    for (const state of [cause, event]) kernel.cover(`catchUp.${state}`)
    for (const node of cluster.nodes) node.sizes = { wal: LARGE_WAL }
    cluster.start()
    this.#until("start-hangs", "the nodes serve", () => cluster.serves)
    site.ask("the topics", (kafka) => this.#createTopics(kafka))
    const link = this.#fallBehind()
    this.#until("copy-hangs", "records flow", () => link.bytes > 100_000)
    const startMs = kernel.nowMs()
    let use: number | undefined
    let wasUp = false
    site.onLook = () => {
      const { fenced } = imageAt(cluster.node(1))!.brokers.get(3)!
      this.#must("declared-down", "node 3 stays unfenced", !fenced || !wasUp)
      wasUp = !fenced
      if (indexes(partitions).every((index) => this.#endAt(3, "old", index) >= this.#firstOffset + batches))
        use ??= link.bytes / bytesPerMs / (kernel.nowMs() - startMs)
    }
    this.#startLoad()
    site.pass(1_000)
    this.#until("start-hangs", "node 3 serves", () => cluster.serves)
    this.#meanwhile()
    this.#until("copy-hangs", "node 3 is in sync", () => use !== undefined && this.#isInSync("old"))
    const ratio = link.bytes / this.#writtenBytes
    this.#must("sent-again", `each record travels once, not ${ratio.toFixed(2)} times`, ratio <= BYTES_RATIO_MAX)
    this.#must("link-idle", `the copy uses the link, not ${use!.toFixed(2)} of it`, use! >= USE_MIN)
  }

  /** "old" gets the backlog, "behind" the blocked write, and "led" the transfer. */
  readonly #createTopics = Effect.fnUntraced({ self: this }, function* (this: CatchUpRun, kafka: KafkaClient) {
    const { partitions, cause } = this.#plan
    const assignments = indexes(partitions).map((index) =>
      this.#replicasOf(index).slice(0, cause === "reassignment" ? 2 : 3)
    )
    yield* createTopic(kafka, { name: "old", assignments, configs: new Map([["import.source", "past"]]) })
    const { topicId } = yield* kafka.retry(() => kafka.topic("old"))
    const gap = { offset: 0, endOffset: this.#firstOffset }
    for (const partition of indexes(gap.endOffset > 0 ? partitions : 0))
      yield* importBatches(kafka, { topic: "old", partition, topicId, source: "past" }, [], gap)
    yield* alterConfigs(kafka, { kind: "topic", name: "old" }, [{ _tag: "Unset", name: "import.source" }])
    for (const name of ["behind", "led"]) yield* createTopic(kafka, { name, assignments: [[1, 2, 3]] })
  })

  #fallBehind(): Bottleneck {
    const site = this.#site
    const { cluster } = site
    const { bytesPerMs, batchMs, batches, partitions, roundTripMs, syncMs, cause, event } = this.#plan
    const three = cluster.node(3)
    site.pass(500)
    if (cause === "restart" || cause === "empty disk") three.crash("killed")
    if (cause === "empty disk") three.wipe()
    const link = cluster.network.limit([1, 2], 3, bytesPerMs)
    for (const node of [1, 2]) cluster.network.slowDown(node, 3, roundTripMs)
    for (const node of [1, 2]) cluster.network.slowDown(3, node, roundTripMs)
    cluster.disk(3).slowDown(syncMs)
    site.ask("the backlog", (kafka) =>
      Effect.forEach(indexes(partitions), (index) => this.#write(kafka, "old", index, batches, batchMs * bytesPerMs), {
        concurrency: "unbounded"
      })
    )
    if (event === "blocked write") site.ask("more", (kafka) => this.#write(kafka, "behind", 0, 50, 20 * bytesPerMs))
    if (!three.up) three.start()
    if (cause === "reassignment")
      site.ask("the move", (kafka) =>
        Effect.forEach(indexes(partitions), (index) => reassign(kafka, "old", [index], this.#replicasOf(index)))
      )
    return link
  }

  #startLoad(): void {
    const { cluster } = this.#site
    const { bytesPerMs, partitions, load } = this.#plan
    if (load === 0) return
    const writing = Effect.gen({ self: this }, function* (this: CatchUpRun) {
      const kafka = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, timeoutMs: PATIENCE_MS })
      for (let i = 0; ; i++) {
        yield* this.#write(kafka, "old", i % partitions, 1, load * bytesPerMs * WRITE_EVERY_MS)
        yield* this.#write(kafka, "led", 0, 1, 100)
        yield* Effect.sleep(WRITE_EVERY_MS)
      }
    })
    cluster.makeClient().run(writing, (exit) => Exit.isFailure(exit) && this.#site.fail(Cause.squash(exit.cause)))
  }

  #meanwhile(): void {
    const site = this.#site
    const { event } = this.#plan
    if (event === "new write") {
      site.ask("the topic", (kafka) => createTopic(kafka, { name: "pair", assignments: [[1, 3]] }))
      this.#writePromptly("pair", 2)
      this.#writePromptly("pair", 1)
    } else if (event === "blocked write") {
      site.cluster.node(2).crash("killed")
      this.#writePromptly("behind", 1)
      site.cluster.node(2).start()
    } else if (event === "transfer") {
      this.#until("copy-hangs", "node 3 has the small topic", () => this.#isInSync("led"))
      site.ask("the order", (kafka) => reassign(kafka, "led", [0], [3, 1, 2]))
      this.#until("copy-hangs", "node 3 is preferred", () => this.#placed("led")[0]!.replicas[0] === 3)
      const rejected = site.ask("the election", electPreferred).filter(({ topic }) => topic === "led")
      this.#must("transfer-fails", `node 3 takes over: ${JSON.stringify(rejected)}`, rejected.length === 0)
    }
  }

  #writePromptly(topic: string, trips: number): void {
    const { kernel } = this.#site
    const startMs = kernel.nowMs()
    this.#site.ask("a write", (kafka) => this.#write(kafka, topic, 0, 1, 100), `${addressOf(1)}:${KAFKA_PORT}`)
    const tookMs = Math.round(kernel.nowMs() - startMs)
    const { batchMs, bytesPerMs, leaders } = this.#plan
    const limitMs = trips * (WRITE_MS_MAX + 2 * leaders * Math.max(batchMs, WINDOW_BYTES_MIN / bytesPerMs))
    this.#must("write-waits", `a write takes at most ${limitMs} ms, not ${tookMs}`, tookMs <= limitMs)
  }

  #write(kafka: KafkaClient, topic: string, partition: number, batches: number, bytes: number) {
    const records = [{ value: new Uint8Array(bytes), timestamp: EPOCH_MS }]
    this.#writtenBytes += batches * bytes
    return Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) =>
      Effect.forEach(indexes(batches), () => producer.send(topic, partition, records))
    )
  }

  #replicasOf(partition: number): ReadonlyArray<number> {
    return partition % this.#plan.leaders === 0 ? [1, 2, 3] : [2, 1, 3]
  }

  #endAt(node: number, topic: string, partition: number): number {
    const { services } = this.#site.cluster.node(node)
    return (services && Context.get(services, Partitions).find(topic, partition)?.logEndOffset) ?? -1
  }

  #placed(topic: string) {
    return imageAt(this.#site.cluster.node(1))!.topic(topic)!.partitions
  }

  #isInSync(topic: string): boolean {
    return this.#placed(topic).every(({ isr, target }) => isr.length === 3 && target.length === 0)
  }

  #until(rule: string, what: string, holds: () => boolean): void {
    this.#must(rule, `${what} within ${PATIENCE_MS} ms`, this.#site.within(PATIENCE_MS, holds))
  }

  #must(rule: string, what: string, holds: boolean): void {
    if (!holds) throw new Violation(rule, `expected that ${what}: ${JSON.stringify(this.#plan)}`)
  }
}
