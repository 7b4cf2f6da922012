/**
 * Runs this node's replicas in a cluster: drives `core/node/Hosting` with real logs, sockets and time.
 *
 * Inputs (metadata, messages, durable writes, appends) go into the state machines as they arrive. Their outputs are
 * processed once, at the end of the event-loop tick, so the append requests of all partitions for one peer are sent
 * together, as are the responses to one leader.
 *
 * A peer that does not read costs a bounded number of bytes; beyond that, nothing more is read for it (`HistoryReads`).
 * Append requests that cannot be accepted yet wait in `FrameQueue`.
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { frameProblem } from "@chronik-effect/core/node/FrameCheck.ts"
import { Hosting, type HostingPorts } from "@chronik-effect/core/node/Hosting.ts"
import type { NodeHost } from "@chronik-effect/core/node/NodeHost.ts"
import { ownedFrame } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { ReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import type { Acknowledgement, Frame, ReplicaMessage } from "@chronik-effect/core/replication/Frame.ts"
import { Effect } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import { monotonicMicros, Turn, type Turnable } from "../io/Turn.ts"
import type { Recorder } from "../observe/Recorder.ts"
import type { Peers } from "../peer/Peers.ts"
import type { FrameQueue } from "./FrameQueue.ts"
import type { HistoryReads } from "./HistoryReads.ts"
import type { PartitionReplica } from "./PartitionReplica.ts"
import { lookAgain, type Pause } from "./Pause.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

/**
 * Updates from many partitions within this interval share one message and one timer. An example is a high watermark
 * that no record has carried.
 */
const GRAIN_MS = 10

export interface ReplicationHost extends NodeHost {
  readonly alarm: (ring: () => void) => Alarm
}

export interface ReplicationParts {
  readonly host: ReplicationHost
  readonly peers: Peers["Service"]
  readonly writes: ReplicaWrites
  readonly frames: FrameQueue
  readonly history: HistoryReads
  readonly options: ReplicaOptions
  readonly image: MetadataImage
  readonly report: (sentence: string) => void
  readonly recorder: Recorder
  readonly ports: Omit<HostingPorts<Uint8Array, PartitionReplica>, "send">
}

export class Replication implements Turnable {
  readonly hosting: Hosting<Uint8Array, PartitionReplica>
  readonly #frames: FrameQueue
  readonly #history: HistoryReads
  readonly #alarm: Alarm
  readonly #turn = new Turn()
  readonly #report: (sentence: string) => void
  readonly #recorder: Recorder
  /** The peers that have sent damaged records since they connected. Each is reported once. */
  readonly #damaged = new Set<number>()
  #scheduled = false
  /** Called after the state machines have finished processing new input, when their reports may have changed. */
  onRest: () => void = () => {}
  /** Completes when all partitions of the topic are served by their leaders, on any node (rule 24). */
  awaitLeaders: (topicId: string) => Effect.Effect<void> = () => Effect.void
  /** The pauses of partitions whose appends are waiting until this node may accept them. */
  readonly pauses = new Set<Pause>()
  /**
   * Whether the controller has been unreachable for a session timeout. The node then accepts no records, regardless of
   * its state machines (rule 25).
   */
  isCutOff: () => boolean = () => false
  /** Whether other nodes may already lead this node's partitions, although it is not considered isolated yet. */
  isDoubted: () => boolean = () => false

  constructor({ host, peers, writes, frames, history, options, image, report, recorder, ports }: ReplicationParts) {
    this.#report = report
    this.#recorder = recorder
    this.#frames = frames
    this.#history = history
    // Send the output of one event-loop tick together.
    this.#turn.polling = true
    const send = (message: ReplicaMessage<Uint8Array>, sent: (() => void) | undefined) =>
      peers.send(message.to.node, "replica", message, sent)
    this.hosting = new Hosting(host, options, { ...ports, send }, image)
    this.#alarm = host.alarm(() => {
      this.hosting.tick()
      this.wake()
    })
    writes.onRoom = () => this.wake()
    frames.take = (frame) => {
      if (!this.#isSound(frame)) return
      const isKept = this.hosting.get(frame.topicId, frame.partition)?.replica.isEarly(frame) === true
      this.#take(isKept ? ownedFrame(frame) : frame)
    }
  }

  receive(message: ReplicaMessage<Uint8Array>): void {
    if (message._tag === "Frame") this.#frames.receive(message)
    else this.#take(message)
  }

  #take(message: ReplicaMessage<Uint8Array>): void {
    if (message._tag === "Acknowledgement") this.#record(message)
    this.hosting.receive(message)
    this.wake()
  }

  /**
   * Records an acknowledgement before the state machine gets it, because the state machine may respond to a client
   * immediately.
   */
  #record({ topicId, partition, from, verified }: Acknowledgement): void {
    const hosted = this.hosting.get(topicId, partition)
    if (hosted === undefined) return
    this.#recorder.acknowledged(hosted.shell.partition.stream, from.node, verified.offset, monotonicMicros())
  }

  /** Validates an append request. The leader resends a dropped request, as it does after a broken connection. */
  #isSound(frame: Frame<Uint8Array>): boolean {
    const problem = frameProblem(frame)
    const { node } = frame.from
    if (problem === undefined) return true
    if (!this.#damaged.has(node)) {
      this.#damaged.add(node)
      this.#report(
        `Rejected damaged records from node ${node} for partition ${frame.partition} of topic ` +
          `${frame.topicId}: ${problem}. Check that node's memory and disk, and the network between the nodes.`
      )
    }
    return false
  }

  disconnected(peer: number): void {
    this.#damaged.delete(peer)
    this.hosting.disconnected(peer)
    this.wake()
  }

  /** Called when data that could not be read for the peer immediately is available. */
  readable(shell: PartitionReplica, peer: number): void {
    const hosted = this.hosting.get(shell.partition.topicId, shell.partition.partition)
    if (hosted?.shell === shell) this.hosting.sendable(hosted, peer)
    this.wake()
  }

  /** Returns the bytes sent to the peer for this replica that are not yet acknowledged. */
  unconfirmedBytes({ partition: { topicId, partition } }: PartitionReplica, peer: number): number {
    return this.hosting.get(topicId, partition)?.replica.progress(peer)?.inflightBytes ?? 0
  }

  /** Schedules the state machines' outputs to be processed at the end of the tick. Call it after giving them input. */
  wake(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#turn.add(this)
  }

  turn(): void {
    this.#scheduled = false
    this.#history.look()
    if (this.hosting.pump()) this.onRest()
    this.#alarm.set(this.hosting.nextDeadline(GRAIN_MS))
  }

  /** Called on contact with the controller. Resumes the appends that were waiting for it. */
  contacted(): void {
    if (this.pauses.size === 0 || this.isCutOff()) return
    lookAgain(this.pauses)
  }

  stop(): void {
    this.#alarm.stop()
  }
}
