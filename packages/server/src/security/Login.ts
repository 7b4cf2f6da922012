/**
 * One connection on a listener where clients log in: SaslHandshake chooses a mechanism, SaslAuthenticate carries its tokens.
 *
 * Before somebody is known nothing else is answered but ApiVersions, by which clients begin. A refusal is answered a little later, and
 * then the connection ends: who guesses passwords waits for each. Where a login holds for a limited time the client logs in again on the
 * same connection, as the same user and by the same mechanism (KIP-368); without that the connection ends with its next request.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { codecOf } from "@chronik-effect/core/protocol/Message.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/ProtocolError.ts"
import { Reader } from "@chronik-effect/core/protocol/Reader.ts"
import { principalText, samePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Cause, Effect } from "effect"
import type { Visitor } from "../network/Doorkeeper.ts"
import type { Request } from "../network/RequestHandler.ts"
import { type Exchange, type Identity, LoginRefused, type Mechanism, type Step } from "./Mechanism.ts"

export interface LoginRules {
  readonly mechanisms: ReadonlyArray<Mechanism>
  /** `connections.max.reauth.ms` of a mechanism; 0: a login holds as long as the connection. */
  readonly sessionMsMax: (mechanism: string) => number
  /** Calls back later. */
  readonly after: (delayMs: number, callback: () => void) => void
  /** `connection.failed.authentication.delay.ms`. */
  readonly refusalDelayMs: number
  readonly nowMs: () => number
  readonly run: (effect: Effect.Effect<void>) => void
  readonly refused: (sentence: string) => void
}

/** Tokens without a header, as old clients send them after a handshake of version 0. */
const BARE = -1

export class Login {
  identity: Identity | undefined
  readonly #visitor: Visitor
  readonly #rules: LoginRules
  readonly #next: (request: Request) => void
  #mechanism: Mechanism | undefined
  #exchange: Exchange | undefined
  /** In ms since 1970. */
  #expiresMs = Number.POSITIVE_INFINITY

  constructor(visitor: Visitor, rules: LoginRules, next: (request: Request) => void) {
    this.#visitor = visitor
    this.#rules = rules
    this.#next = next
  }

  readonly handle = (request: Request): void => {
    const { apiKey } = request
    if (apiKey === SaslHandshakeApi.key || apiKey === SaslAuthenticateApi.key) return this.#attempt(request)
    if (this.identity === undefined) {
      if (apiKey === ApiVersionsApi.key && this.#exchange === undefined) return this.#next(request)
      return request.close(
        `its first request but ApiVersions is none of a login (API key ${apiKey}): set the client's security.protocol and sasl.mechanism`
      )
    }
    if (this.#expiresMs !== Number.POSITIVE_INFINITY && this.#expiresMs <= this.#rules.nowMs()) {
      return request.close("its login has expired and the client has not logged in again")
    }
    this.#next(request)
  }

  #attempt(request: Request): void {
    try {
      if (request.apiKey === SaslHandshakeApi.key) this.#handshake(request)
      else this.#authenticate(request)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      request.close(`its login does not parse: ${error.message}`)
    }
  }

