/**
 * Batches the messages that this node's replicas send to one peer in one event-loop tick. All partitions share a frame,
 * which keeps the overhead per message small.
 *
 * A frame reuses the memory of the earlier frames once they are all sent. Small batches are copied into the frame, so
 * new memory for each frame would cause frequent full garbage collections.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { encodeReplicaMessage, encodeSenderAndReceiver, isCopied } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { sameReplica } from "@chronik-effect/core/replication/Assignment.ts"
import type { ReplicationMessage } from "@chronik-effect/core/replication/Proposal.ts"
import type { EndOfTickTask, EventLoopTick } from "../io/process/EventLoopTick.ts"
import type { PeerLink } from "./PeerLink.ts"

/**
 * A new frame is started after this many bytes, so that the peer can begin processing before everything has arrived.
 */
const BATCH_BYTES_MAX = 128 * 1024

type Message = ReplicationMessage<Uint8Array>

export class ReplicaRequests implements EndOfTickTask {
  readonly #link: PeerLink
  readonly #turn: EventLoopTick
  readonly #dropped: () => void
  readonly #writer = new Writer()
  /** The first message of the frame that is being built, or undefined if there is no such frame. */
  #first: Message | undefined
  #sent: Array<() => void> = []
  /** The number of finished frames whose bytes the link still needs. */
  #unsentFrames = 0
  #scheduled = false

  /** `dropped` is called when messages are lost because the peer is not reading. */
  constructor(link: PeerLink, turn: EventLoopTick, dropped: () => void) {
    this.#link = link
    this.#turn = turn
    this.#dropped = dropped
  }

  /** Adds a message to the frame. `sent` is called once the message's bytes are no longer needed. */
  send(message: Message, sent: (() => void) | undefined): void {
    if (!this.#link.open) return sent?.()
    const first = this.#first
    if (first !== undefined && (this.#writer.length >= BATCH_BYTES_MAX || !hasSameEnds(first, message))) this.#flush()
    if (this.#first === undefined) {
      this.#first = message
      if (this.#unsentFrames === 0) this.#writer.rewind()
      encodeSenderAndReceiver(this.#writer, message)
    }
    encodeReplicaMessage(this.#writer, message)
    if (sent !== undefined) {
      if (isCopied(message)) sent()
      else this.#sent.push(sent)
    }
    if (this.#scheduled) return
    this.#scheduled = true
    this.#turn.add(this)
  }

  onTickEnd(): void {
    this.#scheduled = false
    if (this.#first !== undefined) this.#flush()
  }

  #flush(): void {
    const callbacks = this.#sent
    this.#sent = []
    this.#first = undefined
    const parts = this.#writer.finish()
    const isOpen = this.#link.open
    this.#unsentFrames++
    const done = () => {
      assert(this.#unsentFrames > 0, "a frame must be reported as sent only once")
      this.#unsentFrames--
      for (const sent of callbacks) sent()
    }
    if (!this.#link.send(parts, done) && isOpen) this.#dropped()
  }
}

const hasSameEnds = (a: Message, b: Message): boolean =>
  (a.to === b.to || sameReplica(a.to, b.to)) && (a.from === b.from || sameReplica(a.from, b.from))
