/** A scenario with the topic `TIERED`. All checks of `ArchiveWatch` and `TierWatch` apply to it. */
import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { type ArchiveScene, archiveScene } from "../archive/ArchiveScene.ts"
import { RecordHistory } from "../RecordHistory.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { type Configs, configsOf, configure, deleteBelow, TIERED } from "./TierClients.ts"
import type { TierModel } from "./TierModel.ts"
import { readTiered } from "./TierReads.ts"
import { TierWatch } from "./TierWatch.ts"

/** The size of a batch with one `record`. */
export const BATCH_BYTES = 170

/** Each batch is a segment, and is offloaded at once. */
const CONFIGS: Configs = {
  "remote.storage.enable": true,
  "remote.log.delete.on.disable": true,
  "local.retention.bytes": 0,
  "segment.ms": 1
}

export class TierScene extends TierWatch {
  readonly archive: ArchiveScene
  readonly #scene: Scene

  constructor(scene: Scene, archive: ArchiveScene) {
    super(scene.cluster, archive, new RecordHistory())
    this.archive = archive
    this.#scene = scene
  }

  get log(): TierModel {
    return this.logs.get(`${TIERED}/0`)!
  }

  create(replicas: ReadonlyArray<number>, configs: Configs = {}): void {
    this.archive.create(TIERED, [replicas], configsOf({ ...CONFIGS, ...configs }))
  }

  configure(configs: Configs): void {
    this.#scene.ask("a config", (kafka) => configure(kafka, TIERED, configs))
  }

  record(): RecordInput {
    return { value: new Uint8Array(100), timestamp: EPOCH_MS + Math.floor(this.#scene.kernel.nowMs()) }
  }

  write(count = 1): void {
    this.#scene.ask("the records", (kafka) =>
      Effect.flatMap(makeProducer(kafka), (producer) =>
        Effect.forEach(Array.from({ length: count }), () => Effect.delay(producer.send(TIERED, 0, [this.record()]), 2))
      )
    )
  }

  /** Writes records that each get an extent. */
  writeExtents(count: number): void {
    for (let i = 0; i < count; i++) {
      this.write()
      this.archive.sync()
    }
  }

  deleteBelow(offset: number): void {
    this.#scene.ask("a deletion", (kafka) => deleteBelow(this, kafka, offset))
  }

  moveTo(node: number): void {
    this.#scene.ask("a reassignment", (kafka) => reassign(kafka, TIERED, [0], [node]))
    this.#scene.until(`node ${node} leads`, () => this.#scene.partition(node, TIERED)?.leads === true)
  }

  untilLocalStart(offset: number, node: number = this.#scene.leaderOf(TIERED)): void {
    const start = () => this.#scene.partition(node, TIERED)?.localStartOffset
    this.#scene.until(`the disk of node ${node} starts at ${offset}`, () => start() === offset)
  }

  /** Checks the log start offset, and reads all records. */
  readFrom(offset: number): void {
    const leader = this.#scene.leaderOf(TIERED)
    this.#scene.ask("all records", (kafka) => readTiered(this, kafka))
    const { logStartOffset } = this.#scene.partition(leader, TIERED)!
    this.#scene.must(`the log starts at ${offset}, not at ${logStartOffset}`, logStartOffset === offset)
  }

  /**
   * Runs `cause`, and holds back the node's next `AdvanceTiers`, as a slow network would. Returns the function that lets
   * it reach the controller, even if the node has died.
   */
  delayAdvance(node: number, cause: () => void): () => void {
    const storeAt = (at: number) => Context.get(this.cluster.node(at).services!, MetadataStore)
    const metadata = storeAt(node)
    const { propose } = metadata
    let delayed: Command | undefined
    let result: ReturnType<typeof propose> | undefined
    const wait: ReturnType<typeof propose> = Effect.suspend(() => result ?? Effect.delay(wait, 10))
    const intercept: typeof propose = (command, ...rest) => {
      if (command._tag !== "AdvanceTiers") return propose(command, ...rest)
      delayed = command
      Object.assign(metadata, { propose })
      return wait
    }
    Object.assign(metadata, { propose: intercept })
    cause()
    this.#scene.until(`node ${node} proposes to advance a tier`, () => delayed !== undefined)
    return () => {
      const { controller } = this.#scene
      const process = this.cluster.node(controller).process!
      process.call(() =>
        this.cluster.network.run(process, storeAt(controller).propose(delayed!)).addObserver((exit) => {
          result = exit
        })
      )
      this.#scene.until("the delayed command is committed", () => result !== undefined)
    }
  }
}

export type TierSteps = (scene: Scene, tier: TierScene) => void

export const tierScene = (name: string, nodes: number, play: TierSteps): Play =>
  archiveScene(name, nodes, (scene, archive) => play(scene, new TierScene(scene, archive)), { archiveLagMs: 100 })
