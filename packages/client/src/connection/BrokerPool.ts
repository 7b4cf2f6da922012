/** The connections that a client's calls share, and the choice of a broker for a call that any of them can serve. */
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { BrokerOrder } from "./BrokerOrder.ts"
import { ClientError, clientError, notRetriable } from "./ClientError.ts"
import { type Address, type KafkaClientOptions, keyOf } from "./ClientOptions.ts"
import { type Connection, type ConnectionOptions, RequestGate } from "./Connection.ts"
import { type Failures, FirstContact } from "./FirstContact.ts"
import { SharedConnection } from "./SharedConnection.ts"
import { ASK_AGAIN_MS, CurrentRole, inRole, type Role, SILENT_MS } from "./Silence.ts"

export type Call<A> = (connection: Connection) => Effect.Effect<A, ClientError>

type Open = (
  address: Address,
  options: Pick<ConnectionOptions, "onNegotiated">
) => Effect.Effect<Connection, ClientError, Scope.Scope>

/** The attempts of one call at several brokers. **Invariant** At most one of them sends changes, other than InitProducerId. */
class Attempts {
  /** The connection of the first attempt that has sent a change. */
  changer: Connection | undefined

  run<A>(call: Call<A>, connection: Connection): Effect.Effect<A, ClientError> {
    return RequestGate.use((outer) =>
      Effect.provideService(call(connection), RequestGate, (to, api, version, value) => {
        // A producer id that goes unused is harmless.
        const isChange = api.changesState && api.key !== InitProducerIdApi.key
        if (isChange) this.changer ??= connection
        return isChange && this.changer !== connection ? Effect.never : outer?.(to, api, version, value)
      })
    )
  }
}

export class BrokerPool {
  readonly order: BrokerOrder
  readonly passOverMs: number
  readonly #waitForBroker: boolean
  readonly #scope: Scope.Scope
  readonly #open: Open
  readonly #connections = new Map<string, SharedConnection>()
  #hasConnected = false
  /** Undefined once the client has metadata, and for a caller's own transport. */
  #firstContact: FirstContact | undefined
  /** The address of the broker that got the last call that any broker can serve. */
  #lastAsked: string | undefined

  constructor(options: KafkaClientOptions, bootstrap: ReadonlyArray<Address>, scope: Scope.Scope, open: Open) {
    this.#firstContact = options.connect === undefined ? new FirstContact(options, bootstrap) : undefined
    this.#waitForBroker = options.waitForBroker ?? false
    this.passOverMs = options.passOverMs ?? SILENT_MS
    this.order = new BrokerOrder(bootstrap, (address) => this.shared(address).silentMs >= this.passOverMs / 4)
    this.#scope = scope
    this.#open = open
  }

