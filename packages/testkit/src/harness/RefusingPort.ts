/**
 * A Kafka port that refuses connections while its node is down, and that no other process is given in the meantime.
 *
 * Accepting and closing is no substitute for refusing: KafkaJS then keeps retrying the same bootstrap address. To
 * refuse, the port must stop listening. One connection to itself stays open, because the operating system never picks a
 * port with an open connection as a free port, yet lets the node listen on it again.
 */

import { Addresses, type ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { bindsEverywhere } from "@chronik-effect/server/config/NodeConfig.ts"
import {
  type ListenError,
  type Listening,
  type ListenOptions,
  type NetSocket,
  Ports
} from "@chronik-effect/server/io/net/Net.ts"
import { Deferred, Effect, Scope } from "effect"
import { LIMIT_MS, limited } from "./WaitLimit.ts"

/** Short enough for a start to end within a test runner's limit of 5 s. */
const RESERVE_MS_MAX = 1_200
const GREETING = Buffer.from("chronik-effect reserves this port")
const IGNORED = { data: () => {}, closed: () => {} }

/** Calls back if the socket's first bytes are the greeting. */
function onGreeting(socket: NetSocket, callback: () => void): void {
  const bytes = new Uint8Array(GREETING.length)
  const onRead = (): boolean => {
    if (GREETING.equals(bytes)) callback()
    else socket.destroy()
    return true
  }
  socket.start({ target: () => bytes, onRead, onEnd: () => socket.destroy(), onClose: () => {} })
}

function destroyAll(sockets: Iterable<NetSocket>): void {
  for (const socket of sockets) socket.destroy()
}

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
  #onArrival: Acceptor["onSocket"] | undefined = undefined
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

  /**
   * Opens the connection that keeps the port. It must run before the first `refuse`, and while the node serves no
   * clients: their connections are closed meanwhile. A port that cannot be reserved still works, so that only warns.
   */
  readonly reserve: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    if (this.#bound === undefined || this.#isReserved) return
    this.#isReserved = true
    const { options, scope } = this.#bound
    const cancel = new AbortController()
    const connected = Effect.runPromise(Scope.provide(this.#connectToItself(options), scope), { signal: cancel.signal })
    const limit = {
      what: `a connection to port ${options.port}`,
      limitMs: RESERVE_MS_MAX,
      onTimeout: () => cancel.abort()
    }
    yield* Effect.promise(() =>
      limited(connected, limit).catch((error: unknown) =>
        process.emitWarning(
          `chronik-effect: Another program may take port ${options.port} while its node is down. ${reasonOf(error)}`
        )
      )
    )
    this.#onArrival = undefined
  }).pipe(Effect.uninterruptible)

  /** The connection identifies itself with a greeting, because a socket under an HTTP mock hides its local port. */
  #connectToItself({ host, port }: ListenOptions): Effect.Effect<void, ConnectFailed, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const arrivals = new Set<NetSocket>()
      const greeted = Deferred.makeUnsafe<NetSocket>()
      this.#onArrival = (socket) => {
        arrivals.add(socket)
        onGreeting(socket, () => Deferred.doneUnsafe(greeted, Effect.succeed(socket)))
      }
      yield* Effect.addFinalizer(() => Effect.sync(() => destroyAll(arrivals)))
      const self = { host: bindsEverywhere(host) ? "127.0.0.1" : host, port, timeoutMs: LIMIT_MS }
      const client = yield* Addresses.defaultValue()(self, IGNORED)
      yield* Effect.addFinalizer(() => Effect.sync(client.close))
      client.write([GREETING])
      const own = yield* Deferred.await(greeted)
      this.#onArrival = undefined
      destroyAll([...arrivals].filter((socket) => socket !== own))
    })
  }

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
      listening.accept((socket) => (this.#onArrival ?? this.#acceptor.onSocket)(socket), this.#acceptor.onFailure)
      return listening
    })
  }
}
