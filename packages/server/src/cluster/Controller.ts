/**
 * The actor "controller", which runs on every node of a cluster. It does the I/O for `core/node/ControllerDriver`, so
 * it registers this node, sends its heartbeats, and acts as the cluster's controller while the node leads the metadata
 * log. A round gives the driver all messages from one callback, and then carries out its output within a time budget.
 *
 * **Order:** applied metadata is a signal, so the driver always sees the same image as the rest of the node. The actor
 * checks before each message whether the node leads the log, so a deposed controller confirms no heartbeat. A tick
 * never overtakes a heartbeat that arrived before it (rule 16).
 *
 * **A full mailbox** drops the messages of peers, as a broken connection does, and drops ticks, which the next round
 * schedules again. It rejects admin requests, and ends a wait for a topic's leaders early. All other messages are
 * handled at once, as signals.
 *
 * **Defect policy:** a defect while this node is the controller only suspends that role, because stopping the node would
 * pass the defect on to the next controller. The actor drops the controller's volatile state, ends all waiting requests
 * and restarts, and `ControllerStandby` keeps the partitions serving until a retry succeeds.
 *
 * Any other defect stops the node. The driver decides whether this node may accept records (rule 25), and a new driver
 * would not know what the old one had been told. From the defect on, the node rejects writes and sends no heartbeats,
 * and all waiting requests end. The other nodes then move its leaderships.
 */

