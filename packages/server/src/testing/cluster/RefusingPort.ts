/**
 * A Kafka port that refuses connections while its node is down, and that no other process is given in the meantime.
 *
 * Accepting and closing is no substitute for refusing: KafkaJS then keeps retrying the same bootstrap address. To
 * refuse, the port must stop listening. One connection to itself stays open, because the operating system never picks a
 * port with an open connection as a free port, yet lets the node listen on it again.
 */
import { Deferred, Effect, Exit, Scope } from "effect"
import { bindsEverywhere } from "../../config/NodeConfig.ts"
import { type ListenError, type Listening, type ListenOptions, type NetSocket, Ports } from "../../io/Net.ts"
import { Addresses } from "../../io/NetClient.ts"

const CONNECT_MS_MAX = 60_000
const IGNORED = { data: () => {}, closed: () => {} }

export class RefusingPort {
  #bound: { readonly options: ListenOptions; readonly scope: Scope.Scope } | undefined = undefined
  /** Undefined while the port refuses connections. */
  #listening: Listening | undefined = undefined
  #onSocket = (socket: NetSocket): void => socket.destroy()
  #onFailure = (_message: string): void => {}

  /** Binds the port for the first time. Closing the scope frees it. */
  bind(options: ListenOptions): Effect.Effect<Listening, ListenError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const { host } = options
      const { port } = yield* this.#listen(options)
      this.#bound = { options: { ...options, port }, scope: yield* Effect.scope }
      const accepted = Deferred.makeUnsafe<NetSocket>()
      const early: Array<NetSocket> = []
      this.#onSocket = (socket) => void (Deferred.doneUnsafe(accepted, Exit.succeed(socket)) || early.push(socket))
      const self = { host: bindsEverywhere(host) ? "127.0.0.1" : host, port, timeoutMs: CONNECT_MS_MAX }
      const client = yield* Effect.orDie(Addresses.defaultValue()(self, IGNORED))
      const server = yield* Deferred.await(accepted)
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          client.close()
          server.destroy()
        })
      )
      const accept: Listening["accept"] = (onSocket, onFailure) => {
        this.#onSocket = onSocket
        this.#onFailure = onFailure
        for (const socket of early.splice(0)) onSocket(socket)
      }
      return { host, port, accept, stopAccepting: () => this.refuse() }
    }).pipe(Effect.uninterruptible)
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
      listening.accept(
        (socket) => this.#onSocket(socket),
        (message) => this.#onFailure(message)
      )
      return listening
    })
  }
}
