/**
 * A Kafka port that refuses connections while its node is down, and that no other process is given in the meantime.
 *
 * Accepting and closing is no substitute for refusing: KafkaJS then keeps retrying the same bootstrap address. To
 * refuse, the port must stop listening. One connection to itself stays open, because the operating system never picks a
 * port with an open connection as a free port, yet lets the node listen on it again.
 */

import { Addresses } from "@chronik-effect/platform/net/NetClient.ts"
import { bindsEverywhere } from "@chronik-effect/server/config/NodeConfig.ts"
import {
  type ListenError,
  type Listening,
  type ListenOptions,
  type NetSocket,
  Ports
} from "@chronik-effect/server/io/net/Net.ts"
import { Effect, Queue, Scope } from "effect"

const CONNECT_MS_MAX = 60_000
const IGNORED = { data: () => {}, closed: () => {} }

export interface Acceptor {
  readonly onSocket: (socket: NetSocket) => void
  readonly onFailure: (message: string) => void
}

export class RefusingPort {
  #bound: { readonly options: ListenOptions; readonly scope: Scope.Scope } | undefined = undefined
  /** Undefined while the port refuses connections. */
  #listening: Listening | undefined = undefined
  #isReserved = false
  /** Takes the new connections while `reserve` looks for its own. */
  #arrivals: Queue.Queue<NetSocket> | undefined = undefined
  readonly #acceptor: Acceptor

  constructor(acceptor: Acceptor) {
    this.#acceptor = acceptor
  }

  /** Binds the port for the first time, and returns its number. Closing the scope frees it. */
  bind(options: ListenOptions): Effect.Effect<number, ListenError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const { port } = yield* this.#listen(options)
      this.#bound = { options: { ...options, port }, scope: yield* Effect.scope }
      return port
    }).pipe(Effect.uninterruptible)
  }

  /** Opens the connection that keeps the port. It must run before the first `refuse`. */
  readonly reserve: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    if (this.#bound === undefined || this.#isReserved) return
    this.#isReserved = true
    const { host, port } = this.#bound.options
    const arrivals = yield* Queue.unbounded<NetSocket>()
    this.#arrivals = arrivals
    const self = { host: bindsEverywhere(host) ? "127.0.0.1" : host, port, timeoutMs: CONNECT_MS_MAX }
    const client = yield* Effect.orDie(Addresses.defaultValue()(self, IGNORED))
    let server = yield* Queue.take(arrivals)
    // Clients may connect at the same time.
    while (server.remotePort !== client.localPort) {
      this.#acceptor.onSocket(server)
      server = yield* Queue.take(arrivals)
    }
    this.#arrivals = undefined
    for (const socket of yield* Queue.clear(arrivals)) this.#acceptor.onSocket(socket)
    const disconnect = Effect.sync(() => {
      client.close()
      server.destroy()
    })
    yield* Scope.addFinalizer(this.#bound.scope, disconnect)
  }).pipe(Effect.uninterruptible)

  refuse(): void {
    this.#listening?.stopAccepting()
    this.#listening = undefined
  }

  /** Ends `refuse`. */
  readonly reopen: Effect.Effect<void, ListenError> = Effect.suspend(() => {
    if (this.#bound === undefined || this.#listening !== undefined) return Effect.void
    return Effect.asVoid(Scope.provide(this.#listen(this.#bound.options), this.#bound.scope))
  }).pipe(Effect.uninterruptible)

  #listen(options: ListenOptions): Effect.Effect<Listening, ListenError, Scope.Scope> {
    return Effect.map(Ports.defaultValue()(options), (listening) => {
      this.#listening = listening
      listening.accept((socket) => {
        if (this.#arrivals === undefined) this.#acceptor.onSocket(socket)
        else Queue.offerUnsafe(this.#arrivals, socket)
      }, this.#acceptor.onFailure)
      return listening
    })
  }
}
