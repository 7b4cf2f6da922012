/**
 * The replicas of this node among their peers: `core/node/Hosting` over real logs, sockets and time.
 *
 * Inputs (metadata, messages, durable writes, appends) go into the machines as they come; what follows from them is carried out
 * once, at the end of the event loop's round: all partitions' frames for a peer leave together, and so do the answers to a leader.
 *
 * A peer that does not read costs a bounded number of bytes: past it nothing more is read for him (`HistoryReads`). What cannot be taken
 * yet waits in `FrameQueue`.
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

/** What many partitions have to say within so long, such as a high watermark that no record has carried, is one message and one timer. */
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
  /** Who has sent damaged frames since he connected: said once. */
  readonly #damaged = new Set<number>()
  #scheduled = false
  /** Called after the machines came to rest, when there was something: reports may have changed. */
  onRest: () => void = () => {}
  /** Completes when every leader of the topic serves it, on whichever node (rule 24). */
  awaitLeaders: (topicId: string) => Effect.Effect<void> = () => Effect.void
  /** Of partitions whose appends wait until this node may take them. */
  readonly pauses = new Set<Pause>()
  /** Rule 25: out of reach of the controller for a session, a node takes no records, whatever its machines still believe. */
  isCutOff: () => boolean = () => false
  /** Others may lead its partitions already, though it is not cut off yet. */
  isDoubted: () => boolean = () => false

  constructor({ host, peers, writes, frames, history, options, image, report, recorder, ports }: ReplicationParts) {
    this.#report = report
    this.#recorder = recorder
    this.#frames = frames
    this.#history = history
    // Everything that one round of the loop brings travels together.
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

  /** Before the machine hears of it, who may answer a client at once. */
  #record({ topicId, partition, from, verified }: Acknowledgement): void {
    const hosted = this.hosting.get(topicId, partition)
    if (hosted === undefined) return
    this.#recorder.acknowledged(hosted.shell.partition.stream, from.node, verified.offset, monotonicMicros())
  }

  /** A frame that is left out is sent again, as after a broken connection. */
  #isSound(frame: Frame<Uint8Array>): boolean {
    const problem = frameProblem(frame)
    const { node } = frame.from
    if (problem === undefined) return true
    if (!this.#damaged.has(node)) {
      this.#damaged.add(node)
      this.#report(
        `Node ${node} sends damaged records of partition ${frame.partition} of topic ${frame.topicId}, and they are not taken: ${problem}. Look at its memory, its disk and the network between.`
      )
    }
    return false
  }

  disconnected(peer: number): void {
    this.#damaged.delete(peer)
    this.hosting.disconnected(peer)
    this.wake()
  }

  /** What could not be read for the peer at once is at hand. */
  readable(shell: PartitionReplica, peer: number): void {
    const hosted = this.hosting.get(shell.partition.topicId, shell.partition.partition)
    if (hosted?.shell === shell) this.hosting.sendable(hosted, peer)
    this.wake()
  }

  /** Sent to the peer for this replica and not answered yet. */
  unconfirmedBytes({ partition: { topicId, partition } }: PartitionReplica, peer: number): number {
    return this.hosting.get(topicId, partition)?.replica.progress(peer)?.inflightBytes ?? 0
  }

  /** Something was put into a machine: what follows from it is carried out at the end of the round. */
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

  /** Something was heard of the controller: whoever waits for that goes on. */
  contacted(): void {
    if (this.pauses.size === 0 || this.isCutOff()) return
    lookAgain(this.pauses)
  }

  stop(): void {
    this.#alarm.stop()
  }
}
