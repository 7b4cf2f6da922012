/**
 * The broker lifecycle in a cluster. The node registers, reports the state of its replicas, and responds when the
 * controller asks its replicas for a promise (a stored commitment to reject older leader epochs). While the node leads
 * the metadata log, it also acts as the controller.
 *
 * This module does the I/O for `core/node/ControllerDriver`. It feeds the driver with messages, applied metadata,
 * replica reports and time, and makes no decisions itself.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { type ControllerOptions, defaultControllerOptions } from "@chronik-effect/core/controller/ControllerOptions.ts"
import { firstIdOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { KNOWN_COMMANDS } from "@chronik-effect/core/metadata/KnownCommands.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { effectiveWantedReplicas } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ControllerDriver, type DriverPorts } from "@chronik-effect/core/node/ControllerDriver.ts"
import { PEER_LISTENER, type PeerDiscovery } from "@chronik-effect/core/node/PeerDiscovery.ts"
import type { Problem } from "@chronik-effect/core/node/Problem.ts"
import type { AdminRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Deferred, Effect, Exit, Layer, Random } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { afterNextPoll } from "../io/EventLoopTick.ts"
import { MetadataLog, type QuorumState } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { AdminPort } from "../network/AdminPort.ts"
import { KafkaPort } from "../network/KafkaPort.ts"
import { NodeHealth, type ProblemList } from "../observe/NodeHealth.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { Replication } from "../replication/Replication.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import { ClusterHost } from "./ClusterHost.ts"
import { changeLog, makeParticipants } from "./Participants.ts"
import { watchLocalDisk } from "./UnhealthyNode.ts"

export class BrokerLifecycle extends Context.Service<
  BrokerLifecycle,
  {
    /**
     * Completes when the cluster has registered this incarnation (this run of the process) and this node has applied
     * all earlier metadata.
     */
    readonly registered: Effect.Effect<void>
    /**
     * Transfers this node's leaderships for a graceful shutdown, waiting at most `timeoutMs`. The remaining partitions
     * elect new leaders after the node has stopped.
     */
    readonly leave: (timeoutMs: number) => Effect.Effect<void>
    readonly request: (request: AdminRequest) => Effect.Effect<ErrorCode>
    /**
     * Completes when the cluster rejects this process. The node must then exit and never start from this directory
     * again.
     */
    readonly refused: Effect.Effect<void>
    /** Completes when an operator has removed this node from the cluster and nothing depends on it anymore. */
    readonly removed: Effect.Effect<void>
  }
>()("chronik/BrokerLifecycle") {
  static readonly layer: Layer.Layer<
    BrokerLifecycle,
    never,
    | AdminPort
    | ClusterHost
    | MetadataLog
    | MetadataStore
    | Partitions
    | Peers
    | PeerSwitch
    | NodeConfig
    | KafkaPort
    | Wal
  > = Layer.effect(
    BrokerLifecycle,
    Effect.suspend(() => make())
  )
}

/**
 * How long to wait for a new topic's leaders to start serving. After that, clients retry on their own, as with Kafka.
 */
const SERVING_MS = 2_000
/**
 * How long a node has to send its next heartbeat after its connection breaks. A node that is up reconnects immediately.
 */
const DISCONNECTED_MS_MAX = 300
/** How long a request for a promise waits until this node has applied the metadata that the request refers to. */
const PROMISE_WAIT_MS = 200
/** The driver's time budget per event-loop iteration. Further work waits for the next iteration. */
const ITERATION_BUDGET_MS = 5
/**
 * A metadata entry that changes more partitions than this, such as the entry that fences a node, uses up the whole
 * budget of its event-loop iteration.
 */
const CHANGES_PER_ITERATION_MAX = 1_000

const NO_CONTROLLER: Problem = {
  kind: "no-controller",
  message:
    "No controller has confirmed this node within broker.session.timeout.ms, so it rejects writes. Check that a majority of the voters is running and that this node can reach them."
}
const STALE_METADATA: Problem = {
  kind: "no-controller",
  message:
    "This node cannot follow the controller until its disk accepts writes again, so it directs clients to " +
    "other nodes."
}

