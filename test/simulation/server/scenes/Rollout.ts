/** A rolling upgrade of a simulated cluster, from this release to one with the next format. */
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { FORMATS } from "@chronik-effect/core/metadata/Formats.ts"
import type { UpgradeStatus } from "@chronik-effect/core/metadata/Upgrade.ts"
import { Upgrade } from "@chronik-effect/server/cluster/Upgrade.ts"
import { Release } from "@chronik-effect/server/config/Release.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { FORMAT } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { Context, Effect, Exit } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { identityOn } from "../operators/Volume.ts"
import type { Services } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { statusClient } from "../StatusWatch.ts"
import type { Begun, Scene } from "./Scene.ts"
import { Volumes } from "./Volumes.ts"

export const OLD = FORMAT

export const NEW = FORMAT + 1

/** Longer than the controller's longest pause between two surveys. */
export const SETTLE_MS = 6_000

/** Describes a release in which the command `SetFeature` comes with `NEW`. */
const releaseWith = (newest: number): Release => ({
  version: `${newest}.0.0`,
  formats: [
    ...FORMATS.map(({ format, commands }) => ({ format, commands: { ...commands, SetFeature: 0 } })),
    ...Array.from({ length: newest - OLD }, (_, i) => ({ format: NEW + i, commands: { SetFeature: 1 } }))
  ]
})

export const FINISH = Upgrade.use(({ finish }) => finish)

interface Install {
  readonly holds?: boolean
  readonly volume?: SimulatedDisk | "empty"
}

/** The steps of an operator. The cluster starts on the old release, with one record. */
export class Rollout {
  readonly scene: Scene
  readonly volumes: Volumes
  readonly all: ReadonlyArray<number>

  constructor(scene: Scene) {
    this.scene = scene
    this.all = scene.cluster.nodes.map(({ node }) => node)
    for (const node of scene.cluster.nodes) node.release = releaseWith(OLD)
    scene.begin()
    this.mustReach(OLD)
    this.volumes = new Volumes(scene, this.all)
    this.volumes.write()
  }

  start(id: number, format: number, { holds, volume }: Install = {}): void {
    const node = this.scene.cluster.node(id)
    node.release = releaseWith(format)
    node.settings = { ...node.settings, holdsUpgrade: holds }
    this.volumes.swap(id, volume ?? this.volumes.stop(id))
  }

  install(ids: ReadonlyArray<number>, format: number, options?: Install): void {
    for (const id of ids) {
      this.start(id, format, options)
      this.volumes.mustServe(id)
      this.volumes.mustCatchUp(id)
    }
  }

  begin<A, E>(id: number, effect: Effect.Effect<A, E, Services>): Begun<A, E> {
    const { cluster } = this.scene
    const { process, services, release } = cluster.node(id)
    const begun: { exit: Exit.Exit<A, E> | undefined } = { exit: undefined }
    process!.call(() =>
      cluster.network
        .run(process!, Effect.provide(effect, Context.add(services!, Release, release!)))
        .addObserver((exit) => {
          begun.exit = exit
        })
    )
    return begun
  }

  run<A, E>(id: number, effect: Effect.Effect<A, E, Services>): A {
    const exit = this.scene.ended(`a call on node ${id}`, this.begin(id, effect))
    this.scene.must(`a call on node ${id} succeeds, but ends with ${exit}`, Exit.isSuccess(exit))
    return Effect.runSync(exit)
  }

  /** Runs `between` after the node's next survey, and before its proposal. Returns the attempt. */
  finishAround(id: number, between: () => void): Begun<unknown, unknown> {
    const store = Context.get(this.scene.cluster.node(id).services!, MetadataStore)
    const { propose } = store
    let resume: (() => void) | undefined
    const delayed: typeof propose = (command, timeoutMs) =>
      Effect.callback((done) => {
        Object.assign(store, { propose })
        resume = () => done(propose(command, timeoutMs))
      })
    Object.assign(store, { propose: delayed })
    const attempt = this.begin(id, FINISH)
    this.scene.until("the survey is complete", () => resume !== undefined)
    between()
    this.scene.cluster.node(id).process!.call(resume!)
    this.scene.ended("the attempt", attempt)
    return attempt
  }

  formatOn(id: number): number | undefined {
    return identityOn(this.scene.cluster.node(id).disk)?.format
  }

  mustReach(format: number, ids = this.all): void {
    for (const id of ids) {
      const node = this.scene.cluster.node(id)
      this.scene.until(`node ${id} applies format ${format}`, () => imageAt(node)?.format === format)
      this.scene.must(`node ${id} has marked its directory by then`, this.formatOn(id) === format)
    }
  }

  /** Checks that time alone changes no directory, and that `cluster status` gives the reason. */
  mustStay(expected: Pick<UpgradeStatus, "state"> & Partial<UpgradeStatus>): void {
    const { scene } = this
    scene.pass(SETTLE_MS)
    for (const id of this.all) scene.must(`node ${id} keeps format ${OLD}`, this.formatOn(id) === OLD)
    const health = Effect.flatMap(statusClient(scene.cluster.bootstrap, 5_000), clusterHealth)
    const found = JSON.stringify(scene.finish("the status", health).upgrade)
    const { state, ...rest } = expected
    const wanted = { state, format: OLD, targetFormat: NEW, older: [], unknown: [], heldBy: [], ...rest }
    scene.must(`the status is ${JSON.stringify(wanted)}, not ${found}`, found === JSON.stringify(wanted))
  }

  mustRejectOldRelease(id: number): void {
    this.start(id, OLD)
    this.volumes.mustExit(id, `it has format ${NEW}`)
    this.install([id], NEW)
  }
}
