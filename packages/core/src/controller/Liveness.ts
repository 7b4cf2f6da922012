/**
 * Node liveness. Each node has a session that its heartbeats renew, and the node is fenced when the session expires.
 * This module also records in the metadata which nodes report a full or stalled disk (`metadata/UnhealthyNodes`).
 *
 * | rule | implemented in |
 * |---|---|
 * | 16 every node gets a full session after activation | `syncSessions` |
 * | 16 controller pauses do not count against a session | `compensateForPause` |
 * | 16 the previous controller keeps the rest of its session | `replaced` |
 * | 46 false alarms lengthen the sessions | `heartbeat`, `TimeoutExtension` |
 * | 47 any traffic is a sign of life | `heard` |
 * | 18, 20 only a node's newest incarnation (process run), on its own directory, is accepted | `heartbeat` |
 *
 * This module runs no elections. A committed fence or registration marks the node's partitions dirty, and `Elections`
 * then reviews them.
 */

import { SilenceTimer } from "../base/SilenceTimer.ts"
import { isLeaving } from "../metadata/DesiredMembership.ts"
import type { BrokerImage } from "../metadata/MetadataImage.ts"
import { replicasOn } from "../metadata/ReplayPartitions.ts"
import { registrationWithDiskProblem } from "../metadata/UnhealthyNodes.ts"
import type { DiskProblem } from "../model/Registration.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import type { HeartbeatResponse, NodeHeartbeat } from "./Messages.ts"

/** A node flaps if it returns from two outages within this many session timeouts. */
const FLAPPING_SESSIONS = 150

interface Session {
  /** The broker as last seen in the image. */
  broker: BrokerImage
  timer: SilenceTimer
  /** When the next heartbeat is due. Infinity before the first one, which may be late for other reasons. */
  heartbeatDueMs: number
  /** When the process last returned from a silence that no extension covers. */
  returnedAtMs?: number
  flapsUntilMs?: number
  /** Whether the node has asked to shut down. */
  stopping: boolean
  /** Whether an operator has asked to move all leadership off the node. */
  drained: boolean
  /** Whether a command to fence the node, unfence it or record its disk state is in flight. */
  commandInFlight: boolean
}

export class Liveness {
  readonly #work: ControllerContext
  readonly #sessions = new Map<number, Session>()
  #lastRunMs = 0

  constructor(work: ControllerContext) {
    this.#work = work
  }

  activate(nowMs: number): void {
    this.#sessions.clear()
    this.#lastRunMs = nowMs
  }

  /**
   * Syncs the sessions with the brokers in the image, and returns the nodes that changed. A node seen for the first
   * time gets a full session, however old its last heartbeat is (rule 16).
   */
  syncSessions(nowMs: number): ReadonlySet<number> {
    const { brokers } = this.#work.image
    const changedNodes = new Set<number>()
    for (const nodeId of this.#sessions.keys()) {
      if (brokers.has(nodeId)) continue
      this.#sessions.delete(nodeId)
      changedNodes.add(nodeId)
    }
    for (const broker of brokers.values()) {
      const session = this.#sessions.get(broker.nodeId)
      if (session?.broker === broker) continue
      changedNodes.add(broker.nodeId)
      const fresh = session === undefined || session.broker.incarnation !== broker.incarnation
      if (fresh) this.#sessions.set(broker.nodeId, this.#newSession(nowMs, broker))
      else {
        if (session.broker.fenced && !broker.fenced) session.timer = this.#timerFrom(nowMs)
        session.broker = broker
      }
    }
    return changedNodes
  }