  #handshake(request: Request): void {
    // Who is known and need not log in again is told so by the API's own handler.
    if (this.identity !== undefined && this.#expiresMs === Number.POSITIVE_INFINITY) return this.#next(request)
    if (!SaslHandshakeApi.serves(request.apiVersion)) return request.close("its version of SaslHandshake is not served")
    const asked = codecOf(SaslHandshakeApi.request, request.apiVersion).decode(bodyOf(request)).mechanism
    const mechanism = this.#rules.mechanisms.find(({ name }) => name === asked)
    const mechanisms = this.#rules.mechanisms.map(({ name }) => name)
    const answer = (errorCode: ErrorCode) =>
      request.respond(
        encodeResponseFrame(SaslHandshakeApi, request.apiVersion, request.correlationId, { errorCode, mechanisms })
      )
    if (mechanism === undefined) {
      return this.#refuse(
        `it asked for the mechanism ${printable(asked)}, and there are ${mechanisms.join(", ")}`,
        () => answer(ErrorCode.UNSUPPORTED_SASL_MECHANISM)
      )
    }
    const changed = this.identity !== undefined && mechanism !== this.#mechanism
    this.#exchange = changed ? CHANGED : mechanism.begin()
    this.#mechanism = mechanism
    answer(ErrorCode.NONE)
    // From the next frame on.
    this.#visitor.bareTokens = request.apiVersion === 0
  }

  #authenticate(request: Request): void {
    const exchange = this.#exchange
    if (exchange === undefined) {
      if (this.identity !== undefined) return this.#next(request)
      return request.close("it sent a token before it has chosen a mechanism")
    }
    const bare = request.apiVersion === BARE
    if (!bare && !SaslAuthenticateApi.serves(request.apiVersion)) {
      return request.close("its version of SaslAuthenticate is not served")
    }
    const token = bare
      ? request.bytes.slice(request.start, request.end)
      : codecOf(SaslAuthenticateApi.request, request.apiVersion).decode(bodyOf(request)).authBytes.slice()
    // What comes behind it waits until it is known from whom it is.
    this.#visitor.hold()
    this.#rules.run(
      exchange.next(token).pipe(
        Effect.flatMap((step) =>
          step.identity === undefined ? Effect.succeed(step) : this.#complete(step, step.identity)
        ),
        Effect.match({
          onSuccess: (step) => {
            this.#answer(request, ErrorCode.NONE, null, step.answer)
            this.#visitor.letGo()
          },
          onFailure: ({ reason, message }) =>
            this.#refuse(reason, () => {
              if (!bare) this.#answer(request, ErrorCode.SASL_AUTHENTICATION_FAILED, message, NO_BYTES)
              else request.close("it could not log in")
            })
        }),
        // A defect of ours, or the node stops: nobody would ever answer.
        Effect.catchCause((cause) => Effect.sync(() => request.close(`its login failed here: ${Cause.pretty(cause)}`)))
      )
    )
  }

  #complete(step: Step, identity: Identity): Effect.Effect<Step, LoginRefused> {
    const before = this.identity
    if (before !== undefined && !samePrincipal(before.principal, identity.principal)) {
      const message = `A connection of ${principalText(before.principal)} cannot go on as another user.`
      return Effect.fail(new LoginRefused({ message, reason: message }))
    }
    if (!identity.holds()) {
      const reason = `${principalText(identity.principal)} was removed or got another password during the login`
      return Effect.fail(new LoginRefused({ message: "Authentication failed: the credentials have changed.", reason }))
    }
    const sessionMsMax = this.#rules.sessionMsMax(this.#mechanism!.name)
    const now = this.#rules.nowMs()
    const byRule = sessionMsMax > 0 ? now + sessionMsMax : Number.POSITIVE_INFINITY
    this.#expiresMs = Math.min(byRule, identity.expiresMs ?? Number.POSITIVE_INFINITY)
    this.identity = identity
    this.#exchange = undefined
    this.#visitor.bareTokens = false
    this.#visitor.admit(identity.principal)
    return Effect.succeed(step)
  }

  #answer(request: Request, errorCode: ErrorCode, errorMessage: string | null, authBytes: Uint8Array): void {
    if (request.apiVersion === BARE) return request.respond([sized(authBytes)])
    const left = this.identity === undefined || this.#exchange !== undefined ? 0 : this.#expiresMs - this.#rules.nowMs()
    const sessionLifetimeMs = Number.isFinite(left) ? Math.max(0, Math.floor(left)) : 0
    const answer = { errorCode, errorMessage, authBytes, sessionLifetimeMs }
    request.respond(encodeResponseFrame(SaslAuthenticateApi, request.apiVersion, request.correlationId, answer))
  }

  #refuse(reason: string, answer: () => void): void {
    const { refused, after, refusalDelayMs } = this.#rules
    const { remoteAddress, listener } = this.#visitor
    refused(`A login from ${remoteAddress} on ${listener} was refused: ${printable(reason)}.`)
    after(refusalDelayMs, () => {
      answer()
      this.#visitor.closeWhenAnswered(null)
    })
  }
}

const NO_BYTES = new Uint8Array(0)

/** Of a client that wants to go on by another mechanism than it came by. */
const CHANGED: Exchange = {
  next: () =>
    Effect.fail(
      new LoginRefused({
        message: "A connection goes on by the mechanism by which it has logged in.",
        reason: "it wanted to log in again by another mechanism"
      })
    )
}

/** A login is small: it names one thing. */
const ELEMENTS_MAX = 16
const bodyOf = ({ bytes, start, end }: Request): Reader => new Reader(bytes, start, end, ELEMENTS_MAX)

const sized = (bytes: Uint8Array): Uint8Array => {
  const frame = new Uint8Array(4 + bytes.length)
  new DataView(frame.buffer).setInt32(0, bytes.length)
  frame.set(bytes, 4)
  return frame
}

/** What a stranger has written, fit for a log. */
const printable = (text: string): string => text.slice(0, 300).replace(/[\p{Cc}\p{Cf}]/gu, "?")
