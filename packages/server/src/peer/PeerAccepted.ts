/**
 * One connection that a peer opened to this node: handshake, then its messages, until it ends.
 *
 * Nothing is answered here but the handshake and pings. Bytes that are no message end the connection and nothing else.
 */
import { encodeHandshake, type LinkKind } from "@chronik-effect/core/peer/Handshake.ts"
import type { NetSocket } from "../io/Net.ts"
import { Called, type Credentials, type Step } from "./PeerAuthentication.ts"
import { FRAME_BYTES_MAX, FrameType, frame, IncomingFrames } from "./PeerFrames.ts"
import type { PeerIdentity } from "./Peers.ts"

export interface AcceptedEvents {
  /** Why this peer is not taken, though it has proved that it belongs here. */
  readonly refuses: (peer: PeerIdentity) => string | undefined
  readonly opened: (peer: PeerIdentity, kind: LinkKind) => void
  /** One message. May throw: the connection then ends with that reason. */
  readonly message: (peer: number, kind: LinkKind, bytes: Uint8Array, start: number, end: number) => void
  readonly drained: () => void
  readonly closed: () => void
  readonly warn: (sentence: string) => void
}

const PONG = frame(FrameType.Pong, [])

export class PeerAccepted {
  peer: PeerIdentity | undefined
  kind: LinkKind = "calls"
  /** Of the watch that ends silent connections: whether anything came since it last looked. */
  heard = true
  readonly #socket: NetSocket
  readonly #called: Called
  readonly #events: AcceptedEvents
  readonly #frames = new IncomingFrames((type, bytes, start, end) => this.#frame(type, bytes, start, end))

  constructor(socket: NetSocket, credentials: Credentials, events: AcceptedEvents) {
    this.#socket = socket
    this.#called = new Called(credentials)
    this.#events = events
    socket.start({
      target: this.#frames.target,
      onRead: (count) => this.#read(count),
      onEnd: () => socket.destroy(),
      onClose: events.closed
    })
  }

  close(): void {
    this.#socket.destroy()
  }

  #read(count: number): boolean {
    this.heard = true
    try {
      this.#frames.read(count)
    } catch (error) {
      const who = this.peer === undefined ? this.#socket.remoteAddress : `node ${this.peer.node}`
      this.#events.warn(
        `The connection from ${who} was closed: what came does not speak the protocol of chronik-effect's nodes (${error instanceof Error ? error.message : error}).`
      )
      this.#socket.destroy()
      return false
    }
    if (this.peer !== undefined) this.#events.drained()
    return true
  }

  #frame(type: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.peer === undefined) return this.#handshake(bytes.slice(start, end))
    if (type === FrameType.Ping) this.#socket.writeAll(PONG)
    else if (type === FrameType.Payload) this.#events.message(this.peer.node, this.kind, bytes, start, end)
  }

  #handshake(bytes: Uint8Array): void {
    const step = this.#judged(this.#called.receive(bytes))
    const answer = step._tag === "Answer" ? step.message : step.answer
    if (answer !== undefined) this.#socket.writeAll(frame(FrameType.Handshake, [encodeHandshake(answer)]))
    if (step._tag === "Refused") {
      this.#events.warn(`A connection from ${this.#socket.remoteAddress} was refused. ${step.sentence}`)
      this.#socket.endWriting()
    } else if (step._tag === "Done") {
      this.#frames.maxBytes = FRAME_BYTES_MAX
      this.peer = step.peer
      this.kind = this.#called.kind
      this.#events.opened(step.peer, this.kind)
    }
  }

  #judged(step: Step): Step {
    const sentence = step._tag === "Done" ? this.#events.refuses(step.peer) : undefined
    return sentence === undefined ? step : { _tag: "Refused", sentence, answer: { _tag: "Refused", sentence } }
  }
}
