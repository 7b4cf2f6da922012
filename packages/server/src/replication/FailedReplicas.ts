/**
 * Handles this node's failed replicas: reports them to `NodeHealth`, notifies their state machines, and deletes the
 * files that were kept once a healthy copy exists. The controller decides which replica leads and when a failed
 * replica is rebuilt.
 */

import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { hasLostSource } from "@chronik-effect/core/metadata/Rebuild.ts"
import type { ProblemKey } from "@chronik-effect/core/model/Problem.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import type { ProblemList } from "../observe/NodeHealth.ts"
import type { KeptLogs } from "../storage/log/KeptLogs.ts"
import type { Partition } from "./Partition.ts"

interface PartitionRef {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

type LocalReplica = PartitionRef & Pick<Partition, "logId" | "store" | "replicas">

const keyOf = ({ topic, partition }: PartitionRef): ProblemKey => ({ kind: "replica-failed", topic, partition })

const stateOf = ({ kind }: ReplicaFailure, replicas: number): "awaits-rebuild" | "offline" | "only-copy" => {
  if (replicas > 1) return "awaits-rebuild"
  return kind === "broken" ? "offline" : "only-copy"
}

/**
 * Returns whether the failed replica has been replaced. Either this node's replica is a full member again, which
 * requires every batch to be verified, or the partition has finished moving to other nodes.
 */
const isReplaced = ({ replicas, adding, target }: PartitionImage, node: number): boolean =>
  replicas.includes(node) ? !adding.includes(node) : target.length === 0

const partitionOfLog = (image: MetadataImage, logId: number): PartitionRef | undefined => {
  for (const { name, topicId, partitions } of image.topics()) {
    const partition = partitions.findIndex((one) => one.logId === logId)
    if (partition >= 0) return { topic: name, topicId, partition }
  }
  return undefined
}

export class FailedReplicas {
  readonly #node: number
  readonly #keptLogs: KeptLogs
  readonly #health: ProblemList
  /** Failed replicas, and partitions whose old files are kept, by log id. */
  readonly #failed = new Map<number, LocalReplica>()
  readonly #kept = new Map<number, PartitionRef>()

  constructor(node: number, keptLogs: KeptLogs, health: ProblemList) {
    this.#node = node
    this.#keptLogs = keptLogs
    this.#health = health
  }

  /** Called when the failure state of the partition's store has changed. */
  onFailureChanged(partition: LocalReplica): void {
    const { failure } = partition.store
    if (failure === undefined) this.#forget(partition)
    else {
      this.#failed.set(partition.logId, partition)
      const place = { topic: partition.topic, partition: partition.partition }
      const state = stateOf(failure, partition.replicas)
      this.#health.raise({ _tag: "replica-failed", ...place, state, cause: failure.reason })
    }
  }

  /** Called after each metadata change, and once at startup. */
  onMetadataApplied(image: MetadataImage): void {
    for (const partition of this.#failed.values()) if (partition.store.deleted) this.#forget(partition)
    for (const [logId, { at, path }] of this.#keptLogs.all) {
      const partitionRef = this.#kept.get(logId) ?? partitionOfLog(image, logId)
      const assignment = partitionRef && image.topicById(partitionRef.topicId)?.partitions[partitionRef.partition]
      // Wait until the metadata has reached `at`. Startup first applies older metadata, in which the failed replica is
      // still a full member.
      const isDone = image.offset >= at && (assignment === undefined || isReplaced(assignment, this.#node))
      if (partitionRef !== undefined) this.#keep(logId, partitionRef, path)
      if (partitionRef !== undefined && assignment !== undefined && hasLostSource(assignment, this.#node, at)) {
        this.#keptLogs.salvage(logId, `${partitionRef.topic}-${partitionRef.partition}`)
      } else if (isDone) this.#keptLogs.delete(logId)
      else continue
      this.#kept.delete(logId)
      if (partitionRef !== undefined && !this.#failed.has(logId)) this.#health.clear(keyOf(partitionRef))
    }
  }

  #keep(logId: number, partitionRef: PartitionRef, path: string): void {
    this.#kept.set(logId, partitionRef)
    if (this.#failed.has(logId)) return
    const { topic, partition } = partitionRef
    this.#health.raise({ _tag: "replica-failed", topic, partition, state: "rebuilding", oldFiles: path })
  }

  #forget(partition: LocalReplica): void {
    this.#failed.delete(partition.logId)
    if (!this.#keptLogs.all.has(partition.logId)) this.#health.clear(keyOf(partition))
  }
}
