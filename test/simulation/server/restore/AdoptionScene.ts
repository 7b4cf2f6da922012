/** A scenario that restores `TieredArchive` into itself. */

import { isDeepStrictEqual } from "node:util"
import { EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { fetchOnce } from "@chronik-effect/client/consume/Fetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import type { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import type { NodeConfigValues, RestoreSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { type ChosenPoint, choosePoint } from "@chronik-effect/transfer/archive/Points.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { Context, Effect } from "effect"
import { MemoryStore, storeFailure } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { lastStableOffset, listOffset } from "../../../support/Offsets.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { brokerOf } from "../ServerCluster.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { type SampleLog, START, writeTieredArchive } from "./TieredArchive.ts"

export const POINT_MS = EPOCH_MS - 60_000
const LIMITS = { maxBytes: 1_000_000, minBytes: 1, maxWaitMs: 500 }

interface Start extends Pick<Partial<NodeConfigValues>, "archive"> {
  readonly restore?: Partial<RestoreSetting>
  readonly tuning?: Partial<Tuning>
  readonly configs?: Readonly<Record<string, string>>
}

export class AdoptionScene {
  /** Every location but that of `copy` names this store. */
  readonly store = new MemoryStore()
  readonly copy = new MemoryStore("s3://copy")
  logs: ReadonlyArray<SampleLog>
  readonly #scene: Scene
  readonly #exits: Array<string> = []

  constructor(scene: Scene, format: number) {
    this.#scene = scene
    this.logs = scene.finish("the archive", writeTieredArchive(this.store, POINT_MS, format))
    for (const entry of this.store.objects) this.copy.objects.set(...entry)
    this.store.requests.length = 0
    scene.cluster.onExit = (_, reason) => void this.#exits.push(reason)
  }

  get warnings(): string {
    return this.#scene.cluster.nodes.flatMap(({ warnings }) => [...warnings]).join("\n")
  }

  equal(what: string, found: unknown, expected: unknown): void {
    this.#scene.must(
      `${what}: ${JSON.stringify(found)} is ${JSON.stringify(expected)}`,
      isDeepStrictEqual(found, expected)
    )
  }

  includes(text: string, part: string): void {
    this.#scene.must(`"${text}" includes "${part}"`, text.includes(part))
  }

  restart({ restore, configs, tuning, ...settings }: Start = {}): void {
    const { cluster, kernel } = this.#scene
    const own = Object.entries({ "archive.lag.max.ms": "400", "archive.read.only": "false", ...configs })
    const broker = new Map([...brokerOf(kernel.options, cluster.nodes.length), ...own])
    const { location } = this.store
    for (const node of cluster.nodes) {
      if (node.up) node.crash("lost")
      node.settings = { restore: { from: location, ...restore }, archive: location, broker, ...settings }
      node.sizes = { ...node.sizes, objectStore: (at) => (at === this.copy.location ? this.copy : this.store) }
      node.archiveTuning = { ...node.archiveTuning, ...tuning }
      node.hasTimeServer = true
      node.start()
    }
  }

  /** Returns the reason if a node has exited. */
  outcome(): string {
    this.#scene.until("the start ends", () => this.#scene.cluster.serves || this.#exits.length > 0, 90_000)
    return this.#exits.splice(0).join()
  }

  restore(start: Start = {}): void {
    this.restart(start)
    this.equal("the exits", this.outcome(), "")
  }

  /** Runs a restore until it imports the plain topic, and stops it there. */
  restoreHalf(start: Start = {}): void {
    const { pack } = this.logs.at(-1)!.extents.at(-1)!
    const { requests } = this.store
    requests.length = 0
    this.store.fault = ({ key }, perform) => (key.endsWith(pack) ? storeFailure("unavailable") : perform)
    this.restart(start)
    this.#scene.until("the import begins", () => requests.some(({ key }) => key.endsWith(pack)))
    this.#scene.pass(1_000)
    this.store.fault = undefined
  }

  destroy(): void {
    for (const node of this.#scene.cluster.nodes) {
      if (node.up) node.crash("lost")
      node.wipe()
    }
    this.#scene.pass(1_000)
  }

  localStart(partition = 0): number {
    return this.#scene.partition(this.#scene.leaderOf("tiered", partition), "tiered", partition)!.localStartOffset
  }

  /** Adds a record to each log, and waits for a point. */
  write(): void {
    const records = [{ value: new Uint8Array(100), timestamp: EPOCH_MS + Math.floor(this.#scene.kernel.nowMs()) }]
    this.logs = this.logs.map((log) => {
      const { topic, partition, committed } = log
      const end = this.#scene.ask("the end", (kafka) => lastStableOffset(kafka, topic, partition))
      this.#scene.ask("a record", (kafka) =>
        Effect.flatMap(makeProducer(kafka), (one) => one.send(topic, partition, records))
      )
      return { ...log, committed: [...committed, end] }
    })
    this.#scene.pass(500)
  }

  get status() {
    return Context.get(this.#scene.cluster.node(1).services!, Archive)!.status()
  }

  /** Waits for a point of the running cluster, and verifies it. */
  point(store: MemoryStore = this.store): ChosenPoint {
    this.#scene.until("there is a point", () => this.status.lagMs !== null)
    this.equal("the problems", this.#scene.finish("the verification", verifyArchive(store, {})).problems, [])
    const point = this.#scene.finish("the point", choosePoint(store, {}))
    this.equal("the newest timeline", point.timeline, this.status.timeline)
    return point
  }

  /** Returns the share of a topic's first log that the newest point has in other timelines. */
  sharedPart(topic: string, store: MemoryStore = this.store): number {
    const { catalog } = this.point(store)
    const { topicId } = catalog.state.topics.find(({ name }) => name === topic)!
    const { extents } = catalog.log({ topicId, partition: 0 })
    return extents.filter(({ timeline }) => timeline !== undefined).length / extents.length
  }

  /** Checks the committed records, and that the oldest ones have no epoch of the archived cluster. */
  read(): void {
    const scene = this.#scene
    for (const { topic, partition, committed } of this.logs) {
      const { topicId } = scene.partition(scene.leaderOf(topic, partition), topic, partition)!
      this.equal(
        "the start",
        scene.ask("the start", (kafka) => listOffset(kafka, topic, partition, EARLIEST)),
        START
      )
      const end = scene.ask("the end", (kafka) => lastStableOffset(kafka, topic, partition))
      const found = scene.ask("the records", (kafka) => readPartition(kafka, topic, partition, START, end))
      this.equal(
        `${topic}-${partition}`,
        found.map(({ offset }) => offset - START),
        committed.map((offset) => offset - START)
      )
      const from = { topic, topicId, partition, offset: START + 10, ...LIMITS }
      const { records } = scene.ask("a fetch", (kafka) =>
        atLeader(kafka, topic, partition, (at) => fetchOnce(at, from))
      )
      const { leaderEpoch } = scene.partition(scene.leaderOf(topic, partition), topic, partition)!
      scene.must(
        "no batch is ahead of its leader",
        records.length > 0 && RecordBatch.partitionLeaderEpoch(records, 0) <= leaderEpoch
      )
    }
  }
}

export type AdoptionSteps = (scene: Scene, adoption: AdoptionScene) => void

export const adoptionScene = (name: string, nodes: number, play: AdoptionSteps, format = 3): Play => ({
  name,
  nodes,
  startsNodes: true,
  sets: ["clockDrift=0"],
  play: (scene) => play(scene, new AdoptionScene(scene, format))
})
