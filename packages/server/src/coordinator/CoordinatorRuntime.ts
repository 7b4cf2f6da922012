/**
 * The coordinator runtime. It manages this node's shards for one kind of coordinator (groups or transactions). A shard
 * runs the state machine for one partition of the coordinator topic. There is one for each partition that this node
 * leads and that is in use.
 *
 * The topic is created when the first client looks up a coordinator. If a partition has records, its shard is created
 * at startup or when this node becomes its leader. Otherwise the shard is created on the first request for one of its
 * keys, so an unused partition costs nothing. If the partition moves or is deleted, its shard is closed and waiting
 * requests get an error.
 *
 * In a cluster, a shard runs on the partition's leader. It loads only after the leader's own epoch is committed,
 * because until then the leader does not know what its predecessors committed (replication rule 23). While the node
 * cannot reach the controller, its shards reject all requests: another node may have taken over, and a process that was
 * paused would return stale offsets. When the node reconnects, these shards reload, so that the rejected members get a
 * full session timeout to come back.
 *
 * `Partitions` must subscribe to metadata changes before this module does, so that a lookup here finds the updated
 * partition.
 */

import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { type Coverage, Covered } from "@chronik-effect/core/coordinator/Coverage.ts"
import type { Tenancy } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Result, Semaphore } from "effect"
import { Actor } from "../actor/Actor.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { WallClock } from "../actor/WallClock.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { StoredState } from "../memory/StoredState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { watchRestore } from "../metadata/RestoreWatch.ts"
import { createTopic, decide } from "../metadata/TopicCreation.ts"
import { deriveConditions } from "../observe/NodeHealth.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { CoordinatorKind } from "./CoordinatorKind.ts"
import { partitionLog } from "./CoordinatorLog.ts"
import { CoordinatorShard } from "./CoordinatorShard.ts"

/** How long a coordinator lookup waits for the topic to be created. */
const TOPIC_CREATION_TIMEOUT_MS = 2_000

interface HostedShard<Machine, Command, Record, Response> {
  readonly shard: CoordinatorShard<Machine, Command, Record, Response>
  readonly partition: Partition
  readonly leaderEpoch: number
}

export interface Serving<Shard> {
  readonly shards: ReadonlyArray<Shard>
  readonly coverage: Coverage
}

export interface ListResult<Item> {
  readonly errorCode: ErrorCode
  readonly value?: ReadonlyArray<Item>
  readonly coverage?: Coverage
}

export interface CoordinatorRuntime<Machine, Command, Record, Response> {
  /**
   * Returns NONE once the coordinator topic exists and is being served on this node. Creates the topic if necessary.
   */
  readonly ready: Effect.Effect<ErrorCode>
  /** Returns the shard for a key, or the error code for why it is not available on this node. */
  readonly shardOf: (key: string) => CoordinatorShard<Machine, Command, Record, Response> | ErrorCode
  /** Like `shardOf`, but by partition number. */
  readonly shardAt: (partition: number) => CoordinatorShard<Machine, Command, Record, Response> | ErrorCode
  /** Returns the existing shards, in partition order. */
  readonly shards: () => ReadonlyArray<CoordinatorShard<Machine, Command, Record, Response>>
  /** Like `shards`, for a request that reads them all. It fails if one of them is missing, may be stale, or would hold it. */
  readonly servingShards: () => Serving<CoordinatorShard<Machine, Command, Record, Response>> | ErrorCode
  /** Returns the node that leads the key's partition, or -1 if there is no leader or the topic does not exist. */
  readonly leaderOf: (key: string) => number
}

