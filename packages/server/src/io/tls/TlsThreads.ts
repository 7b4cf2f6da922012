/**
 * Moves the TLS work of client connections, handshakes included, from the event loop to worker threads. Each connection
 * stays in one thread, and only its decrypted bytes reach the event loop.
 *
 * The threads start with the node, so that no handshake waits for one. If a thread fails, its connections close.
 * All later connections then stay on the event loop, as they do if this version of Node cannot transfer sockets.
 */
import * as net from "node:net"
import { Worker } from "node:worker_threads"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import type { NetSocket } from "../net/Net.ts"
import { type Item, makeRing, ThreadChannel } from "../threads/ThreadChannel.ts"
import type { TlsServer } from "./TlsServer.ts"
import type { Adoption, ThreadCommand, ThreadEvent, ThreadRings } from "./TlsThreadMessages.ts"
import { TlsThreadSocket } from "./TlsThreadSocket.ts"
import { tlsThreadSource } from "./TlsThreadSource.ts"

/** Node versions that transfer sockets reject an unconnected one with an error code of their own. */
export const transfersSockets = (): boolean => {
  const socket = new net.Socket()
  try {
    structuredClone(socket, { transfer: [socket as never] })
    return false
  } catch (error) {
    return codeOf(error) === "ERR_WORKER_HANDLE_NOT_TRANSFERABLE"
  }
}

/** The thread inherits none of the process's options, for the same reasons as a codec thread. */
export const startTlsThread = (rings: ThreadRings): Worker =>
  new Worker(tlsThreadSource, {
    workerData: rings,
    env: {},
    execArgv: [],
    name: "tls",
    resourceLimits: { codeRangeSizeMb: 16, maxYoungGenerationSizeMb: 8 }
  })

export interface TlsThreadOptions {
  readonly count: number
  readonly warn: (message: string) => void
  /** Called at most once, when the first thread fails. */
  readonly onFailure: (cause: string) => void
  readonly start?: typeof startTlsThread
}

class TlsThread {
  readonly worker: Worker
  /** Resolves when the thread has loaded its program, or has exited. */
  readonly started: Promise<unknown>
  readonly sockets = new Map<number, TlsThreadSocket>()
  readonly #channel: ThreadChannel<ThreadCommand, ThreadEvent>
  #lastId = 0

  constructor({ warn, start = startTlsThread }: TlsThreadOptions, onLost: (reason: string) => void) {
    const rings: ThreadRings = { toThread: makeRing(), fromThread: makeRing() }
    this.worker = start(rings)
    this.started = new Promise((resolve) => this.worker.once("message", resolve).once("exit", resolve))
    this.#channel = new ThreadChannel({
      outgoing: rings.toThread,
      incoming: rings.fromThread,
      post: (items, transfers) => this.worker.postMessage(items, transfers),
      later: runtime.afterCallback,
      onBytes: (id, bytes) => this.sockets.get(id)?.onBytes(bytes),
      onEvent: (event) => (event._tag === "Warning" ? warn(event.message) : this.#deliver(event))
    })
    this.worker.on("message", (items: Array<Item<ThreadEvent>>) => this.#channel.receive(items))
    this.worker.on("error", (error) => onLost(reasonOf(error)))
    this.worker.on("exit", (code) => {
      onLost(`it exited with code ${code}`)
      for (const id of [...this.sockets.keys()]) this.#deliver({ _tag: "Close", id })
    })
  }

  secure(plain: NetSocket, settings: Pick<Adoption, "files" | "clients">): NetSocket {
    const id = ++this.#lastId
    const secured = new TlsThreadSocket(id, plain, this.#channel, () => {
      const adoption: Adoption = { id, socket: plain.detach(), ...settings }
      this.sockets.set(id, secured)
      try {
        // Node's type declarations do not list sockets as transferable.
        this.worker.postMessage(adoption, [adoption.socket as never])
      } catch (error) {
        adoption.socket.destroy()
        const reason = `it cannot be passed to a TLS thread: ${reasonOf(error)}`
        runtime.afterCallback(() => {
          this.#deliver({ _tag: "HandshakeFailed", id, reason })
          this.#deliver({ _tag: "Close", id })
        })
      }
    })
    return secured
  }

  #deliver(event: Exclude<ThreadEvent, { readonly _tag: "Warning" }>): void {
    const socket = this.sockets.get(event.id)
    if (event._tag === "Close") this.sockets.delete(event.id)
    socket?.onEvent(event)
  }
}

export class TlsThreads {
  readonly #options: TlsThreadOptions
  readonly #threads: Array<TlsThread> = []
  #isUsable = runtime.hasThreads && transfersSockets()

  constructor(options: TlsThreadOptions) {
    this.#options = options
  }

  /** Starts the threads, and resolves when they are ready or have failed. */
  async start(): Promise<void> {
    try {
      while (this.#isUsable && this.#threads.length < this.#options.count) {
        this.#threads.push(new TlsThread(this.#options, this.#onLost))
      }
    } catch (error) {
      this.#onLost(reasonOf(error))
    }
    await Promise.all(this.#threads.map(({ started }) => started))
  }

  /** Like `TlsServer.secure`. Call `start` on the result at once. */
  secure(server: TlsServer, plain: NetSocket): NetSocket {
    const { clients } = server
    // Each thread has its own default ciphers and CAs, and an embedding program may have changed those of this thread.
    const files = { ciphers: process.getBuiltinModule("node:tls").DEFAULT_CIPHERS, ...server.settings() }
    const usesDefaultCas = clients !== "none" && files.ca === undefined
    const thread = usesDefaultCas ? undefined : this.#leastBusy()
    return thread?.secure(plain, { files, clients }) ?? server.secure(plain)
  }

  /** Ends the threads, and with them any connections that they still have. */
  async close(): Promise<void> {
    this.#isUsable = false
    await Promise.all(this.#threads.map(({ worker }) => worker.terminate()))
  }

  #leastBusy(): TlsThread | undefined {
    if (!this.#isUsable) return undefined
    return this.#threads.reduce((best, next) => (next.sockets.size < best.sockets.size ? next : best))
  }

  readonly #onLost = (reason: string): void => {
    if (!this.#isUsable) return
    this.#isUsable = false
    this.#options.onFailure(reason)
  }
}
