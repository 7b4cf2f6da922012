/**
 * The network between the nodes of a test cluster: byte streams in memory, on which the real peer protocol runs.
 *
 * It needs no ports, so clusters that start at the same time cannot collide, and a node cannot reach anything outside
 * its own cluster. It behaves like TCP. Between nodes that cannot reach each other, connections stay open, bytes wait
 * until the path is back, and attempts to connect time out. A node that is down refuses connections.
 */

import {
  type ClientSocket,
  type ClientSocketHandlers,
  type Connect,
  ConnectFailed
} from "@chronik-effect/platform/net/NetClient.ts"
import type { PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import type { Listening, NetSocket, SocketEvents } from "@chronik-effect/server/io/net/Net.ts"
import { afterCallback, afterNextPoll } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { Effect } from "effect"

/** Nothing binds or resolves this address. */
export const peerAddressOf = (node: number): PeerSetting => ({ node, host: `node-${node}.in-process`, port: 9093 })

/** One end of a connection. */
class End {
  readonly node: number
  other: End = this
  /** Undefined until the node reads from this end. */
  receiver: ClientSocketHandlers | undefined
  /** What has not been delivered to this end yet. `null` is the end of the stream. */
  readonly inbox: Array<Uint8Array | null> = []
  /** The sender limits this, as it does for a socket that is not read. */
  inboxBytes = 0
  isOpen = true
  readonly #network: PeerNetwork

  constructor(network: PeerNetwork, node: number) {
    this.#network = network
    this.node = node
    network.ends.add(this)
  }

  send(parts: ReadonlyArray<Uint8Array>): void {
    const { other } = this
    if (!this.isOpen || !other.isOpen) return
    const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
    let at = 0
    for (const part of parts) {
      bytes.set(part, at)
      at += part.length
    }
    other.inbox.push(bytes)
    other.inboxBytes += bytes.length
    this.#network.wake()
  }

  close(reason = "it was closed locally"): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.#network.ends.delete(this)
    this.other.inbox.push(null)
    this.#network.wake()
    afterCallback(() => this.receiver?.closed(reason))
  }

  deliver(): void {
    const { receiver } = this
    if (receiver === undefined) return
    this.inboxBytes = 0
    for (const bytes of this.inbox.splice(0)) {
      if (bytes === null) this.close("the peer closed it")
      else if (this.isOpen) receiver.data(bytes)
    }
  }
}

const clientSocketOf = (end: End): ClientSocket => ({
  write: (parts, sent) => {
    end.send(parts)
    sent?.()
  },
  bufferedBytes: () => end.other.inboxBytes,
  close: () => end.close()
})

const receiverOf = (events: SocketEvents): ClientSocketHandlers => ({
  data: (bytes) => {
    for (let at = 0; at < bytes.length;) {
      const target = events.target()
      const count = Math.min(target.length, bytes.length - at)
      target.set(bytes.subarray(at, at + count))
      at += count
      // The peer port stops reading only from a connection that it has closed.
      if (!events.onRead(count)) return
    }
  },
  closed: events.onClose
})

const unsupported = (): never => {
  throw new Error("A connection between the nodes of a test cluster supports neither TLS nor flow control.")
}

const acceptedSocketOf = (end: End): NetSocket => ({
  remoteAddress: peerAddressOf(end.other.node).host,
  remotePort: 0,
  unsentBytes: 0,
  start: (events) => {
    end.receiver = receiverOf(events)
  },
  write: (bytes) => end.send([bytes]),
  writeAll: (chunks) => end.send(chunks),
  whenSent: afterCallback,
  endWriting: () => end.close(),
  destroy: () => end.close(),
  detach: unsupported,
  pauseReading: unsupported,
  resumeReading: unsupported
})

/** The network interface of one incarnation of a node. */
export interface PeerInterface {
  readonly listening: Listening
  readonly connect: Connect
  /** Closes the peer port and all connections, for good. */
  readonly close: () => void
}

interface Attempt {
  readonly from: number
  readonly to: number
  readonly complete: () => void
}

export class PeerNetwork {
  readonly ends = new Set<End>()
  readonly #nodes: ReadonlyArray<number>
  readonly #canReach: (from: number, to: number) => boolean
  readonly #listeners = new Map<number, (socket: NetSocket) => void>()
  readonly #attempts = new Set<Attempt>()
  #isAwake = false

  /** Call `wake` whenever the result of `canReach` changes. */
  constructor(nodes: ReadonlyArray<number>, canReach: (from: number, to: number) => boolean) {
    this.#nodes = nodes
    this.#canReach = canReach
  }

  /** Delivers what can be delivered. It waits for the next poll, so that the nodes cannot starve their clients. */
  wake(): void {
    if (this.#isAwake) return
    this.#isAwake = true
    afterNextPoll(() => {
      this.#isAwake = false
      for (const attempt of [...this.#attempts]) {
        if (this.#canReach(attempt.from, attempt.to) && this.#attempts.delete(attempt)) attempt.complete()
      }
      for (const end of this.ends) if (end.inbox.length > 0 && this.#canReach(end.other.node, end.node)) end.deliver()
    })
  }

  attach(node: number): PeerInterface {
    let isAttached = true
    const stopAccepting = (): void => void (isAttached && this.#listeners.delete(node))
    return {
      listening: {
        ...peerAddressOf(node),
        accept: (onSocket) => void (isAttached && this.#listeners.set(node, onSocket)),
        stopAccepting
      },
      connect: ({ host, port, timeoutMs }, handlers) => {
        const failed = (code: string) => Effect.fail(new ConnectFailed({ host, port, code }))
        const to = this.#nodes.find((other) => peerAddressOf(other).host === host)
        if (to === undefined) return failed("a node of a test cluster connects only to its peers")
        return Effect.callback<ClientSocket, ConnectFailed>((resume) => {
          const complete = (): void => {
            const socket = isAttached ? this.#open(node, to, handlers) : undefined
            resume(socket === undefined ? failed("ECONNREFUSED") : Effect.succeed(socket))
          }
          const attempt = { from: node, to, complete }
          this.#attempts.add(attempt)
          this.wake()
          return Effect.sync(() => this.#attempts.delete(attempt))
        }).pipe(Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => failed("timeout") }))
      },
      close: () => {
        if (!isAttached) return
        stopAccepting()
        isAttached = false
        for (const end of this.ends) if (end.node === node) end.close()
      }
    }
  }

  #open(from: number, to: number, handlers: ClientSocketHandlers): ClientSocket | undefined {
    const accept = this.#listeners.get(to)
    if (accept === undefined) return undefined
    const [client, server] = [new End(this, from), new End(this, to)]
    client.other = server
    server.other = client
    client.receiver = handlers
    accept(acceptedSocketOf(server))
    return clientSocketOf(client)
  }
}
