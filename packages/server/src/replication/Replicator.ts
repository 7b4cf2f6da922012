/**
 * A replicator is the actor that sends this node's records to one peer. Its `ReplicaSender` holds the window and the
 * proposed entries of all partitions. It sends them as one proposal per round, and turns the peer's acknowledgement into
 * each leader's progress. That acknowledgement comes through the batch proposer, which keeps all responses in order.
 *
 * **After a defect**, the replicator restarts with backoff and continues as after a broken connection: every leader
 * probes the peer again. Until then the peer gets nothing, and partitions commit with their other replicas.
 */

import type { HostedReplicas } from "@chronik-effect/core/node/HostedReplicas.ts"
import type { ReplicaSender } from "@chronik-effect/core/node/ReplicaSender.ts"
import type { ProposalAcknowledgement } from "@chronik-effect/core/replication/Proposal.ts"
import { Effect } from "effect"
import type { Behavior } from "../actor/Actor.ts"
import { withBackoff } from "../actor/Supervisor.ts"
import type { Recorder } from "../observe/Recorder.ts"
import type { Partition } from "./Partition.ts"
import type { PartitionReplica } from "./PartitionReplica.ts"

export type ReplicatorMessage =
  /** The inbox has news, or waiting data may be sent. */
  | { readonly _tag: "Send"; readonly nowMs: number }
  | ProposalAcknowledgement
  /** The connection broke, so earlier requests may have been lost. */
  | { readonly _tag: "Disconnected" }

export class Replicator implements Behavior<ReplicatorMessage> {
  readonly name: string
  readonly part = "peers"
  /** Messages are handled as they are sent, and a restart makes up for any that are rejected. */
  readonly capacity = 16
  readonly wake = "now"
  readonly relaysSignals = true
  readonly restart = withBackoff
  /** False from a defect until the restart. */
  isUp = true
  readonly #peer: number
  readonly #sender: ReplicaSender<Uint8Array, PartitionReplica>
  readonly #replicas: HostedReplicas<Uint8Array, PartitionReplica>
  readonly #recorder: Recorder
  readonly #wakeProposer: () => void
  #sentMicros = 0

  constructor(
    peer: number,
    replicas: HostedReplicas<Uint8Array, PartitionReplica>,
    recorder: Recorder,
    wakeProposer: () => void
  ) {
    this.name = `replicator to node ${peer}`
    this.#peer = peer
    this.#sender = replicas.senderTo(peer)
    this.#replicas = replicas
    this.#recorder = recorder
    this.#wakeProposer = wakeProposer
  }

  readonly start = Effect.sync(() => {
    if (this.isUp) return
    this.isUp = true
    this.#sender.disconnected()
    this.#wakeProposer()
  })

  receive(message: ReplicatorMessage, nowMicros: number): undefined {
    if (message._tag === "Send") this.#send(message.nowMs, nowMicros)
    else if (message._tag === "ProposalAcknowledgement") this.#sender.acknowledge(message)
    else this.#sender.disconnected()
  }

  #send(nowMs: number, nowMicros: number): void {
    const { isHeldAsSpare } = this.#sender
    if (!this.#sender.send(nowMs)) return
    if (isHeldAsSpare) this.#recorder.heldBack(this.#peer, this.#sentMicros, nowMicros)
    this.#sentMicros = nowMicros
  }

  /** No sender waits. Unsent data stays marked, and the restart makes up for a lost `Disconnected`. */
  reject(): void {}

  onDefect(): void {
    this.isUp = false
  }

  waitsFor(): string | undefined {
    const [first, ...rest] = this.#behind()
    if (first === undefined) return undefined
    const { topic, partition, logEndOffset } = first
    const text = `node ${this.#peer} has not acknowledged offset ${logEndOffset - 1} of ${topic}-${partition}`
    const others = rest.length
    return others === 0 ? text : `${text}, and is behind in ${others} more partition${others === 1 ? "" : "s"}`
  }

  /** Returns the longest wait of an append in the partitions where the peer is behind. */
  waitingMicros(): number | undefined {
    return this.#behind().reduce((most, { actor }) => Math.max(most, actor.waitingMicros() ?? 0), 0) || undefined
  }

  /** Returns the partitions that this node leads and that have records which the peer has not acknowledged. */
  #behind(): ReadonlyArray<Partition> {
    const behind: Array<Partition> = []
    for (const { replica, shell, partitionImage } of this.#replicas.hosted.values()) {
      if (replica.role !== "leader" || partitionImage?.replicas.includes(this.#peer) !== true) continue
      if (Math.max(0, shell.matchOffsetOf(this.#peer)) < shell.partition.logEndOffset) behind.push(shell.partition)
    }
    return behind
  }
}
