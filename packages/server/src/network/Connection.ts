/**
 * One client connection. It turns incoming bytes into requests in wire order, accepts responses in any order, and sends
 * them in request order.
 *
 * A connection has no fiber or timer of its own. Socket callbacks and the end of each event-loop tick drive it.
 * Malformed input, or an exception from `handle`, closes only this connection.
 *
 * **Backpressure:** reading pauses while too many requests are in flight, the client has too many unread response
 * bytes, the node is over its limit on receive memory, or new connections have their turn (`AcceptRounds`).
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { anonymous, type Principal } from "@chronik-effect/core/security/Principal.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import type { FeedEvents, NetSocket, SocketEvents } from "../io/net/Net.ts"
import type { Lease, Slab } from "../io/net/Slabs.ts"
import { type EndOfTickTask, monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { AuthenticatingConnection } from "./Authenticator.ts"
import { IncomingRequest, type RequestOwner, RequestState } from "./IncomingRequest.ts"
import { type FrameOwner, Input } from "./Input.ts"
import { NO_LEASES, Output, releaseAll } from "./Output.ts"
import {
  type Connection as HandlerConnection,
  REFERENCED_BYTES_MIN,
  type Request,
  type Throttle
} from "./RequestHandler.ts"
import { RequestHeader } from "./RequestHeader.ts"
import type { Traffic } from "./Traffic.ts"
import { pendingRequest, ResponseWait, throttleTexts, unreadTexts, type WaitingRequest } from "./WaitingRequests.ts"

/** A response above this size is large. A connection counts as stuck if that much waits behind a pending request. */
const LARGE_BYTES = 64 * 1024

export interface ConnectionHandler {
  readonly handle: (request: Request) => void
  /** Called when a connection has authenticated. */
  readonly admitted: (connection: Connection) => void
  /** Called when a graceful close has sent all responses and is only waiting for the client to close its end. */
  readonly finished: (connection: HandlerConnection) => void
  /** Called once per connection, after its socket has closed. */
  readonly closed: (connection: HandlerConnection) => void
}

export class Connection implements RequestOwner, SocketEvents, FrameOwner, EndOfTickTask, AuthenticatingConnection {
  readonly id: number
  readonly remoteAddress: string
  readonly remotePort: number
  principal: Principal = anonymous
  readonly host: string
  readonly listener: string
  isOpen = true
  resumedAtMicros = 0
  load: HandlerConnection["load"] = undefined
  /** Receives the connection's requests: the request handler, or the authenticator in front of it. */
  receive: (request: Request) => void
  frameBytesMax: number
  bareTokens = false
  /** A login does not wait for new connections, because unfinished logins would then pile up. */
  isLoggingIn = false
  onClosed: (() => void) | undefined = undefined
  /** Called when the TLS handshake is complete. */
  onSecured: FeedEvents["onSecured"] & {} = () => {}
  private readonly socket: NetSocket
  private readonly traffic: Traffic
  private readonly handler: ConnectionHandler
  private readonly input: Input
  private readonly output: Output
  private readonly header = new RequestHeader()
  /** The requests whose responses have not been sent yet, in order. */
  private first: IncomingRequest | undefined = undefined
  private last: IncomingRequest | undefined = undefined
  private inFlight = 0
  /** Whether one of the requests from the last read has had a large response. */
  private hadLargeResponse = false
  private paused = false
  /** Whether the client is throttled. The socket is not read meanwhile. */
  private muted = false
  /** True while the connection waits for a request to take effect before it handles the next one. */
  private held = false
  /**
   * Whether the connection is closing gracefully: it reads no more requests, and closes once all responses are sent.
   */
  private closing = false
  private finished = false
  private inputEnded = false
  private isFlushScheduled = false
  private active = true
  private idleSweeps = 0
  private wasPrivileged = false
  /** Set while the client is not reading its responses. */
  private unread: ResponseWait | undefined = undefined
  /** Set while a quota mutes the connection. */
  private throttled: ResponseWait | undefined = undefined

  constructor(id: number, socket: NetSocket, listener: string, traffic: Traffic, handler: ConnectionHandler) {
    this.id = id
    this.listener = listener
    this.socket = socket
    this.remoteAddress = socket.remoteAddress
    this.remotePort = socket.remotePort
    this.host = socket.remoteAddress.replace(/^::ffff:/, "")
    this.traffic = traffic
    this.handler = handler
    this.receive = handler.handle
    this.frameBytesMax = traffic.limits.requestBytesMax
    this.input = new Input(this, traffic)
    this.output = new Output(socket, traffic.stats, this.drained)
    traffic.participants.add(this)
    traffic.stats.connectionsOpen++
  }

