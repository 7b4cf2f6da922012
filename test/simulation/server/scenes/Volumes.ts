/** The steps of an operator who swaps the volumes of nodes. A node that exits stays down, and its reason is kept. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { LEADER_THROTTLED_RATE } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context, Effect } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { makeProducer } from "../../../support/Producer.ts"
import type { ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Scene } from "./Scene.ts"

export const TOPIC = "t"

export class Volumes {
  readonly #scene: Scene
  readonly #exits = new Map<number, string>()
  #written = 0

  constructor(scene: Scene, replicas: ReadonlyArray<number>) {
    this.#scene = scene
    scene.cluster.onExit = (node, reason) => this.#exits.set(node, reason)
    this.create(replicas)
  }

  create(replicas: ReadonlyArray<number>, name = TOPIC): void {
    this.#scene.ask("the topic", (kafka) => createTopic(kafka, { name, assignments: [replicas] }))
  }

  write(records = 1, bytes = 100): void {
    this.#scene.finish("the records", this.sending(records, bytes))
    this.#written += records
  }

  sending(records: number, bytes: number) {
    return Effect.flatMap(
      this.#scene.kafka,
      Effect.fnUntraced(function* (kafka) {
        const producer = yield* makeProducer(kafka, { idempotent: true })
        for (let i = 0; i < records; i++)
          yield* producer.send(TOPIC, 0, [{ value: new Uint8Array(bytes), timestamp: EPOCH_MS }])
      })
    )
  }

  /** Limits the rate at which new replicas are copied. */
  throttle(bytesPerSecond: number): void {
    const change = { _tag: "Set", name: LEADER_THROTTLED_RATE.name, value: String(bytesPerSecond) } as const
    this.#scene.ask("the throttle", (kafka) => alterConfigs(kafka, { kind: "broker", name: "" }, [change]))
  }

  /** Kills the node if it is up, and returns its volume. */
  stop(id: number): SimulatedDisk {
    const node = this.#scene.cluster.node(id)
    if (node.up) node.crash("killed")
    return node.disk
  }

  /** Stops the node gracefully. */
  shutDown(which: number | ServerNode): void {
    const node = typeof which === "number" ? this.#scene.cluster.node(which) : which
    let hasStopped = false
    node.stop(() => {
      hasStopped = true
    })
    this.#scene.until(`node ${node.node} stops`, () => hasStopped)
    node.crash("killed")
  }

  saveSnapshot(id: number): void {
    const { process, services } = this.#scene.cluster.node(id)
    const saving = Context.get(services!, MetadataStore).releaseSegment({ endAddress: Number.MAX_SAFE_INTEGER })
    this.#scene.ended("the snapshot", this.#scene.start(saving, this.#scene.cluster.clientIn(process!)))
  }

  /** Restarts the node on a volume, and returns the volume that it had. */
  swap(id: number, volume: SimulatedDisk | "empty", acceptedLoss?: ReadonlyArray<string>): SimulatedDisk {
    const node = this.#scene.cluster.node(id)
    const before = this.stop(id)
    if (volume === "empty") node.wipe()
    else node.disk = volume
    node.settings = { ...node.settings, acceptedLoss }
    this.#exits.delete(id)
    node.start()
    return before
  }

  mustServe(id: number): void {
    const node = this.#scene.cluster.node(id)
    this.#scene.until(`node ${id} serves or exits`, () => node.services !== undefined || !node.up)
    this.#scene.must(`node ${id} serves, but ${this.#exits.get(id)}`, node.up)
  }

  mustExit(id: number, reason: string): void {
    this.#scene.until(`node ${id} exits`, () => this.#exits.has(id), 30_000)
    const found = this.#exits.get(id)!
    this.#scene.must(`node ${id} exits with "${reason}", but says: ${found}`, found.includes(reason))
  }

  hasCaughtUp(id: number): boolean {
    const { services } = this.#scene.cluster.node(id)
    return services !== undefined && !Context.get(services, NodeHealth).isCatchingUp
  }

  mustCatchUp(id: number): void {
    this.#scene.until(`node ${id} catches up`, () => this.hasCaughtUp(id), 30_000)
  }

  get placed() {
    return imageAt(this.#scene.cluster.node(this.#scene.controller))!.topic(TOPIC)!.partitions[0]!
  }

  mustHaveAllRecords(): void {
    const scene = this.#scene
    this.write()
    const { highWatermark } = scene.partition(scene.leaderOf(TOPIC), TOPIC)!
    scene.must(`all ${this.#written} records are committed, not ${highWatermark}`, highWatermark === this.#written)
  }
}
