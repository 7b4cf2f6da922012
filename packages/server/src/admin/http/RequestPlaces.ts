/** The admin port's limit on requests and streams. A request has one place, and each further stream in it needs another. */
import { Effect, type Scope } from "effect"
import { REQUESTS_MAX } from "../../io/http/HttpPort.ts"
import { RequestsInProgress } from "../../io/http/HttpServer.ts"
import { type Fault, fault } from "../calls/Responses.ts"

const overloaded = (message: string): Fault => fault(503, "Unavailable", message, { _tag: "overloaded" })

export const OVERLOADED: Fault = overloaded(
  `The admin port has reached its limit of ${REQUESTS_MAX} requests and streams in progress. ` +
    "Close streams that are no longer needed, or try again in a moment."
)

const PER_USER_MAX = 16
/** The other places are reserved for the keys. */
const ALL_USERS_MAX = REQUESTS_MAX - 16
/** Above the limit per user, so that one client with an old password does not lock out the other users of a proxy. */
const LOGINS_PER_HOST_MAX = 24

const HOST_OVERLOADED: Fault = overloaded(
  `The admin port has reached its limit of ${LOGINS_PER_HOST_MAX} logins in progress per host. ` +
    "Stop clients that send wrong passwords, or try again in a moment."
)

export const USER_OVERLOADED: Fault = overloaded(
  `The admin port has reached its limit of ${PER_USER_MAX} requests and streams per user, or ${ALL_USERS_MAX} for ` +
    "all users. Close streams that are no longer needed, or try again in a moment."
)

const add = (counts: Map<string, number>, key: string, change: number): void => {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}

export class RequestPlaces {
  #further = 0
  #ofUsers = 0
  readonly #byUser = new Map<string, number>()
  readonly #loginsByHost = new Map<string, number>()

  /** The number of free places. It is negative if the current request has none. */
  readonly free: Effect.Effect<number, never, RequestsInProgress> = RequestsInProgress.useSync(
    (count) => REQUESTS_MAX - count() - this.#further
  )

  /** Takes up to `wanted` further places until the scope closes, and returns their number. */
  take(wanted: number, user?: string): Effect.Effect<number, never, RequestsInProgress | Scope.Scope> {
    return Effect.acquireRelease(
      Effect.map(this.free, (free) => {
        const taken = Math.max(0, Math.min(wanted, free, this.#freeFor(user)))
        this.#count(user, taken)
        this.#further += taken
        return taken
      }),
      (taken) =>
        Effect.sync(() => {
          this.#further -= taken
          this.#count(user, -taken)
        })
    )
  }

  /** Counts the current request toward a user's limit until the scope closes. */
  assign(user: string): Effect.Effect<void, Fault, Scope.Scope> {
    return Effect.acquireRelease(
      Effect.suspend(() =>
        this.#freeFor(user) > 0 ? Effect.succeed(this.#count(user, 1)) : Effect.fail(USER_OVERLOADED)
      ),
      () => Effect.sync(() => this.#count(user, -1))
    )
  }

  /** A failed login is slow, so the logins under one name from one host count like the requests of one user. */
  assignLogin(host: string, name: string): Effect.Effect<void, Fault, Scope.Scope> {
    const logins = this.#loginsByHost
    return Effect.acquireRelease(
      Effect.suspend(() =>
        (logins.get(host) ?? 0) < LOGINS_PER_HOST_MAX
          ? Effect.succeed(add(logins, host, 1))
          : Effect.fail(HOST_OVERLOADED)
      ),
      () => Effect.sync(() => add(logins, host, -1))
    ).pipe(Effect.andThen(this.assign(`${host} ${name}`)))
  }

  #freeFor(user: string | undefined): number {
    if (user === undefined) return Number.POSITIVE_INFINITY
    return Math.min(PER_USER_MAX - (this.#byUser.get(user) ?? 0), ALL_USERS_MAX - this.#ofUsers)
  }

  #count(user: string | undefined, change: number): void {
    if (user === undefined) return
    this.#ofUsers += change
    add(this.#byUser, user, change)
  }
}