  // ---- requests in ---------------------------------------------------------------------------------------------------

  /** Returns the buffer for the socket's next read. */
  readonly target = (): Uint8Array => this.input.target()

  /** Called when `count` bytes were read into the buffer from `target`. Returning false pauses reading. */
  readonly onRead = (count: number): boolean => {
    if (!this.isOpen) return false
    this.active = true
    this.traffic.stats.bytesIn += count
    this.hadLargeResponse = false
    countGarbage(count)
    if (this.finished) return true
    const { turn } = this.traffic
    turn.polling = true
    try {
      this.input.received(count)
      return this.isOpen && !this.pauseIfNeeded()
    } catch (cause) {
      return this.fail(cause)
    } finally {
      turn.polling = false
    }
  }

  handleFrame(slab: Slab, start: number, end: number): void {
    const parseError = this.bareTokens ? this.header.bareToken(start) : this.header.read(slab.bytes, start, end)
    if (parseError !== undefined) {
      this.closeMalformed(`a request cannot be parsed: ${parseError}`)
      return
    }
    const request = new IncomingRequest(this, this.header, slab, slab.bytes, end, this.input.receivedAtMicros)
    if (this.last === undefined) this.first = request
    else this.last.next = request
    this.last = request
    this.inFlight++
    this.traffic.requestsInFlight++
    this.traffic.stats.requests++
    if (!this.isLoggingIn) this.traffic.rounds.served(this)
    try {
      this.receive(request)
    } catch (cause) {
      this.traffic.stats.closedFailed++
      this.close(`handling ${describe(request)} failed: ${causeText(cause)}`)
    }
  }

  // ---- responses out ------------------------------------------------------------------------------------------------

  respond(request: IncomingRequest, parts: ReadonlyArray<Uint8Array>, leases: ReadonlyArray<Lease> | undefined): void {
    assert(request.state === RequestState.PENDING, "a request must get exactly one response")
    let bytes = 0
    for (let i = 0; i < parts.length; i++) bytes += parts[i]!.length
    countGarbage(bytes)
    if (!this.isOpen) {
      request.ended()
      if (leases !== undefined) releaseAll(leases)
      return
    }
    if (bytes > LARGE_BYTES) {
      this.hadLargeResponse = true
      this.traffic.countLargeResponse(bytes)
    }
    if (request === this.first) {
      this.output.stage(parts, leases)
      this.dequeue(request)
      this.stageReadyResponses()
      this.scheduleFlush()
    } else {
      this.output.hold(bytes)
      request.hold(retainParts(parts, leases), leases ?? NO_LEASES, bytes)
      if (this.output.bytes > LARGE_BYTES) this.scheduleFlush()
    }
    // The responses of one tick could exceed the limit many times over.
    if (this.traffic.isOutputFull) this.flush()
  }

  get responseBytesMax(): number {
    return this.traffic.responseBytesMax
  }

  descriptorFor(request: IncomingRequest): number {
    return this.isOpen && request === this.first && this.output.isEmpty ? (this.socket.descriptor ?? -1) : -1
  }

  sentAhead(bytes: number): void {
    this.traffic.stats.bytesOut += bytes
  }

  private stageReadyResponses(): void {
    for (let request = this.first; request?.state === RequestState.HELD; request = this.first) {
      this.output.hold(-request.heldBytes)
      this.output.stage(request.heldParts, request.heldLeases)
      this.dequeue(request)
    }
  }

  private dequeue(request: IncomingRequest): void {
    this.first = request.next
    if (this.first === undefined) this.last = undefined
    this.inFlight--
    this.traffic.requestsInFlight--
    request.ended()
  }

  private scheduleFlush(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    this.traffic.turn.add(this)
  }

  /**
   * Writes the staged responses, and resumes reading if possible. Runs at the end of each event-loop tick in which a
   * response was staged or sent, or the connection was unblocked.
   */
  onTickEnd(): void {
    this.isFlushScheduled = false
    if (!this.isOpen) return
    try {
      this.flush()
      this.throttled?.attribute()
      if (!this.isOpen) return
      if (this.closing) this.finishIfDrained()
      else if (this.paused && this.mayHandle()) this.resumeInput()
    } catch (cause) {
      this.fail(cause)
    }
  }

