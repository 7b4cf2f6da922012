/**
 * Flips bits in, and deletes, the segment files of running nodes. At most one replica per partition is damaged at a
 * time, and only in partitions with three or more replicas. Reads, restarts and the scrub find the damage, and the
 * cluster must heal by itself.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Scrub } from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import { Context } from "effect"
import { exponential } from "../kernel/Draw.ts"
import type { Faults } from "../kernel/Faults.ts"
import type { Options } from "../kernel/Options.ts"
import { deleteFile, evict, flipBit } from "./FileDamage.ts"
import type { HealthyMajority } from "./HealthyMajority.ts"
import type { ServerCluster } from "./ServerCluster.ts"
import type { ServerNode, Services } from "./ServerNode.ts"
import { drawsDamage, imageAt } from "./ServerWiping.ts"

/** Longer than the journal's delay before it proves a direct write. */
const LOOK_MS = 60

/**
 * Returns the scrub configs. A failing fsync can also fail a replica, and only the scrub clears that failure on the
 * last copy.
 */
export const scrubSettings = (options: Options): ReadonlyArray<readonly [string, string]> =>
  drawsDamage(options) || options.brokenDiskWeight > 0
    ? [
        ["log.scrub.interval.ms", "700"],
        ["log.scrub.bytes.per.second", "100000000"]
      ]
    : []

const nameOf = ({ topic, partition }: Partition): string => `${topic}-${partition}`
const passesOf = (services: Context.Context<Services>): number => Context.getUnsafe(services, Scrub).stats.passes

export class ServerDamage {
  readonly #cluster: ServerCluster
  readonly #faults: Faults
  readonly #sickness: HealthyMajority
  /** By partition: the log that was damaged last. */
  readonly #last = new Map<string, { readonly node: ServerNode; readonly hostedAt: number }>()
  readonly #harmed: Array<{ readonly node: number; readonly name: string }> = []
  /** By process: scrub passes when the faults had ended. */
  readonly #passes = new WeakMap<Context.Context<Services>, number>()

  constructor(cluster: ServerCluster, faults: Faults, sickness: HealthyMajority) {
    this.#sickness = sickness
    this.#cluster = cluster
    this.#faults = faults
    cluster.excuses.push((node, message) => this.#explains(node, message))
  }

  start(): void {
    const { kernel } = this.#cluster
    if (!drawsDamage(kernel.options)) return
    const random = kernel.stream("fault damage")
    const next = (): void =>
      this.#faults.later(exponential(random, kernel.options.damageEveryMs), () => {
        this.#choose(random.fork())
        next()
      })
    next()
  }

  /** Returns what is still missing, until every node has scrubbed its files again and has no failed replica. */
  lacking(): string | undefined {
    for (const { node, services } of this.#cluster.nodes) {
      if (services === undefined) return `node ${node} is not ready`
      if (!this.#passes.has(services)) this.#passes.set(services, passesOf(services))
    }
    for (const { node, services } of this.#cluster.nodes) {
      const isScrubbed = passesOf(services!) >= this.#passes.get(services!)! + 2
      if (!isScrubbed && this.#harmed.some((one) => one.node === node)) return `node ${node} has not finished a scrub`
      const problem = Context.get(services!, NodeHealth).all.find(({ kind }) => kind === "replica-failed")
      if (problem !== undefined) return `node ${node}, ${problem.topic}-${problem.partition}: ${problem.message}`
    }
    return undefined
  }

  /** A failed assertion is never excused. */
  #explains(node: number, message: string): boolean {
    if (message.startsWith("Internal error") && !message.includes("StorageError")) return false
    return this.#harmed.some((one) => one.node === node && message.includes(one.name))
  }

  #isWhole(node: ServerNode, partition: Partition): boolean {
    const placed = imageAt(node)!.topicById(partition.topicId)?.partitions[partition.partition]
    if (placed === undefined || placed.replicas.length - placed.adding.length < 3) return false
    if (placed.target.length > 0 && placed.target.length < 3) return false
    const last = this.#last.get(nameOf(partition))
    if (last === undefined) return true
    if (last.node.services === undefined || placed.target.length > 0) return false
    const now = Context.get(last.node.services, Partitions).findById(partition.topicId, partition.partition)
    return now !== undefined && now.store.manifest.state.hostedAt > last.hostedAt
  }

  #choose(random: Prng): void {
    const node = random.pick(this.#cluster.nodes)
    const { services } = node
    if (services === undefined) return
    const candidates = [...Context.get(services, Partitions).all()].flatMap((partition) =>
      partition.store.segments.files.map((file) => ({ partition, file, size: file.size, end: file.endOffset }))
    )
    if (candidates.length === 0) return
    const { partition, file, size, end } = random.pick(candidates)
    const strike = (): void => {
      const isThere = partition.store.segments.files.includes(file) && size > 0 && file.size >= size
      if (!isThere || partition.highWatermark < end || !this.#isWhole(node, partition)) return
      this.#last.set(nameOf(partition), { node, hostedAt: partition.store.manifest.state.hostedAt })
      this.#harmed.push({ node: node.node, name: nameOf(partition) })
      this.#sickness.declare({ node: node.node, place: partition })
      evict(file)
      const position = random.below(size)
      const deletes = random.chance(0.4)
      const what = deletes ? "is deleted" : `has a flipped bit at ${position}`
      this.#faults.note(deletes ? "deletedFile" : "flippedBit", `${file.logPath} of node ${node.node} ${what}`)
      if (deletes) deleteFile(node, file.logPath)
      else flipBit(node, file.logPath, position, random.below(8))
    }
    // Damage in the last write before a crash is indistinguishable from a torn write (docs/internals/replication.md).
    this.#afterFlush(node, partition, () => this.#afterFlush(node, partition, strike))
  }

  /** Calls `then` once the WAL has flushed its current contents, unless the process exits or is paused first. */
  #afterFlush(node: ServerNode, { store }: Partition, then: () => void): void {
    const { services } = node
    const { wal } = store.context
    let endAddress: number | undefined
    const look = (): void => {
      if (node.services !== services || node.paused) return
      endAddress ??= wal.segments().at(-1)!.endAddress
      if (wal.durableAddress() >= endAddress) then()
      else this.#faults.later(LOOK_MS, look)
    }
    this.#faults.later(LOOK_MS, look)
  }
}
