/**
 * Runs this node's replicas in a cluster: drives `core/node/HostedReplicas` with real logs, sockets and time.
 *
 * Inputs (metadata, messages, durable writes, appends) go into the state machines as they arrive. Their outputs are
 * processed once, at the end of the event-loop tick, so the append requests of all partitions for one peer are sent
 * together, as are the responses to one leader.
 *
 * Memory per peer is bounded: if a peer stops reading, `CatchUpThrottle` stops reading the logs for it. Incoming append
 * requests that cannot be accepted yet wait in `AppendQueue`.
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { appendProblem } from "@chronik-effect/core/node/AppendCheck.ts"
import { HostedReplicas, type HostedReplicasPorts } from "@chronik-effect/core/node/HostedReplicas.ts"
import type { NodeHost } from "@chronik-effect/core/node/NodeHost.ts"
import { ownedAppendRequest } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { Acknowledgement, AppendRequest, ReplicaMessage } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { ReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import { Effect } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import { type EndOfTickTask, EventLoopTick, monotonicMicros } from "../io/EventLoopTick.ts"
import type { Recorder } from "../observe/Recorder.ts"
import type { Peers } from "../peer/Peers.ts"
import type { AppendQueue } from "./AppendQueue.ts"
import type { CatchUpThrottle } from "./CatchUpThrottle.ts"
import type { PartitionReplica } from "./PartitionReplica.ts"
import { type Pause, wakeAll } from "./Pause.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

/**
 * Updates from many partitions within this interval share one message and one timer. An example is a new high watermark
 * that could not be sent along with records.
 */
const COALESCE_MS = 10

export interface ReplicationHost extends NodeHost {
  readonly alarm: (onAlarm: () => void) => Alarm
}

export interface ReplicationParts {
  readonly host: ReplicationHost
  readonly peers: Peers["Service"]
  readonly writes: ReplicaWrites
  readonly frames: AppendQueue
  readonly history: CatchUpThrottle
  readonly options: ReplicaOptions
  readonly image: MetadataImage
  readonly report: (message: string) => void
  readonly recorder: Recorder
  readonly ports: Omit<HostedReplicasPorts<Uint8Array, PartitionReplica>, "send">
}

export class Replication implements EndOfTickTask {
  readonly hostedReplicas: HostedReplicas<Uint8Array, PartitionReplica>
  readonly #appendQueue: AppendQueue
  readonly #catchUpThrottle: CatchUpThrottle
  readonly #alarm: Alarm
  readonly #tick = new EventLoopTick()
  readonly #report: (message: string) => void
  readonly #recorder: Recorder
  /** The peers that have sent damaged records since they connected. Each is reported once. */
  readonly #peersWithDamage = new Set<number>()
  #scheduled = false
  /** Called after the state machines have finished processing new input, when their reports may have changed. */
  onIdle: () => void = () => {}
  /** Completes when all partitions of the topic are served by their leaders, on any node (rule 24). */
  awaitLeaders: (topicId: string) => Effect.Effect<void> = () => Effect.void
  /** The pauses of partitions whose appends are waiting until this node may accept them. */
  readonly pauses = new Set<Pause>()
  /**
   * Whether the controller has been unreachable for a session timeout. The node then accepts no records, regardless of
   * its state machines (rule 25).
   */
  isIsolated: () => boolean = () => false
  /** Whether other nodes may already lead this node's partitions, although it is not considered isolated yet. */
  mayBeDeposed: () => boolean = () => false

  constructor({ host, peers, writes, frames, history, options, image, report, recorder, ports }: ReplicationParts) {
    this.#report = report
    this.#recorder = recorder
    this.#appendQueue = frames
    this.#catchUpThrottle = history
    // Send the output of one event-loop tick together.
    this.#tick.polling = true
    const send = (message: ReplicaMessage<Uint8Array>, sent: (() => void) | undefined) =>
      peers.send(message.to.node, "replica", message, sent)
    this.hostedReplicas = new HostedReplicas(host, options, { ...ports, send }, image)
    this.#alarm = host.alarm(() => {
      this.hostedReplicas.tick()
      this.wake()
    })
    writes.onSpace = () => this.wake()
    frames.accept = (request) => {
      if (!this.#isValid(request)) return
      const isKept = this.hostedReplicas.get(request.topicId, request.partition)?.replica.isEarly(request) === true
      this.#deliver(isKept ? ownedAppendRequest(request) : request)
    }
  }

  receive(message: ReplicaMessage<Uint8Array>): void {
    if (message._tag === "Frame") this.#appendQueue.receive(message)
    else this.#deliver(message)
  }

  #deliver(message: ReplicaMessage<Uint8Array>): void {
    if (message._tag === "Acknowledgement") this.#recordAcknowledgement(message)
    this.hostedReplicas.receive(message)
    this.wake()
  }

  /**
   * Stores an acknowledgement's time in the flight recorder. This must happen before the state machine gets the
   * acknowledgement, because the state machine may respond to a client immediately.
   */
  #recordAcknowledgement({ topicId, partition, from, verified }: Acknowledgement): void {
    const hosted = this.hostedReplicas.get(topicId, partition)
    if (hosted === undefined) return
    const previous = hosted.replica.progress(from.node)?.match?.offset ?? -1
    this.#recorder.acknowledged(hosted.shell.partition.logId, from.node, verified.offset, monotonicMicros(), previous)
  }

  /**
   * Returns whether an append request is valid. An invalid request is dropped, and the leader resends it as it does
   * after a broken connection.
   */
  #isValid(request: AppendRequest<Uint8Array>): boolean {
    const problem = appendProblem(request)
    const { node } = request.from
    if (problem === undefined) return true
    if (!this.#peersWithDamage.has(node)) {
      this.#peersWithDamage.add(node)
      this.#report(
        `Rejected damaged records from node ${node} for partition ${request.partition} of topic ` +
          `${request.topicId}: ${problem}. Check that node's memory and disk, and the network between the nodes.`
      )
    }
    return false
  }

  disconnected(peer: number): void {
    this.#peersWithDamage.delete(peer)
    this.hostedReplicas.disconnected(peer)
    this.wake()
  }

  /** Called when a read for the peer can be retried, because the data that it had to wait for is available. */
  readable(shell: PartitionReplica, peer: number): void {
    const hosted = this.hostedReplicas.get(shell.partition.topicId, shell.partition.partition)
    if (hosted?.shell === shell) this.hostedReplicas.sendable(hosted, peer)
    this.wake()
  }

  /** Returns the bytes sent to the peer for this replica that are not yet acknowledged. */
  unconfirmedBytes({ partition: { topicId, partition } }: PartitionReplica, peer: number): number {
    return this.hostedReplicas.get(topicId, partition)?.replica.progress(peer)?.inflightBytes ?? 0
  }

  /** Schedules the state machines' outputs to be processed at the end of the tick. Call it after giving them input. */
  wake(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#tick.add(this)
  }

  onTickEnd(): void {
    this.#scheduled = false
    this.#catchUpThrottle.wakeWaiting()
    if (this.hostedReplicas.pump()) this.onIdle()
    this.#alarm.set(this.hostedReplicas.nextDeadline(COALESCE_MS))
  }

  /** Called on contact with the controller. Resumes the appends that were waiting for it. */
  onControllerContact(): void {
    if (this.pauses.size === 0 || this.isIsolated()) return
    wakeAll(this.pauses)
  }

  stop(): void {
    this.#alarm.stop()
  }
}
