/**
 * The replicas of one simulated node: `core/node/HostedReplicas` over logs on the simulated disk, and the responses to
 * producers and consumers. It makes no replication decisions.
 */
import type { MetadataImage, PartitionImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { ErrorCode } from "../../../packages/core/src/model/ErrorCode.ts"
import { HostedReplicas } from "../../../packages/core/src/node/HostedReplicas.ts"
import type { NodeHost } from "../../../packages/core/src/node/NodeHost.ts"
import { partitionKey } from "../../../packages/core/src/node/ReplicaPlacement.ts"
import type { ReplicaOptions } from "../../../packages/core/src/replication/Assignment.ts"
import type { ReplicationMessage } from "../../../packages/core/src/replication/Proposal.ts"
import type { LoggedBatch, SimBatch } from "../World.ts"
import { DurablePartition, type DurableState } from "./DurableState.ts"
import type { Host } from "./Host.ts"
import { drawPast } from "./Past.ts"
import { type ProduceResponse, SimReplica } from "./SimReplica.ts"

const MESSAGE_BYTES = 96

const bytesOf = (message: ReplicationMessage<SimBatch>): number =>
  (message._tag === "Proposal" ? message.entries : message._tag === "Frame" ? [message] : [])
    .flatMap(({ batches }) => batches)
    .reduce((sum, batch) => sum + batch.data.bytes, MESSAGE_BYTES)

/** In an aged run, the replicas with which a partition is created have a past. One of three or more lags. */
const createLog = (host: Host, topicId: string, placed: PartitionImage): DurablePartition => {
  const { partition, replicas, directories, adding } = placed
  const [log, rank] = [new DurablePartition(), replicas.indexOf(host.node)]
  if (!host.settings.aged || adding.includes(host.node) || directories[rank] !== host.directoryId) return log
  const write = drawPast(host.random, rank === 2 && placed.configVersion === 0)
  log.apply(write)
  host.write({ _tag: "Replica", topicId, partition, write }, undefined)
  host.cover("aged log")
  return log
}

const hostedReplicasOf = (
  host: Host,
  node: NodeHost,
  options: ReplicaOptions,
  found: DurableState,
  image: MetadataImage
): HostedReplicas<SimBatch, SimReplica> => {
  const hostedReplicas: HostedReplicas<SimBatch, SimReplica> = new HostedReplicas(
    node,
    options,
    {
      open: ({ topicId }, placed, anew) => {
        const { partition } = placed
        const held = anew ? undefined : found.partitions.get(partitionKey(topicId, partition))
        const durable = held ?? (anew ? new DurablePartition() : createLog(host, topicId, placed))
        const recovered = durable.recovered()
        return { shell: new SimReplica(host, topicId, partition, durable.log(), recovered.highWatermark), recovered }
      },
      opened: (hosted) => {
        const { replica, shell } = hosted
        shell.opened(hosted)
        shell.durable = (sequence) => hostedReplicas.durable(hosted, sequence)
        const { epoch, offset } = replica.position
        host.trace(() => `hosts ${partitionKey(replica.topicId, replica.partition)} to (${epoch}, ${offset})`)
      },
      since: (topicId, { partition }) => found.partitions.get(partitionKey(topicId, partition))?.since ?? 0,
      created: ({ replica: { topicId, partition } }, at) =>
        host.write({ _tag: "Hosted", topicId, partition, at }, undefined),
      dropped: (topicId, partition, at) => host.write({ _tag: "Dropped", topicId, partition, at }, undefined),
      send: (message) => host.send(message.to.node, "replica", message, bytesOf(message)),
      minInSync: (topic) => Number(topic.configs.get("min.insync.replicas") ?? "1")
    },
    image
  )
  return hostedReplicas
}

export class ReplicaDriver {
  readonly hostedReplicas: HostedReplicas<SimBatch, SimReplica>
  readonly #host: Host

  constructor(host: Host, node: NodeHost, options: ReplicaOptions, found: DurableState, image: MetadataImage) {
    this.#host = host
    this.hostedReplicas = hostedReplicasOf(host, node, options, found, image)
    this.hostedReplicas.restored(image)
  }

  /** Handles a produce request. The caller enforces rule 25, so a node that has lost its controller never gets here. */
  produce(
    topicId: string,
    partition: number,
    acks: number,
    batch: SimBatch,
    respond: (response: ProduceResponse) => void
  ): void {
    const hosted = this.hostedReplicas.get(topicId, partition)
    const fail = (errorCode: ErrorCode) => respond({ errorCode, baseOffset: -1, epoch: -1 })
    if (hosted === undefined) return fail(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const { replica, shell } = hosted
    if (replica.role !== "leader") return fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const { epoch } = replica
    const expiresMs = this.#host.nowMs() + this.#host.settings.produceTimeoutMs
    const settled = (baseOffset: number) => (errorCode: ErrorCode) => {
      if (errorCode !== ErrorCode.NONE) fail(errorCode)
      else if (acks === -1 && replica.lacksReplicas) fail(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
      else respond({ errorCode, baseOffset, epoch })
    }
    if (batch.producerId >= 0) {
      const { errorCode, duplicate } = shell.log.check(batch)
      if (errorCode !== ErrorCode.NONE) return fail(errorCode)
      if (duplicate !== undefined) {
        this.#host.cover("duplicate retry")
        // Rule 22: a stored batch may not be committed yet.
        return shell.wait(epoch, duplicate.endOffset, expiresMs, settled(duplicate.baseOffset))
      }
    }
    this.hostedReplicas.touched(hosted)
    const read = (baseOffset: number, endOffset: number) => ({
      batches: [{ epoch, baseOffset, endOffset, data: batch }],
      bytes: batch.bytes
    })
    const outcome = replica.append(this.#host.nowMs(), batch.ids.length, read, acks === -1)
    if (outcome._tag === "Refused") {
      const short = outcome.reason === "not-enough-replicas" || outcome.reason === "no-majority"
      return fail(short ? ErrorCode.NOT_ENOUGH_REPLICAS : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
    const { baseOffset, sequence } = outcome
    const endOffset = baseOffset + batch.ids.length
    const batches = [{ epoch, baseOffset, endOffset, data: batch }]
    this.#host.write({ _tag: "Replica", topicId, partition, write: { _tag: "Batches", batches, endOffset } }, () => {
      this.hostedReplicas.durable(hosted, sequence)
      if (acks === 1) respond({ errorCode: ErrorCode.NONE, baseOffset, epoch })
    })
    shell.append(batches, true)
    if (acks === 0) respond({ errorCode: ErrorCode.NONE, baseOffset, epoch })
    else if (acks === -1) shell.wait(epoch, endOffset, expiresMs, settled(baseOffset))
  }

  /** Whole batches from `offset` up to the high watermark. */
  fetch(
    topicId: string,
    partition: number,
    offset: number,
    bytesMax: number
  ): { readonly errorCode: ErrorCode; readonly batches: ReadonlyArray<LoggedBatch>; readonly highWatermark: number } {
    const hosted = this.hostedReplicas.get(topicId, partition)
    const fail = (errorCode: ErrorCode) => ({ errorCode, batches: [], highWatermark: -1 })
    if (hosted === undefined) return fail(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const { replica, shell } = hosted
    if (replica.role !== "leader") return fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (offset < replica.logStartOffset || offset > replica.logEndOffset) return fail(ErrorCode.OFFSET_OUT_OF_RANGE)
    const { batches } = shell.log.read(offset, replica.highWatermark, bytesMax)
    return {
      errorCode: ErrorCode.NONE,
      batches: batches.map(({ epoch, baseOffset, endOffset, data }) => ({ epoch, baseOffset, endOffset, batch: data })),
      highWatermark: replica.highWatermark
    }
  }

  /** Retention or DeleteRecords: never beyond the high watermark. */
  startAt(topicId: string, partition: number, offset: number): void {
    const hosted = this.hostedReplicas.get(topicId, partition)
    if (hosted === undefined || offset <= hosted.replica.logStartOffset || offset > hosted.replica.highWatermark) return
    this.hostedReplicas.touched(hosted)
    hosted.replica.startAt(this.#host.nowMs(), offset)
    this.#host.cover("log start moved")
  }

  // --- waiters

  tick(): void {
    const nowMs = this.#host.nowMs()
    this.hostedReplicas.tick()
    for (const { shell } of [...this.hostedReplicas.hosted.values()])
      if (shell.nextDeadline() <= nowMs) shell.expire(nowMs)
  }

  nextDeadline(): number {
    let next = this.hostedReplicas.nextDeadline()
    for (const { shell } of this.hostedReplicas.hosted.values()) next = Math.min(next, shell.nextDeadline())
    return next
  }

  get waiting(): number {
    let waiting = 0
    for (const { shell } of this.hostedReplicas.hosted.values()) waiting += shell.waiting
    return waiting
  }
}