import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { CommandResult, MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { AdminCallback } from "@chronik-effect/core/node/AdminRequests.ts"
import {
  ControllerDriver,
  type DriverPorts,
  type ProposalCallback
} from "@chronik-effect/core/node/ControllerDriver.ts"
import type { PromiseReply } from "@chronik-effect/core/node/HostedReplica.ts"
import { ContactWatch } from "@chronik-effect/core/node/Standing.ts"
import type { OnServing } from "@chronik-effect/core/node/TopicWatch.ts"
import type { AdminRequest, ControlMessage } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Cause, Data, Deferred, Effect, Schedule, type Tracer } from "effect"
import type { Actor, Behavior, Rejection, Spawn } from "../actor/Actor.ts"
import type { Alarm } from "../actor/Alarm.ts"
import type { ClusterTiming } from "../actor/ClusterTiming.ts"
import type { Restart } from "../actor/Supervisor.ts"
import { afterNextPoll, monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { MetadataError, MetadataStore } from "../metadata/MetadataStore.ts"
import { nodesHave } from "../metadata/RaftReport.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import type { LeaderChanged } from "../metadata/StoreMessage.ts"
import type { ProblemList } from "../observe/NodeHealth.ts"
import type { Spans } from "../observe/Spans.ts"
import type { PeerEvents } from "../peer/PeerSwitch.ts"
import type { Peers } from "../peer/Peers.ts"
import type { Replication } from "../replication/Replication.ts"
import { AdminRequestSpans } from "./AdminRequestSpans.ts"
import type { ClusterHost } from "./ClusterHost.ts"
import { controllerSettingsOf } from "./ControllerSettings.ts"
import type { CurrentExtension } from "./CurrentExtension.ts"
import { changeLog, type Participants } from "./Participants.ts"
import { PartitionElections } from "./PartitionElections.ts"
import type { UnhealthyNode } from "./UnhealthyNode.ts"

export type ControllerInput =
  | PeerEvents["controller" | "disconnected" | "exited"]
  | LeaderChanged
  | { readonly _tag: "Tick" }
  /** The driver may have more work, for example because the replicas' reports have changed. */
  | { readonly _tag: "Pump" }
  /** A new iteration of the event loop has begun, with a new time budget. */
  | { readonly _tag: "NextIteration" }
  | { readonly _tag: "DiskChanged" }
  | { readonly _tag: "Leave" }
  | {
      readonly _tag: "Request"
      readonly request: AdminRequest
      readonly reply: Deferred.Deferred<ErrorCode>
      readonly parent?: Tracer.AnySpan | undefined
    }
  /** The reply names the other node whose notification ended the wait, if any. */
  | { readonly _tag: "AwaitLeaders"; readonly topicId: string; readonly reply: Deferred.Deferred<number | undefined> }
  | {
      readonly _tag: "AwaitDeletion"
      readonly topics: ReadonlyArray<TopicImage>
      readonly reply: Deferred.Deferred<number | undefined>
    }
  // The results of the driver's own calls. Each carries the driver's continuation, which must run in this actor.
  | { readonly _tag: "CommandEnded"; readonly result: CommandResult | null; readonly ended: ProposalCallback }
  | { readonly _tag: "QuorumChanged"; readonly errorCode: ErrorCode; readonly respond: AdminCallback }
  | { readonly _tag: "Promised"; readonly answer: Parameters<PromiseReply>[0]; readonly reply: PromiseReply }

type TopicWait = Extract<ControllerInput, { readonly _tag: "AwaitLeaders" | "AwaitDeletion" }>

/** `whole` is true if a snapshot from the leader replaced the image. */
export interface Applied {
  readonly _tag: "Applied"
  readonly delta: MetadataDelta
  readonly image: MetadataImage
  readonly whole: boolean
}

export class ControllerFailed extends Data.TaggedError("ControllerFailed")<{ readonly reason: string }> {
  override get message() {
    return `The controller has failed and the node cannot continue. Start the node again. The cause: ${this.reason}`
  }
}

export interface ControllerParts {
  readonly host: ClusterHost["Service"]
  readonly broker: BrokerConfig
  readonly timing: ClusterTiming
  readonly extension: CurrentExtension["Service"]
  /** See `PeerSwitch.heardMs`. */
  readonly heardMs: ReadonlyMap<number, number>
  readonly random: Prng
  readonly registration: DriverPorts["registration"]
  readonly metadata: MetadataStore["Service"]
  readonly shared: SharedStore
  readonly replication: Replication
  readonly peers: Peers["Service"]
  readonly participants: Participants
  readonly disk: UnhealthyNode
  readonly health: ProblemList
  readonly spans: Spans
  readonly spawn: Spawn
  /** Starts a call to the metadata store or the log. Such a call always ends, at the latest when the node stops. */
  readonly runFork: (call: Effect.Effect<unknown>) => unknown
}

const CAPACITY = 32_768
/**
 * How long to wait for a new topic's leaders to start serving. After that, clients retry on their own, as with Kafka.
 */
const SERVING_MS = 2_000
/** The driver's time budget per event-loop iteration. Further work waits for the next iteration. */
const ITERATION_BUDGET_MS = 5
/**
 * A metadata entry that changes more partitions than this, such as the entry that fences a node, uses up the whole
 * budget of its event-loop iteration.
 */
const CHANGES_PER_ITERATION_MAX = 1_000

export class Controller implements Behavior<ControllerInput, ControllerInput | Applied> {
  readonly name = "controller"
  readonly part = "metadata"
  readonly capacity = CAPACITY
  readonly wake = "afterCallback"
  /** Restarts at once, because heartbeats are waiting. Only the controller's role backs off. */
  readonly restart: Restart = Schedule.while(Schedule.spaced("1 millis"), () => !this.hasFailed)
  readonly actor: Actor<ControllerInput, ControllerInput | Applied>
  readonly driver: ControllerDriver
  readonly registered = Deferred.makeUnsafe<void>()
  readonly refused = Deferred.makeUnsafe<void>()
  readonly mayStop = Deferred.makeUnsafe<void>()
  readonly failure = Deferred.makeUnsafe<ControllerFailed>()
  /** Called after each round. */
  onRound: (() => void) | undefined
  readonly #parts: ControllerParts
  readonly #alarm: Alarm
  readonly #elections: PartitionElections
  readonly #requestSpans: AdminRequestSpans
  readonly #sessionMs: number
  readonly #contactWatch: ContactWatch
  /** The requests that the driver has accepted and not responded to, with their arrival times. */
  readonly #accepted = new Map<Extract<ControllerInput, { readonly _tag: "Request" }> | TopicWait, number>()
  /** Since when this node has been waiting for the controller to confirm it, or to let it stop. */
  #unconfirmedSinceMicros: number | undefined
  /** The number of inputs since the last round. Each may cause one slice of the driver's work. */
  #inputs = 0
  #isRoundRequested = false
  /** The number of `NextIteration` messages that must arrive before the driver works again. */
  #iterationsToSkip = 0
  #awaitsIteration = false
  /** When the driver started working in this event-loop iteration. Undefined if it has had no work yet. */
  #busySinceMs: number | undefined
  /**
   * The time from which a missing controller counts as a problem. It is infinite until the node has registered, and 0
   * after the node's first contact with a controller.
   */
  #contactDueMs = Number.POSITIVE_INFINITY
  /** Whether this node has begun to act as the controller, even if the activation has failed. */
  #isController = false

  constructor(parts: ControllerParts) {
    const { host, metadata } = parts
    const settings = controllerSettingsOf(parts.broker, metadata.brokerConfig, host.incarnation, parts.timing)
    this.#parts = parts
    this.#sessionMs = settings.driver.sessionMs
    this.#contactWatch = new ContactWatch(this.#sessionMs)
    this.#elections = new PartitionElections(parts.spans)
    this.#requestSpans = new AdminRequestSpans(parts.spans)
    const send = (to: number, message: ControlMessage): void => {
      if (message._tag === "Promise") this.#elections.requested(message.request, metadata.image())
      host.send(to, message, this.#requestSpans.sending(to, message))
    }
    const ports = this.#driverPorts()
    this.driver = new ControllerDriver({ ...host, send }, settings.driver, settings.controller, parts.random, ports)
    this.#alarm = host.alarm(() => this.actor.tell({ _tag: "Tick" }))
    this.actor = parts.spawn(this)
  }

  #driverPorts(): DriverPorts {
    const { metadata, shared, replication, participants, registration, runFork } = this.#parts
    const { hostedReplicas } = replication
    const report = (proposal: Effect.Effect<CommandResult, MetadataError>, ended: ProposalCallback): void => {
      const tell = (result: CommandResult | null) => this.actor.tell({ _tag: "CommandEnded", result, ended })
      runFork(Effect.match(proposal, { onSuccess: tell, onFailure: () => tell(null) }))
    }
    return {
      leads: shared.log.leads,
      leader: shared.log.leader,
      term: shared.log.term,
      confirmedMs: shared.log.confirmedMs,
      image: metadata.image,
      memory: shared.memory,
      proposeHere: (command, ended) => {
        this.#elections.proposed(command)
        report(shared.proposeHere(command), ended)
      },
      propose: (command, ended) => report(shared.propose(command, this.#sessionMs), ended),
      changeQuorum: (request, respond) => {
        const tell = (errorCode: ErrorCode) => this.actor.tell({ _tag: "QuorumChanged", errorCode, respond })
        runFork(Effect.map(changeLog(shared, request), tell))
      },
      // Promise and transfer requests wake replication, so that even an idle replica handles them in this iteration.
      replicas: {
        get hasUrgentReports() {
          return hostedReplicas.hasUrgentReports
        },
        reports: () => hostedReplicas.reports(),
        reportAll: () => hostedReplicas.reportAll(),
        leads: hostedReplicas.leads,
        promise: (topicId, partition, epoch, reply) => {
          replication.wake()
          const tell: PromiseReply = (answer) => this.actor.tell({ _tag: "Promised", answer, reply })
          return hostedReplicas.promise(topicId, partition, epoch, tell)
        },
        transfer: (...asked) => {
          replication.wake()
          hostedReplicas.transfer(...asked)
        }
      },
      onDiscoveryMessage: (from, message) => participants.discovery.receive(from, message),
      registration
    }
  }

  get hasFailed(): boolean {
    return Deferred.isDoneUnsafe(this.failure)
  }

  /** Makes sure that a round follows. */
  requestRound(): void {
    if (this.#isRoundRequested) return
    this.#isRoundRequested = true
    this.actor.tell({ _tag: "Pump" })
  }

  receive(input: ControllerInput): undefined {
    this.#handle(input)
  }

  onSignal(signal: ControllerInput | Applied): void {
    if (signal._tag !== "Applied") return this.#handle(signal)
    const { delta, image, whole } = signal
    if (whole) this.driver.onImageAdvanced(image)
    else this.driver.applied(image, delta)
    this.#elections.applied(delta)
    if (whole || delta.brokersChanged) this.#parts.participants.discovery.refresh()
    // Skip two iterations, because the first only finishes the current one, which is still reading the sockets.
    if (delta.partitionsChanged.length > CHANGES_PER_ITERATION_MAX) this.#iterationsToSkip ||= 2
    this.requestRound()
  }

  #handle(input: ControllerInput): void {
    const { driver } = this
    this.#inputs++
    this.#followLeadership()
    switch (input._tag) {
      case "Control":
        this.#requestSpans.received(input.from, input.message, input.parent)
        return driver.receive(input.from, input.message)
      case "Disconnected":
        return driver.disconnected(input.node)
      case "Exited":
        return driver.onPeerExited(input.node)
      case "LeaderChanged":
      case "Pump":
        return
      case "Tick":
        return this.#tick()
      case "NextIteration":
        this.#awaitsIteration = false
        this.#busySinceMs = undefined
        this.#iterationsToSkip = Math.max(0, this.#iterationsToSkip - 1)
        return
      case "DiskChanged":
        return driver.diskChanged(this.#parts.disk.changed())
      case "Leave":
        driver.wantsToStop = true
        return driver.tick()
      case "Request":
        this.#accepted.set(input, monotonicMicros())
        this.#requestSpans.submitted(input.request, input.parent)
        return driver.submit(input.request, (errorCode) => {
          this.#requestSpans.responded(input.request, errorCode)
          this.#accepted.delete(input)
          Deferred.doneUnsafe(input.reply, Effect.succeed(errorCode))
        })
      case "AwaitLeaders":
        return driver.awaitServing(input.topicId, SERVING_MS, this.#accept(input))
      case "AwaitDeletion":
        return driver.awaitDeletion(
          { topics: input.topics, hasExited: this.#parts.peers.hasExited },
          this.#accept(input)
        )
      case "CommandEnded":
        return input.ended(input.result === null ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.NONE, input.result)
      case "QuorumChanged":
        return input.respond(input.errorCode)
      case "Promised":
        return input.reply(input.answer)
      default:
        input satisfies never
    }
  }

  /** Returns the callback that ends the wait. */
  #accept(input: TopicWait): OnServing {
    this.#accepted.set(input, monotonicMicros())
    return (_, lastNode) => {
      this.#accepted.delete(input)
      Deferred.doneUnsafe(input.reply, Effect.succeed(lastNode))
    }
  }

  #tick(): void {
    const { shared, participants, disk, runFork } = this.#parts
    this.#elections.endAbandoned(this.driver.controller)
    this.driver.controller.heard(this.#parts.host.nowMs(), this.#parts.heardMs)
    this.driver.tick()
    const change = this.driver.standby.holdsBack(this.#parts.host.nowMs()) ? undefined : participants.tick()
    if (change !== undefined) runFork(changeLog(shared, change))
    const successor = disk.tick()
    if (successor !== undefined) runFork(shared.log.transferLeadership(successor))
  }

  /**
   * Starts or ends a term as controller. In a new term, every node gets a full session timeout to send its first
   * heartbeat, except nodes that are disconnected. A previous leader that fell silent keeps the rest of its session.
   */
  #followLeadership(): void {
    const { driver } = this
    const { standby } = driver
    const { host, metadata, shared, peers } = this.#parts
    if (!shared.log.leads()) {
      standby.reset()
      if (this.#isController) this.#resign("not-leader")
      return
    }
    if (driver.controller.active) return standby.running(host.nowMs())
    const image = metadata.image()
    if (standby.holdsBack(host.nowMs()) || !shared.log.leadsAndCommittedBelow(image.offset)) return
    this.#isController = true
    driver.termOpened(image)
    standby.running(host.nowMs())
    const unresponsiveNode = standby.hasFailed ? undefined : shared.log.unresponsiveLeader()?.node
    for (const node of image.brokers.keys()) {
      if (node === host.node) continue
      if (peers.hasExited(node)) driver.onPeerExited(node)
      else if (!peers.isConnected(node)) driver.disconnected(node)
      else if (node === unresponsiveNode) driver.controller.replaced(host.nowMs(), node)
    }
  }

  #resign(reason: "not-leader" | "stopped"): void {
    this.#isController = false
    this.driver.controller.deactivate()
    this.#elections.endAll(reason)
  }

  afterRound(): undefined {
    const { driver } = this
    const { replication, participants, disk, health, host } = this.#parts
    this.#isRoundRequested = false
    this.#pump()
    const membershipMs = driver.standby.holdsBack(host.nowMs()) ? Number.POSITIVE_INFINITY : participants.nextDeadline()
    this.#alarm.set(Math.min(driver.nextDeadline(), membershipMs, disk.nextDeadline()))
    if (!driver.standby.hasFailed) health.clear({ kind: "controller-failed" })
    this.#reportContact()
    replication.afterControllerRound()
    this.#publishExtension()
    if (driver.lostController || this.#isLeaving) this.#unconfirmedSinceMicros ??= monotonicMicros()
    else this.#unconfirmedSinceMicros = undefined
    if (driver.registered) Deferred.doneUnsafe(this.registered, Effect.void)
    if (driver.mayStop) Deferred.doneUnsafe(this.mayStop, Effect.void)
    if (driver.refused) Deferred.doneUnsafe(this.refused, Effect.void)
    this.onRound?.()
  }

  /**
   * Runs slices of the driver's work, within the time budget. Each slice causes inputs that trigger the next slice, so
   * without a budget a large failover would block the event loop.
   */
  #pump(): void {
    const { host } = this.#parts
    for (; this.#inputs > 0 && this.#iterationsToSkip === 0; this.#inputs--) {
      const nowMs = host.nowMs()
      if (nowMs - (this.#busySinceMs ?? nowMs) > ITERATION_BUDGET_MS || !this.driver.pump()) break
      this.#busySinceMs ??= nowMs
    }
    this.#inputs = 0
    if (this.#awaitsIteration || (this.#busySinceMs === undefined && this.#iterationsToSkip === 0)) return
    this.#awaitsIteration = true
    afterNextPoll(() => this.actor.tell({ _tag: "NextIteration" }))
  }

  /**
   * Reports or clears the problem of a missing controller. A node that is starting gets a grace period, and a node that
   * is stopping does not report the problem, because both are expected to be out of contact briefly.
   */
  #reportContact(): void {
    const { driver } = this
    const { health, host, replication } = this.#parts
    if (driver.registered) this.#contactDueMs = Math.min(this.#contactDueMs, host.nowMs() + this.#sessionMs)
    if (!driver.lostController) {
      this.#contactDueMs = 0
      health.clear({ kind: "no-controller" })
    } else if (driver.cannotFollow) health.raise({ _tag: "no-controller", state: "cannot-follow" })
    else if (!driver.wantsToStop && host.nowMs() >= this.#contactDueMs)
      health.raise({ _tag: "no-controller", state: "no-contact" })
    const contact = this.#contactWatch.observe(host.nowMs(), driver)
    if (contact === health.contact) return
    health.contact = contact
    replication.reviewStandings()
  }

  #publishExtension(): void {
    const { extension, runFork } = this.#parts
    const { ms } = this.driver.controller.extension
    if (ms === extension.ms) return
    const reason = ms > extension.ms ? "A node was silent but had not failed" : "The nodes respond faster again"
    extension.ms = ms
    if (this.#isController)
      runFork(Effect.logInfo(`${reason}, so the session timeout is now ${this.#sessionMs + ms} ms.`))
  }

  reject(input: ControllerInput, reason: Rejection): void {
    switch (input._tag) {
      case "Request": {
        const errorCode = reason === "full" ? ErrorCode.THROTTLING_QUOTA_EXCEEDED : ErrorCode.REQUEST_TIMED_OUT
        return void Deferred.doneUnsafe(input.reply, Effect.succeed(errorCode))
      }
      case "AwaitLeaders":
      case "AwaitDeletion":
        return void Deferred.doneUnsafe(input.reply, Effect.undefined)
      case "Control":
      case "Tick":
        return
      default:
        // The mailbox is not empty, so a round follows and carries out the output.
        if (reason === "full") this.actor.signal(input)
    }
  }

  onDefect(cause: Cause.Cause<unknown>): void {
    if (this.#isController) return this.#suspend()
    this.actor.stop()
    Deferred.doneUnsafe(this.failure, Effect.succeed(new ControllerFailed({ reason: Cause.pretty(cause) })))
    this.stop()
  }

  /** Gives up the controller's role until the standby allows another attempt. */
  #suspend(): void {
    const { host, health } = this.#parts
    this.driver.standby.failed(host.nowMs())
    // The failed input may have been the one that schedules the next round or renews the time budget.
    this.#isRoundRequested = false
    this.actor.tell({ _tag: "NextIteration" })
    this.#resign("stopped")
    this.#endRequests()
    health.raise({ _tag: "controller-failed" })
  }

  #endRequests(): void {
    for (const input of this.#accepted.keys()) this.reject(input, "stopped")
    this.#accepted.clear()
  }

  /** Ends everything that waits for this actor. */
  stop(): void {
    this.#alarm.stop()
    this.#elections.endAll("stopped")
    this.#requestSpans.stop()
    this.#endRequests()
    Deferred.doneUnsafe(this.mayStop, Effect.void)
  }

  get #isLeaving(): boolean {
    return this.driver.wantsToStop && !this.driver.mayStop
  }

  waitingMicros(): number | undefined {
    const sinceMicros =
      this.#elections.oldestMicros ?? this.#accepted.values().next().value ?? this.#unconfirmedSinceMicros
    return sinceMicros === undefined ? undefined : monotonicMicros() - sinceMicros
  }

  waitsFor(): string | undefined {
    const { driver } = this
    if (this.actor.isStopped) return undefined
    const election = this.#elections.waitsFor(driver.controller)
    if (election !== undefined) return election
    const awaited = driver.awaitedTopic
    if (awaited !== undefined) {
      const step = awaited.isDeleted ? "applied the deletion of" : "started to serve"
      return `${nodesHave(awaited.nodes)} not ${step} topic ${awaited.topic}`
    }
    const isLeaving = this.#isLeaving
    if (this.#accepted.size === 0 && !isLeaving && !driver.lostController) return undefined
    const leader = this.#parts.shared.log.leader()?.node
    if (leader === undefined) return "the cluster has no controller"
    if (this.#accepted.size > 0) return `node ${leader}, the controller, has not responded to an admin request`
    return `node ${leader}, the controller, has not ${isLeaving ? "moved this node's leaderships" : "confirmed this node"}`
  }
}
