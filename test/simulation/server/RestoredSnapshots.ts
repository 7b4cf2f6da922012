/**
 * Restores one node per run from a snapshot of its running volume, while all other faults continue.
 *
 * The restore waits until the other nodes hold everything that the node had acknowledged or promised. Nothing may be
 * lost then, and all checkers stay strict. Restores that do lose records are scenarios (`scenes/restoredSnapshots.ts`).
 */
import { comparePositions, maxPosition, type OffsetAndEpoch } from "@chronik-effect/core/replication/OffsetAndEpoch.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { Faults } from "../kernel/Faults.ts"
import type { ServerCluster } from "./ServerCluster.ts"
import type { ServerNode } from "./ServerNode.ts"
import type { ServerRoles } from "./ServerRoles.ts"
import { controllerOf, drawsDamage, imageAt, type ServerWiping } from "./ServerWiping.ts"

const LOOK_MS = 10
const AGE_MS = 150

/** An upper bound on what one replica has reported to others. */
interface Told {
  readonly topicId: string
  readonly partition: number
  readonly position: OffsetAndEpoch
  readonly logStartOffset: number
}

const quorumOf = ({ services }: ServerNode) => Context.get(services!, MetadataLog).quorum()
const hostedReplicasOf = ({ services }: ServerNode) => Context.get(services!, Partitions).replication!.hostedReplicas

/** Returns a false alarm, if any: only a restored node may report a restore, and no node may report a conflict. */
export const falseAlarm = ({ nodes }: ServerCluster): string | undefined => {
  for (const { node, restored, suspicions } of nodes) {
    const wrong = suspicions.find((message) => !restored || message.includes("another node was restored"))
    if (wrong !== undefined) return `node ${node} reports: ${wrong}`
  }
  return undefined
}

export class RestoredSnapshots {
  readonly #cluster: ServerCluster
  readonly #faults: Faults
  readonly #roles: ServerRoles
  readonly #wiping: ServerWiping
  readonly #random

  constructor(cluster: ServerCluster, faults: Faults, roles: ServerRoles, wiping: ServerWiping) {
    this.#cluster = cluster
    this.#faults = faults
    this.#roles = roles
    this.#wiping = wiping
    this.#random = cluster.kernel.stream("fault restoredSnapshot")
    cluster.excuses.push((node, message) => cluster.node(node).restored && message.includes("restored from a snapshot"))
  }

  start(): void {
    const { options } = this.#cluster.kernel
    // Damage could fail a second replica of the same partition.
    if (!options.restoresSnapshot || drawsDamage(options) || this.#cluster.nodes.length < 3) return
    this.#faults.later(uniform(this.#random, 0, options.safetyMs / 3), () => this.#take())
  }

  /**
   * Takes the snapshot. A replica that went back in time is treated like a lost disk, so every quorum must be able to
   * spare one.
   */
  #take(): void {
    const node = this.#random.pick(this.#cluster.nodes)
    if (!this.#wiping.mayWipeAtRest()) return this.#again()
    const { lives } = node
    const snapshot = node.disk.snapshot(this.#random.pick(["lost", "some", "torn"]), this.#random.uint32())
    this.#faults.later(exponential(this.#random, AGE_MS), () => {
      // A snapshot from before another start is rejected: see `StaleIncarnations`.
      if (node.lives !== lives || !this.#wiping.mayWipeAtRest()) return this.#again()
      const isSafe = this.#whenOthersHold(node)
      this.#faults.crash(node.node, this.#cluster.kernel.options.safetyMs * 100, "crashBeforeRestore")
      const look = (): void => {
        if (node.lives !== lives) return this.#again()
        if (!isSafe()) return this.#faults.later(LOOK_MS, look)
        this.#faults.note("restoredSnapshot", `restore node ${node.node} from a snapshot`)
        node.restore(snapshot)
        this.#roles.wiped(node.node)
        node.start()
      }
      look()
    })
  }

  #again(): void {
    this.#faults.later(exponential(this.#random, LOOK_MS), () => this.#take())
  }

  /** Call while the node still runs. */
  #whenOthersHold(node: ServerNode): () => boolean {
    const { term } = quorumOf(node)
    const told = [...hostedReplicasOf(node).hosted.values()].map(({ replica }): Told => {
      const { topicId, partition, position, promised, logStartOffset } = replica
      return { topicId, partition, logStartOffset, position: maxPosition(position, { epoch: promised, offset: 0 }) }
    })
    const others = this.#cluster.nodes.filter((other) => other !== node)
    let endOffset: number | undefined
    return () => {
      const controller = controllerOf(this.#cluster)
      if (controller === undefined || others.some(({ services }) => services === undefined)) return false
      const quorum = quorumOf(controller)
      if (quorum.term < term) return false
      endOffset = Math.min(endOffset ?? Number.POSITIVE_INFINITY, quorum.endOffsetOf(quorum.leader!)!)
      return others.every((other) => imageAt(other)!.offset >= endOffset! && told.every((one) => holds(other, one)))
    }
  }
}

const holds = (node: ServerNode, { topicId, partition, position, logStartOffset }: Told): boolean => {
  const replica = hostedReplicasOf(node).get(topicId, partition)?.replica
  if (replica === undefined) return true
  return comparePositions(replica.durablePosition, position) >= 0 && replica.logStartOffset >= logStartOffset
}
