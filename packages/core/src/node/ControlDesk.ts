/**
 * Connects a node to the controller, and drives the controller itself while this node leads the metadata log. It
 * handles registration, heartbeats, promises, leadership transfers and admin requests. It makes no decisions of its
 * own; it only routes messages between the state machines.
 *
 * **Usage** Call `applied` after each metadata entry, and `termOpened` once the first entry of this node's term is
 * applied. Call `pump` after any input, and `tick` at `nextDeadline`.
 */
import type { Prng } from "../base/Prng.ts"
import { Controller } from "../controller/Controller.ts"
import type { ControllerOptions } from "../controller/ControllerOptions.ts"
import type {
  ControllerReady,
  HeartbeatAnswer,
  PartitionReport,
  PromiseAnswer,
  PromiseRequest
} from "../controller/Messages.ts"
import type { Command, RegisterNode } from "../metadata/Command.ts"
import type { MetadataDelta } from "../metadata/MetadataDelta.ts"
import type { CommandResult, MetadataImage } from "../metadata/MetadataImage.ts"
import { replicasOn } from "../metadata/ReplayPartitions.ts"
import type { DiskProblem } from "../metadata/SickNodes.ts"
import { standingOf } from "../metadata/Standing.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { ControllerMessage, OperatorOrder } from "../peer/PeerMessage.ts"
import type { AcquaintanceMessage } from "./Acquaintance.ts"
import { ControllerContact } from "./ControllerContact.ts"
import type { PromiseReply } from "./Hosting.ts"
import type { NodeHost } from "./NodeHost.ts"
import { type OrderAnswered, type OrderPorts, Orders } from "./Orders.ts"
import { OwnDisk } from "./OwnDisk.ts"
import { TopicWatch } from "./TopicWatch.ts"

export type { LogOrder } from "./Orders.ts"

/**
 * Receives the result of a proposal. On an error, `result` is null: as far as this node knows, the command was not
 * applied.
 */
export type Proposed = (errorCode: ErrorCode, result: CommandResult | null) => void

export interface DeskPorts extends OrderPorts {
  readonly term: () => number
  /**
   * On the metadata leader, returns the send time of the last request with which a majority confirmed its leadership.
   */
  readonly confirmedMs: () => number
  readonly image: () => MetadataImage
  /** Proposes a command on this node, which must be the leader. */
  readonly proposeHere: (command: Command, ended: Proposed) => void
  /** Proposes a command, forwarding it to the leader if necessary. */
  readonly propose: (command: Command, ended: Proposed) => void
  readonly replicas: {
    readonly news: boolean
    readonly reports: () => ReadonlyArray<PartitionReport>
    /** Marks all reports to be sent again. */
    readonly reportAll: () => void
    readonly leads: (topicId: string, partition: number) => boolean
    readonly promise: (topicId: string, partition: number, epoch: number, reply: PromiseReply) => boolean
    readonly handOver: (topicId: string, partition: number, epoch: number, target: number) => void
  }
  /** Passes a message to peer discovery (`Acquaintance`). */
  readonly acquaint: (from: number, message: AcquaintanceMessage) => void
  /** The endpoints and rack that this node advertises to clients. */
  readonly registration: Pick<RegisterNode, "endpoints" | "rack">
}

export interface DeskOptions {
  readonly heartbeatMs: number
  readonly sessionMs: number
  /** How long after losing a node's connection the controller moves its leaderships to other nodes. */
  readonly disconnectedMs: number
  /** How long a promise request waits for the metadata that it is based on (rule 11). */
  readonly promiseWaitMs: number
  /**
   * The first request id of this process, so that a response to an earlier process is never mistaken for a response to
   * this one.
   */
  readonly firstId: number
}

interface WaitingPromise {
  readonly from: number
  readonly request: PromiseRequest
  readonly expiresMs: number
}

type AnswerToHeartbeat = Extract<ControllerMessage, { readonly _tag: "HeartbeatAnswer" }>

const WAITING_MAX = 64

export class ControlDesk {
  readonly controller: Controller
  readonly #host: NodeHost
  readonly #options: DeskOptions
  readonly #ports: DeskPorts
  #nextHeartbeatMs: number
  /** The node that got the last heartbeat. A new controller gets a heartbeat immediately. */
  #beatsTo = -1
  readonly #contact: ControllerContact
  readonly #disk: OwnDisk
  /** The controller and term that the full set of reports was sent, or is being sent, to. */
  #toldTo = ""
  /**
   * Whether the controller accepts heartbeats, so that new reports can be sent without waiting for the next interval.
   */
  #isHeard = true
  #registering = false
  #waiting: Array<WaitingPromise> = []
  readonly #answers = new Map<number, Array<PromiseAnswer>>()
  readonly #orders: Orders
  readonly #topics: TopicWatch
  /** Whether the node must exit, because another process has its id or its disk is an old copy (rule 20). */
  refused = false
  /** Whether the node is asking to shut down, which moves its leaderships away. */
  wantsToStop = false
  /** Whether the controller has moved every leadership that it could. */
  mayStop = false