  /** Writes the staged responses. If bytes are left, the node may close this or other connections to make room. */
  private flush(): void {
    const { output, traffic } = this
    output.flush()
    if (output.isStuck && this.unread === undefined) this.startUnread()
    if (output.isStuck || output.bytes > LARGE_BYTES) {
      traffic.stuck.add(this)
      traffic.shedStuck()
    } else if (traffic.stuck.size > 0) traffic.stuck.delete(this)
  }

  private startUnread(): void {
    const texts = unreadTexts(() => this.output.bytes)
    this.unread = new ResponseWait(this, this.traffic.recorder, texts)
    this.unread.attribute()
  }

  /** Records that the client has read its pending responses or has disconnected. */
  private responseRead(): void {
    this.unread?.end()
    this.unread = undefined
  }

  /** Lists the requests that are waiting on this connection. */
  *waiting(): Iterable<WaitingRequest> {
    yield* this.unread?.waiting() ?? []
    yield* this.throttled?.waiting() ?? []
    for (let request = this.first; request !== undefined; request = request.next) {
      yield pendingRequest(request, this.first!)
    }
  }

  private readonly drained = (): void => {
    this.responseRead()
    this.traffic.stuck.delete(this)
    this.active = true
    this.scheduleFlush()
  }

  /** Marks the connection as authenticated and lifts the limits for unauthenticated clients. */
  readonly markAuthenticated = (principal: Principal): void => {
    this.principal = principal
    this.isLoggingIn = false
    this.frameBytesMax = this.traffic.limits.requestBytesMax
    this.handler.admitted(this)
  }

  // ---- backpressure -------------------------------------------------------------------------------------------------

  mayHandle(): boolean {
    const { limits } = this.traffic
    if (this.isOpen && this.hadLargeResponse && this.traffic.isTickFull) {
      this.traffic.awaitTurn(this)
      return false
    }
    return (
      this.isOpen &&
      !this.closing &&
      !this.muted &&
      !this.held &&
      this.inFlight < this.traffic.requestsInFlightMax &&
      this.output.bytes <= limits.outputBytesMax
    )
  }

  /** Marks the connection as paused if it must stop reading, and returns true in that case. */
  private pauseIfNeeded(): boolean {
    const needed =
      this.traffic.mustWait(this) || this.input.hasBacklog || !this.mayHandle() || this.traffic.rounds.mustWait(this)
    if (needed && !this.paused) {
      this.paused = true
      this.traffic.stats.connectionsPaused++
      this.traffic.stats.pauses++
    }
    return needed
  }

  private resumeInput(): void {
    this.resumedAtMicros = monotonicMicros()
    this.input.handleBacklog()
    if (this.inputEnded && !this.input.hasBacklog) this.close(null)
    if (!this.isOpen || this.pauseIfNeeded()) return
    this.read()
  }

  private read(): void {
    if (this.paused) {
      this.paused = false
      this.traffic.stats.connectionsPaused--
    }
    this.socket.resumeReading()
  }

  pauseReading(): void {
    if (!this.isOpen || this.finished || this.paused) return
    this.paused = true
    this.traffic.stats.connectionsPaused++
    this.traffic.stats.pauses++
    this.socket.pauseReading()
  }

  resume(): void {
    if (this.isOpen && this.paused && this.mayHandle()) this.resumeInput()
  }

  get hasBacklog(): boolean {
    return this.input.hasBacklog
  }

  get mayRead(): boolean {
    return !this.muted && !this.held
  }

  readonly hold = (): void => {
    assert(!this.held, "only one request at a time may hold a connection")
    this.held = true
    this.pauseReading()
    this.traffic.releasePrivilege(this)
  }

  readonly unhold = (): void => {
    this.held = false
    this.scheduleFlush()
  }

  readonly mute = (throttle?: Throttle): void => {
    if (!this.isOpen || this.finished) return
    if (throttle !== undefined)
      this.throttled ??= new ResponseWait(this, this.traffic.recorder, throttleTexts(throttle))
    this.muted = true
    this.pauseReading()
    this.traffic.releasePrivilege(this)
  }

  readonly unmute = (): void => {
    if (!this.muted) return
    this.muted = false
    this.endThrottle()
    this.scheduleFlush()
  }

  private endThrottle(): void {
    this.throttled?.end()
    this.throttled = undefined
  }

  /** Called when the TLS handshake has failed. */
  readonly onHandshakeFailed = (reason: string): void => this.close(reason === "" ? null : reason)

  // ---- closing ------------------------------------------------------------------------------------------------------

  /**
   * Called when the client has closed its half of the connection. Requests that have arrived are still handled, because
   * a producer with acks=0 does not wait for them.
   */
  readonly onEnd = (): void => {
    this.inputEnded = true
    if (this.closing || !this.input.hasBacklog) this.close(null)
  }

