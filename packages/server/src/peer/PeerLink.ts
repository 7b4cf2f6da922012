/**
 * An outbound connection to a peer: connects, runs the handshake, sends frames, and reconnects after a failure.
 *
 * Frames are dropped immediately while the connection is down. While it is up, the frames of one event-loop tick are
 * sent in a single write. Once more than `unsentBytesMax` bytes are unsent, further frames are dropped, which bounds
 * the memory that a slow peer can use. A peer that responds to no ping for the session timeout is considered down,
 * because a network failure does not close connections.
 */

import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import type { ToldTime } from "@chronik-effect/core/log/ClockJumps.ts"
import { encodeHandshake, type LinkKind } from "@chronik-effect/core/peer/Handshake.ts"
import { NameCache } from "@chronik-effect/platform/net/NameCache.ts"
import {
  type ClientSocket,
  type ClientSocketHandlers,
  type ConnectFailed,
  connectSocket
} from "@chronik-effect/platform/net/NetClient.ts"
import { Deferred, Duration, Effect, Exit, Random } from "effect"
import { type EndOfTickTask, type EventLoopTick, monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Credentials, HandshakeInitiator, type Step } from "./PeerAuthentication.ts"
import { FrameType, frame, IncomingFrames, pingFrame } from "./PeerFrames.ts"
import type { PeerAddress, PeerIdentity, PeerOutage } from "./Peers.ts"

export interface LinkParts {
  readonly peer: PeerAddress
  readonly kind: LinkKind
  readonly credentials: Credentials
  readonly turn: EventLoopTick
  readonly unsentBytesMax: number
  /** Returns the current session timeout. */
  readonly sessionMs: () => number
  /** Returns the time that a ping carries. */
  readonly time: () => ToldTime
  readonly opened: (peer: PeerIdentity) => void
  readonly broken: () => void
  /** Called when this node has rejected the peer because of its revision. */
  readonly outdated: (peer: PeerIdentity, sentence: string) => void
  /** Called when the connection is refused because nothing listens at the peer's address. */
  readonly connectionRefused: () => void
}

/** Why a connection ended, or could not be opened. */
type LinkEnd = { readonly sentence: string } & (
  | { readonly _tag: "not-connected"; readonly code: string }
  /** `rejected` means that the other side has responded, but is not the peer or does not accept this node. */
  | { readonly _tag: "rejected" | "closed" | "no-handshake" | "silent" }
)

const kindOf = (end: LinkEnd): string => (end._tag === "not-connected" ? end.code : end._tag)

const CONNECT_MS_MAX = 1_000
export const HANDSHAKE_MS_MAX = 2_000
export const PING_MS = 1_000
/** A peer may miss a few pings, however short the session timeout is. */
export const SILENCE_MS_MIN = 3_000
/**
 * The delay before reconnecting after an established connection broke. It is short so that a crash is detected quickly:
 * a refused connection shows that the peer's process has exited.
 */
const RECONNECT_MS = 5
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 1_000

const NO_HANDSHAKE: LinkEnd = {
  _tag: "no-handshake",
  sentence: "The node accepted the connection but did not respond to the handshake."
}

export class PeerLink implements EndOfTickTask {
  readonly #parts: LinkParts
  readonly #names = new NameCache()
  #socket: ClientSocket | undefined
  #open = false
  #closedMicros = monotonicMicros()
  #staged: Array<Uint8Array> = []
  #sent: Array<() => void> = []
  #stagedBytes = 0
  #scheduled = false
  #responded = true
  /** Set while the link waits before its next attempt. */
  #pause: Deferred.Deferred<void> | undefined
  /** Whether a ping has gone unanswered, and whether `retryNow` was called since. A response clears both. */
  #isSilent = false
  #isUpElsewhere = false
  /** Whether `retryNow` was called during the current attempt. */
  #skipNextPause = false
  /** Why the last attempt ended. Undefined while the link is open. */
  #lastEnd: LinkEnd | undefined

  constructor(parts: LinkParts) {
    this.#parts = parts
  }

  get peer(): PeerAddress {
    return this.#parts.peer
  }