  constructor(host: NodeHost, options: DeskOptions, controller: ControllerOptions, random: Prng, ports: DeskPorts) {
    this.#host = host
    this.#options = options
    this.#ports = ports
    this.controller = new Controller(controller, random)
    this.#contact = new ControllerContact(options.sessionMs, options.disconnectedMs, host.nowMs())
    this.#disk = new OwnDisk(host.node, options.sessionMs / 2, ports.image)
    this.#nextHeartbeatMs = host.nowMs()
    this.#orders = new Orders(host, this.controller, options.firstId, ports)
    this.#topics = new TopicWatch(host, options.firstId, { image: ports.image, leads: ports.replicas.leads })
  }

  /**
   * Whether the node has been out of contact with the controller for a session timeout. It then rejects produce
   * requests (rule 25).
   */
  get lostController(): boolean {
    return this.#contact.isLost(this.#host.nowMs(), this.#ports.image().offset) || this.cannotFollow
  }

  /** Whether a full or stalled disk keeps this node's metadata out of date. */
  get cannotFollow(): boolean {
    return this.#disk.problem !== undefined && this.#disk.isBehind(this.#host.nowMs())
  }

  /** Reports that this node's disk has become full, stalled or healthy. */
  diskChanged(problem: DiskProblem | undefined): void {
    this.#disk.problem = problem
    this.#beat()
  }

  /**
   * Whether other nodes may have taken over some of this node's partitions, so that its producer state may be out of
   * date.
   */
  get doubtsLeadership(): boolean {
    return this.#contact.isDoubtful(this.#host.nowMs(), this.#ports.image().offset)
  }

  /** Whether this exact process is registered in the image. */
  get registered(): boolean {
    const { node, incarnation, directoryId } = this.#host
    const broker = this.#ports.image().brokers.get(node)
    return broker?.incarnation === incarnation && broker.directoryId === directoryId
  }

  /** Activates the controller once the first entry of the term, and so every earlier entry, is applied. */
  termOpened(image: MetadataImage): void {
    this.#host.cover("controller activated")
    this.controller.activate(this.#host.nowMs(), image)
  }

  applied(image: MetadataImage, delta: MetadataDelta): void {
    if (this.controller.active) this.controller.applied(this.#host.nowMs(), image, delta)
    this.#topics.applied(delta)
    this.reached(image)
  }

  /** Handles the promise requests that were waiting for the image to advance this far. */
  reached(image: MetadataImage): void {
    this.#topics.moved()
    if (this.#waiting.length === 0) return
    const ready = this.#waiting.filter(({ request }) => request.metadataOffset <= image.offset)
    this.#waiting = this.#waiting.filter(({ request }) => request.metadataOffset > image.offset)
    for (const { from, request } of ready) this.#promise(from, request)
  }

  /**
   * Carries out one batch of the controller's outputs. Returns true if there was work. In that case call it again,
   * preferably after yielding to other tasks.
   */
  pump(): boolean {
    if (this.controller.active && !this.#ports.leads()) this.controller.deactivate()
    let any = false
    const ready = this.controller.ready()
    if (ready !== undefined) {
      any = true
      this.#carry(ready)
    }
    this.#orders.followed()
    this.#topics.moved()
    for (const [to, answers] of this.#answers) this.#tell(to, { _tag: "Promised", answers })
    any ||= this.#answers.size > 0
    this.#answers.clear()
    const leader = this.#ports.leader()?.node ?? this.#beatsTo
    if ((this.#isHeard && this.#ports.replicas.news) || leader !== this.#beatsTo) {
      any ||= this.#beat()
    }
    return any
  }

  #carry({ commands, promises, handOvers }: ControllerReady): void {
    for (const { ticket, command } of commands) {
      this.#host.cover(`controller ${command._tag}`)
      this.#ports.proposeHere(command, (errorCode, result) =>
        this.controller.commandEnded(
          this.#host.nowMs(),
          ticket,
          errorCode === ErrorCode.NONE && result !== null ? result : "lost"
        )
      )
    }
    for (const request of promises) this.#tell(request.nodeId, { _tag: "Promise", request })
    for (const { nodeId, topicId, partition, epoch, target } of handOvers) {
      this.#tell(nodeId, { _tag: "HandOver", topicId, partition, epoch, target })
    }
  }

  #tell(to: number, message: ControllerMessage): void {
    this.#host.tell(to, message)
  }

  receive(from: number, message: ControllerMessage): void {
    const nowMs = this.#host.nowMs()
    switch (message._tag) {
      case "Heartbeat": {
        const answer: HeartbeatAnswer = this.controller.active
          ? this.controller.heartbeat(nowMs, message.heartbeat)
          : { _tag: "Refused", reason: "not-controller" }
        const { incarnation } = message.heartbeat
        const askedMs = this.#askedMs(from, message.heartbeat.askedMs ?? 0)
        const metadataOffset = this.#ports.image().offset
        return this.#tell(from, {
          _tag: "HeartbeatAnswer",
          answer,
          incarnation,
          askedMs,
          metadataOffset,
          knowsDisks: true
        })
      }
      case "HeartbeatAnswer":
        return this.#answered(message)
      case "Promise":
        return this.#asked(from, message.request)
      case "Promised":
        if (this.controller.active) this.controller.promiseAnswered(nowMs, from, message.answers)
        return
      case "HandOver":
        return this.#ports.replicas.handOver(message.topicId, message.partition, message.epoch, message.target)
      case "AskServing":
      case "Serving":
        return this.#topics.receive(from, message)
      case "Knock":
      case "Acquainted":
        return this.#ports.acquaint(from, message)
      case "Order":
        return this.#orders.here(message.order, (errorCode) =>
          this.#tell(from, { _tag: "OrderAnswer", id: message.id, errorCode })
        )
      case "OrderAnswer":
        return this.#orders.answered(message.id, message.errorCode)
    }
  }