export const makeCoordinatorRuntime = Effect.fnUntraced(function* <Machine, Command, Record, Response>(
  topic: string,
  kind: CoordinatorKind<Machine, Command, Record, Response>
) {
  const metadata = yield* MetadataStore
  const partitions = yield* Partitions
  const deadlines = yield* Deadlines
  const { nodeId } = yield* NodeConfig
  const { now } = yield* WallClock
  const spawn = yield* Actor.spawner
  const stored = yield* StoredState

  const hostedShards = new HostedShards(topic, nodeId, metadata, partitions, (partition) => {
    const tenancy = (): Tenancy => tenancyOf(metadata.image(), partition, nodeId)
    return new CoordinatorShard(partitionLog(partition), kind, { spawn, deadlines, now, stored, tenancy })
  })
  stored.account.shardCounters.add(() => hostedShards.counted)
  yield* watchRestore(() => hostedShards.startAll())
  const unsubscribe = metadata.subscribe((delta) => hostedShards.applied(delta))
  const unfollow = partitions.onLeadership((partition) => hostedShards.leadershipMoved(partition))
  const unwatch = partitions.onStuck((partition) => hostedShards.stuck(partition))
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unwatch()
      unsubscribe()
      unfollow()
      hostedShards.closeAll(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    })
  )

  yield* deriveConditions(() => hostedShards.shards().flatMap(({ loadFailure }) => loadFailure ?? []))
  let isTopicWanted = false
  yield* deriveConditions(() => (isTopicWanted ? rejectionsOf(topic, metadata) : []))

  const oneAtATime = yield* Semaphore.make(1)
  const ready = ensureTopic(topic, metadata, partitions).pipe(
    Effect.tap((errorCode) =>
      Effect.sync(() => {
        isTopicWanted = errorCode !== ErrorCode.NONE
      })
    ),
    oneAtATime.withPermits(1),
    Effect.timeoutOrElse({
      duration: TOPIC_CREATION_TIMEOUT_MS,
      orElse: () => Effect.succeed<ErrorCode>(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    })
  )
  const runtime: CoordinatorRuntime<Machine, Command, Record, Response> = {
    ready: Effect.suspend(() => (hostedShards.serves() ? Effect.succeed<ErrorCode>(ErrorCode.NONE) : ready)),
    shardOf: (key) => hostedShards.shardOf(key),
    shardAt: (partition) => hostedShards.shardAt(partition),
    shards: () => hostedShards.shards(),
    servingShards: () => hostedShards.serving(),
    leaderOf: (key) => hostedShards.leaderOf(key)
  }
  return runtime
})

const tenancyOf = (image: MetadataImage, { topic, partition }: Partition, nodeId: number): Tenancy => {
  const replicas = image.topic(topic)?.partitions[partition]?.replicas ?? []
  if (replicas.length <= 1) return "fixed"
  return replicas[0] === nodeId ? "own" : "inherited"
}

/**
 * Placeholder settings for creating the topic. `CoordinatorTopics` in the core package replaces them with the real
 * ones.
 */
const DEFAULT_TOPIC_SETTINGS = { numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }
/** The topic ID of a creation that is only validated. */
const UNUSED_ID = makeUuid(new Uint8Array(16).fill(1))

/** Returns why the missing topic could not be created now. */
const rejectionsOf = (topic: string, metadata: MetadataStore["Service"]): ReadonlyArray<NodeReason> => {
  if (metadata.image().topic(topic) !== undefined) return []
  const decision = decide(metadata, { name: topic, topicId: UNUSED_ID, ...DEFAULT_TOPIC_SETTINGS })
  return Result.isSuccess(decision)
    ? []
    : [{ _tag: "coordinator-topic-rejected", topic, cause: decision.failure.message }]
}

const ensureTopic = Effect.fnUntraced(function* (
  topic: string,
  metadata: MetadataStore["Service"],
  partitions: Partitions["Service"]
) {
  if (metadata.image().topic(topic) === undefined) {
    const created = yield* createTopic(metadata, { name: topic, ...DEFAULT_TOPIC_SETTINGS }, TOPIC_CREATION_TIMEOUT_MS)
    // Another node may have created it first.
    if (Result.isFailure(created) && created.failure.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) {
      yield* Effect.logWarning(`Cannot create the topic ${topic}: ${created.failure.message}`)
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    }
  }
  const image = metadata.image().topic(topic)
  if (image === undefined) return ErrorCode.COORDINATOR_NOT_AVAILABLE
  yield* partitions.awaitServing(image.topicId)
  return ErrorCode.NONE as ErrorCode
})

