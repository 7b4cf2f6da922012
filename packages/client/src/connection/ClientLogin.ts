/**
 * SASL authentication for the client: SCRAM, OAUTHBEARER, or PLAIN for brokers that offer nothing else.
 *
 * SCRAM does not send the password, and the broker must prove that it knows the credentials too. The client rejects a
 * broker that cannot prove it.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { SCRAM_ITERATIONS_MIN } from "@chronik-effect/core/security/Credentials.ts"
import { parseScramChallenge, scramName } from "@chronik-effect/core/security/ScramMessages.ts"
import { clientProof, SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { type BearerToken, withoutTokens } from "./BearerToken.ts"
import { type ClientError, errorFor } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"

export interface ClientLogin {
  readonly user: string
  readonly password: string
  /** Default: the first of `mechanisms` that the broker offers. */
  readonly mechanism?: string | undefined
  /** Default: SCRAM-SHA-256 and SCRAM-SHA-512. PLAIN would show the password to anyone who poses as the broker. */
  readonly mechanisms?: ReadonlyArray<string> | undefined
  /** Whether `user` is the id of a delegation token and `password` its secret. */
  readonly token?: boolean | undefined
  /** If set, a listener without SASL is used without authentication, and this is called. Otherwise it is an error. */
  readonly onNoSasl?: ((address: string) => void) | undefined
}

export type Credentials = ClientLogin | BearerToken

/** A SASL session that expires. It started no earlier than `startMs`. */
export interface SaslLifetime {
  readonly startMs: number
  readonly lifetimeMs: number
}

export const DEFAULT_MECHANISM = "SCRAM-SHA-256"

/** A broker names its mechanisms only when it rejects one, so all connections of a login share what one has learned. */
const learned = new WeakMap<ClientLogin, string>()

/** Returns the mechanism that the next connection of this login tries first. */
export const mechanismOf = (login: ClientLogin): string =>
  login.mechanism ?? learned.get(login) ?? login.mechanisms?.[0] ?? DEFAULT_MECHANISM

/** Returns whether the error names another mechanism that the login may use. `mechanismOf` then returns it. */
export function learnMechanism(login: ClientLogin, { reason }: ClientError): boolean {
  if (reason._tag !== "mechanism-not-offered" || login.mechanism !== undefined) return false
  const next = (login.mechanisms ?? [...SCRAM_MECHANISMS.keys()]).find((one) => reason.offered.includes(one))
  if (next !== undefined) learned.set(login, next)
  return next !== undefined
}

const encoded = (text: string): Uint8Array => new TextEncoder().encode(text)
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64")
const fromBase64 = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "base64"))

/** Returns the session's lifetime, if the broker limits it. */
export const authenticate = Effect.fnUntraced(function* (
  connection: Connection,
  login: Credentials,
  mechanism: string = "bearer" in login ? "OAUTHBEARER" : mechanismOf(login)
): Effect.fn.Return<SaslLifetime | undefined, ClientError> {
  const { address } = connection
  const isBearer = "bearer" in login
  const chosen = yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism })
  if (chosen.errorCode === ErrorCode.ILLEGAL_SASL_STATE) {
    if (login.onNoSasl !== undefined) return void login.onNoSasl(address)
    return yield* errorFor({ _tag: "sasl-not-enabled", address })
  }
  if (chosen.errorCode !== ErrorCode.NONE) {
    return yield* errorFor({ _tag: "mechanism-not-offered", address, mechanism, offered: chosen.mechanisms })
  }
  const rejected = (why: string): ClientError =>
    errorFor({
      _tag: isBearer || login.token ? "token-rejected" : "password-rejected",
      address,
      detail: isBearer ? withoutTokens(why.replaceAll(login.bearer, "[token]")) : why
    })
  let lifetime: SaslLifetime | undefined
  const exchange = Effect.fnUntraced(function* (message: string) {
    const startMs = yield* Clock.currentTimeMillis
    const response = yield* connection.request(SaslAuthenticateApi, { authBytes: encoded(message) }).pipe(
      // Azure Event Hubs rejects a login with a null that the protocol does not allow.
      Effect.mapError((error) =>
        error.kind === "protocol"
          ? rejected(`it probably rejects the ${isBearer ? "token" : "password"}. ${error.message}`)
          : error
      )
    )
    if (response.errorCode !== ErrorCode.NONE) {
      return yield* rejected(response.errorMessage ?? (isBearer ? "invalid token." : "wrong user name or password."))
    }
    if (response.sessionLifetimeMs > 0) lifetime = { startMs, lifetimeMs: response.sessionLifetimeMs }
    return new TextDecoder().decode(response.authBytes)
  })
  if (isBearer) {
    // Kafka reports a rejected token as a challenge, without an error code.
    const challenge = yield* exchange(login.message)
    if (challenge !== "") return yield* rejected(`it rejected the token with ${challenge}. Its log says why.`)
  } else if (mechanism === "PLAIN") yield* exchange(`\0${login.user}\0${login.password}`)
  else yield* scram(connection, login, mechanism, exchange)
  return lifetime
})

const scram = Effect.fnUntraced(function* (
  { address }: Connection,
  { user, password, token = false }: ClientLogin,
  name: string,
  exchange: (token: string) => Effect.Effect<string, ClientError>
): Effect.fn.Return<void, ClientError> {
  const mechanism = SCRAM_MECHANISMS.get(name)
  if (mechanism === undefined) return yield* errorFor({ _tag: "mechanism-unknown", address, mechanism: name })
  const unverified = (detail: string): ClientError => errorFor({ _tag: "broker-not-verified", address, detail })
  const nonce = Buffer.from(runtime.randomBytes(24)).toString("base64url")
  const first = `n=${scramName(user)},r=${nonce}${token ? ",tokenauth=true" : ""}`
  const challenge = yield* exchange(`n,,${first}`)
  const parsed = parseScramChallenge(challenge)
  if (parsed === undefined || !parsed.nonce.startsWith(nonce)) {
    return yield* unverified("its response is not a valid SCRAM message.")
  }
  // With fewer iterations, the password would be easier to guess from the proof.
  if (parsed.iterations < SCRAM_ITERATIONS_MIN) {
    return yield* unverified(
      `it asks for ${parsed.iterations} SCRAM iterations, but the minimum is ${SCRAM_ITERATIONS_MIN}.`
    )
  }
  const final = `c=biws,r=${parsed.nonce}`
  const authMessage = `${first},${challenge},${final}`
  const { proof, serverSignature } = yield* clientProof(
    mechanism,
    password,
    fromBase64(parsed.salt),
    parsed.iterations,
    authMessage
  )
  const response = yield* exchange(`${final},p=${base64(proof)}`)
  const signature = /^v=([A-Za-z0-9+/]+=*)/.exec(response)?.[1]
  if (signature === undefined || !sameHash(fromBase64(signature), serverSignature)) {
    return yield* unverified(
      "its SCRAM signature is invalid, so it does not know the password. Is this the right broker?"
    )
  }
})
