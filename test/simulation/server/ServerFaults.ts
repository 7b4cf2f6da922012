/**
 * Faults of real hosts that `kernel/Faults` lacks: disks that fill up, stall or fail, broken client links, and clock
 * changes.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { Faults } from "../kernel/Faults.ts"
import { diskProblemAt, HealthyMajority } from "./HealthyMajority.ts"
import type { DiskTrouble } from "./MachineDisk.ts"
import type { ServerCluster } from "./ServerCluster.ts"

const HOUR_MS = 3_600_000
/**
 * `disk.stall.timeout.ms` in runs that stall a disk. Slow disks exceed it too, which makes some nodes briefly
 * unhealthy.
 */
export const STALL_MS = 600
/** Otherwise an unhealthy disk outlasts the other faults. */
const CURED_EARLY_CHANCE = 0.3

export class ServerFaults {
  readonly sickness = new HealthyMajority()
  readonly #cluster: ServerCluster
  readonly #faults: Faults

  constructor(cluster: ServerCluster, faults: Faults) {
    this.#cluster = cluster
    this.#faults = faults
  }

  start(): void {
    const { fullDiskWeight, brokenDiskWeight, clientLinkWeight, clockSetWeight } = this.#cluster.kernel.options
    this.#schedule("fullDisk", fullDiskWeight, (random) => this.#disk(random, "full"))
    this.#schedule("brokenDisk", brokenDiskWeight, (random) => this.#disk(random, "broken"))
    this.#schedule("clientLink", clientLinkWeight, (random) => this.#clientLink(random))
    this.#schedule("clockSet", clockSetWeight, (random) => this.#setClock(random))
  }

  /** One node per run gets a disk that stays full or stalled. Call it once the cluster has formed. */
  startSickness(): void {
    const { kernel, nodes } = this.#cluster
    const { fillsDisk, stallsDisk, safetyMs } = kernel.options
    if (!fillsDisk && !stallsDisk) return
    const random = kernel.stream("fault sickDisk")
    const sick = random.pick(nodes)
    const { node } = sick
    const disk = this.#cluster.disk(node)
    this.#faults.later(uniform(random, 0, safetyMs), () => {
      if (fillsDisk) this.#faults.note("filledDisk", `disk of node ${node} stays full`)
      if (fillsDisk) disk.fill(sick.disk)
      if (stallsDisk) this.#faults.note("stalledDisk", `disk of node ${node} stalls`)
      if (stallsDisk) disk.stall()
      const cure = this.sickness.declare({
        node,
        detectMs: stallsDisk ? STALL_MS : 0,
        isLatent: () => sick.services !== undefined && diskProblemAt(sick) === undefined,
        cure: () => {
          kernel.trace(-1, () => `disk of node ${node} recovers`)
          disk.cure()
        }
      })
      if (random.chance(CURED_EARLY_CHANCE)) this.#faults.later(uniform(random, 0, safetyMs), cure)
    })
  }

  #schedule(name: string, weight: number, act: (random: Prng) => void): void {
    const { kernel } = this.#cluster
    const { faultEveryMs } = kernel.options
    if (weight <= 0 || faultEveryMs <= 0) return
    const random = kernel.stream(`fault ${name}`)
    const next = () =>
      this.#faults.later(exponential(random, faultEveryMs / weight), () => {
        act(random.fork())
        next()
      })
    next()
  }

  #lasts(random: Prng, undo: () => void): void {
    this.#faults.lasts(exponential(random, this.#cluster.kernel.options.faultMs), undo)
  }

  #disk(random: Prng, trouble: DiskTrouble): void {
    const { node } = random.pick(this.#cluster.nodes)
    const disk = this.#cluster.disk(node)
    this.#faults.note(`${trouble}Disk`, `disk of node ${node} is ${trouble}`)
    disk.trouble = trouble
    this.#lasts(random, () => {
      disk.trouble = undefined
    })
  }

  #clientLink(random: Prng): void {
    const { node } = random.pick(this.#cluster.nodes)
    const client = random.pick(this.#cluster.clientMachines)
    const { network } = this.#cluster
    if (random.chance(0.5)) {
      this.#faults.note("clientReset", `reset client ${client} ↔ node ${node}`)
      return network.reset(client, node)
    }
    const [from, to] = random.chance(0.5) ? [client, node] : [node, client]
    this.#faults.note("clientCut", `cut ${from} → ${to}`)
    network.cut(from, to)
    this.#lasts(random, () => network.mend(from, to))
  }

  /** Changes the wall clock, as an operator or a time server would. Timers are not affected. */
  #setClock(random: Prng): void {
    const { node, process } = random.pick(this.#cluster.nodes)
    if (process === undefined) return
    const byMs = Math.round(uniform(random, -HOUR_MS, HOUR_MS))
    this.#faults.note("clockSet", `clock of node ${node} jumps by ${byMs} ms`)
    process.wallOffsetMs += byMs
  }
}