interface LifecycleParts {
  readonly health: ProblemList
  readonly host: ClusterHost["Service"]
  readonly metadata: MetadataStore["Service"]
  readonly shared: SharedStore
  readonly replication: Replication
  readonly peers: Peers["Service"]
  readonly discovery: PeerDiscovery
}

/**
 * Gives the driver access to this node's replicas. Promise and transfer requests wake replication, so that even an idle
 * replica handles them in this event-loop iteration.
 */
const replicasOf = (replication: Replication): DriverPorts["replicas"] => {
  const { hostedReplicas } = replication
  return {
    get hasUrgentReports() {
      return hostedReplicas.hasUrgentReports
    },
    reports: () => hostedReplicas.reports(),
    reportAll: () => hostedReplicas.reportAll(),
    leads: hostedReplicas.leads,
    promise: (...asked) => {
      replication.wake()
      return hostedReplicas.promise(...asked)
    },
    transfer: (...asked) => {
      replication.wake()
      hostedReplicas.transfer(...asked)
    }
  }
}

/** Connects the controller driver to the rest of the node. */
class Lifecycle {
  readonly driver: ControllerDriver
  readonly registered = Deferred.makeUnsafe<void>()
  readonly refused = Deferred.makeUnsafe<void>()
  readonly mayStop = Deferred.makeUnsafe<void>()
  readonly #parts: LifecycleParts
  readonly #alarm: Alarm
  #isDriving = false
  #isSkipping = false
  /**
   * The time from which a missing controller counts as a problem. It is infinite until the node has registered, and 0
   * after the node's first contact with a controller.
   */
  #contactDueMs = Number.POSITIVE_INFINITY
  readonly #sessionMs: number
  /** When the driver started working in this event-loop iteration. Undefined if it has had no work yet. */
  #busySinceMs: number | undefined

