/**
 * The interface between the network layer and the layer that handles Kafka requests.
 *
 * The listener decodes frames in wire order and calls `handle` for each, synchronously. The handler may respond
 * immediately or later, in any order, from any callback. Responses are sent in request order.
 *
 * **Memory:** `request.bytes` from `start` to `end` is the body, in a receive buffer that the listener owns. The body
 * is valid until `handle` returns, or until the `release` that matches the last `retain`. The buffer is then reused, so
 * no view of it may be kept.
 *
 * This layer deliberately runs no Effect per request, does not decode bodies, and does not check versions. The handler
 * decides whether an unknown key or version gets a response or closes the connection.
 */
import type { LoadCursor } from "@chronik-effect/core/quota/ClientLoads.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Context } from "effect"
import type { Lease } from "../io/net/Slabs.ts"
import type { RequestFacts } from "../observe/Recorder.ts"
import type { Handling } from "../observe/Waits.ts"

export type { Lease } from "../io/net/Slabs.ts"

/** Why a connection is muted, and until when. Both fields change if a longer pause replaces this one. */
export interface Throttle {
  /** The name of the exceeded quota, such as `producer_byte_rate`. */
  readonly quota: string
  readonly untilMicros: number
}

/** A client's TCP connection, as handlers see it. */
export interface Connection {
  /** Unique for the lifetime of the listener, starting at 1. */
  readonly id: number
  /** The client's numeric address without the port, such as `127.0.0.1`. */
  readonly remoteAddress: string
  readonly remotePort: number
  /**
   * The authenticated principal, or `anonymous` on a listener without authentication. Only authentication changes it.
   */
  readonly principal: Principal
  /** The client's address in the form that ACL hosts are matched against: an IPv4 address has no `::ffff:` prefix. */
  readonly host: string
  /** The name of the listener that accepted the connection. */
  readonly listener: string
  /**
   * False after EOF, an error or `close`. Responses to a closed connection are dropped and their leases are released.
   */
  readonly isOpen: boolean
  /** The `monotonicMicros()` at which the node last went on with the connection's requests after a pause, or 0. */
  readonly resumedAtMicros: number
  /** Belongs to `ClientLoads`. */
  load?: LoadCursor | undefined
  /**
   * Stops handling new requests until `unmute`. Requests in progress complete as usual. Repeated calls have no further
   * effect.
   */
  readonly mute: (throttle?: Throttle) => void
  readonly unmute: () => void
  /**
   * Like `mute`, for a request that must take effect before later requests are handled. `unhold` ends the hold. Only one
   * request at a time may hold a connection.
   */
  readonly hold: () => void
  readonly unhold: () => void
  /**
   * Closes the connection immediately and discards unwritten responses. A non-null reason is logged, with rate
   * limiting.
   */
  readonly close: (reason: string | null) => void
  /** Stops reading requests, and closes the connection once all pending responses have been sent. */
  readonly closeGracefully: (reason: string | null) => void
}

/** One request. It must be ended by exactly one call of `respond`, `respondNothing` or `close`. */
export interface Request extends RequestFacts {
  readonly connection: Connection
  /** The dispatcher replaces the key of a private call with the key under which it is reported (`Api.reportedAs`). */
  apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  /** The memory that holds the frame. See the module comment for its lifetime. */
  readonly bytes: Uint8Array
  /** The start of the body: after the header and, in a known flexible version, the header's tagged fields. */
  readonly start: number
  /** The exclusive end of the frame. */
  readonly end: number
  /** The `monotonicMicros()` at which the frame's last bytes were read, or at which a pause that held it back ended. */
  readonly receivedAtMicros: number
  /** How long the event loop was stalled before the read. The request may have waited that long in the socket. */
  stalledMicros: number
  /** Set by the handler, so that the request can be described while it waits. */
  handling?: Handling | undefined
  /** Keeps the frame's bytes valid after `handle` returns. Each call needs a matching `release`. */
  retain(): void
  release(): void
  /**
   * Sends the response: a whole frame, including its length prefix, in one or more parts. A lease keeps the memory of a
   * part from being reused until the lease is released.
   *
   * **Ownership:** without `leases`, every part is copied before this returns, so the caller may reuse its memory
   * immediately. With `leases` (even an empty list), parts of at least `REFERENCED_BYTES_MIN` bytes are written without
   * copying. These parts must stay unchanged until the leases are released, or forever if the list is empty. Smaller
   * parts are still copied.
   *
   * **Leases:** each lease is released exactly once, when the kernel has accepted the bytes or the connection has
   * closed.
   */
  respond(parts: ReadonlyArray<Uint8Array>, leases?: ReadonlyArray<Lease>): void
  /** The size to which a handler should limit the response if it can. It falls as unsent responses fill their memory. */
  readonly responseBytesMax: number
  /**
   * Whether `sendAhead` may be used: this request's response is next in order, and the socket has no TLS and no pending
   * output.
   */
  readonly maySendAhead?: boolean
  /**
   * If `maySendAhead` is true, calls `send` to write the next bytes of the response directly to the socket's
   * descriptor. Returns the number of bytes written, or 0 if `send` was not called. The caller must pass the rest to
   * `respond` in the same callback.
   */
  sendAhead?(send: (socket: number) => number): number
  /** Ends a request that has no response (Produce with acks=0), so that the next response can be sent. */
  respondNothing(): void
  /** Closes the connection, as Kafka does for a request that it cannot respond to. */
  close(reason: string): void
}

/** Leased response parts of at least this size are not copied. */
export const REFERENCED_BYTES_MIN = 4096

export class RequestHandler extends Context.Service<
  RequestHandler,
  {
    /** Called for each request, in connection order. Must not block. An exception closes only that connection. */
    readonly handle: (request: Request) => void
    /**
     * Called once per connection after it has closed. The handler must drop its state for the connection and end its
     * waiting requests.
     */
    readonly closed: (connection: Connection) => void
    /**
     * Returns whether a new connection may be served. If not, the connection stays open and unread until the handler
     * calls `close`, so that the client does not reconnect immediately. If this function is absent, all connections are
     * served.
     */
    readonly admit?: (remoteAddress: string, close: () => void) => boolean
  }
>()("chronik/RequestHandler") {}
