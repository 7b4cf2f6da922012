/** What the operator does to a running cluster: rolls, and ordinary mistakes with volumes. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { weighted } from "../../kernel/Draw.ts"
import type { Host, Hosts } from "./Hosts.ts"
import type { OperatedCluster } from "./OperatedCluster.ts"
import { giveUpOfflinePartitions } from "./Repair.ts"
import { identityOn, type Volume } from "./Volume.ts"

/** How long the operator waits for a start or a probe while something else may be wrong. */
const WAIT_MS = 2_500
/** The pauses of an operator who waits for nothing. The short ones interrupt a start at each of its steps. */
const PAUSES_MS = [10, 30, 60, 100, 200, 500]

export class Mistakes {
  readonly #site: OperatedCluster
  readonly #hosts: Hosts
  readonly #random: Prng

  constructor(site: OperatedCluster, hosts: Hosts) {
    this.#site = site
    this.#hosts = hosts
    this.#random = site.kernel.stream("mistakes")
  }

  /** Rolls all nodes as Kubernetes does, gated only by the probe. Each probe must pass. */
  rollSafely(): void {
    const volumes = this.#random.pick(["kept", "empty", "empty"] as const)
    this.#site.note(`rolls a healthy cluster, volumes ${volumes}`)
    for (const host of this.#hosts.all.toReversed()) {
      this.#hosts.stop(host, "gracefully")
      this.#site.pass(this.#random.pick(PAUSES_MS))
      this.#hosts.start(host, volumes === "kept" ? host.volume : this.#hosts.emptyVolume())
      this.#site.until("roll-stuck", () =>
        this.#hosts.isCaughtUp(host)
          ? undefined
          : `node ${host.node.node} has not caught up. ${host.rejection?.message ?? ""}`
      )
    }
  }

  makeOne(): void {
    const hasShelf = this.#hosts.shelf.length > 0
    weighted<() => void>(this.#random, [
      [() => this.#startEmpty(1), 4],
      [() => this.#startEmpty(2), 2],
      [() => this.#startEmpty(this.#hosts.all.length), 1],
      [() => this.#swapVolumes(), 1],
      [() => this.#putBack(1), hasShelf ? 5 : 0],
      [() => this.#putBack(3), hasShelf ? 3 : 0],
      [() => this.#putAllBack(), hasShelf ? 2 : 0],
      [() => this.#restoreOutdatedCopy(), 1],
      [() => this.#roll("probe"), 0.5],
      [() => this.#roll("nothing"), 1.5]
    ])!()
    for (const host of this.#hosts.all) if (this.#random.chance(0.6)) this.#acceptLoss(host)
  }

  #stop(host: Host): void {
    this.#hosts.stop(host, this.#random.pick(["gracefully", "abruptly"] as const))
  }

  #restart(host: Host, volume: Volume): void {
    this.#stop(host)
    this.#hosts.start(host, volume)
  }

  #hasOutcome({ node, rejection }: Host): boolean {
    return node.services !== undefined || rejection !== undefined
  }

  /** Waits for a moment, for the outcome of the starts, or for the probes. */
  #wait(hosts: ReadonlyArray<Host>): void {
    const patience = this.#random.pick(["none", "start", "start", "probe"] as const)
    if (patience === "none") return this.#site.pass(this.#random.pick(PAUSES_MS))
    const isDone = (host: Host): boolean =>
      patience === "start" ? this.#hasOutcome(host) : host.rejection !== undefined || this.#hosts.isCaughtUp(host)
    this.#site.within(WAIT_MS, () => hosts.every(isDone))
    if (this.#random.chance(0.5)) this.#site.pass(this.#random.pick(PAUSES_MS))
  }

  #some(count: number): ReadonlyArray<Host> {
    const left = [...this.#hosts.all]
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0]!)
  }

  #startEmpty(count: number): void {
    const hosts = this.#some(count)
    const isAll = count === this.#hosts.all.length
    this.#site.note(`starts ${isAll ? "all nodes" : count === 1 ? "one node" : "two nodes"} empty`)
    for (const host of hosts) this.#stop(host)
    for (const host of hosts) this.#hosts.start(host, this.#hosts.emptyVolume())
    this.#wait(hosts)
    // The application needs a moment to find the new cluster.
    if (isAll && this.#random.chance(0.7)) this.#site.pass(1_500)
  }

  #swapVolumes(): void {
    const [one, other] = this.#some(2) as [Host, Host]
    this.#site.note("swaps the volumes of two nodes")
    // A second swap corrects the mistake.
    for (let swaps = this.#random.pick([1, 2, 2]); swaps > 0; swaps--) {
      for (const host of [one, other]) this.#stop(host)
      this.#hosts.startAll(
        new Map([
          [one, other.volume],
          [other, one.volume]
        ])
      )
      this.#wait([one, other])
    }
  }

  #earlierVolumes({ node }: Host): ReadonlyArray<Volume> {
    return this.#hosts.shelf.filter(({ disk, isOutdated }) => !isOutdated && identityOn(disk)?.nodeId === node.node)
  }

  /** Exchanges a node's volume and one of its earlier volumes, `times` times. */
  #putBack(times: number): void {
    const hosts = this.#hosts.all.filter((host) => this.#earlierVolumes(host).length > 0)
    if (hosts.length === 0) return
    const host = this.#random.pick(hosts)
    let next = this.#random.pick(this.#earlierVolumes(host))
    this.#site.note(times === 1 ? "puts an earlier volume back" : "switches volumes back and forth")
    for (let i = 0; i < times; i++) {
      const { volume } = host
      this.#restart(host, next)
      this.#wait([host])
      next = volume
    }
  }

  /** Puts each node's oldest volume back, one node after the other. */
  #putAllBack(): void {
    this.#site.note("puts the oldest volumes back")
    for (const host of this.#some(this.#hosts.all.length)) {
      const [oldest] = this.#earlierVolumes(host)
      if (oldest === undefined) continue
      this.#restart(host, oldest)
      this.#site.pass(this.#random.pick(PAUSES_MS))
    }
    this.#wait(this.#hosts.all)
  }

  /**
   * Starts a node on a copy from before its last start, and then on the original again. The cluster must be healthy,
   * because only a controller can recognize the copy.
   */
  #restoreOutdatedCopy(): void {
    const hosts = this.#hosts
    const isHealthy = (): boolean => hosts.all.every((host) => hosts.serves(host) && hosts.isCaughtUp(host))
    if (!this.#site.within(WAIT_MS, isHealthy)) return
    const host = this.#random.pick(hosts.all)
    const { node } = host
    this.#stop(host)
    const copy = hosts.copyVolume(host)
    const original = host.volume
    hosts.start(host)
    this.#site.until("start-hangs", () => (isHealthy() ? undefined : `node ${node.node} has not caught up`))
    const isReplaced = this.#random.chance(0.6) && this.#replaceLastCopy(host)
    this.#site.note(`restores an outdated copy of ${isReplaced ? "an earlier" : "the current"} volume`)
    this.#restart(host, copy)
    this.#site.until("start-hangs", () =>
      host.restarts === 0 && !node.up ? undefined : `${copy.name} is not rejected`
    )
    this.#restart(host, original)
    this.#wait([host])
  }

  /** Moves the node to an empty volume if its own has an only replica, so that the cluster still counts on the old one. */
  #replaceLastCopy(host: Host): boolean {
    const isOnly = ({ replicas }: PartitionImage): boolean => String(replicas) === String(host.node.node)
    const names = [...this.#hosts.image!.topics()]
      .filter(({ partitions }) => partitions.some(isOnly))
      .map(({ name }) => name)
    if (names.length === 0) return false
    this.#stop(host)
    this.#hosts.start(host, this.#hosts.emptyVolume(), names)
    this.#site.until("start-hangs", () => (this.#hasOutcome(host) ? undefined : `node ${host.node.node} is starting`))
    return true
  }

  /** Rolls all nodes. A probe that does not pass ends the roll. */
  #roll(gate: "probe" | "nothing"): void {
    const isEmpty = this.#random.chance(0.7)
    this.#site.note(`rolls gated by ${gate}, volumes ${isEmpty ? "empty" : "kept"}`)
    for (const host of this.#hosts.all.toReversed()) {
      this.#hosts.stop(host, "gracefully")
      this.#hosts.start(host, isEmpty ? this.#hosts.emptyVolume() : host.volume)
      if (gate === "nothing") this.#site.pass(this.#random.pick(PAUSES_MS))
      else if (!this.#site.within(WAIT_MS, () => this.#hosts.isCaughtUp(host))) return
    }
    this.#wait(this.#hosts.all)
  }

  /** Accepts the loss that a node's error names, and usually gives up the partitions that are then offline. */
  #acceptLoss(host: Host): void {
    const { rejection } = host
    if (rejection === undefined || rejection.loss.length === 0) return
    this.#site.note(`accepts a loss: ${rejection.kind}`, String(rejection.loss))
    this.#hosts.stop(host, "gracefully")
    // The error says to save the records first.
    if (rejection.kind === "old records") this.#hosts.copyVolume(host)
    this.#hosts.start(host, host.volume, rejection.loss)
    this.#site.within(WAIT_MS, () => this.#hasOutcome(host))
    if (this.#random.chance(0.7)) giveUpOfflinePartitions(this.#site, this.#hosts)
    this.#wait([host])
  }
}
