/**
 * The operator's hands: stops and starts nodes, and moves volumes between the hosts and the shelf.
 *
 * It also checks each exit. A start may fail only because of the volume, so never because of a clock. A supervisor
 * repeats a failed start a few times, as Kubernetes and systemd do.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context } from "effect"
import { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { Violation } from "../../check/Checker.ts"
import { uniform } from "../../kernel/Draw.ts"
import type { Place } from "../clients/ClientWorld.ts"
import type { ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import type { OperatedCluster } from "./OperatedCluster.ts"
import { type Rejection, rejectionOf } from "./Rejection.ts"
import { foundersOn, identityOn, Volume } from "./Volume.ts"

const DAY_MS = 86_400_000
const CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"
const RESTART_MS = 200
const RESTARTS_MAX = 2

export interface Host {
  readonly node: ServerNode
  volume: Volume
  /** Why the last start failed, until the operator stops or starts the node. */
  rejection: Rejection | undefined
  /** The volume as it was when the operator last started the node. */
  before: SimulatedDisk | undefined
  /** How often the supervisor will still start the node. */
  restarts: number
}

/** A volume before and after a start that was rejected. */
export interface RejectedStart {
  readonly volume: Volume
  readonly before: SimulatedDisk
  after: SimulatedDisk
}

export class Hosts {
  readonly all: ReadonlyArray<Host>
  /** All volumes, mounted or not, oldest first. */
  readonly volumes: Array<Volume> = []
  readonly rejectedStarts: Array<RejectedStart> = []
  /** The partitions whose loss the operator has accepted, as `topic` or `topic:partition`. */
  readonly accepted = new Set<string>()
  /** The newest metadata that a node of the first cluster has served. */
  image: MetadataImage | undefined
  readonly #site: OperatedCluster
  readonly #random: Prng
  /** The nodes that were started on an outdated copy. */
  readonly #ranOnCopy = new Set<number>()
  #firstTopic: { readonly name: string; readonly topicId: string } | undefined

  constructor(site: OperatedCluster) {
    this.#site = site
    this.#random = site.kernel.stream("hosts")
    this.all = site.cluster.nodes.map((node) => ({
      node,
      volume: this.#add(node.disk),
      rejection: undefined,
      before: undefined,
      restarts: 0
    }))
    site.cluster.onExit = (node, reason) => this.#exited(this.all[node - 1]!, reason)
    // An outdated copy lacks what the original has acknowledged. The reverse can happen too, if the copy starts before a
    // leader has learned of the original's last start.
    site.cluster.excuses.push(
      (node, message) => this.#ranOnCopy.has(node) && message.includes("was restored from a snapshot")
    )
    site.onLook = () => this.#look()
  }

  get shelf(): ReadonlyArray<Volume> {
    return this.volumes.filter((volume) => !this.all.some((host) => host.volume === volume))
  }

  /** Tells the first cluster from later ones by one of its topics, because all may have the same cluster id. */
  recognizeBy(name: string, topicId: string): void {
    this.#firstTopic = { name, topicId }
    this.#look()
  }

  /** Whether the node serves clients as a member of the first cluster. */
  serves({ node }: Host): boolean {
    const { name, topicId } = this.#firstTopic!
    return imageAt(node)?.topic(name)?.topicId === topicId
  }

  /** Whether `/caught-up` passes. */
  isCaughtUp({ node: { services } }: Host): boolean {
    return services !== undefined && !Context.get(services, NodeHealth).isCatchingUp
  }

  diskOf(volume: Volume): SimulatedDisk {
    return this.all.find((host) => host.volume === volume)?.node.disk ?? volume.disk
  }

  /** Finds the volume of a directory, ignoring outdated copies. */
  volumeOf(isWanted: (directoryId: string) => boolean): Volume | undefined {
    return this.volumes.find((volume) => {
      const identity = volume.isOutdated ? undefined : identityOn(this.diskOf(volume))
      return identity !== undefined && isWanted(identity.directoryId)
    })
  }

  isAccepted({ topic, partition }: Place): boolean {
    return this.accepted.has(topic) || this.accepted.has(`${topic}:${partition}`)
  }

  emptyVolume(): Volume {
    return this.#add(new SimulatedDisk(this.#random.uint32()))
  }

  /** Copies the volume of a stopped node. The caller must start the node from the original before it uses the copy. */
  copyVolume({ node, volume }: Host): Volume {
    const copy = this.#add(this.#copy(node.disk), true)
    copy.servedIn = volume.servedIn
    return copy
  }

  /** Stops a node. One that does not serve yet is killed even by a graceful stop. */
  stop(host: Host, how: "gracefully" | "abruptly"): void {
    const { node } = host
    host.restarts = 0
    host.rejection = undefined
    if (how === "gracefully" && node.services !== undefined) {
      let hasStopped = false
      node.stop(() => {
        hasStopped = true
        if (node.up) node.crash("killed")
      })
      this.#site.until("stop-hangs", () => (hasStopped || !node.up ? undefined : `node ${node.node} has not stopped`))
    }
    if (node.up) how === "gracefully" ? node.crash("killed") : this.#site.cluster.crash(node.node)
  }