/** Returns whether a shard may have been replaced, or waits for a write that every request would have to wait behind. */
const isStuck = ({ standing, isFullyCommitted }: Partition): boolean =>
  standing === "cut-off" || (standing === "blocked" && !isFullyCommitted)

const isUsed = ({ logStartOffset, logEndOffset }: Partition): boolean => logEndOffset > logStartOffset

class HostedShards<Machine, Command, Record, Response> {
  readonly #topic: string
  readonly #nodeId: number
  readonly #metadata: MetadataStore["Service"]
  readonly #partitions: Partitions["Service"]
  readonly #makeShard: (partition: Partition) => CoordinatorShard<Machine, Command, Record, Response>
  readonly #shards = new Map<number, HostedShard<Machine, Command, Record, Response>>()
  /** The shards that have rejected a request since the node lost contact with the controller. */
  readonly #needsReload = new Set<number>()
  #closed = false

  constructor(
    topic: string,
    nodeId: number,
    metadata: MetadataStore["Service"],
    partitions: Partitions["Service"],
    makeShard: (partition: Partition) => CoordinatorShard<Machine, Command, Record, Response>
  ) {
    this.#topic = topic
    this.#nodeId = nodeId
    this.#metadata = metadata
    this.#partitions = partitions
    this.#makeShard = makeShard
  }

