/** One of several clusters that share a store. Each has its own network, and knows which records it must serve. */

import { isDeepStrictEqual } from "node:util"
import { createTopic, deleteTopic, EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { choosePoint } from "@chronik-effect/transfer/archive/Points.ts"
import { committedBatches } from "@chronik-effect/transfer/import/ArchivedBatches.ts"
import { Effect, Stream } from "effect"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { lastStableOffset, listOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { Violation } from "../../check/Checker.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import { put, recordOf } from "../archive/ArchiveClients.ts"
import { archiveBroker } from "../archive/ArchiveRun.ts"
import { statusAt } from "../archive/ArchiveWatch.ts"
import { LOCATION, SimObjectStore, type StoreRequest } from "../archive/SimObjectStore.ts"
import { parseBatch, textOf } from "../archive/WrittenLogs.ts"
import { brokerOf, ServerCluster } from "../ServerCluster.ts"
import type { ServerNode } from "../ServerNode.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import { recoverOn } from "../scenes/recovery.ts"
import { Scene } from "../scenes/Scene.ts"
import { Writer } from "../scenes/Writer.ts"
import { configsOf } from "../tier/TierClients.ts"
import { watchSharedObjects } from "./SharedObjects.ts"

export const LEDGER = "ledger"
const CONFIGS = { "remote.storage.enable": true, "local.retention.bytes": 0, "segment.ms": 1, "retention.ms": -1 }

/** A `snapshot` keeps the files' identity. A `survivor` is a snapshot of node 1 after `cluster recover`. */
export type CloneKind = "copy" | "snapshot" | "survivor"

type Row = readonly [offset: number, value: string | null]

export class ForkCluster {
  readonly scene: Scene
  readonly store: SimObjectStore
  /** All sites of the store. The first is the original. */
  readonly family: Array<ForkCluster>
  readonly name: string
  nodes: ReadonlyArray<ServerNode>
  /** The committed records. Undefined after the topic's deletion. */
  rows: Array<Row> | undefined = []
  /** The log may start at this offset at the latest. */
  deletedBelow = 0
  /** The timeline as of the last `sync`. */
  timeline = ""
  readonly #broker: Map<string, string>
  /** The timelines in which this site must change nothing. */
  #foreign: ReadonlyArray<string> = []

  constructor(kernel: Kernel, count: number, parent?: ForkCluster) {
    const { options } = kernel
    const { packBytes, mergeInterval, pageExtents } = options
    this.family = parent?.family ?? []
    this.name = `site ${this.family.push(this)}`
    this.store = parent?.store ?? new SimObjectStore(kernel)
    if (parent === undefined) watchSharedObjects(this.store)
    this.store.onRequest = (request) => {
      for (const site of this.family) site.#requested(request)
    }
    this.#broker = new Map([...brokerOf(options, count), ...Object.entries(archiveBroker(options))])
    this.#broker.set("transaction.abort.timed.out.transaction.cleanup.interval.ms", "10000")
    this.scene = new Scene(new ServerCluster(kernel, count, this.#broker, this.name))
    this.nodes = this.scene.cluster.nodes
    for (const node of this.nodes) {
      node.settings = { archive: LOCATION }
      node.sizes = { ...node.sizes, objectStore: () => this.store }
      node.hasTimeServer = true
      node.archiveTuning = { ...node.archiveTuning, packBytes, readBytes: packBytes / 4, mergeInterval, pageExtents }
      this.moveDisk(node)
    }
  }

  /** Starts the original, with some offloaded records. */
  static found(kernel: Kernel, count: number): ForkCluster {
    const site = new ForkCluster(kernel, count).start()
    const topic = { name: LEDGER, assignments: [site.nodes.map(({ node }) => node)], configs: configsOf(CONFIGS) }
    site.scene.ask("the topic", (kafka) => createTopic(kafka, topic))
    return site.grow(3)
  }

  get timelines(): number {
    return [...this.store.objects.keys()].filter((key) => key.startsWith("timelines/")).length
  }

  /** Gives the node's files a new identity for its next start. */
  moveDisk(node: ServerNode): void {
    const createdMs = EPOCH_MS + Math.floor(this.scene.kernel.nowMs())
    node.fileIdentity = { device: "1", inode: `${this.name}, life ${node.lives}`, createdMs }
  }

  /** Returns a site that has not started, with the disks as they are now. */
  clone(kind: CloneKind): ForkCluster {
    const site = new ForkCluster(this.scene.kernel, this.scene.cluster.nodes.length, this)
    site.nodes = site.nodes.slice(0, kind === "survivor" ? 1 : this.nodes.length)
    for (const [index, node] of site.nodes.entries()) {
      node.disk = this.nodes[index]!.disk.snapshot("lost", index)
      if (kind !== "copy") node.fileIdentity = this.nodes[index]!.fileIdentity
    }
    if (kind === "survivor") recoverOn(site.scene, site.nodes[0]!.disk, true)
    if (kind !== "snapshot") site.#foreign = [this.timeline]
    return Object.assign(site, { rows: this.rows?.slice(), deletedBelow: this.deletedBelow })
  }

  /** Takes effect at the next start. */
  setReadOnly(isReadOnly: boolean): this {
    this.#broker.set("archive.read.only", String(isReadOnly))
    this.#foreign = isReadOnly ? [""] : this.family.flatMap(({ timeline }) => timeline || [])
    return this
  }

  launch(): void {
    for (const node of this.nodes) if (!node.up) node.start()
  }

  start(): this {
    this.launch()
    this.scene.until(`${this.name} is ready`, () => this.nodes.every(({ services }) => services !== undefined))
    return this
  }

  kill(): this {
    for (const node of this.nodes) if (node.up) node.crash("killed")
    return this
  }

  write(): this {
    const value = `${this.name} at ${this.scene.kernel.nowMs()}`
    this.rows!.push([this.scene.ask("a record", (kafka) => put(kafka, LEDGER, recordOf("key", value))) - 1, value])
    return this
  }

  /** Writes a record inside an aborted transaction. */
  abort(): this {
    const writer = new Writer("aborter", 2)
    this.scene.ask("a transaction", (kafka) =>
      Effect.andThen(writer.initialize(kafka), writer.send(kafka, LEDGER, recordOf("key", "aborted")))
    )
    this.write().scene.ask("the abort", (kafka) => writer.end(kafka, false))
    return this
  }

  /** Writes records that each get an extent. */
  grow(count: number): this {
    for (let i = 0; i < count; i++) this.write().sync()
    return this
  }

  deleteBelow(offset: number): this {
    this.deletedBelow = Math.max(this.deletedBelow, offset)
    this.scene.ask("a deletion", (kafka) => deleteRecords(kafka, LEDGER, 0, this.deletedBelow))
    return this
  }

  deleteTopic(): this {
    this.scene.ask("the topic's deletion", (kafka) => deleteTopic(kafka, LEDGER))
    this.rows = undefined
    return this
  }

  sync(): this {
    const { kernel } = this.scene
    const fromMs = kernel.nowMs()
    const isLate = (node: ServerNode) => kernel.nowMs() - (statusAt(node)?.lagMs ?? Number.MAX_VALUE) <= fromMs + 3
    for (let i = 0; i < 1_000 && this.nodes.some(isLate); i++) this.scene.pass(10)
    const status = statusAt(this.nodes.find(isLate) ?? this.nodes[0]!)
    if (this.nodes.some(isLate)) throw new Violation("fork-stuck", `${this.name}: ${JSON.stringify(status)}`)
    this.timeline = status!.timeline!
    return this
  }

  /** Lets all points but the newest expire. */
  outlive(): this {
    const { archiveRetentionMs, archiveLagMs } = this.scene.kernel.options
    this.scene.pass(1.5 * archiveRetentionMs + 4 * archiveLagMs)
    return this
  }

  mustServe(): this {
    if (this.rows === undefined) return this
    const start = this.scene.ask("the start", (kafka) => listOffset(kafka, LEDGER, 0, EARLIEST))
    const records = this.scene.ask(`the records of ${this.name}`, (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, LEDGER, 0), (end) => readPartition(kafka, LEDGER, 0, start, end))
    )
    this.#compare(
      "serves",
      start,
      records.map(({ offset, value }) => [offset, textOf(value)])
    )
    return this
  }

  /** Checks what consumers get, what a restore of this site's timeline gets, and the nodes' logs. */
  mustBeWhole(): this {
    const { store, scene, timeline } = this.start().sync().mustServe()
    const { catalog } = scene.finish("the point", choosePoint(store, { timeline }))
    for (const { topicId } of catalog.state.topics.filter(({ name }) => name === LEDGER)) {
      const log = catalog.log({ topicId, partition: 0 })
      const batches = scene.finish("a restore", Stream.runCollect(committedBatches(store, timeline, [log])))
      const records = batches.flatMap(({ batch }) => parseBatch(Buffer.from(batch), 0).records)
      const rows = records.map(({ offset, value }): Row => [offset, value])
      this.#compare(
        "has archived",
        log.startOffset,
        rows.filter(([offset]) => offset >= log.startOffset)
      )
    }
    const problems = [...scene.cluster.complaints, ...scene.cluster.unexplained]
    if (problems.length > 0) throw new Violation("error-logged", `${this.name}: ${problems[0]}`)
    return this
  }

  /** Returns the timeline that a restore without flags uses and its warnings, or its error. */
  plainRestore(): string {
    const choice = Effect.match(choosePoint(this.store, {}), {
      onSuccess: ({ timeline, warnings }) => [timeline, ...warnings].join(" "),
      onFailure: ({ message }) => message
    })
    return this.scene.finish("the choice", choice)
  }

  #compare(verb: string, start: number, found: ReadonlyArray<Row>): void {
    const expected = this.rows?.filter(([offset]) => offset >= Math.min(start, this.deletedBelow))
    if (!isDeepStrictEqual(found, expected))
      throw new Violation("fork-differs", `${this.name} ${verb} ${found.join("; ")} instead of ${expected?.join("; ")}`)
  }

  #requested({ call, key, process }: StoreRequest): void {
    if (call === "get" || call === "list" || !this.nodes.some((node) => node.process === process)) return
    if (!this.#foreign.some((timeline) => key.startsWith(timeline))) return
    // The node's supervisor would catch an exception in its fiber.
    this.scene.kernel.after(0, "store", () => {
      throw new Violation("fork-trespass", `${this.name} calls ${call} for ${key}`)
    })
  }
}
