/**
 * The state that all client connections share: receive memory, limits, counters, and the queue of paused connections.
 *
 * Two things are limited for the node as a whole:
 * - **Received bytes,** in frames that are being assembled or that handlers still use. Over the limit, every connection
 *   stops reading. Connections resume in the order in which they were paused, as many at a time as fit. If incomplete
 *   frames fill the memory, only their senders can free it, so the connection with the oldest incomplete frame
 *   continues alone. That connection is called *privileged*.
 * - **Unsent responses.** As they approach the limit, fetch responses get smaller. Over the limit, the connections whose
 *   clients have not read for the longest time are closed.
 *
 * This module deliberately has no clock. The listener's fiber calls `sweep` at a fixed period, and idleness is measured
 * in sweeps.
 */

import { SLAB_BYTES, Slabs } from "../io/net/Slabs.ts"
import { EventLoopTick } from "../io/process/EventLoopTick.ts"
import { Recorder } from "../observe/Recorder.ts"
import { AcceptRounds } from "./AcceptRounds.ts"

export interface TrafficLimits {
  /** `socket.request.max.bytes`. A larger frame closes its connection. */
  readonly requestBytesMax: number
  /** `sasl.server.max.receive.size`: the frame size limit before authentication. */
  readonly unauthenticatedBytesMax: number
  /** The maximum number of pending requests per connection. Further requests stay unread. */
  readonly requestsInFlightMax: number
  /** The number of pending requests on all connections above which each may have only `CROWDED_REQUESTS_MAX`. */
  readonly requestsInFlightTotalMax: number
  /** The maximum received bytes in memory, for all connections together. */
  readonly inFlightBytesMax: number
  /** The bytes of large responses per tick. Above it, a connection that has had one must wait for its turn. */
  readonly tickBytesMax: number
  /** The maximum unsent response bytes per connection. Above it, no more requests are read. */
  readonly outputBytesMax: number
  /**
   * The maximum unsent response bytes of all connections. Above it, the connections that have been stuck longest are
   * closed.
   */
  readonly outputBytesTotalMax: number
  /** The number of sweeps without activity after which a connection is closed. */
  readonly idleSweepsMax: number
  /**
   * The number of sweeps after which a client is disconnected if it blocks other connections, or does not close its end
   * during a graceful close.
   */
  readonly stuckSweepsMax: number
}

/** More than the five that a producer needs. */
const CROWDED_REQUESTS_MAX = 8
/** A response may take this fraction of the free memory for responses, and at least this fraction of all of it. */
const FREE_SHARE = 1 / 8
const TOTAL_SHARE_MIN = 1 / 512

/** Traffic statistics. The first three fields are gauges, and the rest are counters. */
export class TrafficStats {
  connectionsOpen = 0
  connectionsPaused = 0
  outputBytes = 0
  connectionsAccepted = 0
  connectionsRejected = 0
  requests = 0
  bytesIn = 0
  bytesOut = 0
  pauses = 0
  closedMalformed = 0
  closedStuck = 0
  closedIdle = 0
  closedFailed = 0
}

/** The part of a connection that the node-wide limits use. */
export interface Participant {
  /**
   * Whether the connection may read. False while it is throttled or waits for a request to take effect. Other
   * connections must not wait for its input then.
   */
  readonly mayRead: boolean
  /** Whether the connection holds receive memory for requests that it has not handled yet. */
  readonly hasBacklog: boolean
  /** Stops reading, because the node is over its limit. */
  pauseReading(): void
  /** Resumes reading. The connection may be halted again before it has read anything. */
  resume(): void
  shed(reason: string): void
}

