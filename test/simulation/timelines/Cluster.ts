/** A real node that uses the shared archive. Only its clock, disk, network and object store are simulated. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { RestoreSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { deleteRecords } from "../../support/DeleteRecords.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import { put, recordOf } from "../server/archive/ArchiveClients.ts"
import { statusAt } from "../server/archive/ArchiveWatch.ts"
import { LOCATION, type SimObjectStore } from "../server/archive/SimObjectStore.ts"
import { brokerOf, ServerCluster } from "../server/ServerCluster.ts"
import type { ServerNode } from "../server/ServerNode.ts"
import { EPOCH_MS } from "../server/SimProcess.ts"
import { Scene } from "../server/scenes/Scene.ts"
import { configsOf } from "../server/tier/TierClients.ts"

export const LAG_MS = 400
export const SHORT_MS = 800
export const LONG_MS = 2_400
export const TOPICS = ["tiered", "plain"] as const
const TIERED = { "remote.storage.enable": true, "local.retention.bytes": 0, "segment.ms": 1 }

export interface ClusterOptions {
  /** Its `archive.retention.ms`. Default: `SHORT_MS`. */
  readonly retentionMs?: number
}

export class Cluster {
  readonly name: string
  readonly scene: Scene
  readonly node: ServerNode
  readonly retentionMs: number
  /** The restored cluster that this one is, or is a copy of. */
  restored: Cluster | undefined
  /** Why the node has exited by itself. It then stays down. */
  exit: string | undefined
  /** Until this time, a fault may have kept the node from reading or writing the store. */
  disturbedUntilMs = 0
  heldRequests = 0
  #writes = 0

  constructor(kernel: Kernel, store: SimObjectStore, name: string, options: ClusterOptions) {
    this.name = name
    this.retentionMs = options.retentionMs ?? SHORT_MS
    const broker = new Map(brokerOf(kernel.options, 1))
    broker.set("archive.lag.max.ms", String(LAG_MS))
    broker.set("archive.retention.ms", String(this.retentionMs))
    broker.delete("transaction.abort.timed.out.transaction.cleanup.interval.ms")
    this.scene = new Scene(new ServerCluster(kernel, 1, broker, name))
    this.scene.cluster.onExit = (_, reason) => {
      this.exit = reason
    }
    const node = this.scene.cluster.node(1)
    node.settings = { archive: LOCATION }
    node.sizes = { ...node.sizes, objectStore: () => store }
    node.hasTimeServer = true
    node.fileIdentity = { device: "1", inode: name, createdMs: EPOCH_MS + Math.floor(kernel.nowMs()) }
    const { packBytes, mergeInterval, pageExtents } = kernel.options
    const sizes = { packBytes, readBytes: packBytes / 4, mergeInterval, pageExtents, windowObjects: 3 }
    node.archiveTuning = { ...node.archiveTuning, ...sizes }
    this.node = node
  }

  get isServing(): boolean {
    return this.node.services !== undefined && !this.node.paused
  }
  get status(): ArchiveStatus | undefined {
    return statusAt(this.node)
  }
  /** Whether it keeps its archive current. */
  get isArchiving(): boolean {
    return this.isServing && this.status!.problem === null && (this.status!.lagMs ?? LAG_MS) < LAG_MS
  }
  get metadata(): MetadataStore["Service"] {
    return Context.get(this.node.services!, MetadataStore)
  }
  get image(): MetadataImage {
    return this.metadata.image()
  }

  restoreFrom(setting: Omit<RestoreSetting, "from">): this {
    this.node.settings = { ...this.node.settings, restore: { from: LOCATION, ...setting } }
    this.restored = this
    return this
  }

  /** Takes the disk of `original` as it is now. A block-level `snapshot` also has the same file identities. */
  copyFrom(original: Cluster, kind: "copy" | "snapshot"): this {
    this.node.disk = original.node.disk.snapshot("lost", 0)
    if (kind === "snapshot") this.node.fileIdentity = original.node.fileIdentity
    this.restored = original.restored
    return this
  }

  /** Starts or resumes the node, and does not wait for it. */
  launch(): this {
    if (this.node.up && !this.node.paused) return this
    if (this.node.paused) this.node.process!.resume()
    else if (this.exit === undefined) this.node.start()
    this.disturbFor(LAG_MS)
    return this
  }

  start(): this {
    this.launch().scene.until(`${this.name} is ready`, () => this.isServing || this.exit !== undefined)
    this.scene.must(`${this.name} starts: ${this.exit}`, this.exit === undefined)
    return this
  }

  kill(): this {
    if (this.node.up) this.node.crash("killed")
    return this
  }

  pause(): this {
    if (this.node.up && !this.node.paused) this.node.process!.pause()
    return this
  }

  disturbFor(ms: number): void {
    this.disturbedUntilMs = Math.max(this.disturbedUntilMs, this.scene.kernel.nowMs() + ms)
  }

  /** Moves the wall clock until the node's next start. */
  stepClock(ms: number): this {
    this.node.process!.wallOffsetMs += ms
    return this
  }

  createTopics(hasTier: boolean): this {
    for (const name of TOPICS) {
      const configs = configsOf({ "retention.ms": -1, ...(hasTier && name === "tiered" && TIERED) })
      this.scene.ask("a topic", (kafka) => createTopic(kafka, { name, assignments: [[1]], configs }))
    }
    return this
  }

  /** Adds a record to each topic. No two records have the same value. */
  write(topics: ReadonlyArray<string> = TOPICS): this {
    const recordFor = (topic: string) => recordOf("key", `${topic} record ${++this.#writes} of ${this.name}`)
    this.scene.ask("records", (kafka) => Effect.forEach(topics, (topic) => put(kafka, topic, recordFor(topic))))
    return this
  }

  /** Deletes the first topic's records below the offset. Without one, it deletes all records of all topics. */
  trim(offset?: number): this {
    const topics = offset === undefined ? TOPICS : TOPICS.slice(0, 1)
    this.scene.ask("a deletion", (kafka) => Effect.forEach(topics, (one) => deleteRecords(kafka, one, 0, offset ?? -1)))
    return this
  }

  /** Waits until the archive has everything. */
  sync(): this {
    const { kernel } = this.scene
    const fromMs = kernel.nowMs()
    const isCurrent = (): boolean => kernel.nowMs() - (this.status?.lagMs ?? Number.MAX_VALUE) > fromMs + 3
    while (!isCurrent() && kernel.nowMs() < fromMs + 20 * LAG_MS) this.scene.pass(10)
    this.scene.must(`${this.name} archives, but has ${JSON.stringify(this.status)}`, isCurrent())
    return this
  }

  /** Writes records that each get a point. Most packs have only the first topic, so that only a page keeps them. */
  grow(count: number): this {
    for (let i = 0; i < count; i++) this.write(i === 0 ? TOPICS : TOPICS.slice(0, 1)).sync()
    return this
  }

  /** Waits until all points but the newest are due to be deleted. */
  outlive(): this {
    this.scene.pass(1.25 * this.retentionMs + 2 * LAG_MS)
    return this
  }
}