  /** Opens a new socket to the peer, without a handshake. */
  connect(handlers: ClientSocketHandlers): Effect.Effect<ClientSocket, ConnectFailed> {
    const { host, port } = this.#parts.peer
    return connectSocket({ host, port, timeoutMs: CONNECT_MS_MAX, names: this.#names }, handlers)
  }

  get open(): boolean {
    return this.#open
  }

  get unsentBytes(): number {
    return this.#stagedBytes + (this.#socket?.bufferedBytes() ?? 0)
  }

  /** Stages a frame. Returns false if it was dropped. */
  send(parts: ReadonlyArray<Uint8Array>, sent: (() => void) | undefined): boolean {
    if (!this.#open || this.unsentBytes > this.#parts.unsentBytesMax) {
      sent?.()
      return false
    }
    for (const part of frame(FrameType.Payload, parts)) {
      this.#staged.push(part)
      this.#stagedBytes += part.length
    }
    if (sent !== undefined) this.#sent.push(sent)
    if (!this.#scheduled) {
      this.#scheduled = true
      this.#parts.turn.add(this)
    }
    return true
  }

  onTickEnd(): void {
    this.#scheduled = false
    const parts = this.#staged
    const callbacks = this.#sent
    this.#staged = []
    this.#sent = []
    this.#stagedBytes = 0
    const done =
      callbacks.length === 0
        ? undefined
        : () => {
            for (const sent of callbacks) sent()
          }
    if (this.#socket === undefined || parts.length === 0) done?.()
    else this.#socket.write(parts, done)
  }

  /** Keeps the link connected until it is interrupted. */
  readonly run: Effect.Effect<never> = Effect.gen({ self: this }, function* () {
    let failures = 0
    while (true) {
      this.#skipNextPause = false
      const { wasOpen, end } = yield* this.#runOnce().pipe(Effect.onExit(() => Effect.sync(() => this.#close())))
      failures = wasOpen ? 0 : failures + 1
      const isRepeated = this.#lastEnd !== undefined && kindOf(this.#lastEnd) === kindOf(end)
      this.#lastEnd = end
      if (!isRepeated) {
        const { node, host, port } = this.#parts.peer
        yield* Effect.logWarning(`No connection to node ${node} at ${host}:${port}; retrying. ${end.sentence}`)
      }
      const most = Math.min(RETRY_MS_MIN * 2 ** failures, RETRY_MS_MAX)
      const pauseMs = wasOpen ? RECONNECT_MS : RETRY_MS_MIN + (most - RETRY_MS_MIN) * (yield* Random.next)
      if (this.#skipNextPause) continue
      this.#pause = Deferred.makeUnsafe<void>()
      yield* Effect.timeoutOption(Deferred.await(this.#pause), Duration.millis(pauseMs))
      this.#pause = undefined
    }
  })

  /** Returns the link's condition. A lost connection counts only when it has lasted as long as a peer may be silent. */
  condition(): PeerOutage | undefined {
    if (this.#lastEnd === undefined) return undefined
    const { node, host, port } = this.#parts.peer
    const fields = { peer: node, address: `${host}:${port}`, cause: this.#lastEnd.sentence }
    if (this.#lastEnd._tag === "rejected") return { _tag: "peer-rejected", ...fields }
    const closedMs = (monotonicMicros() - this.#closedMicros) / 1_000
    return closedMs < this.#silenceMsMax() ? undefined : { _tag: "peer-unreachable", ...fields }
  }

  /** Whether the last attempt found no process of the peer. A frozen process still accepts connections. */
  get isVacant(): boolean {
    return this.#lastEnd !== undefined && this.#lastEnd._tag !== "no-handshake" && this.#lastEnd._tag !== "silent"
  }

  #silenceMsMax(): number {
    return Math.max(SILENCE_MS_MIN, this.#parts.sessionMs())
  }

  /** Describes a missing connection for the listing of fibers. */
  readonly outage = {
    waitsFor: (): string | undefined => (this.#open ? undefined : `node ${this.#parts.peer.node} is not connected`),
    waitingMicros: (): number => monotonicMicros() - this.#closedMicros
  }

  /**
   * Signals that the peer is up. A waiting link retries immediately, and a link that is connecting skips its next wait.
   * A link that is already silent stops waiting for the session timeout, because it may lead to a host that is gone.
   */
  retryNow(): void {
    this.#isUpElsewhere = this.#isSilent
    if (this.#pause !== undefined) Deferred.doneUnsafe(this.#pause, Exit.void)
    else this.#skipNextPause = !this.#open
  }

  /** Runs one connection from connect to close, and returns the reason why it ended. */
  #runOnce(): Effect.Effect<{ readonly wasOpen: boolean; readonly end: LinkEnd }> {
    const { peer, kind, credentials } = this.#parts
    return Effect.gen({ self: this }, function* () {
      const ended = Deferred.makeUnsafe<LinkEnd>()
      const handshakeDone = Deferred.makeUnsafe<PeerIdentity>()
      const end = (reason: LinkEnd) => void Deferred.doneUnsafe(ended, Effect.succeed(reason))
      const caller = new HandshakeInitiator(credentials, peer.node)
      const frames = new IncomingFrames((type, bytes, start, stop) => {
        this.#responded = true
        this.#isSilent = false
        this.#isUpElsewhere = false
        if (type === FrameType.Handshake) this.#handshake(caller.receive(bytes.slice(start, stop)), end, handshakeDone)
      })
      const connected = yield* Effect.result(
        this.connect({
          data: (bytes) => feedFrames(frames, bytes, (sentence) => end({ _tag: "rejected", sentence })),
          closed: (reason) => end({ _tag: "closed", sentence: `The connection ended: ${reason}.` })
        })
      )
      if (connected._tag === "Failure") {
        const { code, isAnswered, message: sentence } = connected.failure
        if (code === "ECONNREFUSED") this.#parts.connectionRefused()
        const failure: LinkEnd = isAnswered ? { _tag: "rejected", sentence } : { _tag: "not-connected", code, sentence }
        return { wasOpen: false, end: failure }
      }
      this.#socket = connected.success
      this.#socket.write(frame(FrameType.Handshake, [encodeHandshake(caller.hello(kind))]))
      const greeted = yield* Effect.raceFirst(Deferred.await(handshakeDone), Deferred.await(ended)).pipe(
        Effect.timeoutOrElse({ duration: HANDSHAKE_MS_MAX, orElse: () => Effect.succeed(NO_HANDSHAKE) })
      )
      if ("_tag" in greeted) return { wasOpen: false, end: greeted }
      this.#open = true
      this.#skipNextPause = false
      this.#lastEnd = undefined
      this.#parts.opened(greeted)
      return { wasOpen: true, end: yield* Effect.raceFirst(Deferred.await(ended), this.#pingUntilSilent()) }
    })
  }

  #handshake(step: Step, end: (reason: LinkEnd) => void, handshakeDone: Deferred.Deferred<PeerIdentity>): void {
    const response = step._tag === "Answer" ? step.message : step.answer
    if (response !== undefined) this.#socket?.write(frame(FrameType.Handshake, [encodeHandshake(response)]))
    if (step._tag === "Refused" && step.outdated !== undefined) this.#parts.outdated(step.outdated, step.sentence)
    if (step._tag === "Refused") end({ _tag: "rejected", sentence: printable(step.sentence) })
    else if (step._tag === "Done") Deferred.doneUnsafe(handshakeDone, Effect.succeed(step.peer))
  }

  /** Pings the peer, and completes when it has not responded for too long. */
  #pingUntilSilent(): Effect.Effect<LinkEnd> {
    return Effect.gen({ self: this }, function* () {
      let silentMs = 0
      this.#responded = true
      while (silentMs < (this.#isUpElsewhere ? SILENCE_MS_MIN : this.#silenceMsMax())) {
        if (this.#responded) silentMs = 0
        this.#responded = false
        this.#socket?.write(pingFrame(this.#parts.time()))
        yield* Effect.sleep(Duration.millis(PING_MS))
        this.#isSilent = !this.#responded
        if (this.#isSilent) silentMs += PING_MS
      }
      return { _tag: "silent", sentence: `The node is down: it has not responded for ${silentMs} ms.` } as const
    })
  }

  #close(): void {
    const wasOpen = this.#open
    this.#open = false
    this.#socket?.close()
    this.#socket = undefined
    if (wasOpen) this.#closedMicros = monotonicMicros()
    if (wasOpen) this.#parts.broken()
  }
}

/**
 * Copies a received chunk into the frame buffer. The copy is cheap, because an outbound connection receives little
 * data.
 */
export const feedFrames = (frames: IncomingFrames, bytes: Uint8Array, end: (message: string) => void): void => {
  try {
    for (let at = 0; at < bytes.length;) {
      const target = frames.target()
      const count = Math.min(target.length, bytes.length - at)
      target.set(bytes.subarray(at, at + count))
      at += count
      frames.read(count)
    }
  } catch (error) {
    if (error instanceof AssertionError) return end(`This node has a bug; please report it. ${error.stack}`)
    end(
      "The other side does not use the chronik-effect peer protocol: " +
        `${error instanceof Error ? error.message : error}.`
    )
  }
}
