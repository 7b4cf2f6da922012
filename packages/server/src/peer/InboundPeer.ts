/**
 * An inbound connection from a peer: runs the handshake, then delivers the peer's messages.
 *
 * This side sends only handshake messages and pongs, unless the connection is a tunnel (a two-way byte stream to a
 * service of this node). Invalid bytes close only this connection.
 */

import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import type { ToldTime } from "@chronik-effect/core/log/ClockJumps.ts"
import {
  type ConnectionKind,
  encodeHandshake,
  type LinkKind,
  type TunnelKind
} from "@chronik-effect/core/peer/Handshake.ts"
import type { ClientSocket } from "@chronik-effect/platform/net/NetClient.ts"
import type { NetSocket } from "../io/net/Net.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Credentials, HandshakeAcceptor, type Step } from "./PeerAuthentication.ts"
import { FRAME_BYTES_MAX, FrameType, frame, IncomingFrames, PING_BYTES, timeInPing } from "./PeerFrames.ts"
import type { PeerIdentity, TunnelService } from "./Peers.ts"

export interface InboundEvents {
  /** Returns a reason to reject a peer even though it has authenticated, or undefined. */
  readonly rejects: (peer: PeerIdentity) => string | undefined
  readonly opened: (peer: PeerIdentity, kind: LinkKind) => void
  readonly tunnel: (from: number, kind: TunnelKind) => TunnelService | undefined
  /** Delivers one message. An exception closes the connection, with the error as the reason. */
  readonly message: (peer: number, kind: LinkKind, bytes: Uint8Array, start: number, end: number) => void
  readonly toldTime: (peer: number, told: ToldTime) => void
  readonly drained: () => void
  readonly closed: () => void
  /** Warnings with the same key are logged once in a while. */
  readonly warn: (key: string, message: string) => void
}

const PONG = frame(FrameType.Pong, [])
/** A ping can wait long behind records, so any bytes get a pong after this time (rule 45). */
const PONG_MICROS = 500_000

export class InboundPeer {
  peer: PeerIdentity | undefined
  kind: ConnectionKind = "calls"
  /** Whether anything was received since the last idle check. */
  isActive = true
  /** The service at this end of a tunnel. */
  #service: ClientSocket | undefined
  #isRejected = false
  #pongMicros = monotonicMicros()
  readonly #socket: NetSocket
  readonly #acceptor: HandshakeAcceptor
  readonly #events: InboundEvents
  readonly #frames = new IncomingFrames((type, bytes, start, end) => this.#frame(type, bytes, start, end), true)

  constructor(socket: NetSocket, credentials: Credentials, events: InboundEvents) {
    this.#socket = socket
    this.#acceptor = new HandshakeAcceptor(credentials)
    this.#events = events
    socket.start({
      target: this.#frames.target,
      onRead: (count) => this.#read(count),
      onEnd: () => socket.destroy(),
      onClose: () => {
        this.#frames.close()
        this.#service?.close()
        events.closed()
      }
    })
  }

  get address(): string {
    return this.#socket.remoteAddress
  }

  get isTunnel(): boolean {
    return this.kind !== "calls" && this.kind !== "replicas"
  }

  close(): void {
    this.#socket.destroy()
  }

  #read(count: number): boolean {
    // Only an authenticated peer resets the idle timeout by sending bytes.
    if (this.peer !== undefined) this.isActive = true
    try {
      this.#frames.read(count)
    } catch (error) {
      const who = this.peer === undefined ? this.#socket.remoteAddress : `node ${this.peer.node}`
      this.#events.warn(
        `${error instanceof AssertionError ? "bug" : "protocol"}/${who}`,
        error instanceof AssertionError
          ? `Closed the connection from ${who} because of a bug in this node; please report it. ${error.stack}`
          : `Closed the connection from ${who}: it does not use the chronik-effect peer protocol ` +
              `(${error instanceof Error ? error.message : error}).`
      )
      this.#socket.destroy()
      return false
    }
    if (this.peer === undefined) return true
    if (!this.isTunnel && monotonicMicros() - this.#pongMicros >= PONG_MICROS) this.#pong()
    this.#events.drained()
    return true
  }

  #pong(): void {
    this.#pongMicros = monotonicMicros()
    this.#socket.writeAll(PONG)
  }

  #frame(type: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#isRejected) return
    if (this.peer === undefined) return this.#handshake(bytes.slice(start, end))
    if (type === FrameType.Ping) {
      if (end - start >= PING_BYTES) this.#events.toldTime(this.peer.node, timeInPing(bytes, start))
      return this.#pong()
    }
    if (type !== FrameType.Payload) return
    const { kind } = this
    if (kind === "calls" || kind === "replicas") this.#events.message(this.peer.node, kind, bytes, start, end)
    else this.#service?.write([bytes.slice(start, end)])
  }

  #handshake(bytes: Uint8Array): void {
    const step = this.#checked(this.#acceptor.receive(bytes))
    const response = step._tag === "Answer" ? step.message : step.answer
    if (response !== undefined) this.#socket.writeAll(frame(FrameType.Handshake, [encodeHandshake(response)]))
    if (step._tag === "Refused") {
      this.#isRejected = true
      const { remoteAddress } = this.#socket
      const key = `rejected/${remoteAddress}/${this.#acceptor.caller}`
      this.#events.warn(key, `Rejected a connection from ${remoteAddress}. ${step.sentence}`)
      this.#socket.endWriting()
    } else if (step._tag === "Done") {
      this.#frames.maxBytes = FRAME_BYTES_MAX
      this.peer = step.peer
      this.isActive = true
      const { kind } = this.#acceptor
      this.kind = kind
      if (kind === "calls" || kind === "replicas") this.#events.opened(step.peer, kind)
    }
  }

  #checked(step: Step): Step {
    const message = step._tag === "Done" ? (this.#events.rejects(step.peer) ?? this.#openService(step.peer)) : undefined
    return message === undefined
      ? step
      : { _tag: "Refused", sentence: message, answer: { _tag: "Refused", sentence: message } }
  }

  /** Connects a tunnel to its service. Returns an error message if that is not possible. */
  #openService({ node }: PeerIdentity): string | undefined {
    const { kind } = this.#acceptor
    if (kind === "calls" || kind === "replicas") return undefined
    this.#service = this.#events.tunnel(node, kind)?.(node, {
      data: (bytes) => this.#socket.writeAll(frame(FrameType.Payload, [bytes])),
      closed: () => this.#socket.endWriting()
    })
    return this.#service === undefined
      ? `This node is starting, or does not know node ${node} as a member of the cluster yet.`
      : undefined
  }
}