export class Traffic {
  readonly slabs = new Slabs()
  readonly turn = new EventLoopTick()
  readonly rounds: AcceptRounds = new AcceptRounds(this.turn.afterNextPoll)
  readonly stats = new TrafficStats()
  readonly limits: TrafficLimits
  /** Logs a warning, rate-limited by kind. */
  readonly warn: (kind: string, message: string) => void
  readonly recorder: Recorder
  readonly participants: Set<Participant> = new Set()
  /** The connections that cannot send their responses, usually because the client is not reading. Longest waiting first. */
  readonly stuck: Set<Participant> = new Set()
  requestsInFlight = 0
  /** The connections with a large incomplete frame, oldest first, and the memory that each frame holds. */
  private readonly assembling: Map<Participant, number> = new Map()
  private assemblingBytes = 0
  /** The connections that were paused by the node's limit, in the order in which they were paused. */
  private readonly waiting: Set<Participant> = new Set()
  /** The connections that wait for a tick with room for their next large response, oldest first. */
  private readonly turns: Set<Participant> = new Set()
  private tickBytes = 0
  private overLimit = false
  private resuming = false
  private privileged: Participant | undefined = undefined

  constructor(limits: TrafficLimits, warn: (kind: string, message: string) => void, recorder = new Recorder()) {
    this.recorder = recorder
    this.limits = limits
    this.warn = warn
    this.slabs.onFree = () => {
      if (this.overLimit) this.scheduleResume()
    }
  }

  /** Returns the name of the config that sets this frame size limit. */
  limitName(bytes: number): string {
    return bytes === this.limits.requestBytesMax ? "socket.request.max.bytes" : "sasl.server.max.receive.size"
  }

  /** The number of pending requests at which a connection pauses now. */
  get requestsInFlightMax(): number {
    const { requestsInFlightMax, requestsInFlightTotalMax } = this.limits
    const isCrowded = this.requestsInFlight >= requestsInFlightTotalMax
    return isCrowded ? Math.min(requestsInFlightMax, CROWDED_REQUESTS_MAX) : requestsInFlightMax
  }

  /** See `Request.responseBytesMax`. */
  get responseBytesMax(): number {
    const total = this.limits.outputBytesTotalMax
    return Math.floor(Math.max((total - this.stats.outputBytes) * FREE_SHARE, total * TOTAL_SHARE_MIN))
  }

  get isOutputFull(): boolean {
    return this.stats.outputBytes > this.limits.outputBytesTotalMax
  }

  get isTickFull(): boolean {
    return this.tickBytes > this.limits.tickBytesMax
  }

  countLargeResponse(bytes: number): void {
    if (this.limits.tickBytesMax === Number.POSITIVE_INFINITY) return
    if (this.tickBytes === 0) this.turn.afterNextPoll(this.nextTick)
    this.tickBytes += bytes
  }

  /** Resumes `participant` in a later tick. This tick must be full. */
  awaitTurn(participant: Participant): void {
    this.turns.add(participant)
  }

  private readonly nextTick = (): void => {
    this.tickBytes = 0
    for (const participant of this.turns) {
      if (this.isTickFull) return
      this.turns.delete(participant)
      participant.resume()
    }
  }

  /** Whether the node's limit requires `participant` to stop reading. If so, it is added to the queue. */
  mustWait(participant: Participant): boolean {
    if (!this.overLimit) {
      if (this.handledBytes <= this.limits.inFlightBytesMax) return this.mustWaitToAssemble(participant)
      this.overLimit = true
      for (const other of this.participants) {
        if (other === participant) continue
        this.waiting.add(other)
        other.pauseReading()
      }
      this.scheduleResume()
    }
    if (participant === this.privileged) return false
    this.waiting.add(participant)
    return true
  }

  /**
   * Applies the separate limit on incomplete frames. It pauses only connections that are receiving such a frame, so a
   * client that stops in the middle of a frame cannot block clients that send complete frames.
   */
  private mustWaitToAssemble(participant: Participant): boolean {
    if (this.assemblingBytes <= this.limits.inFlightBytesMax || !this.assembling.has(participant)) return false
    this.choosePrivileged()
    if (participant === this.privileged) return false
    this.waiting.add(participant)
    return true
  }