  /**
   * Returns the send time to echo in a heartbeat response. For this node's own heartbeat, that is capped at the last
   * quorum confirmation: if the node was paused, another node may lead the metadata log by now.
   */
  #askedMs(from: number, askedMs: number): number {
    return from === this.#host.node ? Math.min(askedMs, this.#ports.confirmedMs()) : askedMs
  }

  #answered({ answer, incarnation, askedMs, metadataOffset = 0, knowsDisks = false }: AnswerToHeartbeat): void {
    const nowMs = this.#host.nowMs()
    if (incarnation !== this.#host.incarnation) return
    if (answer._tag === "Accepted") {
      // A fenced node does not count as in contact, because other nodes have taken over its partitions.
      if (!answer.fenced) this.#contact.answered(nowMs, askedMs ?? nowMs, metadataOffset)
      this.#disk.answered(nowMs, metadataOffset, knowsDisks)
      if (this.cannotFollow) for (const one of this.#disk.movable) this.#resign(one, one.epoch + 1)
      this.mayStop = answer.mayStop && this.wantsToStop
      this.#isHeard = true
      return
    }
    if (answer.reason === "newer-incarnation") this.refused = true
    // The reports in the rejected heartbeat were not processed, so send them all again.
    this.#toldTo = ""
    this.#isHeard = false
    // Retry soon: the metadata leader is about to activate its controller, which knows nothing from this node until
    // then.
    this.#nextHeartbeatMs = Math.min(this.#nextHeartbeatMs, nowMs + this.#options.heartbeatMs / 4)
  }

  // --- promises

  /**
   * Handles a promise request. The node promises only once it has applied all the metadata that the controller had
   * (rule 11).
   */
  #asked(from: number, request: PromiseRequest): void {
    if (request.metadataOffset <= this.#ports.image().offset) return this.#promise(from, request)
    this.#host.cover("promise waits for metadata")
    if (this.#disk.problem !== undefined) for (const one of request.partitions) this.#resign(one, one.epoch)
    const expiresMs = this.#host.nowMs() + this.#options.promiseWaitMs
    if (this.#waiting.length < WAITING_MAX) this.#waiting.push({ from, request, expiresMs })
  }

  /**
   * Gives up leadership by making a promise, which takes effect before it is durable. This is always safe, because no
   * election counts this promise.
   */
  #resign({ topicId, partition }: Pick<PartitionReport, "topicId" | "partition">, epoch: number): void {
    const { replicas } = this.#ports
    if (replicas.leads(topicId, partition)) replicas.promise(topicId, partition, epoch, () => {})
  }

  #promise(from: number, { partitions }: PromiseRequest): void {
    for (const { topicId, partition, epoch } of partitions) {
      const reply = (answer: PromiseAnswer["answer"]) => this.#answer(from, topicId, partition, epoch, answer)
      if (!this.#ports.replicas.promise(topicId, partition, epoch, reply)) reply({ _tag: "NotHosted" })
    }
  }

  #answer(to: number, topicId: string, partition: number, epoch: number, answer: PromiseAnswer["answer"]): void {
    const answers = this.#answers.get(to) ?? []
    answers.push({ topicId, partition, epoch, directoryId: this.#host.directoryId, answer })
    this.#answers.set(to, answers)
  }

  #expire(nowMs: number): void {
    for (const { from, request } of this.#waiting.filter(({ expiresMs }) => expiresMs <= nowMs)) {
      for (const { topicId, partition, epoch } of request.partitions) {
        this.#answer(from, topicId, partition, epoch, { _tag: "NotYet" })
      }
    }
    this.#waiting = this.#waiting.filter(({ expiresMs }) => expiresMs > nowMs)
  }

  // --- heartbeats

  /** Sends a heartbeat or a registration. Returns whether anything was sent. */
  #beat(): boolean {
    const { node, incarnation, directoryId, nowMs } = this.#host
    this.#nextHeartbeatMs = nowMs() + this.#options.heartbeatMs
    const controller = this.#ports.leader()
    if (controller === undefined) return false
    this.#beatsTo = controller.node
    if (!this.registered) return this.#register()
    if (this.#disk.hasStaleNote && !this.wantsToStop) this.#register()
    const partitions = [...this.#reportsFor(controller.node), ...this.#disk.reports()]
    const { problem: disk, asksForFence } = this.#disk
    this.#tell(controller.node, {
      _tag: "Heartbeat",
      heartbeat: {
        nodeId: node,
        directoryId,
        incarnation,
        appliedOffset: this.#ports.image().offset,
        askedMs: nowMs(),
        wantsToStop: this.wantsToStop || asksForFence,
        ...(disk === undefined ? {} : { disk }),
        partitions
      }
    })
    return true
  }

  /**
   * Returns the reports for a heartbeat. A new controller gets all of them. After that it gets the changes, plus a few
   * repeats in case a heartbeat was lost.
   */
  #reportsFor(controller: number): ReadonlyArray<PartitionReport> {
    const { replicas } = this.#ports
    const toldTo = `${controller}/${this.#ports.term()}`
    if (toldTo !== this.#toldTo) replicas.reportAll()
    this.#toldTo = toldTo
    return replicas.reports()
  }

  #register(): boolean {
    if (this.#registering || this.#ports.leader() === undefined) return false
    const { node, incarnation, directoryId } = this.#host
    const image = this.#ports.image()
    // The node has left and is only waiting to be removed as a voter. It registers again only if a command decided
    // earlier has given it a replica.
    if (standingOf(image, node) === "gone" && replicasOn(image, node) === 0) return false
    this.#registering = true
    const { endpoints, rack } = this.#ports.registration
    const command = { _tag: "RegisterNode", nodeId: node, incarnation, directoryId, endpoints, rack } as const
    this.#ports.propose(command, (errorCode, result) => {
      this.#registering = false
      if (errorCode === ErrorCode.NONE && result?._tag === "Rejected") this.refused = true
    })
    return true
  }

  // --- operators

  /**
   * Submits an admin request, and always calls back. Success means that the cluster will carry it out, even if the
   * controller changes.
   */
  order(order: OperatorOrder, answer: OrderAnswered): void {
    this.#orders.carry(order, answer)
  }

  /** Calls `done` with true when all of the topic's leaders are serving, or with false after `timeoutMs`. */
  awaitServing(topicId: string, timeoutMs: number, done: (serves: boolean) => void): void {
    this.#topics.wait(topicId, timeoutMs, done)
  }

  // --- time

  disconnected(peer: number): void {
    if (peer === this.#ports.leader()?.node) this.#toldTo = ""
    if (this.controller.active) this.controller.disconnected(this.#host.nowMs(), peer)
  }

  /** Reports that the peer's process has exited. */
  gone(peer: number): void {
    if (this.controller.active) this.controller.gone(this.#host.nowMs(), peer)
  }

  tick(): void {
    const nowMs = this.#host.nowMs()
    if (this.controller.active && this.controller.nextDeadline() <= nowMs) this.controller.tick(nowMs)
    this.#expire(nowMs)
    this.#orders.tick(nowMs)
    this.#topics.tick(nowMs)
    if (nowMs >= this.#nextHeartbeatMs) {
      // Retry any registration in flight, in case it was sent to a controller that has failed.
      this.#registering = false
      this.#beat()
    }
  }

  nextDeadline(): number {
    const waiting = this.#waiting.reduce((next, { expiresMs }) => Math.min(next, expiresMs), Number.POSITIVE_INFINITY)
    return Math.min(
      this.controller.active ? this.controller.nextDeadline() : Number.POSITIVE_INFINITY,
      this.#nextHeartbeatMs,
      this.#orders.nextDeadline(),
      this.#topics.nextDeadline(),
      waiting
    )
  }
}
