/**
 * The interceptor's state for one client connection. It starts the requests one at a time, so a request that a fault
 * holds also holds the requests behind it, as in Kafka.
 *
 * The socket is still read meanwhile, so a client that gives up is noticed. The listener's limit on requests in flight
 * bounds the queue.
 */
import type { Connection } from "@chronik-effect/server/network/RequestHandler.ts"

export interface QueuedRequest {
  /** Starts the request. It must call `passed` once it no longer holds up later requests. */
  start(): void
  /** Ends the request, because its connection has closed. */
  abandon(): void
}

export class ClientConnection {
  readonly id: number
  readonly node: number
  /** The requests that have not ended. */
  readonly requests = new Set<QueuedRequest>()
  readonly #connection: Connection
  readonly #queue: Array<QueuedRequest> = []
  #isBusy = false
  #isHeldByHandler = false
  #isDraining = false

  constructor(id: number, node: number, connection: Connection) {
    this.id = id
    this.node = node
    this.#connection = connection
    // A handler that holds the connection must also hold the requests that are queued here.
    const { hold, unhold } = connection
    Object.assign(connection, {
      hold: () => {
        this.#isHeldByHandler = true
        hold()
      },
      unhold: () => {
        this.#isHeldByHandler = false
        unhold()
        this.#drain()
      }
    } satisfies Partial<Connection>)
  }

  get isOpen(): boolean {
    return this.#connection.isOpen
  }

  enqueue(request: QueuedRequest): void {
    this.requests.add(request)
    this.#queue.push(request)
    this.#drain()
  }

  /** Lets the next request start. */
  passed(): void {
    this.#isBusy = false
    this.#drain()
  }

  #drain(): void {
    if (this.#isDraining) return
    this.#isDraining = true
    while (!this.#isBusy && !this.#isHeldByHandler && this.#connection.isOpen && this.#queue.length > 0) {
      this.#isBusy = true
      this.guarded(() => this.#queue.shift()!.start())
    }
    this.#isDraining = false
  }

  /** Runs work that may be outside the socket's callback. An exception closes the connection, as it would there. */
  guarded(work: () => void): void {
    try {
      work()
    } catch (cause) {
      this.disconnect(`handling a request failed: ${cause instanceof Error ? cause.stack : String(cause)}`)
    }
  }

  /** Closes the connection, if it is still open, and ends its requests. */
  disconnect(reason: string | null = null): void {
    this.#connection.close(reason)
    this.#queue.length = 0
    for (const request of [...this.requests]) request.abandon()
  }
}
