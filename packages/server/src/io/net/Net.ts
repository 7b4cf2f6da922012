/**
 * TCP for the Kafka listener: binds ports, accepts connections, and reads into memory that the caller provides.
 *
 * Node can read into a given buffer (`onread`) for a *client* socket, but not for an accepted socket. The accepted
 * handle is therefore moved into a new socket that has `onread`. This needs three fields that are not part of Node's
 * API, so they are checked on each accept. If they are missing (or with `receive: "data"`), the data of the socket's
 * ordinary 'data' events is copied into the same buffer. Both modes have the same interface: `target` returns the
 * buffer for the next bytes, and `onRead` reports that they have arrived.
 *
 * Framing, output buffering, timers and TLS are deliberately left to other modules.
 *
 * **Ownership** The socket writes to the memory returned by `target` until `onClose` or the next call of `target`.
 */

import * as net from "node:net"
import { idleDescriptor, writeTo } from "@chronik-effect/platform/net/DirectWrite.ts"
import { Context, Data, Effect, type Scope } from "effect"
import { portHolder } from "./PortHolder.ts"

export interface ListenOptions {
  readonly host: string
  /** The port to bind, or 0 for any free port. */
  readonly port: number
  /** How accepted sockets read. `data` is the fallback, which tests can force. */
  readonly receive?: "onread" | "data"
  /** The number of connections that the kernel queues until they are accepted. */
  readonly backlog?: number
}

/** Callbacks from a socket to its owner. None of them may throw. */
export interface SocketEvents {
  readonly target: () => Uint8Array
  /** Return false to pause reading until `resumeReading`. */
  readonly onRead: (count: number) => boolean
  /** The peer has sent everything. This can happen while reading is paused. The owner must close the socket. */
  readonly onEnd: () => void
  readonly onClose: () => void
}

/** The additional callbacks of a TLS socket. */
export interface FeedEvents extends SocketEvents {
  /** Called when the handshake has completed. Data follows. */
  readonly onSecured?: (peer: { readonly subject: string | undefined }) => void
  /** Called when the handshake has failed. `reason` is a sentence fragment, or empty if there is nothing to report. */
  readonly onHandshakeFailed?: (reason: string) => void
}

export interface NetSocket {
  /**
   * Returns Node's socket so that TLS can wrap it. Call it instead of `start`; afterwards, only `destroy` may be
   * called.
   */
  readonly detach: () => net.Socket
  readonly remoteAddress: string
  readonly remotePort: number
  /** Bytes written but not yet accepted by the kernel. */
  readonly unsentBytes: number
  /**
   * The descriptor for an immediate write that bypasses the stream (`DirectWrite`). -1 or absent if such a write is not
   * possible now.
   */
  readonly descriptor?: number
  readonly isDestroyed?: boolean
  /** Starts reading. Call it once. */
  readonly start: (events: FeedEvents) => void
  readonly write: (bytes: Uint8Array) => void
  /** Writes all chunks, in one system call if possible. */
  readonly writeAll: (chunks: ReadonlyArray<Uint8Array>) => void
  /**
   * Calls back once the kernel has accepted everything written so far. Does not call back if the socket fails first.
   */
  readonly whenSent: (callback: () => void) => void
  readonly pauseReading: () => void
  readonly resumeReading: () => void
  /** Half-closes the connection after the data already written. */
  readonly endWriting: () => void
  readonly destroy: () => void
}

export interface Listening {
  readonly host: string
  readonly port: number
  /**
   * Delivers connections, starting with those that arrived since the port was bound. Call it once. `onFailure` reports
   * a failed accept. A port that accepts only one connection per tick also calls `onTickUsed` for each.
   */
  readonly accept: (
    onSocket: (socket: NetSocket) => void,
    onFailure: (message: string) => void,
    onTickUsed?: () => void
  ) => void
  /** Refuses new connections. Existing connections stay open. */
  readonly stopAccepting: () => void
}

/** The port could not be bound. `message` says what to do. */
export class ListenError extends Data.TaggedError("ListenError")<{
  readonly code: string
  readonly host: string
  readonly port: number
  readonly message: string
}> {}

const EMPTY = new Uint8Array(0)
const BACKLOG = 1024

export type Listen = (options: ListenOptions) => Effect.Effect<Listening, ListenError, Scope.Scope>

/**
 * Binds the port immediately. Closing the scope closes the port but not the connections, which belong to the caller of
 * `accept`.
 */
export const listen: Listen = (options) => Effect.flatMap(Ports, (bindPort) => bindPort(options))

