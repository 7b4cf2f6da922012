/**
 * Decides which replicas a node hosts. It opens and drops their logs as the metadata image changes, and remembers each
 * replica's promise (the lowest leader epoch that the replica still accepts) after the replica is dropped.
 *
 * **Each log is tied to the metadata offset at which it was created or dropped** (`since`). A restart replays old
 * metadata entries, so a removal that was later undone must not drop the log, and an old creation must not revive a
 * dropped log. A log is also dropped if it is older than the entry that last added this node to the partition. That
 * happens if a snapshot skipped the node's removal, and the log may then have missed tombstones that other replicas
 * have compacted away.
 */
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/MetadataImage.ts"
import { addedAtOf } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { RecoveredReplica, ReplicaOptions } from "../replication/Assignment.ts"
import { comparePositions, ORIGIN } from "../replication/OffsetAndEpoch.ts"
import { type Outbox, Replica } from "../replication/Replica.ts"
import { HostedReplica, type ReplicaShell } from "./HostedReplica.ts"

export interface PlacementPorts<D, S extends ReplicaShell<D>> {
  /**
   * Opens a replica's local log. If `reset` is set, data left on disk by an earlier assignment is discarded. Returns
   * undefined if the log cannot be created; the node then has no replica, and tries again when the partition changes.
   */
  readonly open: (
    topic: TopicImage,
    partition: PartitionImage,
    reset: boolean
  ) => { readonly shell: S; readonly recovered: RecoveredReplica } | undefined
  /** Called when the replica is fully constructed. Its shell may be called from then on. */
  readonly opened: (hosted: HostedReplica<D, S>) => void
  /**
   * Returns the metadata offset at which the log found on disk at startup was created or dropped, or 0 if none is
   * recorded.
   */
  readonly since: (topicId: string, partition: PartitionImage) => number
  /**
   * Called when the node is added to an existing partition at this metadata offset. The offset must be stored before
   * anything else in the log.
   */
  readonly created: (hosted: HostedReplica<D, S>, at: number) => void
  /** Called when the log is dropped at this metadata offset. The replica's promised epoch must be kept (rule 11). */
  readonly dropped: (topicId: string, partition: number, at: number) => void
}

/** The code that runs the replicas. */
interface ReplicaOwner<D, S extends ReplicaShell<D>> extends Outbox<D> {
  /** Called when a replica is no longer hosted, before its log is dropped. */
  readonly forget: (hosted: HostedReplica<D, S>) => void
}

export const partitionKey = (topicId: string, partition: number): string => `${topicId}/${partition}`

export class ReplicaPlacement<D, S extends ReplicaShell<D>> {
  /** Keyed by `partitionKey`. */
  readonly hosted = new Map<string, HostedReplica<D, S>>()
  /**
   * Indexes of `hosted` by topic and partition, and by state machine. They are used several times per replicated
   * record.
   */
  readonly #byTopic = new Map<string, Map<number, HostedReplica<D, S>>>()
  readonly #byReplica = new Map<Replica<D>, HostedReplica<D, S>>()
  readonly #self: ReplicaId
  readonly #options: ReplicaOptions
  readonly #ports: PlacementPorts<D, S>
  readonly #owner: ReplicaOwner<D, S>
  /** The promised epochs of dropped replicas, which still apply if the replica is created again (rule 11). */
  readonly #promised = new Map<string, number>()
  /**
   * The metadata offsets at which this process created or dropped logs. They override the offsets found on disk at
   * startup.
   */
  readonly #since = new Map<string, number>()
  /**
   * The replicas that this process has dropped, with their last write sequence. The data found on disk at startup no
   * longer belongs to them.
   */
  readonly #dropped = new Map<string, number>()

  constructor(self: ReplicaId, options: ReplicaOptions, ports: PlacementPorts<D, S>, owner: ReplicaOwner<D, S>) {
    this.#self = self
    this.#options = options
    this.#ports = ports
    this.#owner = owner
  }

  get(topicId: string, partition: number): HostedReplica<D, S> | undefined {
    return this.#byTopic.get(topicId)?.get(partition)
  }

  of(replica: Replica<D>): HostedReplica<D, S> | undefined {
    return this.#byReplica.get(replica)
  }