  #image(): TopicImage | undefined {
    return this.#metadata.image().topic(this.#topic)
  }

  serves(): boolean {
    return this.#image() !== undefined && this.#partitions.knows(this.#topic)
  }

  leaderOf(key: string): number {
    const image = this.#image()
    if (image === undefined) return -1
    return image.partitions[coordinatorPartition(key, image.partitions.length)]?.leader ?? -1
  }

  shardOf(key: string): CoordinatorShard<Machine, Command, Record, Response> | ErrorCode {
    const image = this.#image()
    // This error makes the client look up its coordinator, which creates the topic.
    if (image === undefined) return ErrorCode.NOT_COORDINATOR
    return this.shardAt(coordinatorPartition(key, image.partitions.length))
  }

  shardAt(number: number): CoordinatorShard<Machine, Command, Record, Response> | ErrorCode {
    const image = this.#image()
    if (image === undefined) return ErrorCode.NOT_COORDINATOR
    const partition = this.#partitions.find(this.#topic, number)
    if (partition?.leads === true && !partition.isEpochCommitted) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    if (partition?.isIsolated === true) {
      this.#needsReload.add(number)
      return ErrorCode.NOT_COORDINATOR
    }
    if (partition !== undefined && isStuck(partition)) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    // Do not start a new shard until the whole log is committed. The previous shard's writes may still be queued or
    // replicating, and a shard that loaded now would miss them.
    if (partition?.isFullyCommitted === false && (!this.#shards.has(number) || this.#needsReload.has(number)))
      return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    // Close the old shard only now, when the new one can start at once. Without a shard, sessions and transactions
    // would not time out, and there may be no further request to start one.
    if (this.#needsReload.has(number)) this.#close(number, ErrorCode.NOT_COORDINATOR)
    return this.#shard(image, number) ?? ErrorCode.NOT_COORDINATOR
  }

  shards(): ReadonlyArray<CoordinatorShard<Machine, Command, Record, Response>> {
    return [...this.#shards].sort(([a], [b]) => a - b).map(([, { shard }]) => shard)
  }

  /** The number of partitions that this node leads, and that have nothing more to load. */
  get counted(): number {
    const led = this.#image()?.partitions.filter(({ leader }) => leader === this.#nodeId) ?? []
    return led.filter(({ partition: number }) => {
      const shard = this.#shards.get(number)?.shard
      if (shard !== undefined) return shard.machine !== undefined || shard.loadFailure !== undefined
      const partition = this.#partitions.find(this.#topic, number)
      return partition?.closedWith !== ErrorCode.NONE || !isUsed(partition)
    }).length
  }

  serving(): Serving<CoordinatorShard<Machine, Command, Record, Response>> | ErrorCode {
    if (this.#shards.values().some(({ partition }) => isStuck(partition))) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const image = this.#image()
    if (image === undefined) return { shards: [], coverage: [] }
    const coverage = image.partitions.map(({ leader }) =>
      leader === this.#nodeId ? Covered.HERE : leader < 0 ? Covered.NO_LEADER : Covered.ELSEWHERE
    )
    for (const [number, covered] of coverage.entries()) {
      if (covered !== Covered.HERE || this.#shards.has(number)) continue
      // A new leader has no shard until its epoch is committed. Only an empty log needs none.
      const partition = this.#partitions.find(this.#topic, number)
      if (partition === undefined || (isUsed(partition) && typeof this.shardAt(number) === "number"))
        return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    }
    return { shards: this.shards(), coverage }
  }

  /** Starts the shards of all non-empty partitions, so that their sessions can time out and their groups are listed. */
  startAll(): void {
    const image = this.#image()
    if (image === undefined) return
    for (const { partition } of image.partitions) this.#startIfUsed(image, partition)
  }

  applied(delta: MetadataDelta): void {
    if (delta.topicsDeleted.some(({ name }) => name === this.#topic)) {
      for (const number of [...this.#shards.keys()]) this.#close(number, ErrorCode.NOT_COORDINATOR)
    }
    for (const { topic, partition } of delta.partitionsChanged) {
      if (topic.name !== this.#topic) continue
      const hosted = this.#shards.get(partition)
      if (hosted !== undefined && this.#isCurrent(topic, partition, hosted)) continue
      if (hosted !== undefined) this.#close(partition, ErrorCode.NOT_COORDINATOR)
      this.#startIfUsed(topic, partition)
    }
  }

  leadershipMoved(partition: Partition): void {
    const image = this.#image()
    if (partition.topic !== this.#topic || image?.topicId !== partition.topicId) return
    this.#close(partition.partition, ErrorCode.NOT_COORDINATOR)
    this.#startIfUsed(image, partition.partition)
  }

  /** Fails the waiting requests with the error that a new request would get, if any. */
  stuck({ topic, partition }: Partition): void {
    const hosted = topic === this.#topic ? this.#shards.get(partition) : undefined
    if (hosted === undefined || hosted.shard.waiting === 0) return
    const found = this.shardAt(partition)
    if (typeof found === "number") hosted.shard.rejectWaiting(found)
  }

  closeAll(errorCode: ErrorCode): void {
    this.#closed = true
    for (const number of [...this.#shards.keys()]) this.#close(number, errorCode)
  }

  /**
   * Removes the shard from the map, and then closes it. Closing fails the waiting requests, and a caller may retry
   * within this call; the new shard that the retry creates must stay in the map.
   */
  #close(number: number, errorCode: ErrorCode): void {
    const hosted = this.#shards.get(number)
    this.#shards.delete(number)
    this.#needsReload.delete(number)
    hosted?.shard.close(errorCode)
  }

  #isCurrent(topic: TopicImage, number: number, hosted: HostedShard<Machine, Command, Record, Response>): boolean {
    const image = topic.partitions[number]
    return image?.leader === this.#nodeId && image.leaderEpoch === hosted.leaderEpoch
  }

  #startIfUsed(topic: TopicImage, number: number): void {
    const partition = this.#partitions.find(this.#topic, number)
    if (partition !== undefined && isUsed(partition)) this.#shard(topic, number)
  }

  #shard(topic: TopicImage, number: number): CoordinatorShard<Machine, Command, Record, Response> | undefined {
    const hosted = this.#shards.get(number)
    if (hosted !== undefined) return hosted.shard
    const partition = this.#partitions.find(this.#topic, number)
    const image = topic.partitions[number]
    const serves = partition?.closedWith === ErrorCode.NONE && partition.leads && partition.isEpochCommitted
    const leads = image?.leader === this.#nodeId && serves
    if (this.#closed || image === undefined || partition === undefined || !leads) return undefined
    // A restore writes to the log directly, and a shard would miss those records.
    if (isRestoring(this.#metadata.image())) return undefined
    const shard = this.#makeShard(partition)
    this.#shards.set(number, { shard, partition, leaderEpoch: image.leaderEpoch })
    return shard
  }
}