const bindLocal: Listen = (options) =>
  Effect.suspend(() => {
    const server = net.createServer({ pauseOnConnect: true, noDelay: true, keepAlive: true })
    const listening = makeAcceptQueue(server, options)
    // A node may start over in the same process. Clients that were still waiting would then wait for their timeout.
    const bound = Effect.acquireRelease(bind(server, options, listening.failed), () =>
      Effect.sync(listening.port.stopAccepting)
    )
    return Effect.map(bound, (port) => ({ ...listening.port, port }))
  })

/** Binds the server and returns its port. Later errors go to `onError`. The server is closed with the scope. */
export const bind = (
  server: net.Server,
  options: ListenOptions,
  onError: (message: string) => void
): Effect.Effect<number, ListenError, Scope.Scope> =>
  Effect.acquireRelease(
    Effect.callback<number, ListenError>((resume) => {
      server.once("error", (error: NodeJS.ErrnoException) => resume(Effect.fail(listenError(options, error))))
      const backlog = options.backlog ?? BACKLOG
      const ready = () => {
        server.removeAllListeners("error")
        server.on("error", (error) => onError(error.message))
        resume(Effect.succeed(boundPort(server)))
      }
      const bound = boundHandle(options)
      if (bound === undefined) server.listen({ host: options.host, port: options.port, backlog }, ready)
      else server.listen(bound, backlog, ready)
    }),
    () => Effect.sync(() => server.close())
  )

/** The function that binds ports. It uses this host's ports, unless a simulated network replaces it. */
export const Ports: Context.Reference<Listen> = Context.Reference("chronik/io/Ports", { defaultValue: () => bindLocal })

const IPV4 = /^\d{1,3}(\.\d{1,3}){3}$/

/**
 * Binds an IPv4 address without Node's resolver and returns the handle. Loading the resolver and its address checks
 * would add 5 ms to startup. `_createServerHandle` is not part of Node's API. If it is missing or fails, this function
 * returns undefined, and `listen` binds the port and reports any error.
 */
function boundHandle({ host, port }: ListenOptions): object | undefined {
  if (!IPV4.test(host) || !("_createServerHandle" in net) || typeof net._createServerHandle !== "function")
    return undefined
  const handle: unknown = net._createServerHandle(host, port, 4, undefined, 0)
  return typeof handle === "object" && handle !== null ? handle : undefined
}

function makeAcceptQueue(server: net.Server, options: ListenOptions) {
  const pendingSockets: Array<NetSocket> = []
  let onSocket = (socket: NetSocket): void => {
    pendingSockets.push(socket)
  }
  // A failed accept (out of descriptors) affects only that client. The port stays open.
  let onFailure = (_message: string): void => {}
  let onTickUsed: (() => void) | undefined
  server.on("connection", (socket) => {
    onTickUsed?.()
    onSocket(new AcceptedSocket(socket, options.receive ?? "onread"))
  })
  const port: Listening = {
    host: options.host,
    port: options.port,
    accept: (socketHandler, failureHandler, tickHandler) => {
      onTickUsed = tickHandler
      onSocket = socketHandler
      onFailure = failureHandler
      for (const socket of pendingSockets.splice(0)) socketHandler(socket)
    },
    stopAccepting: () => {
      server.close()
      for (const socket of pendingSockets.splice(0)) socket.destroy()
    }
  }
  return { port, failed: (message: string) => onFailure(message) }
}

function boundPort(server: net.Server): number {
  const address = server.address()
  return address !== null && typeof address === "object" ? address.port : 0
}

/** The fields of Node's TCP handle and socket that are needed to move a handle. */
interface RawHandle {
  reading: boolean
  readonly useUserBuffer?: unknown
  readonly readStart?: unknown
}

interface RawSocket {
  _handle?: RawHandle | null
  _server?: unknown
}

/** Removes the handle from an accepted, paused socket. Returns undefined if this Node version stores it elsewhere. */
function takeHandle(socket: net.Socket): RawHandle | undefined {
  // The casts to `RawSocket` expose private fields, which Node's type declarations omit.
  const raw = socket as unknown as RawSocket
  const handle = raw._handle
  if (handle === undefined || handle === null) return undefined
  if (typeof handle.useUserBuffer !== "function" || typeof handle.readStart !== "function") return undefined
  raw._handle = null
  handle.reading = false
  socket.removeAllListeners()
  return handle
}

export class AcceptedSocket implements NetSocket {
  readonly remoteAddress: string
  readonly remotePort: number
  private socket: net.Socket
  private readonly receive: "onread" | "data"

