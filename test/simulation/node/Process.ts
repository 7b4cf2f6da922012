/**
 * One process run of a simulated node: the drivers around the pure state machines, wired together as in the real broker
 * and pumped until none has more output. A crash drops the object, and the next process finds only what is on the disk.
 */

import { assert } from "../../../packages/core/src/base/Assert.ts"
import type { ControllerOptions } from "../../../packages/core/src/controller/ControllerOptions.ts"
import { ErrorCode } from "../../../packages/core/src/model/ErrorCode.ts"
import {
  ControllerDriver,
  type DriverPorts,
  type QuorumRequest
} from "../../../packages/core/src/node/ControllerDriver.ts"
import type { NodeHost } from "../../../packages/core/src/node/NodeHost.ts"
import type { ControlMessage } from "../../../packages/core/src/peer/PeerMessage.ts"
import { type Configuration, EntryKind } from "../../../packages/core/src/raft/Entry.ts"
import type { Message } from "../../../packages/core/src/raft/Message.ts"
import type { RaftOptions } from "../../../packages/core/src/raft/RaftOptions.ts"
import type { Apply } from "../../../packages/core/src/raft/Ready.ts"
import type { ReplicaOptions } from "../../../packages/core/src/replication/Assignment.ts"
import type { ReplicationMessage } from "../../../packages/core/src/replication/Proposal.ts"
import type { Lane, SimBatch } from "../World.ts"
import type { DurableState } from "./DurableState.ts"
import type { Host } from "./Host.ts"
import { MetadataDriver } from "./MetadataDriver.ts"
import { RaftDriver } from "./RaftDriver.ts"
import { ReplicaDriver } from "./ReplicaDriver.ts"

export interface ProcessParts {
  readonly host: Host
  readonly found: DurableState
  readonly raft: RaftOptions
  readonly replicas: ReplicaOptions
  readonly controller: ControllerOptions
  readonly bootstrap: Configuration
}

const nodeOf = (host: Host): NodeHost => ({
  node: host.node,
  directoryId: host.directoryId,
  incarnation: host.incarnation,
  nowMs: host.nowMs,
  send: (to, message) => host.send(to, "control", message, CONTROL_BYTES),
  cover: host.cover
})

const CONTROL_BYTES = 200
/** More rounds than this indicate an endless loop. */
const PUMP_ROUNDS_MAX = 10_000

export class Process {
  readonly host: Host
  readonly raft: RaftDriver
  readonly metadata: MetadataDriver
  readonly replicas: ReplicaDriver
  readonly control: ControllerDriver
  #leader: number | undefined

  constructor({ host, found, raft, replicas, controller, bootstrap }: ProcessParts) {
    this.host = host
    const node = nodeOf(host)
    this.metadata = new MetadataDriver(host, node, found.snapshot, {
      applied: (image, delta) => {
        this.replicas.hostedReplicas.applied(image, delta)
        this.control.applied(image, delta)
      },
      restored: (image) => {
        this.replicas.hostedReplicas.restored(image)
        this.control.onImageAdvanced(image)
      }
    })
    this.replicas = new ReplicaDriver(host, node, replicas, found, this.metadata.image)
    this.raft = new RaftDriver(host, raft, bootstrap, found, {
      apply: (apply) => this.#apply(apply),
      fate: (fate) => this.metadata.fate(fate),
      read: (read) => this.metadata.readOutcome(read),
      image: () => this.metadata.image
    })
    this.metadata.attach(this.raft.raft)
    const { heartbeatMs, sessionMs, disconnectedMs, promiseWaitMs } = host.settings
    const desk = { heartbeatMs, sessionMs, disconnectedMs, promiseWaitMs, firstId: host.firstId }
    this.control = new ControllerDriver(node, desk, controller, host.random.fork(), this.#deskPorts())
    const { raft: machine } = this.raft
    const { voters } = machine.configuration
    if (voters.length === 1 && voters[0]!.directoryId === host.directoryId) machine.campaign(host.nowMs())
  }

  #deskPorts(): DriverPorts {
    const { metadata } = this
    const { raft } = this.raft
    return {
      leads: () => raft.role === "leader",
      leader: () => raft.leader,
      term: () => raft.term,
      confirmedMs: () => raft.confirmedAtMs,
      image: () => metadata.image,
      proposeHere: (command, ended) => metadata.proposeHere(command, ended),
      propose: (command, ended) => metadata.propose(command, ended),
      changeQuorum: (order, respond) => this.#changeLog(order, respond),
      replicas: this.replicas.hostedReplicas,
      onDiscoveryMessage: () => {},
      registration: { endpoints: [], rack: null }
    }
  }

  #changeLog(order: QuorumRequest, respond: (errorCode: ErrorCode) => void): void {
    const { raft } = this.raft
    const nowMs = this.host.nowMs()
    if (order._tag === "TransferLeadership") {
      const started = raft.transferLeadership(nowMs, order.member) === "started"
      return respond(started ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST)
    }
    const ticket = this.metadata.ticket((errorCode) => respond(errorCode))
    const outcome = raft.changeMembership(nowMs, ticket, { _tag: order._tag, member: order.member })
    if (outcome === "proposed") return
    this.metadata.rejected(ticket, outcome === "not-leader" ? ErrorCode.NOT_CONTROLLER : ErrorCode.INVALID_REQUEST)
  }

  #apply(apply: Apply): void {
    // Report pending events first, so that they are observed with the image under which they happened.
    this.replicas.hostedReplicas.handleEvents()
    this.metadata.apply(apply)
    const { raft } = this.raft
    if (apply._tag !== "Entry" || apply.entry.kind !== EntryKind.Noop) return
    if (raft.role === "leader" && apply.entry.term === raft.term) this.control.termOpened(this.metadata.image)
  }

  receive(from: number, lane: Lane, message: unknown): void {
    if (lane === "raft") this.raft.raft.step(this.host.nowMs(), message as Message)
    else if (lane === "replica") this.replicas.hostedReplicas.receive(message as ReplicationMessage<SimBatch>)
    else if (lane === "control") this.#control(from, message as ControlMessage)
  }

  #control(from: number, message: ControlMessage): void {
    if (message._tag === "ForwardWrite" || message._tag === "ForwardAnswer")
      this.metadata.forwarding.receive(from, message)
    else this.control.receive(from, message)
  }

  disconnected(peer: number): void {
    this.raft.raft.disconnected(this.host.nowMs(), peer)
    this.replicas.hostedReplicas.senderTo(peer).disconnected()
    this.control.disconnected(peer)
  }

  tick(): void {
    const nowMs = this.host.nowMs()
    if (this.raft.raft.nextDeadline() <= nowMs) this.raft.raft.tick(nowMs)
    this.metadata.tick()
    this.replicas.tick()
    this.control.tick()
  }

  nextDeadline(): number {
    return Math.min(
      this.raft.raft.nextDeadline(),
      this.metadata.nextDeadline(),
      this.replicas.nextDeadline(),
      this.control.nextDeadline()
    )
  }

  #followLeader(): void {
    const leader = this.raft.raft.leader?.node
    if (leader === this.#leader) return
    this.#leader = leader
    this.metadata.forwarding.leaderChanged()
  }

  /** Runs the drivers until none has more output. */
  pump(): void {
    for (let round = 0; ; round++) {
      assert(round < PUMP_ROUNDS_MAX, "the state machines of a node must become idle")
      const raft = this.raft.pump()
      this.#followLeader()
      const replicas = this.replicas.hostedReplicas.pump()
      const control = this.control.pump()
      if (!raft && !replicas && !control) return
    }
  }
}
