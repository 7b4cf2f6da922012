/** A scenario on a cluster with an archive. All checks of `ArchiveWatch` apply to it. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Context, Effect } from "effect"
import { BANK } from "../clients/ClientWorld.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { Writer } from "../scenes/Writer.ts"
import { put, recordOf } from "./ArchiveClients.ts"
import { archiveBroker } from "./ArchiveRun.ts"
import { ArchiveWatch, type Until } from "./ArchiveWatch.ts"
import type { StoreRequest } from "./SimObjectStore.ts"

const OPTIONS = {
  archiveLagMs: 200,
  archiveRetentionMs: 0,
  packBytes: 2_000,
  progressMs: 10_000,
  mergeInterval: 4,
  pageExtents: 128,
  compactionWaitMs: 600_000,
  storeDelayMs: 0.5,
  storePageKeys: 8,
  nodeHeartbeatMs: 100,
  nodeSessionMs: 400,
  fsyncJitterMs: 0.1,
  clockDrift: 0,
  clockSetWeight: 0
}

export class ArchiveScene extends ArchiveWatch {
  /** Runs after the last checks. */
  afterward: () => void = () => {}
  readonly #scene: Scene
  #transfers = 0

  constructor(scene: Scene) {
    super(scene.cluster)
    this.#scene = scene
  }

  readonly until: Until = (missing) => {
    const { archiveLagMs } = this.#scene.kernel.options
    for (let i = 0; i < 1_000 && missing() !== undefined; i++) this.#scene.pass(archiveLagMs / 10)
    this.#scene.must(`the archive recovers, but ${missing()}`, missing() === undefined)
  }

  sync(): void {
    this.catchUp(this.until)
  }

  create(
    name: string,
    assignments: ReadonlyArray<ReadonlyArray<number>>,
    configs: ReadonlyMap<string, string> = new Map()
  ): void {
    this.#scene.ask("a topic", (kafka) => createTopic(kafka, { name, assignments, configs }))
  }

  /** Returns the offset after the record. */
  put(topic: string, value: string | null, key = "key"): number {
    return this.#scene.ask("a record", (kafka) => put(kafka, topic, recordOf(key, value)))
  }

  writer(generation: 1 | 2): Writer {
    const writer = new Writer(`writer-${generation}`, generation)
    this.#scene.ask("a producer id", (kafka) => writer.initialize(kafka))
    return writer
  }

  /** Opens a transaction with an offset and a record in two partitions. Returns the function that ends it. */
  transfer(writer: Writer): (commits: boolean) => void {
    const number = this.#transfers++
    const id = `t${number}`
    this.#scene.ask(id, (kafka) =>
      Effect.andThen(
        Effect.forEach([0, 1], (partition) => writer.send(kafka, BANK, recordOf("key", id), partition)),
        writer.commitOffset(kafka, "tellers", BANK, number)
      )
    )
    return (commits) => {
      this.#scene.ask(`the end of ${id}`, (kafka) => writer.end(kafka, commits))
      if (commits) this.commits.set(id, this.#scene.kernel.nowMs())
    }
  }

  /** Runs `cause`, and waits until a node sends a request for that folder, which the store then holds. */
  hold(node: number, call: StoreRequest["call"], folder: string, cause: () => void = () => {}): void {
    const { faults, held } = this.store
    const before = held.length
    faults.add((one) =>
      one.process.machine === node && one.call === call && one.key.includes(folder) ? "held" : undefined
    )
    cause()
    this.#scene.until(`node ${node} calls ${call}`, () => held.length > before)
  }

  /** Waits until a node has responded to the first step of a cut. */
  untilCut(node: number): void {
    const { markerHold } = Context.get(this.#scene.cluster.node(node).services!, TransactionCoordinator)
    const { hold } = markerHold
    markerHold.hold = () => {
      markerHold.hold = hold
      markerHold.hold()
    }
    this.#scene.until("a cut begins", () => markerHold.hold === hold)
    this.#scene.pass(0.2)
  }

  /** Returns the values of a topic's first partition in the newest point of any kind. */
  values(topic: string): string {
    const point = this.points.at(-1)!
    const log = point.logs.get(`${point.state.topics.find(({ name }) => name === topic)?.topicId}/0`)
    return (log ? this.reader.committedRecords(point, log) : []).map(({ value }) => value).join()
  }
}

export const archiveScene = (
  name: string,
  nodes: number,
  play: (scene: Scene, archive: ArchiveScene) => void,
  overrides: Partial<typeof OPTIONS> = {}
): Play => {
  const options = { ...OPTIONS, ...overrides }
  return {
    name,
    nodes,
    startsNodes: true,
    sets: Object.entries(options).map(([key, value]) => `${key}=${value}`),
    broker: {
      ...archiveBroker(options),
      "transaction.abort.timed.out.transaction.cleanup.interval.ms": "10000",
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1"
    },
    play: (scene) => {
      const archive = new ArchiveScene(scene)
      archive.written.during(() => {
        scene.begin()
        play(scene, archive)
        archive.store.release()
        scene.cluster.network.calm()
        for (const node of scene.cluster.nodes) if (!node.up) node.start()
        archive.finish(archive.until)
      })
      archive.afterward()
      const problems = [...scene.cluster.complaints, ...scene.cluster.unexplained]
      scene.must(`no node reports an error, but ${problems}`, problems.length === 0)
    }
  }
}