  /** Starts a stopped node on a volume. The host may be a new one, with another wall clock. */
  start(host: Host, volume: Volume = host.volume, acceptedLoss?: ReadonlyArray<string>): void {
    const { node } = host
    const { namesCluster, wallSkewDays } = this.#site.kernel.options
    host.volume.disk = node.disk
    host.volume = volume
    node.disk = volume.disk
    if (volume.isOutdated) this.#ranOnCopy.add(node.node)
    host.before = volume.servedIn === undefined ? undefined : this.#copy(volume.disk)
    host.rejection = undefined
    host.restarts = this.#random.between(0, RESTARTS_MAX)
    for (const name of acceptedLoss ?? []) this.accepted.add(name)
    node.settings = { clusterId: namesCluster ? CLUSTER_ID : undefined, acceptedLoss }
    const skewMs = Math.round(uniform(this.#random, -1, 1) * wallSkewDays * DAY_MS)
    if (skewMs < node.wallOffsetMs && node.lives > 0) this.#site.kernel.cover("operator.a clock goes back")
    node.wallOffsetMs = skewMs
    this.#site.kernel.trace(node.node, () => `mounts ${volume.name}, clock ${(skewMs / DAY_MS).toFixed(1)} days off`)
    node.start()
  }

  /** Starts stopped nodes on volumes, which may have been mounted on each other's hosts. */
  startAll(wanted: ReadonlyMap<Host, Volume>): void {
    for (const host of wanted.keys()) host.volume.disk = host.node.disk
    for (const [host, volume] of wanted) {
      host.volume = volume
      host.node.disk = volume.disk
    }
    for (const host of wanted.keys()) this.start(host)
  }

  #add(disk: SimulatedDisk, isOutdated = false): Volume {
    const volume = new Volume(`volume ${this.volumes.length + 1}`, disk, isOutdated)
    this.volumes.push(volume)
    return volume
  }

  #copy(disk: SimulatedDisk): SimulatedDisk {
    return disk.snapshot("lost", this.#random.uint32())
  }

  #look(): void {
    if (this.#firstTopic === undefined) return
    for (const host of this.all) {
      const image = imageAt(host.node)
      if (image === undefined) continue
      const { volume } = host
      const cluster = this.serves(host) ? 0 : 1
      if (volume.isOutdated) throw new Violation("outdated-copy-serves", `${volume.name} serves`)
      if ((volume.servedIn ?? cluster) !== cluster) {
        throw new Violation("volume-taken-over", `${volume.name} serves in another cluster than before`)
      }
      if (cluster === 1 && volume.servedIn === undefined) this.#site.kernel.cover("operator.a second cluster serves")
      volume.servedIn = cluster
      if (cluster === 1 || image.offset <= (this.image?.offset ?? 0)) continue
      if (this.#site.kernel.tracing) this.#tracePartitions(image)
      this.image = image
    }
  }

  #tracePartitions(image: MetadataImage): void {
    for (const { name, partitions } of image.topics()) {
      for (const now of partitions) {
        const { partition, leader, leaderEpoch, configVersion, directories, isr, adding } = now
        const before = this.image?.topic(name)?.partitions[partition]
        if (JSON.stringify(before) === JSON.stringify(now)) continue
        const volumes = directories.map((id) => this.volumeOf((one) => one === id)?.name).join(", ")
        const state = `leader ${leader} in epoch ${leaderEpoch}, version ${configVersion}, in sync ${isr}, adding ${adding}`
        this.#site.kernel.trace(-1, () => `${name}:${partition} is on ${volumes}: ${state}`)
      }
    }
  }

  #exited(host: Host, reason: string): void {
    const { node, volume, before } = host
    const rejection = rejectionOf(reason)
    if (rejection === undefined || !this.#mayBe(host, rejection)) {
      const rule = reason.startsWith("did not start") ? "start-failed" : "node-ended"
      return this.#site.fail(new Violation(rule, `node ${node.node} on ${volume.name} ${reason}`))
    }
    this.#site.kernel.cover(`operator.rejected: ${rejection.kind}`)
    host.rejection = rejection
    if (before !== undefined) {
      const known = this.rejectedStarts.find((start) => start.before === before)
      if (known === undefined) this.rejectedStarts.push({ volume, before, after: this.#copy(node.disk) })
      else known.after = this.#copy(node.disk)
    }
    const { lives } = node
    this.#site.kernel.after(RESTART_MS, "restart", () => {
      if (node.lives !== lives || host.restarts === 0) return
      host.restarts--
      node.start()
    })
  }

  /** Whether the volume justifies this kind of rejection. */
  #mayBe({ node, volume }: Host, { kind }: Rejection): boolean {
    const isForeign = identityOn(node.disk)?.nodeId !== node.node
    if (isForeign || kind === "another node's") return isForeign && kind === "another node's"
    if (kind === "outdated") return volume.isOutdated
    if (kind !== "unknown" || volume.servedIn === undefined) return true
    // A second cluster has a controller before any of its nodes serves.
    const founders = new Set(this.volumes.flatMap((one) => foundersOn(this.diskOf(one))))
    return founders.size > this.all.length || this.volumes.some(({ servedIn }) => servedIn === 1)
  }
}
