/**
 * The log of one replica on a simulated node, and the requests that wait for it. It stands in for a real broker's
 * storage and partition, and reports observations to the checkers.
 */
import { ErrorCode } from "../../../packages/core/src/model/ErrorCode.ts"
import type { HostedReplica, LogRead, ReplicaShell } from "../../../packages/core/src/node/HostedReplica.ts"
import type { Batch } from "../../../packages/core/src/replication/AppendRequest.ts"
import type { ReplicaWrite } from "../../../packages/core/src/replication/Output.ts"
import type { SendPlan } from "../../../packages/core/src/replication/SendPlan.ts"
import type { SimBatch } from "../World.ts"
import type { Host } from "./Host.ts"
import type { PartitionLog } from "./PartitionLog.ts"

export interface ProduceResponse {
  readonly errorCode: ErrorCode
  readonly baseOffset: number
  readonly epoch: number
}

/** A request waiting for a log position to be committed. It never waits for an offset alone (rule 5). */
interface Waiter {
  readonly expiresMs: number
  readonly epoch: number
  readonly endOffset: number
  readonly respond: (errorCode: ErrorCode) => void
}

export class SimReplica implements ReplicaShell<SimBatch> {
  readonly log: PartitionLog
  highWatermark: number
  /** Notifies the state machine of its durable writes. Set once the state machine exists. */
  durable: (sequence: number) => void = () => {}
  readonly #host: Host
  readonly #at: { readonly node: number; readonly incarnation: number; readonly topicId: string; partition: number }
  #hosted: HostedReplica<SimBatch> | undefined
  #waiters: Array<Waiter> = []

  constructor(host: Host, topicId: string, partition: number, log: PartitionLog, highWatermark: number) {
    this.#host = host
    this.#at = { node: host.node, incarnation: host.incarnation, topicId, partition }
    this.log = log
    this.highWatermark = highWatermark
  }

  opened(hosted: HostedReplica<SimBatch>): void {
    this.#hosted = hosted
  }

  get waiting(): number {
    return this.#waiters.length
  }

  // --- the log

  write(sequence: number, write: ReplicaWrite<SimBatch>): void {
    const { topicId, partition } = this.#at
    const cuts = write._tag === "Truncate" || write._tag === "Reset"
    // Checkers compare a truncation with the log before it, and all other writes with the log after them.
    if (cuts) this.#keep(write)
    this.#host.write({ _tag: "Replica", topicId, partition, write }, () => this.durable(sequence))
    if (!cuts) this.#keep(write)
  }

  #keep(write: ReplicaWrite<SimBatch>): void {
    const at = this.#at
    switch (write._tag) {
      case "Marker":
        this.#host.observe({ _tag: "MarkerAppended", ...at, ...write.marker })
        return
      case "Bulk":
        this.#host.cover("bulk")
        for (const marker of write.markers) this.#host.observe({ _tag: "MarkerAppended", ...at, ...marker })
        return this.append(write.batches, false)
      case "Batches":
        return this.append(write.batches, false)
      case "Truncate": {
        const unclean = write.to.offset < this.highWatermark
        this.#host.cover(unclean ? "unclean truncation" : "truncation")
        this.#host.trace(() => `truncates ${at.partition} to (${write.to.epoch}, ${write.to.offset})`)
        if (write.to.offset < this.log.endOffset) this.log.truncateTo(write.to.offset)
        this.#host.observe({ _tag: "Truncated", ...at, to: write.to, unclean })
        return
      }
      case "Reset":
        this.#host.cover("reset")
        this.log.reset(write.to, write.state)
        this.#host.observe({ _tag: "Reset", ...at, to: write.to })
        return
      case "Promise":
        this.#host.cover("promise written")
        return
      case "LogStart":
        return this.log.startAt(write.offset)
      case "HighWatermark":
        return
    }
  }

  append(batches: ReadonlyArray<Batch<SimBatch>>, byLeader: boolean): void {
    for (const { epoch, baseOffset, endOffset, data } of batches) {
      this.log.append(baseOffset, endOffset, epoch, data)
      const { hash } = data
      this.#host.observe({ _tag: "Appended", ...this.#at, epoch, baseOffset, endOffset, hash, byLeader })
    }
  }

  tailOffset(): number {
    const { batches } = this.log
    return batches[batches.length - this.#host.settings.tailBatches]?.baseOffset ?? 0
  }

  read(plan: SendPlan): LogRead<SimBatch> {
    return this.log.read(plan.from, plan.limit, plan.maxBytes)
  }

  startState(): Uint8Array {
    return this.log.startState()
  }

  // --- observations

  leads(epoch: number): void {
    const { replica } = this.#hosted!
    this.#host.trace(() => `leads ${this.#at.partition} in epoch ${epoch} from ${replica.logEndOffset}`)
    this.#host.observe({ _tag: "Leads", ...this.#at, epoch, markerOffset: replica.markers.at(-1)!.offset })
  }

  epochCommitted(epoch: number): void {
    const { logStartOffset } = this.#hosted!.replica
    this.#host.observe({ _tag: "EpochCommitted", ...this.#at, epoch, logStartOffset })
  }

  logStartHeld(offset: number): void {
    this.#host.observe({ _tag: "LogStartHeld", ...this.#at, offset })
  }

  confirmed(epoch: number, configVersion: number): void {
    this.#host.observe({ _tag: "Confirmed", ...this.#at, epoch, configVersion })
  }

  committed(offset: number, epoch: number, leads: boolean): void {
    this.#host.observe({ _tag: "HighWatermark", ...this.#at, offset, role: leads ? "leader" : "follower", epoch })
    this.highWatermark = offset
    const done = this.#waiters.filter((waiter) => waiter.endOffset <= offset)
    if (done.length === 0) return
    this.#waiters = this.#waiters.filter((waiter) => waiter.endOffset > offset)
    for (const waiter of done) waiter.respond(ErrorCode.NONE)
  }

  leftEpoch(epoch: number): void {
    this.#failWaiters()
    this.#host.observe({ _tag: "LeftEpoch", ...this.#at, epoch })
  }

  dropped(): void {
    this.#failWaiters()
  }

  // --- waiters

  /** Waits for the commit until `expiresMs`. After a timeout the record may still be committed. */
  wait(epoch: number, endOffset: number, expiresMs: number, respond: (errorCode: ErrorCode) => void): void {
    if (endOffset <= this.highWatermark) respond(ErrorCode.NONE)
    else this.#waiters.push({ epoch, endOffset, expiresMs, respond })
  }

  nextDeadline(): number {
    // The oldest waiter comes first, except for retries, which are no older than their originals.
    return this.#waiters[0]?.expiresMs ?? Number.POSITIVE_INFINITY
  }

  expire(nowMs: number): void {
    const over = this.#waiters.filter((waiter) => waiter.expiresMs <= nowMs)
    this.#waiters = this.#waiters.filter((waiter) => waiter.expiresMs > nowMs)
    for (const waiter of over) waiter.respond(ErrorCode.REQUEST_TIMED_OUT)
  }

  #failWaiters(): void {
    const left = this.#waiters
    this.#waiters = []
    for (const waiter of left) waiter.respond(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
}
