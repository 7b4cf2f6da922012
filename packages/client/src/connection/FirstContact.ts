/**
 * Decides what a client reports, and whether it keeps waiting, if none of its bootstrap servers has served it yet.
 *
 * It probes only those addresses, and only if all have failed or the attempt takes long. The retries end early only if
 * every address has a mismatch, because any other one may still come up.
 */
import { usesHostNetwork } from "@chronik-effect/platform/net/NetClient.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "./ClientError.ts"
import type { KafkaClientOptions } from "./ClientOptions.ts"
import type { Connection } from "./Connection.ts"
import { diagnose, isMismatch, missingLoginOf, withRemedy } from "./PortMismatch.ts"

/** The errors of one round of attempts, by HOST:PORT. */
export type Failures = Map<string, ClientError>

type Addresses = ReadonlyArray<{ readonly host: string; readonly port: number }>

/** A server of another protocol may wait for more bytes, and so never fails the attempt. */
const PROBE_AFTER_MS = 2_000

export class FirstContact {
  readonly #options: KafkaClientOptions
  readonly #bootstrap: Addresses
  #suspectsLogin = false
  /** A slow attempt then waits for a login, which no probe explains. */
  #hasMetBroker = false
  readonly onNegotiated = (): void => {
    this.#hasMetBroker = true
  }

  constructor(options: KafkaClientOptions, bootstrap: Addresses) {
    this.#options = options
    this.#bootstrap = bootstrap
  }

  /** Replaces the error of `attempt` with its diagnosis. `attempt` fills `failures`. */
  explain<A>(attempt: Effect.Effect<A, ClientError>, failures: Failures): Effect.Effect<A, ClientError> {
    const diagnosis = this.#diagnosis(failures)
    const ofSilence = Effect.suspend(() => (this.#hasMetBroker ? Effect.undefined : diagnosis))
    const ifSlow = Effect.flatMap(Effect.delay(ofSilence, PROBE_AFTER_MS), (found) =>
      found === undefined || found.retriable ? Effect.never : Effect.fail(found)
    )
    const ifFailed = (error: ClientError) =>
      // A broker has rejected the credentials, which the others would do too.
      error.kind === "login" && !isMismatch(error) ? error : Effect.flatMap(diagnosis, (found) => found ?? error)
    return Effect.flatMap(usesHostNetwork, (isReal) =>
      isReal ? Effect.raceFirst(Effect.catch(attempt, ifFailed), ifSlow) : attempt
    )
  }

  #diagnosis(failures: Failures): Effect.Effect<ClientError | undefined> {
    const { tls, advice } = this.#options
    return Effect.forEach(this.#bootstrap, (one) => diagnose(one, tls, failures.get(`${one.host}:${one.port}`)), {
      concurrency: "unbounded"
    }).pipe(
      Effect.map((all) => {
        const retriable = all.some((one) => one?.retriable ?? true)
        const first = all.find((one) => one !== undefined)
        return first && withRemedy(first, advice).with({ retriable })
      })
    )
  }

  /** A SASL listener responds to ApiVersions, and closes the connection at any other request before a login. */
  suspectsLoginAfter({ kind }: ClientError): boolean {
    if (kind !== "closed" || this.#options.login !== undefined) return false
    this.#suspectsLogin = true
    return true
  }

  /** Fails if a new connection lacks a login that its listener requires. It asks only after a suspicion. */
  checkLogin(connection: Connection): Effect.Effect<void, ClientError> {
    if (!this.#suspectsLogin) return Effect.void
    // A broker that cannot answer the question must not get it on every connection.
    this.#suspectsLogin = false
    return Effect.flatMap(missingLoginOf(connection), (missing) => {
      if (missing === undefined) return Effect.void
      this.#suspectsLogin = true
      return missing
    })
  }
}