  constructor(parts: LifecycleParts, broker: BrokerConfig, random: Prng, registration: DriverPorts["registration"]) {
    const { host, metadata, shared, replication, discovery } = parts
    this.#parts = parts
    const heartbeatMs = broker.integer("broker.heartbeat.interval.ms")
    const sessionMs = broker.integer("broker.session.timeout.ms")
    this.#sessionMs = sessionMs
    const disconnectedMs = Math.min(Math.ceil(sessionMs / 3), DISCONNECTED_MS_MAX)
    const balanceSeconds = broker.integer("leader.imbalance.check.interval.seconds")
    const controller: ControllerOptions = {
      ...defaultControllerOptions,
      balanceIntervalMs: broker.boolean("auto.leader.rebalance.enable") ? balanceSeconds * 1_000 : 0,
      heartbeatMs,
      sessionMs,
      disconnectedMs,
      uncleanElection: (topic) => topicSettings(topic, metadata.brokerConfig()).uncleanLeaderElection,
      compacts: (topic) => topicSettings(topic, metadata.brokerConfig()).compacts,
      wantedReplicas: (topic) => effectiveWantedReplicas(topic, metadata.brokerConfig())
    }
    const options = {
      heartbeatMs,
      sessionMs,
      disconnectedMs,
      promiseWaitMs: PROMISE_WAIT_MS,
      firstId: firstIdOf(host.incarnation)
    }
    this.driver = new ControllerDriver(host, options, controller, random, {
      leads: shared.log.leads,
      leader: shared.log.leader,
      term: shared.log.term,
      confirmedMs: shared.log.confirmedMs,
      image: metadata.image,
      proposeHere: (command, ended) =>
        shared.proposeHere(command, (errorCode, result) => {
          ended(errorCode, result)
          this.drive()
        }),
      propose: (command, ended) => shared.write(command, sessionMs, (errorCode, result) => ended(errorCode, result)),
      changeQuorum: (request, respond) => changeLog(shared, request, respond),
      replicas: replicasOf(replication),
      onDiscoveryMessage: (from, message) => discovery.receive(from, message),
      registration
    })
    this.#alarm = host.alarm(() => {
      this.driver.tick()
      this.drive()
    })
  }

  /** Lets the driver do the work that the last input caused, including any immediate follow-up work. */
  readonly drive = (): void => {
    if (this.#isDriving) return
    this.#isDriving = true
    const { driver } = this
    const { metadata, shared, replication } = this.#parts
    try {
      const image = metadata.image()
      if (!driver.controller.active && shared.log.leadsAndCommittedBelow(image.offset)) this.#startTerm(image)
      this.#runSlice()
    } finally {
      this.#isDriving = false
    }
    this.#alarm.set(driver.nextDeadline())
    replication.onControllerContact()
    this.#reportContact()
    if (driver.registered) Deferred.doneUnsafe(this.registered, Exit.void)
    if (driver.mayStop) Deferred.doneUnsafe(this.mayStop, Exit.void)
    if (driver.refused) Deferred.doneUnsafe(this.refused, Exit.void)
  }

  /**
   * Reports or clears the problem of a missing controller. A node that is starting gets a grace period, and a node that
   * is stopping does not report the problem, because both are expected to be out of contact briefly.
   */
  #reportContact(): void {
    const { driver } = this
    const { health, host } = this.#parts
    if (driver.registered) this.#contactDueMs = Math.min(this.#contactDueMs, host.nowMs() + this.#sessionMs)
    if (!driver.lostController) {
      this.#contactDueMs = 0
      health.clear(NO_CONTROLLER)
    } else if (driver.cannotFollow) health.report(STALE_METADATA)
    else if (!driver.wantsToStop && host.nowMs() >= this.#contactDueMs) health.report(NO_CONTROLLER)
  }

  /**
   * Runs one slice of the driver's work, within the time budget. Each slice causes inputs that trigger the next slice,
   * so without a budget a large failover would block the event loop.
   */
  #runSlice(): void {
    const { host, shared } = this.#parts
    const nowMs = host.nowMs()
    const isDeposed = this.driver.controller.active && !shared.log.leads()
    const isOverBudget = this.#isSkipping || nowMs - (this.#busySinceMs ?? nowMs) > ITERATION_BUDGET_MS
    if (isOverBudget && !isDeposed) return
    if (!this.driver.pump() || this.#busySinceMs !== undefined) return
    this.#busySinceMs = nowMs
    afterNextPoll(() => {
      this.#busySinceMs = undefined
      this.drive()
    })
  }

  /**
   * Pauses the driver for one full event-loop iteration. It waits twice, because the first wait only finishes the
   * current iteration, which is still reading the sockets.
   */
  #skipIteration(): void {
    this.#isSkipping = true
    afterNextPoll(() =>
      afterNextPoll(() => {
        this.#isSkipping = false
        this.drive()
      })
    )
  }

  /**
   * Starts a term as controller. Every node gets a full session timeout to send its first heartbeat, except nodes that
   * are known to be down, such as the previous leader whose failure caused the election.
   */
  #startTerm(image: MetadataImage): void {
    const { host, shared, peers } = this.#parts
    this.driver.termOpened(image)
    const unresponsiveNode = shared.log.unresponsiveLeader()?.node
    for (const node of image.brokers.keys()) {
      if (node === host.node) continue
      if (peers.hasExited(node)) this.driver.onPeerExited(node)
      else if (node === unresponsiveNode || !peers.isConnected(node)) this.driver.disconnected(node)
    }
  }

  /** Subscribes the driver to all of its inputs. Returns a function that unsubscribes. */
  listen(incoming: PeerSwitch["Service"]): () => void {
    const { driver, drive } = this
    const { metadata, shared, replication, peers, discovery } = this.#parts
    const unsubscribe = metadata.subscribe((delta, image, whole) => {
      if (whole === true) driver.onImageAdvanced(image)
      else driver.applied(image, delta)
      if (delta.partitionsChanged.length > CHANGES_PER_ITERATION_MAX) this.#skipIteration()
      if (whole === true || delta.brokersChanged) discovery.refresh()
    })
    shared.onChange(() => {
      driver.onImageAdvanced(metadata.image())
      drive()
    })
    replication.connectController({
      reportsChanged: drive,
      isIsolated: () => driver.lostController,
      mayBeDeposed: () => driver.doubtsLeadership,
      awaitLeaders: (topicId) =>
        Effect.callback((resume) => {
          driver.awaitServing(topicId, SERVING_MS, () => resume(Effect.void))
          drive()
        })
    })
    incoming.controls = (from, message) => {
      driver.receive(from, message)
      drive()
    }
    incoming.connected = () => replication.wake()
    incoming.disconnected = (peer) => {
      replication.disconnected(peer)
      driver.disconnected(peer)
      if (!peers.isConnected(peer)) shared.log.disconnected(peer)
      drive()
    }
    incoming.exited = (peer) => {
      driver.onPeerExited(peer)
      drive()
    }
    drive()
    return () => {
      unsubscribe()
      this.#alarm.stop()
    }
  }
}

