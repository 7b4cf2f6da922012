/**
 * The SASL session of one connection. SaslHandshake selects a mechanism, and SaslAuthenticate carries its tokens.
 *
 * Until the client has authenticated, the only other request allowed is ApiVersions, before the handshake. A
 * failure is reported after a short delay and then the connection is closed, which slows down password guessing. If a
 * session has a limited lifetime, the client must re-authenticate on the same connection, as the same user and with the
 * same mechanism (KIP-368). Otherwise its first request after the expiry closes the connection.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { principalText, samePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Cause, Effect } from "effect"
import type { AuthenticatingConnection } from "../network/Authenticator.ts"
import type { Request } from "../network/RequestHandler.ts"
import { type Exchange, type Identity, LoginRejected, type Mechanism, type Step } from "./Mechanism.ts"

export interface SaslRules {
  readonly mechanisms: ReadonlyArray<Mechanism>
  /** Returns a mechanism's `connections.max.reauth.ms`. 0 means that a session lasts as long as its connection. */
  readonly sessionMsMax: (mechanism: string) => number
  /** Calls `callback` after a delay. */
  readonly after: (delayMs: number, callback: () => void) => void
  /** `connection.failed.authentication.delay.ms`. */
  readonly rejectionDelayMs: number
  readonly nowMs: () => number
  readonly run: (effect: Effect.Effect<void>) => void
  readonly rejected: (message: string) => void
}

/** The API version that marks raw tokens, which old clients send without a header after a v0 handshake. */
const RAW_TOKEN_VERSION = -1

export class SaslSession {
  identity: Identity | undefined
  readonly #connection: AuthenticatingConnection
  readonly #rules: SaslRules
  readonly #next: (request: Request) => void
  #mechanism: Mechanism | undefined
  #exchange: Exchange | undefined
  /** When the session expires, in Unix milliseconds. */
  #expiresMs = Number.POSITIVE_INFINITY

  constructor(connection: AuthenticatingConnection, rules: SaslRules, next: (request: Request) => void) {
    this.#connection = connection
    this.#rules = rules
    this.#next = next
  }

  readonly handle = (request: Request): void => {
    const { apiKey } = request
    if (apiKey === SaslHandshakeApi.key || apiKey === SaslAuthenticateApi.key) return this.#attempt(request)
    if (this.identity === undefined) {
      if (apiKey === ApiVersionsApi.key && this.#exchange === undefined) return this.#next(request)
      if (apiKey === ApiVersionsApi.key && ApiVersionsApi.serves(request.apiVersion)) {
        const response = { errorCode: ErrorCode.ILLEGAL_SASL_STATE }
        return this.#reject("the client sent ApiVersions after SaslHandshake", () =>
          request.respond(encodeResponseFrame(ApiVersionsApi, request.apiVersion, request.correlationId, response))
        )
      }
      return request.close(
        `the client sent a request (API key ${apiKey}) before authenticating: set the client's ` +
          "security.protocol and sasl.mechanism"
      )
    }
    if (this.#expiresMs !== Number.POSITIVE_INFINITY && this.#expiresMs <= this.#rules.nowMs()) {
      return request.close("the SASL session has expired and the client has not re-authenticated")
    }
    this.#next(request)
  }

