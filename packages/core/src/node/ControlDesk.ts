/**
 * A node's side of the controller, and the controller itself while this node leads the metadata log: registration and
 * heartbeats, promises, hand-overs, operators' orders. It decides nothing: it carries between the machines.
 *
 * **Driving it** `applied` after each metadata entry, `termOpened` when the first entry of the own term is; `pump` after any
 * input, `tick` at `nextDeadline`.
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

/** `result` is undefined with an error: the command was not applied here, as far as this node knows. */
export type Proposed = (errorCode: ErrorCode, result: CommandResult | null) => void

export interface DeskPorts extends OrderPorts {
  readonly term: () => number
  /** While this node leads the metadata log: when it asked the question by which a majority last confirmed that. */
  readonly confirmedMs: () => number
  readonly image: () => MetadataImage
  /** On this node only, which leads. */
  readonly proposeHere: (command: Command, ended: Proposed) => void
  /** Wherever the leader is. */
  readonly propose: (command: Command, ended: Proposed) => void
  readonly replicas: {
    readonly news: boolean
    readonly reports: () => ReadonlyArray<PartitionReport>
    /** Everything is news again. */
    readonly reportAll: () => void
    readonly leads: (topicId: string, partition: number) => boolean
    readonly promise: (topicId: string, partition: number, epoch: number, reply: PromiseReply) => boolean
    readonly handOver: (topicId: string, partition: number, epoch: number, target: number) => void
  }
  /** How nodes find each other (`Acquaintance`). */
  readonly acquaint: (from: number, message: AcquaintanceMessage) => void
  /** Where clients find this node. */
  readonly registration: Pick<RegisterNode, "endpoints" | "rack">
}

export interface DeskOptions {
  readonly heartbeatMs: number
  readonly sessionMs: number
  /** The controller gives a node's partitions to others so long after it has missed its connection. */
  readonly disconnectedMs: number
  /** How long a promise waits for the metadata that it refers to (rule 11). */
  readonly promiseWaitMs: number
  /** Ids of this process begin here: an answer to a process before it must not be taken for one to this. */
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
  /** Who got the last heartbeat: another one gets the next at once. */
  #beatsTo = -1
  readonly #contact: ControllerContact
  readonly #disk: OwnDisk
  /** The controller, and its term, that has been told everything or is being told. */
  #toldTo = ""
  /** It listens: news need not wait for the next heartbeat. */
  #isHeard = true
  #registering = false
  #waiting: Array<WaitingPromise> = []
  readonly #answers = new Map<number, Array<PromiseAnswer>>()
  readonly #orders: Orders
  readonly #topics: TopicWatch
  /** Another process has this node's id, or its disk is an old copy: it must end (rule 20). */
  refused = false
  /** The node asks to be let go: its leaderships move away. */
  wantsToStop = false
  /** The controller has moved away what could be moved. */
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

  /** Rule 25: out of reach of the controller for a session, a node takes no produce. */
  get lostController(): boolean {
    return this.#contact.isLost(this.#host.nowMs(), this.#ports.image().offset) || this.cannotFollow
  }

  /** A full or stalled disk keeps this node's metadata out of date. */
  get cannotFollow(): boolean {
    return this.#disk.problem !== undefined && this.#disk.isBehind(this.#host.nowMs())
  }

  /** This node's disk has become full, stalled or healthy. */
  diskChanged(problem: DiskProblem | undefined): void {
    this.#disk.problem = problem
    this.#beat()
  }

  /** Some of its partitions may be led by others by now: what it knows of their producers proves nothing. */
  get doubtsLeadership(): boolean {
    return this.#contact.isDoubtful(this.#host.nowMs(), this.#ports.image().offset)
  }

  /** The image has this very process as a member. */
  get registered(): boolean {
    const { node, incarnation, directoryId } = this.#host
    const broker = this.#ports.image().brokers.get(node)
    return broker?.incarnation === incarnation && broker.directoryId === directoryId
  }