const make = Effect.fnUntraced(function* () {
  const host = yield* ClusterHost
  const log = yield* MetadataLog
  const metadata = yield* MetadataStore
  const { replication } = yield* Partitions
  const incoming = yield* PeerSwitch
  const peers = yield* Peers
  const { broker } = yield* NodeConfig
  const { shared } = metadata
  if (shared === undefined || replication === undefined)
    return yield* Effect.die("a cluster node must have a shared metadata log and replication")
  const random = new Prng(yield* Random.nextIntBetween(0, 2 ** 32 - 1))
  const { discovery, removed } = yield* makeParticipants(shared)
  const { own } = discovery
  const peer =
    own === undefined
      ? []
      : [{ listener: PEER_LISTENER, host: own.host, port: own.port, securityProtocol: "PLAINTEXT" }]
  const registration = {
    endpoints: [...(yield* KafkaPort).endpoints, ...(yield* AdminPort).endpoints, ...peer, KNOWN_COMMANDS],
    rack: broker.text("broker.rack") ?? null
  }
  const parts = { health: yield* NodeHealth, host, metadata, shared, replication, peers, discovery }
  const lifecycle = new Lifecycle(parts, broker, random, registration)
  const stop = lifecycle.listen(incoming)
  yield* Effect.addFinalizer(() => Effect.sync(stop))
  yield* watchLocalDisk(shared.log, (problem) => {
    lifecycle.driver.diskChanged(problem)
    lifecycle.drive()
  })
  return BrokerLifecycle.of({
    registered: Deferred.await(lifecycle.registered),
    refused: Deferred.await(lifecycle.refused),
    removed,
    leave: (timeoutMs) =>
      Effect.suspend(() => {
        lifecycle.driver.wantsToStop = true
        lifecycle.driver.tick()
        lifecycle.drive()
        return Deferred.await(lifecycle.mayStop)
      }).pipe(
        Effect.andThen(Effect.sync(() => transferLogLeadership(parts, log.quorum()))),
        Effect.timeoutOption(timeoutMs),
        Effect.asVoid
      ),
    request: (request) =>
      Effect.callback((resume) => {
        lifecycle.driver.submit(request, (errorCode) => resume(Effect.succeed(errorCode)))
        lifecycle.drive()
      })
  })
})

/**
 * Transfers leadership of the metadata log to the connected voter with the longest log, which saves the other voters an
 * election timeout.
 */
const transferLogLeadership = (lifecycle: LifecycleParts, { endOffsetOf, configuration }: QuorumState): void => {
  const { host, shared, peers } = lifecycle
  if (!shared.log.leads()) return
  const connected = configuration.voters.filter(({ node }) => node !== host.node && peers.isConnected(node))
  const [next] = connected.sort((a, b) => (endOffsetOf(b) ?? 0) - (endOffsetOf(a) ?? 0))
  if (next !== undefined) shared.log.transferLeadership(next)
}
