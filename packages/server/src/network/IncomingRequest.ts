/**
 * One request on a connection: its decoded header, its reference to the frame's bytes, and the slot for its response.
 *
 * This is the only object that the hot path allocates per request. It is also an element of the connection's response
 * queue, a linked list, so the queue allocates nothing.
 *
 * The bytes belong to `slab`, a reference-counted receive buffer. The connection holds a reference to the slab while
 * `handle` runs. Use `retain` to keep the slab longer.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Lease, Slab } from "../io/net/Slabs.ts"
import type { Handling } from "../observe/Waits.ts"
import type { Connection, Request } from "./RequestHandler.ts"
import type { RequestHeader } from "./RequestHeader.ts"

/** The part of a connection that its requests use. */
export interface RequestOwner extends Connection {
  readonly respond: (
    request: IncomingRequest,
    parts: ReadonlyArray<Uint8Array>,
    leases: ReadonlyArray<Lease> | undefined
  ) => void
  /** Returns the socket's file descriptor if the request's response may be written to it now, and -1 otherwise. */
  readonly descriptorFor: (request: IncomingRequest) => number
  readonly responseBytesMax: number
  readonly sentAhead: (bytes: number) => void
}

export const RequestState = { PENDING: 0, HELD: 1, ENDED: 2 } as const
export type RequestState = (typeof RequestState)[keyof typeof RequestState]

const NO_PARTS: ReadonlyArray<Uint8Array> = []

export class IncomingRequest implements Request {
  readonly connection: RequestOwner
  apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  readonly receivedAtMicros: number
  stalledMicros = 0
  handling: Handling | undefined = undefined
  topic: string | null = null
  readBytes = 0
  recordAgeMs: number | undefined = undefined
  answerCode = 0
  private readonly slab: Slab
  private retained = 0
  /** The next request on the same connection. Set only until this request's response is sent. */
  next: IncomingRequest | undefined = undefined
  state: RequestState = RequestState.PENDING
  /** The response, held here while earlier requests are still pending. */
  heldParts: ReadonlyArray<Uint8Array> = NO_PARTS
  heldLeases: ReadonlyArray<Lease> | undefined = undefined
  heldBytes = 0

  constructor(
    connection: RequestOwner,
    header: RequestHeader,
    slab: Slab,
    bytes: Uint8Array,
    end: number,
    receivedAtMicros: number
  ) {
    this.connection = connection
    this.apiKey = header.apiKey
    this.apiVersion = header.apiVersion
    this.correlationId = header.correlationId
    this.clientId = header.clientId
    this.bytes = bytes
    this.start = header.bodyStart
    this.end = end
    this.receivedAtMicros = receivedAtMicros
    this.slab = slab
  }

  retain(): void {
    this.retained++
    this.slab.retain()
  }

  release(): void {
    assert(this.retained > 0, "a request's bytes must be released exactly once per retain")
    this.retained--
    this.slab.release()
  }

  respond(parts: ReadonlyArray<Uint8Array>, leases?: ReadonlyArray<Lease>): void {
    this.connection.respond(this, parts, leases)
  }

  get responseBytesMax(): number {
    return this.connection.responseBytesMax
  }

  get maySendAhead(): boolean {
    return this.connection.descriptorFor(this) >= 0
  }

  sendAhead(send: (socket: number) => number): number {
    const socket = this.connection.descriptorFor(this)
    const sent = socket < 0 ? 0 : send(socket)
    this.connection.sentAhead(sent)
    return sent
  }

  respondNothing(): void {
    this.connection.respond(this, NO_PARTS, undefined)
  }

  close(reason: string): void {
    this.connection.close(reason)
  }

  /** Holds the response until all earlier responses have been sent. */
  hold(parts: ReadonlyArray<Uint8Array>, leases: ReadonlyArray<Lease>, bytes: number): void {
    this.state = RequestState.HELD
    this.heldParts = parts
    this.heldLeases = leases
    this.heldBytes = bytes
  }

  /**
   * Clears the response after it was sent or dropped, so that a remaining reference to the request does not keep the
   * response in memory.
   */
  ended(): void {
    this.state = RequestState.ENDED
    this.next = undefined
    this.heldParts = NO_PARTS
    this.heldLeases = undefined
    this.heldBytes = 0
  }
}