  /** The entry that opens the term is applied: everything before it is, too. */
  termOpened(image: MetadataImage): void {
    this.#host.cover("controller activated")
    this.controller.activate(this.#host.nowMs(), image)
  }

  applied(image: MetadataImage, delta: MetadataDelta): void {
    if (this.controller.active) this.controller.applied(this.#host.nowMs(), image, delta)
    this.#topics.applied(delta)
    this.reached(image)
  }

  /** The image has moved: promises that waited for it are given. */
  reached(image: MetadataImage): void {
    this.#topics.moved()
    if (this.#waiting.length === 0) return
    const ready = this.#waiting.filter(({ request }) => request.metadataOffset <= image.offset)
    this.#waiting = this.#waiting.filter(({ request }) => request.metadataOffset > image.offset)
    for (const { from, request } of ready) this.#promise(from, request)
  }

  /**
   * Carries what the controller wants done, a slice of it. True when there was something: pump again, and let others have their turn in
   * between if you can.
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

  /** Its own controller proves nothing to a node that slept: another one may lead the log by now. */
  #askedMs(from: number, askedMs: number): number {
    return from === this.#host.node ? Math.min(askedMs, this.#ports.confirmedMs()) : askedMs
  }

  #answered({ answer, incarnation, askedMs, metadataOffset = 0, knowsDisks = false }: AnswerToHeartbeat): void {
    const nowMs = this.#host.nowMs()
    if (incarnation !== this.#host.incarnation) return
    if (answer._tag === "Accepted") {
      // Others lead in place of a node that is fenced.
      if (!answer.fenced) this.#contact.answered(nowMs, askedMs ?? nowMs, metadataOffset)
      this.#disk.answered(nowMs, metadataOffset, knowsDisks)
      if (this.cannotFollow) for (const one of this.#disk.movable) this.#resign(one, one.epoch + 1)
      this.mayStop = answer.mayStop && this.wantsToStop
      this.#isHeard = true
      return
    }
    if (answer.reason === "newer-incarnation") this.refused = true
    // What came with the heartbeat was not read.
    this.#toldTo = ""
    this.#isHeard = false
    // It leads the log and is about to begin: nobody hears of this node before that.
    this.#nextHeartbeatMs = Math.min(this.#nextHeartbeatMs, nowMs + this.#options.heartbeatMs / 4)
  }

  // --- promises

  /** Rule 11: answered only once everything that the controller had applied is applied here, or not at all. */
  #asked(from: number, request: PromiseRequest): void {
    if (request.metadataOffset <= this.#ports.image().offset) return this.#promise(from, request)
    this.#host.cover("promise waits for metadata")
    if (this.#disk.problem !== undefined) for (const one of request.partitions) this.#resign(one, one.epoch)
    const expiresMs = this.#host.nowMs() + this.#options.promiseWaitMs
    if (this.#waiting.length < WAITING_MAX) this.#waiting.push({ from, request, expiresMs })
  }

  /** A promise ends a leadership at once, before it is durable. It is safe at any time because no election counts it. */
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

  /** True when something was sent. */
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

  /** Everything for a controller that begins; afterwards what is new, and a little of the rest, since a heartbeat may be lost. */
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
    // It has left, and only waits until nobody counts on its vote; unless a command that was decided early has given it a replica.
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

  /** Answered in any case: without an error when the cluster will do it, whoever is its controller. */
  order(order: OperatorOrder, answer: OrderAnswered): void {
    this.#orders.carry(order, answer)
  }

  /** Calls `done` when every leader of the topic serves it, or with false after `timeoutMs`. */
  awaitServing(topicId: string, timeoutMs: number, done: (serves: boolean) => void): void {
    this.#topics.wait(topicId, timeoutMs, done)
  }

  // --- time

  disconnected(peer: number): void {
    if (peer === this.#ports.leader()?.node) this.#toldTo = ""
    if (this.controller.active) this.controller.disconnected(this.#host.nowMs(), peer)
  }

  /** The process of the peer has ended. */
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
      // A registration on its way through a controller that died is given up, and made again.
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
