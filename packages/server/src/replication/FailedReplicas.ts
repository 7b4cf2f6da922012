/**
 * What the node does about its failed replicas: it reports them to `NodeHealth`, tells their machines, and deletes the files that were
 * moved aside once a healthy copy exists. The controller decides who leads and when a replica is copied again.
 */
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { ProblemKey } from "@chronik-effect/core/node/Problem.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import type { DiskError } from "../io/Disk.ts"
import type { ProblemList } from "../observe/NodeHealth.ts"
import { deleteKeptLog, salvageKeptLog } from "../storage/log/DroppedLogs.ts"
import type { StoreContext } from "../storage/log/SegmentsContext.ts"
import type { Partition } from "./Partition.ts"
import type { Replication } from "./Replication.ts"

interface Place {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

const keyOf = ({ topic, partition }: Place): ProblemKey => ({ kind: "replica-failed", topic, partition })

const REPLACED = "The replica is copied again as soon as the other replicas are healthy and can do without it."
const ONLY_COPY = "This is the only copy, so it keeps serving what is readable. Restore the records from a backup."

const outlook = ({ kind }: ReplicaFailure, replicas: number): string => {
  if (replicas > 1) return REPLACED
  return kind === "broken" ? "The partition is offline until the node is restarted." : ONLY_COPY
}

/** The copy on this node is counted again, which needs every batch verified; or the partition has settled on other nodes. */
const isReplaced = ({ replicas, adding, target }: PartitionImage, node: number): boolean =>
  replicas.includes(node) ? !adding.includes(node) : target.length === 0

/** Since `at`, a reset, an unclean election or `cluster recover` has given up the replicas that the copy was to come from. */
const hasLostSource = ({ replicas, unclean, electedAt }: PartitionImage, node: number, at: number): boolean =>
  electedAt > at && (unclean || (replicas.length === 1 && replicas[0] === node))

const placeOf = (image: MetadataImage, stream: number): Place | undefined => {
  for (const { name, topicId, partitions } of image.topics()) {
    const partition = partitions.findIndex((one) => one.stream === stream)
    if (partition >= 0) return { topic: name, topicId, partition }
  }
  return undefined
}

export class FailedReplicas {
  readonly #node: number
  readonly #context: StoreContext
  readonly #health: ProblemList
  /** By stream: failed replicas, and partitions whose files are kept. */
  readonly #failed = new Map<number, Partition>()
  readonly #kept = new Map<number, Place>()
  /** By stream: replicas that cannot be created. */
  readonly #blocked = new Map<number, Place>()

  constructor(node: number, context: StoreContext, health: ProblemList) {
    this.#node = node
    this.#context = context
    this.#health = health
  }

  /** The failure of the partition's store has changed. */
  changed(partition: Partition, replication: Replication | undefined): void {
    const { failure } = partition.store
    if (failure === undefined) this.#forget(partition)
    else {
      this.#failed.set(partition.stream, partition)
      const message = `${failure.reason} ${outlook(failure, partition.replicas)}`
      if (!this.#context.isStarting) this.#health.report({ ...keyOf(partition), message })
    }
    const hosted = replication?.hosting.get(partition.topicId, partition.partition)
    if (replication === undefined || hosted?.shell.partition !== partition) return
    if (failure === undefined) replication.hosting.repaired(hosted)
    else replication.hosting.fail(hosted, failure)
    replication.wake()
  }

  block(stream: number, place: Place, { message: cause }: DiskError): void {
    this.#blocked.set(stream, place)
    const message = `The replica cannot be created, because its old directory cannot be moved aside. ${cause} Correct the mount or the permissions, then restart the node.`
    this.#health.report({ ...keyOf(place), message })
  }

  /** The replica exists now, or no longer belongs on this node. */
  unblock(stream: number): void {
    const place = this.#blocked.get(stream)
    if (place === undefined) return
    this.#blocked.delete(stream)
    if (!this.#failed.has(stream)) this.#health.clear(keyOf(place))
  }

  /** After each change of the metadata, and once at the start. */
  applied(image: MetadataImage): void {
    for (const partition of this.#failed.values()) if (partition.store.deleted) this.#forget(partition)
    for (const [stream, { topicId, partition }] of this.#blocked) {
      if (!image.topicById(topicId)?.partitions[partition]?.replicas.includes(this.#node)) this.unblock(stream)
    }
    for (const [stream, { at, path }] of this.#context.keptLogs) {
      const place = this.#kept.get(stream) ?? placeOf(image, stream)
      const placed = place && image.topicById(place.topicId)?.partitions[place.partition]
      // A start applies an old image first, in which the failed replica is still counted.
      const isDone = image.offset >= at && (placed === undefined || isReplaced(placed, this.#node))
      if (place !== undefined) this.#keep(stream, place, path)
      if (place !== undefined && placed !== undefined && hasLostSource(placed, this.#node, at)) {
        salvageKeptLog(this.#context, stream, `${place.topic}-${place.partition}`)
      } else if (isDone) deleteKeptLog(this.#context, stream)
      else continue
      this.#kept.delete(stream)
      if (place !== undefined && !this.#failed.has(stream)) this.#health.clear(keyOf(place))
    }
  }

  #keep(stream: number, place: Place, path: string): void {
    this.#kept.set(stream, place)
    if (this.#failed.has(stream) || this.#blocked.has(stream)) return
    const message = `The replica failed and is being copied again from the leader. Its old files stay in ${path} until the copy is complete.`
    this.#health.report({ ...keyOf(place), message })
  }

  #forget(partition: Partition): void {
    this.#failed.delete(partition.stream)
    const isPending = this.#context.keptLogs.has(partition.stream) || this.#blocked.has(partition.stream)
    if (!isPending) this.#health.clear(keyOf(partition))
  }
}