  /**
   * Whether a frame of ordinary size may be allocated in full up front, which saves copies. This is allowed while
   * incomplete frames hold little memory.
   */
  get mayPreallocate(): boolean {
    return this.assemblingBytes < this.limits.inFlightBytesMax / 4
  }

  /** The receive memory that complete frames use. */
  private get handledBytes(): number {
    return this.slabs.bytesInUse - this.assemblingBytes
  }

  isPrivileged(participant: Participant): boolean {
    return participant === this.privileged
  }

  /** Records that a connection holds `bytes` of memory for an incomplete frame. Pass 0 when the frame is complete. */
  setAssemblyBytes(participant: Participant, bytes: number): void {
    this.assemblingBytes += bytes - (this.assembling.get(participant) ?? 0)
    if (bytes > 0) this.assembling.set(participant, bytes)
    else if (this.assembling.delete(participant)) {
      if (participant === this.privileged) this.privileged = undefined
      if (this.waiting.size > 0) this.scheduleResume()
    }
  }

  /** Removes a closed connection, and resumes the connections that were waiting for it. */
  forget(participant: Participant): void {
    this.participants.delete(participant)
    this.stuck.delete(participant)
    this.turns.delete(participant)
    this.waiting.delete(participant)
    this.setAssemblyBytes(participant, 0)
  }

  /**
   * Closes stuck connections until the node's unsent bytes are within the limit. Their unhandled requests would never
   * free their receive memory, so connections with such requests are also closed while that memory is short.
   */
  shedStuck(): void {
    for (const participant of this.stuck) {
      const { isOutputFull } = this
      if (!isOutputFull && !this.isInputShort) return
      if (!isOutputFull && !participant.hasBacklog) continue
      this.stats.closedStuck++
      const limit = isOutputFull ? "unsent responses" : "received requests"
      participant.shed(`the client is not reading its responses, and the node has reached its limit on ${limit}`)
    }
  }

  /** Reading resumes only when a quarter of the limit is free, so that it is not paused and resumed for every frame. */
  private get isInputShort(): boolean {
    return this.overLimit && this.handledBytes > this.limits.inFlightBytesMax * 0.75
  }

  private scheduleResume(): void {
    if (this.resuming) return
    this.resuming = true
    this.turn.afterNextPoll(() => {
      this.resuming = false
      this.resumeWaiting()
    })
  }

  private resumeWaiting(): void {
    const { inFlightBytesMax } = this.limits
    this.shedStuck()
    if (this.isInputShort) {
      this.choosePrivileged()
      return
    }
    this.overLimit = false
    const isAssemblyNearLimit = this.assemblingBytes > inFlightBytesMax * 0.75
    if (isAssemblyNearLimit) this.choosePrivileged()
    else this.privileged = undefined
    // Resume only as many connections as there are free slabs (receive buffers). Each may fill a slab before the limit
    // is checked again.
    let slots = Math.max(1, Math.floor((inFlightBytesMax - this.handledBytes) / SLAB_BYTES))
    for (const participant of this.waiting) {
      if (isAssemblyNearLimit && this.assembling.has(participant) && participant !== this.privileged) continue
      if (slots-- === 0) {
        this.scheduleResume()
        return
      }
      this.waiting.delete(participant)
      participant.resume()
      if (this.overLimit) return
    }
  }

  /**
   * Passes the privilege to the next connection if `participant` has it. Called when a connection may no longer read.
   */
  releasePrivilege(participant: Participant): void {
    if (participant !== this.privileged) return
    this.privileged = undefined
    this.choosePrivileged()
  }

  private choosePrivileged(): void {
    if (this.privileged !== undefined || this.assemblingBytes < this.limits.inFlightBytesMax / 2) return
    for (const participant of this.assembling.keys()) {
      if (!participant.mayRead) continue
      this.privileged = participant
      this.waiting.delete(participant)
      participant.resume()
      return
    }
  }
}
