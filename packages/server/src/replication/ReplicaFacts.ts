/** Gathers the facts for one replica's `Standing` from its state machine, its disk, the metadata and the connections. */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { NO_NODE } from "@chronik-effect/core/metadata/ReassignmentState.ts"
import { isWritableWithout, needsFullReplicas } from "@chronik-effect/core/metadata/UnhealthyNodes.ts"
import type { HostedReplica, ReplicaShell } from "@chronik-effect/core/node/HostedReplica.ts"
import type { Contact, StandingFacts } from "@chronik-effect/core/node/Standing.ts"
import type { PartitionState } from "./PartitionState.ts"

/** What all replicas of a node know about the rest of the cluster. */
export interface ClusterFacts {
  readonly contact: () => Contact
  readonly brokers: () => MetadataImage["brokers"]
  /** See `Replication.isLost`. */
  readonly isLost: (peer: number) => boolean
}

type Hosted = Pick<HostedReplica<Uint8Array, ReplicaShell<Uint8Array>>, "replica" | "partitionImage">

export class ReplicaFacts implements StandingFacts {
  readonly #hosted: Hosted
  readonly #state: PartitionState
  readonly #cluster: ClusterFacts
  readonly #commitsWithReserves: () => boolean

  /** `commitsWithReserves` returns whether full replicas store this partition's records, which free their space. */
  constructor(hosted: Hosted, state: PartitionState, cluster: ClusterFacts, commitsWithReserves: () => boolean) {
    this.#hosted = hosted
    this.#state = state
    this.#cluster = cluster
    this.#commitsWithReserves = commitsWithReserves
  }

  get isLeader(): boolean {
    return this.#hosted.replica.role === "leader"
  }

  get contact(): Contact {
    return this.#cluster.contact()
  }

  get isOnlyReplica(): boolean {
    return this.#state.config.replicas === 1
  }

  get hasQuorum(): boolean {
    if (this.#isStalledAndNeeded) return false
    const reason = this.#hosted.replica.rejection(true)
    const lacksReplicas = reason === "not-enough-replicas" || reason === "no-majority"
    return !lacksReplicas || this.#commitsWithReserves()
  }

  /** Whether a majority can store a new log start. That needs neither `min.insync.replicas` nor free space. */
  get canDelete(): boolean {
    const { replica, partitionImage } = this.#hosted
    if (this.#isStalledAndNeeded) return false
    if (replica.rejection(false) !== "no-majority") return true
    return partitionImage !== undefined && needsFullReplicas(this.#cluster.brokers(), partitionImage, 1)
  }

  get receivesRecords(): boolean {
    const { replica, partitionImage } = this.#hosted
    if (replica.stopped || this.#state.wal.problem() !== undefined || partitionImage === undefined) return false
    const { leader, isr } = partitionImage
    // An election is in progress, so no replica gets ahead of this one.
    if (leader === NO_NODE || leader === replica.self.node) return true
    return isr.includes(replica.self.node) && !this.#cluster.isLost(leader)
  }

  /** The state machine always counts its own disk. */
  get #isStalledAndNeeded(): boolean {
    const { replica, partitionImage: image } = this.#hosted
    if (this.#state.wal.problem() !== "stalled") return false
    return (
      image === undefined || !isWritableWithout(this.#cluster.brokers(), image, (node) => node === replica.self.node)
    )
  }
}
