/** Gets an OAUTHBEARER token from the user's callback, and checks it. No error shows a token. */
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import * as Effect from "effect/Effect"
import { ClientError, errorFor } from "./ClientError.ts"

export interface BearerLogin {
  /** Returns a token or `{ token, extensions }`, or a promise of either. A `ClientError` that it throws is passed on. */
  readonly fetchToken: (timeoutMs: number) => unknown
  /** The subject of a timeout's message. Default: the callback. */
  readonly origin?: string
  /** As in `ClientLogin`. */
  readonly onNoSasl?: ((address: string) => void) | undefined
}

export interface BearerToken extends Pick<BearerLogin, "onNoSasl"> {
  readonly bearer: string
  /** The client's message (RFC 7628). */
  readonly message: string
}

/** The error is retriable, because an outage of the identity provider passes. */
const callbackError = (detail: string, origin: string = "The sasl.token callback"): ClientError =>
  errorFor({ _tag: "token-unavailable", origin, detail }).with({ retriable: true })

/** Removes everything that looks like a JWT. */
export const withoutTokens = (text: string): string => text.replace(/\beyJ[\w.-]*/g, "[token]")

export const isToken = (text: string): boolean => /^[!-~]+$/.test(text)

export const isExtension = ([name, value]: [string, unknown]): boolean =>
  /^(?!auth$)[A-Za-z]+$/.test(name) && typeof value === "string" && /^[ -~\t\r\n]+$/.test(value)

function checked(result: unknown): Effect.Effect<BearerToken, ClientError> {
  const { token, extensions = {} } = typeof result === "string" ? { token: result } : Object(result)
  if (typeof token !== "string") return callbackError("must return a string or { token, extensions }.")
  // A token that was read from a file often ends with a newline.
  const bearer = token.trim()
  if (!isToken(bearer)) {
    return callbackError('must return a token that is not empty, in ASCII, without spaces and without "Bearer".')
  }
  const pairs = Object.entries(extensions ?? {})
  if (Object.prototype.toString.call(extensions) !== "[object Object]" || !pairs.every(isExtension)) {
    return callbackError(
      'returned invalid extensions. Use a plain object with names of letters (except "auth") and non-empty ASCII strings.'
    )
  }
  const fields = ["n,,", `auth=Bearer ${bearer}`, ...pairs.map((pair) => pair.join("="))]
  return Effect.succeed({ bearer, message: `${fields.join("\x01")}\x01\x01` })
}

export const fetchBearerToken = (login: BearerLogin, timeoutMs: number): Effect.Effect<BearerToken, ClientError> =>
  Effect.tryPromise({
    try: async () => login.fetchToken(timeoutMs),
    // Only the message is kept, because the errors of HTTP clients contain their requests, with the secrets.
    catch: (thrown) => {
      rethrowAssertion(thrown)
      return thrown instanceof ClientError ? thrown : callbackError(`failed: ${withoutTokens(reasonOf(thrown))}`)
    }
  }).pipe(
    Effect.timeoutOrElse({
      duration: timeoutMs,
      orElse: () => callbackError(`took longer than ${timeoutMs} ms.`, login.origin)
    }),
    Effect.flatMap(checked),
    Effect.map((token) => ({ ...token, onNoSasl: login.onNoSasl }))
  )
