/**
 * The option `forks`: clusters are cloned, and the clones start at once or after their last point has expired, while the
 * store fails and nodes crash. Whatever one cluster then deletes, every other must serve and archive its own records.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Violation } from "../../check/Checker.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { Options } from "../../kernel/Options.ts"
import { TROUBLES } from "../archive/SimObjectStore.ts"
import { takeRan } from "../SimProcess.ts"
import { type CloneKind, ForkCluster } from "./ForkCluster.ts"

const CLONES = 2

/** The clients do not retry, so the network and the disks are calm. */
export const FORK_OPTIONS = {
  archiveLagMs: 100,
  archiveRetentionMs: 600,
  storeDelayMs: 0.3,
  nodeHeartbeatMs: 100,
  nodeSessionMs: 400,
  clockDrift: 0,
  slowFsyncMs: 0,
  linkBytesPerMs: 0,
  tailChance: 0,
  lossChance: 0,
  fsyncTailChance: 0,
  delayMs: 0.5,
  jitterMs: 0.1,
  fsyncMs: 0.5,
  fsyncJitterMs: 0.1,
  uncleanElections: false
} satisfies Partial<Options>

export class ForkRun {
  readonly #kernel: Kernel
  readonly #random: Prng

  constructor(kernel: Kernel) {
    this.#kernel = kernel
    this.#random = kernel.stream("forks")
  }

  play(): void {
    takeRan()
    const random = this.#random
    const original = ForkCluster.found(this.#kernel, this.#kernel.options.voters === 1 ? 1 : random.pick([1, 3]))
    const { family } = original
    for (let i = 0; i < CLONES; i++) {
      this.#clone(this.#work(random.pick(family)))
      this.#work(random.pick(family))
    }
    random.pick(family).start().deleteTopic().outlive()
    for (const site of family) site.kill()
    for (const site of family) site.mustBeWhole().kill()
    // After a race, both clusters leave their timeline.
    if (original.timelines > 1 + 2 * CLONES) throw new Violation("fork-needless", `${original.timelines} timelines`)
    const choice = original.plainRestore()
    if (!/Choose one with|was recovered/.test(choice)) throw new Violation("fork-restored", `a restore uses ${choice}`)
  }

  #work(site: ForkCluster): ForkCluster {
    const random = this.#random
    site.start()
    for (let steps = random.between(1, 8); steps > 0; steps--)
      (random.chance(0.25) ? site.abort() : site.write()).sync()
    if (random.chance(0.3)) site.deleteBelow(random.pick(site.rows!)[0]).sync()
    return site
  }

  #clone(parent: ForkCluster): void {
    const random = this.#random
    const kind = random.pick<CloneKind>(
      parent.nodes.length > 1 ? ["copy", "snapshot", "survivor"] : ["copy", "snapshot"]
    )
    const clone = parent.clone(kind)
    this.#kernel.cover(`fork.${kind}`)
    if (random.chance(0.6)) {
      this.#work(parent)
      if (random.chance(0.7)) parent.outlive()
      clone.deletedBelow = parent.deletedBelow
    }
    // Only the store can tell a snapshot from its original, and only once one of them has written.
    if (kind !== "snapshot" && random.chance(0.5)) parent.kill()
    this.#startBadly(clone)
    clone.start().sync()
    // The parent may have deleted offsets that the clone has yet to write.
    clone.deletedBelow = Math.min(clone.deletedBelow, clone.write().rows!.at(-1)![0])
    clone.sync().mustServe()
    if (kind === "snapshot") parent.grow(1)
  }

  /** Crashes the clone at random writes to the store, some of which fail or arrive late. */
  #startBadly(clone: ForkCluster): void {
    const { store, scene } = clone
    const random = this.#random
    let writes = 0
    store.faults.add(({ call, process }) => {
      if (call !== "put" || !clone.nodes.some((node) => node.process === process)) return undefined
      writes++
      return random.chance(0.15) ? random.pick(TROUBLES) : undefined
    })
    for (let crashes = random.below(3); crashes > 0; crashes--) {
      const [last, endMs] = [writes + random.between(1, 7), this.#kernel.nowMs() + 1_500]
      clone.launch()
      scene.until("the clone writes", () => writes >= last || this.#kernel.nowMs() > endMs)
      if (writes >= last) this.#kernel.cover("fork.crash")
      clone.kill()
    }
    store.release()
  }
}