  #attempt(request: Request): void {
    try {
      if (request.apiKey === SaslHandshakeApi.key) this.#handshake(request)
      else this.#authenticate(request)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      request.close(`a SASL request cannot be parsed: ${error.message}`)
    }
  }

  #handshake(request: Request): void {
    // Pass the request to the API's regular handler, which returns an error. An authenticated session without an expiry
    // cannot re-authenticate.
    if (this.identity !== undefined && this.#expiresMs === Number.POSITIVE_INFINITY) return this.#next(request)
    if (!SaslHandshakeApi.serves(request.apiVersion))
      return request.close("the client's SaslHandshake version is not supported")
    const requested = codecOf(SaslHandshakeApi.request, request.apiVersion).decode(bodyOf(request)).mechanism
    const mechanism = this.#rules.mechanisms.find(({ name }) => name === requested)
    const mechanisms = this.#rules.mechanisms.map(({ name }) => name)
    const respond = (errorCode: ErrorCode) =>
      request.respond(
        encodeResponseFrame(SaslHandshakeApi, request.apiVersion, request.correlationId, { errorCode, mechanisms })
      )
    if (mechanism === undefined) {
      return this.#reject(
        `the client requested the mechanism ${printable(requested)}, but the enabled mechanisms are ` +
          `${mechanisms.join(", ")}`,
        () => respond(ErrorCode.UNSUPPORTED_SASL_MECHANISM)
      )
    }
    const changed = this.identity !== undefined && mechanism !== this.#mechanism
    this.#exchange = changed ? MECHANISM_CHANGED : mechanism.start()
    this.#mechanism = mechanism
    respond(ErrorCode.NONE)
    // After a v0 handshake, the client sends raw tokens without a header, starting with the next frame.
    this.#connection.bareTokens = request.apiVersion === 0
  }

  #authenticate(request: Request): void {
    const exchange = this.#exchange
    if (exchange === undefined) {
      if (this.identity !== undefined) return this.#next(request)
      return request.close("the client sent a SASL token before selecting a mechanism")
    }
    const bare = request.apiVersion === RAW_TOKEN_VERSION
    if (!bare && !SaslAuthenticateApi.serves(request.apiVersion)) {
      return request.close("the client's SaslAuthenticate version is not supported")
    }
    const token = bare
      ? request.bytes.slice(request.start, request.end)
      : codecOf(SaslAuthenticateApi.request, request.apiVersion).decode(bodyOf(request)).authBytes.slice()
    // Later requests must wait until the client's identity is known.
    this.#connection.hold()
    this.#rules.run(
      exchange.next(token).pipe(
        Effect.flatMap((step) =>
          step.identity === undefined ? Effect.succeed(step) : this.#complete(step, step.identity)
        ),
        Effect.match({
          onSuccess: (step) => {
            this.#respond(request, ErrorCode.NONE, null, step.response)
            this.#connection.unhold()
          },
          onFailure: ({ reason, message }) =>
            this.#reject(reason, () => {
              if (!bare) this.#respond(request, ErrorCode.SASL_AUTHENTICATION_FAILED, message, NO_BYTES)
              else request.close("authentication failed")
            })
        }),
        // After a bug or during shutdown no response would ever be sent, so close the connection.
        Effect.catchCause((cause) =>
          Effect.sync(() => request.close(`authentication failed with an internal error: ${Cause.pretty(cause)}`))
        )
      )
    )
  }

  #complete(step: Step, identity: Identity): Effect.Effect<Step, LoginRejected> {
    const before = this.identity
    if (before !== undefined && !samePrincipal(before.principal, identity.principal)) {
      const message = `A connection of ${principalText(before.principal)} cannot re-authenticate as another user.`
      return Effect.fail(new LoginRejected({ message, reason: message }))
    }
    if (!identity.isValid()) {
      const reason = `${principalText(identity.principal)} was removed or got a new password during authentication`
      return Effect.fail(new LoginRejected({ message: "Authentication failed: the credentials have changed.", reason }))
    }
    const sessionMsMax = this.#rules.sessionMsMax(this.#mechanism!.name)
    const now = this.#rules.nowMs()
    const byRule = sessionMsMax > 0 ? now + sessionMsMax : Number.POSITIVE_INFINITY
    this.#expiresMs = Math.min(byRule, identity.expiresMs ?? Number.POSITIVE_INFINITY)
    this.identity = identity
    this.#exchange = undefined
    this.#connection.bareTokens = false
    this.#connection.markAuthenticated(identity.principal)
    return Effect.succeed(step)
  }

  #respond(request: Request, errorCode: ErrorCode, errorMessage: string | null, authBytes: Uint8Array): void {
    if (request.apiVersion === RAW_TOKEN_VERSION) return request.respond([withLengthPrefix(authBytes)])
    const left = this.identity === undefined || this.#exchange !== undefined ? 0 : this.#expiresMs - this.#rules.nowMs()
    const sessionLifetimeMs = Number.isFinite(left) ? Math.max(0, Math.floor(left)) : 0
    const response = { errorCode, errorMessage, authBytes, sessionLifetimeMs }
    request.respond(encodeResponseFrame(SaslAuthenticateApi, request.apiVersion, request.correlationId, response))
  }

  #reject(reason: string, respond: () => void): void {
    const { rejected, after, rejectionDelayMs } = this.#rules
    const { remoteAddress, listener } = this.#connection
    rejected(`Authentication failed for a client at ${remoteAddress} on ${listener}: ${printable(reason)}.`)
    after(rejectionDelayMs, () => {
      respond()
      this.#connection.closeGracefully(null)
    })
  }
}

const NO_BYTES = new Uint8Array(0)

/** The exchange that rejects a client that tries to re-authenticate with a different mechanism. */
const MECHANISM_CHANGED: Exchange = {
  next: () =>
    Effect.fail(
      new LoginRejected({
        message: "A connection must re-authenticate with the mechanism that it used before.",
        reason: "the client tried to re-authenticate with a different mechanism"
      })
    )
}

/** The limit on array elements. SASL requests are small and have no lists. */
const ELEMENTS_MAX = 16
const bodyOf = ({ bytes, start, end }: Request): Reader => new Reader(bytes, start, end, ELEMENTS_MAX)

const withLengthPrefix = (bytes: Uint8Array): Uint8Array => {
  const frame = new Uint8Array(4 + bytes.length)
  new DataView(frame.buffer).setInt32(0, bytes.length)
  frame.set(bytes, 4)
  return frame
}

/** Makes text from an unauthenticated client safe to log. */
const printable = (text: string): string => text.slice(0, 300).replace(/[\p{Cc}\p{Cf}]/gu, "?")