  #newSession(nowMs: number, broker: BrokerImage): Session {
    const { options, image } = this.#work
    const hasJustRegistered = broker.registeredAt === image.offset
    const timer = this.#timerFrom(nowMs)
    timer.notBefore(nowMs + (hasJustRegistered ? options.firstHeartbeatMs : 0))
    const heartbeatDueMs = Number.POSITIVE_INFINITY
    return { broker, timer, heartbeatDueMs, stopping: false, drained: false, commandInFlight: false }
  }

  #timerFrom(startMs: number): SilenceTimer {
    const { sessionMs, options } = this.#work
    return new SilenceTimer(startMs, sessionMs, options.sessionMs + options.extensionMsMax)
  }

  /** Renews the node's session and returns undefined, or returns the reason for rejecting the heartbeat. */
  heartbeat(nowMs: number, heartbeat: NodeHeartbeat): Extract<HeartbeatResponse, { _tag: "Refused" }> | undefined {
    const session = this.#sessions.get(heartbeat.nodeId)
    if (session === undefined) return { _tag: "Refused", reason: "not-registered" }
    const { broker } = session
    // Rule 20: the newer incarnation wins, and the older process exits when it gets this response.
    if (heartbeat.incarnation < broker.incarnation) return { _tag: "Refused", reason: "newer-incarnation" }
    // Reject any other mismatch, including the same incarnation on another directory. Such a process learns why when it
    // tries to register.
    if (heartbeat.incarnation !== broker.incarnation || heartbeat.directoryId !== broker.directoryId) {
      return { _tag: "Refused", reason: "not-registered" }
    }
    this.#work.extension.onHeartbeat(nowMs, nowMs - session.heartbeatDueMs)
    if (broker.fenced) this.#recordReturn(nowMs, session)
    session.heartbeatDueMs = nowMs + this.#work.options.heartbeatMs
    session.timer = this.#timerFrom(nowMs)
    const stoppingBefore = session.stopping
    session.stopping = heartbeat.wantsToStop
    if (stoppingBefore !== session.stopping) this.#drainChanged(heartbeat.nodeId)
    const isCaughtUp = heartbeat.appliedOffset >= broker.registeredAt
    if (!session.stopping && isCaughtUp && heartbeat.disk !== broker.diskProblem)
      this.#recordDiskState(session, heartbeat.disk)
    if (broker.fenced && !session.stopping && isCaughtUp) this.#setFenced(session, false)
    return undefined
  }

  /** A flapping node must stay up for twice the time between its last two returns, so that it shows a real change. */
  #recordReturn(nowMs: number, session: Session): void {
    const { sessionMs, extensionMsMax } = this.#work.options
    if (nowMs - session.heartbeatDueMs < sessionMs + extensionMsMax) return
    const periodMs = nowMs - (session.returnedAtMs ?? Number.NEGATIVE_INFINITY)
    if (periodMs <= FLAPPING_SESSIONS * sessionMs) session.flapsUntilMs = nowMs + 2 * periodMs
    session.returnedAtMs = nowMs
  }

  isFlapping(nodeId: number): boolean {
    return this.#work.nowMs < (this.#sessions.get(nodeId)?.flapsUntilMs ?? Number.NEGATIVE_INFINITY)
  }

  heard(heardMs: ReadonlyMap<number, number>): void {
    for (const [nodeId, atMs] of heardMs) this.#sessions.get(nodeId)?.timer.heard(atMs, this.#work.sessionMs)
  }

  /** Counts the silence that the voters have already waited for against the previous controller's session. */
  replaced(nowMs: number, nodeId: number): void {
    const session = this.#sessions.get(nodeId)
    if (session === undefined) return
    const silentSinceMs = nowMs - this.#work.options.suspectMs - this.#work.extension.ms
    session.timer = this.#timerFrom(silentSinceMs)
    session.heartbeatDueMs = silentSinceMs
  }

  disconnected(nowMs: number, nodeId: number): void {
    this.#shorten(nodeId, nowMs + this.#work.options.disconnectedMs)
  }

  onNodeExited(nowMs: number, nodeId: number): void {
    this.#shorten(nodeId, nowMs)
  }

  #shorten(nodeId: number, deadlineMs: number): void {
    this.#sessions.get(nodeId)?.timer.notAfter(deadlineMs)
  }

  isDraining(nodeId: number): boolean {
    const session = this.#sessions.get(nodeId)
    return session !== undefined && (session.stopping || session.drained)
  }

  drain(nodeId: number): void {
    const session = this.#sessions.get(nodeId)
    if (session === undefined || session.drained) return
    session.drained = true
    this.#drainChanged(nodeId)
  }

  /**
   * Fences a stopping node whose remaining leaderships cannot be moved, so that it is not elected again before it
   * stops.
   */
  fenceIfStopping(nodeId: number): void {
    const session = this.#sessions.get(nodeId)
    if (session?.stopping === true && !session.broker.fenced) this.#setFenced(session, true)
  }

  commandEnded(nowMs: number, nodeId: number, lost: boolean): void {
    const session = this.#sessions.get(nodeId)
    if (session === undefined) return
    session.commandInFlight = false
    // A lost fence command is retried at the session's deadline. Other lost commands are retried on the next heartbeat.
    if (lost) session.timer.notBefore(nowMs + this.#work.options.retryMs)
  }

  /**
   * Extends all sessions by the time that this controller was paused (rule 16), because heartbeats from that time may
   * still be waiting in the sockets. The other nodes may also have been paused with it. A running controller gets a tick
   * in every heartbeat interval, so a much longer gap is a pause. Called before each input.
   */
  compensateForPause(nowMs: number): void {
    const pausedMs = nowMs - this.#lastRunMs
    const { heartbeatMs } = this.#work.options
    if (pausedMs > 2 * heartbeatMs) {
      for (const { timer } of this.#sessions.values()) timer.postpone(pausedMs - heartbeatMs)
    }
    this.#lastRunMs = nowMs
  }

  expire(nowMs: number): void {
    for (const session of this.#sessions.values()) {
      if (this.#expectsHeartbeat(session) && session.timer.deadlineMs <= nowMs) this.#setFenced(session, true)
    }
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const session of this.#sessions.values()) {
      if (this.#expectsHeartbeat(session)) next = Math.min(next, session.timer.deadlineMs)
    }
    return next
  }

  #expectsHeartbeat(session: Session): boolean {
    return !session.broker.fenced && !session.commandInFlight
  }

  #setFenced(session: Session, fenced: boolean): void {
    if (session.commandInFlight) return
    session.commandInFlight = true
    const { nodeId, incarnation } = session.broker
    this.#work.proposeForNode(nodeId, { _tag: "FenceNode", nodeId, incarnation, fenced })
  }

  #recordDiskState(session: Session, problem: DiskProblem | undefined): void {
    const { image } = this.#work
    const { nodeId } = session.broker
    // Skip a node that is about to be unregistered. The disk state is recorded through a registration command, which
    // would bring the node back.
    if (session.commandInFlight || (isLeaving(image, nodeId) && replicasOn(image, nodeId) === 0)) return
    session.commandInFlight = true
    this.#work.proposeForNode(nodeId, registrationWithDiskProblem(session.broker, problem))
  }

  #drainChanged(nodeId: number): void {
    for (const tracked of this.#work.partitions.ledBy(nodeId)) this.#work.dirty.add(tracked)
  }
}