  /**
   * Opens or drops a replica to match the partition, as of metadata offset `offset`. Returns the replica if it is
   * hosted and that offset applies to its log.
   */
  place(
    topic: TopicImage,
    partition: PartitionImage,
    offset: number,
    mayExist: boolean
  ): HostedReplica<D, S> | undefined {
    const { node, directoryId } = this.#self
    const ownIndex = partition.replicas.findIndex((id, i) => id === node && partition.directories[i] === directoryId)
    const key = partitionKey(topic.topicId, partition.partition)
    if (ownIndex < 0) return void this.drop(topic.topicId, partition.partition, offset)
    const before = this.hosted.get(key)
    const since = this.#since.get(key) ?? this.#ports.since(topic.topicId, partition)
    // The log was created or dropped after this replayed entry, so the entry must not affect it.
    if (since > offset) return undefined
    this.#since.set(key, since)
    let hosted = before ?? this.#open(topic, partition)
    if (hosted === undefined) return undefined
    const addedAt = addedAtOf(partition, node) ?? 0
    if (since < addedAt && (hosted === before || comparePositions(hosted.replica.position, ORIGIN) > 0)) {
      this.drop(topic.topicId, partition.partition, offset, addedAt - 1)
      hosted = this.#open(topic, partition)
      if (hosted === undefined) return undefined
    }
    // A node is added as a learner (a replica that is still copying the log), or directly as the leader by a partition
    // reset.
    const isAdded = partition.adding.includes(node) || (partition.unclean && partition.leader === node)
    if (hosted !== before && mayExist && isAdded) {
      this.#since.set(key, offset)
      this.#ports.created(hosted, offset)
    }
    return hosted
  }

  /** Drops a replica because of the metadata entry at `offset`. The log is recorded as dropped at offset `at`. */
  drop(topicId: string, partition: number, offset: number, at = offset): void {
    const key = partitionKey(topicId, partition)
    const hosted = this.hosted.get(key)
    if (hosted === undefined) return
    // Keep the log if this is an old removal, replayed after a restart, from before the current log was created.
    if ((this.#since.get(key) ?? 0) > offset) return
    this.#remove(hosted)
    this.#owner.forget(hosted)
    this.#promised.set(key, hosted.replica.promised)
    this.#dropped.set(key, hosted.replica.nextSequence - 1)
    this.#since.set(key, at)
    hosted.shell.dropped(at)
    this.#ports.dropped(topicId, partition, at)
  }

  /** Drops a replica of a deleted topic, and forgets it. A topic id is never used again. */
  delete(topicId: string, partition: number, offset: number): void {
    this.drop(topicId, partition, offset)
    const key = partitionKey(topicId, partition)
    if (!this.hosted.has(key)) for (const known of [this.#promised, this.#since, this.#dropped]) known.delete(key)
  }

  /** Deletes the present and former replicas of all topics that the image lacks. */
  deleteMissing(image: MetadataImage): void {
    for (const key of this.#since.keys()) {
      const slash = key.lastIndexOf("/")
      const topicId = key.slice(0, slash)
      if (image.topicById(topicId) === undefined) this.delete(topicId, Number(key.slice(slash + 1)), image.offset)
    }
  }

  /** The number of entries about present and former replicas. */
  get memory(): number {
    return this.#promised.size + this.#since.size + this.#dropped.size
  }

  #open(topic: TopicImage, partition: PartitionImage): HostedReplica<D, S> | undefined {
    const { topicId } = topic
    const key = partitionKey(topicId, partition.partition)
    const log = this.#ports.open(topic, partition, this.#dropped.has(key))
    if (log === undefined) return undefined
    const { shell, recovered } = log
    const promised = Math.max(recovered.promised, this.#promised.get(key) ?? 0)
    const found = { ...recovered, promised, lastSequence: this.#dropped.get(key) ?? 0 }
    const replica = new Replica<D>(this.#self, topicId, partition.partition, found, this.#options, this.#owner)
    const hosted = new HostedReplica<D, S>(replica, shell)
    this.#add(hosted)
    this.#ports.opened(hosted)
    return hosted
  }

  #add(hosted: HostedReplica<D, S>): void {
    const { topicId, partition } = hosted.replica
    this.hosted.set(partitionKey(topicId, partition), hosted)
    this.#byReplica.set(hosted.replica, hosted)
    this.#byTopic.getOrInsertComputed(topicId, () => new Map()).set(partition, hosted)
  }

  #remove(hosted: HostedReplica<D, S>): void {
    const { topicId, partition } = hosted.replica
    hosted.dropped = true
    this.hosted.delete(partitionKey(topicId, partition))
    this.#byReplica.delete(hosted.replica)
    const topic = this.#byTopic.get(topicId)!
    topic.delete(partition)
    if (topic.size === 0) this.#byTopic.delete(topicId)
  }
}