  /** Called when the socket has closed. The kernel and Node no longer access the connection's buffers. */
  readonly onClose = (): void => {
    this.close(null)
    this.output.socketClosed()
    this.onClosed?.()
    this.handler.closed(this)
  }

  readonly close = (reason: string | null): void => {
    if (!this.isOpen) return
    this.isOpen = false
    this.responseRead()
    this.endThrottle()
    if (reason !== null) this.log("closed", reason)
    this.socket.destroy()
    this.traffic.forget(this)
    this.traffic.stats.connectionsOpen--
    if (this.paused) this.traffic.stats.connectionsPaused--
    this.paused = false
    this.dropRequests()
    this.output.drop()
    this.input.drop()
  }

  readonly closeGracefully = (reason: string | null): void => {
    if (!this.isOpen || this.closing) return
    if (reason !== null) this.log("closed", reason)
    this.closing = true
    this.idleSweeps = 0
    this.pauseReading()
    this.scheduleFlush()
  }

  shed(reason: string): void {
    this.close(reason)
  }

  /**
   * Runs the periodic idle check. A connection is idle if it has neither sent nor read anything since the last sweep.
   */
  sweep(): void {
    // A connection that was paused until its turn needs some time to show that its client is still sending.
    const hasHadTurn = this.wasPrivileged && this.traffic.isPrivileged(this)
    this.wasPrivileged = this.traffic.isPrivileged(this)
    if (this.active) {
      this.active = false
      this.idleSweeps = 0
      return
    }
    const { idleSweepsMax, stuckSweepsMax } = this.traffic.limits
    this.idleSweeps++
    if (this.idleSweeps >= stuckSweepsMax && (this.finished || (hasHadTurn && this.mayHandle()))) {
      if (!this.finished) this.traffic.stats.closedStuck++
      this.close(
        this.finished ? null : "the client stopped sending in the middle of a request, which ties up receive memory"
      )
      return
    }
    // A client that waits for a response or for receive memory is not idle. A muted connection can still time out,
    // because its socket is not read, so a disconnect would otherwise go unnoticed.
    const waits = this.inFlight > 0 || (this.paused && !this.muted)
    if (this.idleSweeps < idleSweepsMax || (waits && !this.output.isStuck)) return
    this.traffic.stats.closedIdle++
    this.close(this.output.isStuck ? "the client has not read its responses for connections.max.idle.ms" : null)
  }

  private finishIfDrained(): void {
    if (this.finished || this.first !== undefined || !this.output.isEmpty) return
    // Keep reading and discard the input. Closing with unread bytes makes the kernel send a reset, which can overtake
    // the responses.
    this.finished = true
    this.socket.endWriting()
    this.read()
    this.handler.finished(this)
  }

  private dropRequests(): void {
    for (let request = this.first; request !== undefined;) {
      const { next } = request
      if (request.state === RequestState.HELD) {
        this.output.hold(-request.heldBytes)
        const leases = request.heldLeases
        request.ended()
        if (leases !== undefined) releaseAll(leases)
      }
      request = next
    }
    this.first = undefined
    this.last = undefined
    this.traffic.requestsInFlight -= this.inFlight
    this.inFlight = 0
  }

  /** Closes the connection after a broker bug, so that the bug does not affect the other connections in this tick. */
  private fail(cause: unknown): false {
    this.traffic.stats.closedFailed++
    this.close(`an internal error occurred: ${causeText(cause)}`)
    return false
  }

  closeMalformed(reason: string): void {
    this.traffic.stats.closedMalformed++
    this.close(reason)
  }

  private log(kind: string, reason: string): void {
    this.traffic.warn(kind, `Closed connection ${this.id} from ${this.remoteAddress}:${this.remotePort}: ${reason}.`)
  }
}

/**
 * Returns response parts that stay valid while the response waits for its turn. Large parts are kept by reference if
 * leases protect their memory (see `Request.respond`), and the rest are copied.
 */
function retainParts(
  parts: ReadonlyArray<Uint8Array>,
  leases: ReadonlyArray<Lease> | undefined
): ReadonlyArray<Uint8Array> {
  return parts.map((part) => (leases === undefined || part.length < REFERENCED_BYTES_MIN ? part.slice() : part))
}

const describe = (request: Request): string =>
  `a request (key ${request.apiKey}, version ${request.apiVersion}, correlation id ${request.correlationId})`

const causeText = (cause: unknown): string => (cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
