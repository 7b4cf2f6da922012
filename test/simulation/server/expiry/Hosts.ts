/** The clocks and the power switches of a run's hosts. Days pass at once, for the wall and monotonic clocks alike. */

import { clockHandlers } from "@chronik-effect/server/admin/handlers/ClockHandlers.ts"
import { writeWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { CLOCK_FILE } from "@chronik-effect/server/storage/directory/ClockFile.ts"
import { Effect, Logger } from "effect"
import type { SimObjectStore } from "../archive/SimObjectStore.ts"
import { LOCATION } from "../archive/SimObjectStore.ts"
import type { ServerNode } from "../ServerNode.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Scene } from "../scenes/Scene.ts"

export class Hosts {
  readonly #scene: Scene
  #leapedMs = 0

  constructor(scene: Scene, store: SimObjectStore) {
    this.#scene = scene
    for (const node of scene.cluster.nodes) {
      node.hasTimeServer = true
      node.settings = { archive: LOCATION }
      node.sizes = { ...node.sizes, objectStore: () => store, lastRunMillis: this.trueMs }
      // A merged extent would expire with its newest record.
      node.archiveTuning = { ...node.archiveTuning, mergeInterval: 1_000_000, pageExtents: 4, patienceMsMin: 0 }
    }
  }

  get trueMs(): number {
    return EPOCH_MS + this.#leapedMs + Math.floor(this.#scene.kernel.nowMs())
  }

  leap(ms: number, { isSuspended = false } = {}): void {
    this.#leapedMs += ms
    for (const node of this.#scene.cluster.nodes) {
      this.step([node], ms)
      if (node.process !== undefined && !isSuspended) node.process.leapedMs += ms
    }
  }

  /** Sets wall clocks, whether their nodes run or not. */
  step(nodes: ReadonlyArray<ServerNode>, byMs: number): void {
    for (const node of nodes) {
      node.wallOffsetMs += byMs
      if (node.process !== undefined) node.process.wallOffsetMs += byMs
    }
  }

  stop(nodes: ReadonlyArray<ServerNode>): void {
    for (const node of nodes) {
      // The simulated disk has no modification times.
      node.sizes = { ...node.sizes, lastRunMillis: node.process!.wallMs() }
      node.crash("lost")
    }
  }

  start(nodes: ReadonlyArray<ServerNode>): void {
    for (const node of nodes) node.start()
    this.#scene.until("all nodes are ready", () => this.#scene.cluster.serves)
  }

  /** Runs `cluster accept-clock --execute`. */
  accept({ process, services }: ServerNode): { readonly offsets?: number | undefined } {
    const accepting = Effect.flatMap(clockHandlers, ({ AcceptClock }) => AcceptClock({})).pipe(
      Effect.provide(Logger.layer([]))
    )
    const client = this.#scene.cluster.clientIn(process!)
    const exit = this.#scene.ended("the call", this.#scene.start(Effect.provideContext(accepting, services!), client))
    this.#scene.must("the node accepts the time", exit._tag === "Success")
    return exit._tag === "Success" ? exit.value : {}
  }

  damageClockFile({ disk }: ServerNode): void {
    writeWhole(disk.service, "/data", CLOCK_FILE, Buffer.from('{"savedMs":1,"jum'))
  }
}