  askAnother(): void {
    if (this.#lastAsked !== undefined) this.order.passOver(this.#lastAsked)
  }

  /** A broker has sent metadata, so later failures need no diagnosis. */
  endFirstContact(): void {
    this.#firstContact = undefined
  }

  shared(address: Address, purpose = ""): SharedConnection {
    const key = `${keyOf(address)} ${purpose}`
    const shared =
      this.#connections.get(key) ??
      new SharedConnection((negotiated) => this.#openShared(address, negotiated), this.#scope)
    this.#connections.set(key, shared)
    return shared
  }

  #openShared(
    address: Address,
    negotiated: (connection: Connection) => void
  ): Effect.Effect<Connection, ClientError, Scope.Scope> {
    const onNegotiated = (connection: Connection): void => {
      this.#firstContact?.onNegotiated()
      negotiated(connection)
    }
    return this.#open(address, { onNegotiated }).pipe(
      Effect.tap((connection) => this.#firstContact?.checkLogin(connection) ?? Effect.void),
      Effect.tap(() =>
        Effect.sync(() => {
          this.#hasConnected = true
        })
      ),
      // The connection serves other callers too.
      Effect.provideService(CurrentRole, undefined)
    )
  }

  /**
   * A connection to any broker that responds, in the order of `BrokerOrder`. The error is not retriable if no broker has
   * ever responded.
   */
  readonly any: Effect.Effect<Connection, ClientError> = this.#anyBut([])

  #anyBut(except: ReadonlyArray<string>): Effect.Effect<Connection, ClientError> {
    return Effect.suspend(() => {
      const failures: Failures = new Map()
      const attempt = Effect.map(this.#tryEach(this.order.next(except), failures), (connection) => {
        this.#lastAsked = connection.address
        return connection
      })
      return Effect.mapError(this.#firstContact?.explain(attempt, failures) ?? attempt, (error) =>
        // If the client has never connected, the address is probably wrong, and retrying does not help.
        this.#waitForBroker || (this.#hasConnected && error.reason._tag !== "login-required")
          ? error
          : notRetriable(error)
      )
    })
  }

  /** Moves on if an address fails or is silent. A silent one can still be the first to respond. */
  #tryEach([address, ...rest]: ReadonlyArray<Address>, failures: Failures): Effect.Effect<Connection, ClientError> {
    return Effect.gen({ self: this }, function* () {
      if (address === undefined) return yield* clientError("connect", "There is no broker to connect to.")
      const shared = this.shared(address)
      if (shared.ready !== undefined) return shared.ready
      const attempt = Effect.tapError(shared.get(), (error) => Effect.sync(() => failures.set(keyOf(address), error)))
      if (rest.length === 0) return yield* attempt
      const first = yield* Effect.raceFirst(
        Effect.result(attempt),
        Effect.as(shared.silentFor(this.passOverMs), undefined)
      )
      if (first?._tag === "Success") return first.success
      // A token callback that has failed would fail for the other brokers too.
      if (first?.failure.kind === "login" && first.failure.retriable) return yield* first.failure
      this.order.passOver(keyOf(address))
      const others = this.#tryEach(rest, failures)
      if (first !== undefined) return yield* others
      // The silent broker would reject the same credentials.
      const orRejection = Effect.catchIf(others, ({ kind }: ClientError) => kind === "login", Effect.succeed)
      const found = yield* Effect.race(attempt, orRejection)
      return found instanceof ClientError ? yield* found : found
    })
  }

  /** If a SASL listener may have closed the connection of a call, the next connection finds that out. */
  #explainingClose<A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return Effect.catch(call, (error) =>
      this.#firstContact?.suspectsLoginAfter(error)
        ? Effect.flatMap(Effect.result(this.any), (again) =>
            again._tag === "Failure" && again.failure.kind === "login" ? again.failure : error
          )
        : error
    )
  }

  /**
   * Runs a call once at `any`. While that broker is silent, it also runs at the next one, and the first response counts.
   * That ends once the call has sent a change.
   */
  onceAtAny<A>(call: Call<A>, except: ReadonlyArray<string> = []): Effect.Effect<A, ClientError> {
    return Effect.suspend(() => this.#attempt(call, except, new Attempts()))
  }

  #attempt<A>(call: Call<A>, except: ReadonlyArray<string>, attempts: Attempts): Effect.Effect<A, ClientError> {
    return Effect.flatMap(this.#anyBut(except), (connection) => {
      const role: Role = { _tag: "Any", address: connection.address, isSecond: except.length > 0 }
      const asked = [...except, connection.address]
      const own = this.#explainingClose(inRole(role, attempts.run(call, connection)))
      if (this.order.next(asked).length === 0) return own
      const elsewhere: Effect.Effect<A, ClientError> = Effect.flatMap(Effect.sleep(this.passOverMs / 4), () => {
        if (attempts.changer !== undefined) return Effect.never
        // The call may be waiting for something else, such as a call inside it.
        if (connection.silentMs < this.passOverMs || !connection.roles.includes(role)) return elsewhere
        this.order.passOver(connection.address)
        return Effect.catch(this.#attempt(call, asked, attempts), (error) => {
          if (attempts.changer === connection) return Effect.never
          if (error.kind === "broker" || attempts.changer !== undefined) return error
          return error.retriable ? Effect.delay(elsewhere, ASK_AGAIN_MS) : Effect.never
        })
      })
      return Effect.raceFirst(own, elsewhere)
    })
  }
}