  constructor(socket: net.Socket, receive: "onread" | "data") {
    this.socket = socket
    this.receive = receive
    // Undefined if the peer has already disconnected. The socket then closes by itself.
    this.remoteAddress = socket.remoteAddress ?? "unknown"
    this.remotePort = socket.remotePort ?? 0
    socket.on("error", ignoreError)
  }

  get unsentBytes(): number {
    return this.socket.writableLength
  }

  get descriptor(): number {
    return idleDescriptor(this.socket)
  }

  get isDestroyed(): boolean {
    return this.socket.destroyed
  }

  start(events: SocketEvents): void {
    const handle = this.receive === "onread" ? takeHandle(this.socket) : undefined
    if (handle === undefined) feed(this.socket, events)
    else this.socket = adopt(this.socket, handle, events)
    const { socket } = this
    // Every error is followed by 'close', which is all that the owner needs to know.
    socket.on("error", ignoreError)
    socket.on("end", events.onEnd)
    socket.on("close", events.onClose)
    socket.resume()
  }

  detach(): net.Socket {
    return this.socket
  }

  write(bytes: Uint8Array): void {
    const sent = writeTo(this.descriptor, bytes)
    if (sent < bytes.length) this.socket.write(bytes.subarray(sent))
  }

  writeAll(chunks: ReadonlyArray<Uint8Array>): void {
    const { socket } = this
    socket.cork()
    for (let i = 0; i < chunks.length; i++) socket.write(chunks[i]!)
    socket.uncork()
  }

  whenSent(callback: () => void): void {
    // Node has no "drained" event below its high-water mark, so queue an empty write behind the others.
    this.socket.write(EMPTY, (error) => {
      if (error === undefined || error === null) callback()
    })
  }

  pauseReading(): void {
    this.socket.pause()
  }

  resumeReading(): void {
    this.socket.resume()
  }

  endWriting(): void {
    this.socket.end()
  }

  destroy(): void {
    this.socket.destroy()
  }
}

/** Copies the data of Node's ordinary 'data' events into the owner's buffer. */
export function feed(socket: net.Socket, events: SocketEvents): void {
  // A stream reports its end even while it is paused, and would then close before the owner has handled its last bytes.
  socket.allowHalfOpen = true
  socket.on("data", (chunk: Buffer) => {
    for (let pos = 0; pos < chunk.length;) {
      const target = events.target()
      const count = Math.min(target.length, chunk.length - pos)
      target.set(chunk.subarray(pos, pos + count))
      pos += count
      if (events.onRead(count)) continue
      socket.pause()
      if (pos < chunk.length && !socket.destroyed) socket.unshift(chunk.subarray(pos))
      return
    }
  })
}

function adopt(accepted: net.Socket, handle: RawHandle, events: SocketEvents): net.Socket {
  const onread = { buffer: events.target, callback: events.onRead }
  // `handle` is a constructor option that Node's own server uses, but that its type declarations omit.
  const socket = new net.Socket({ handle, onread, manualStart: true } as unknown as net.SocketConstructorOpts)
  // Move `_server` to the new socket. The server counts connections through this field, and reports that it is closed
  // only when none remain.
  const oldSocket = accepted as unknown as RawSocket
  const newSocket = socket as unknown as RawSocket
  newSocket._server = oldSocket._server
  oldSocket._server = null
  return socket
}

const ignoreError = (): void => {}

function listenError(options: ListenOptions, error: NodeJS.ErrnoException): ListenError {
  const { host, port } = options
  const code = error.code ?? "UNKNOWN"
  return new ListenError({ code, host, port, message: `Cannot listen on ${host}:${port}: ${explain(options, error)}` })
}

function explain({ host, port }: ListenOptions, error: NodeJS.ErrnoException): string {
  switch (error.code) {
    case "EADDRINUSE": {
      const holder = portHolder(port)
      return `the port is already in use by ${holder ?? "another process"}. Stop it, or choose another port.`
    }
    case "EACCES":
      return (
        `this user is not allowed to bind port ${port}. Choose a port of 1024 or higher, or grant permission to ` +
        "bind privileged ports."
      )
    case "EADDRNOTAVAIL":
      return `this host does not have the address ${host}. Listen on 0.0.0.0, or on an address that "ip address" shows.`
    case "ENOTFOUND":
      return `the hostname ${host} cannot be resolved. Use an IP address, or a name that this host can resolve.`
    default:
      return `${error.message}.`
  }
}
