/** Gets an OAUTHBEARER token from the user's callback, and checks it. No error shows a token. */
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import * as Effect from "effect/Effect"
import { ClientError } from "./ClientError.ts"
import { reasonOf } from "./io/Thrown.ts"

export interface BearerLogin {
  /** Returns a token or `{ token, extensions }`, or a promise of either. */
  readonly fetchToken: () => unknown
}

export interface BearerToken {
  readonly bearer: string
  /** The client's message (RFC 7628). */
  readonly message: string
}

/** The error is retriable, because an outage of the identity provider passes. */
const callbackError = (what: string): ClientError =>
  new ClientError({ kind: "login", code: 0, retriable: true, message: `The sasl.token callback ${what}` })

/** Removes everything that looks like a JWT. */
export const withoutTokens = (text: string): string => text.replace(/\beyJ[\w.-]*/g, "[token]")

function checked(result: unknown): Effect.Effect<BearerToken, ClientError> {
  const { token, extensions = {} } = typeof result === "string" ? { token: result } : Object(result)
  if (typeof token !== "string") return callbackError("must return a string or { token, extensions }.")
  // A token that was read from a file often ends with a newline.
  const bearer = token.trim()
  if (!/^[!-~]+$/.test(bearer)) {
    return callbackError('must return a token that is not empty, in ASCII, without spaces and without "Bearer".')
  }
  const pairs = Object.entries(extensions ?? {})
  const isValid = ([name, value]: [string, unknown]) =>
    /^(?!auth$)[A-Za-z]+$/.test(name) && typeof value === "string" && /^[ -~\t\r\n]+$/.test(value)
  if (Object.prototype.toString.call(extensions) !== "[object Object]" || !pairs.every(isValid)) {
    return callbackError(
      'returned invalid extensions. Use a plain object with names of letters (except "auth") and non-empty ASCII strings.'
    )
  }
  const fields = ["n,,", `auth=Bearer ${bearer}`, ...pairs.map((pair) => pair.join("="))]
  return Effect.succeed({ bearer, message: `${fields.join("\x01")}\x01\x01` })
}

export const fetchBearerToken = (login: BearerLogin, timeoutMs: number): Effect.Effect<BearerToken, ClientError> =>
  Effect.tryPromise({
    try: async () => login.fetchToken(),
    // Only the message is kept, because the errors of HTTP clients contain their requests, with the secrets.
    catch: (thrown) => {
      rethrowAssertion(thrown)
      return callbackError(`failed: ${withoutTokens(reasonOf(thrown))}`)
    }
  }).pipe(
    Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => callbackError(`took longer than ${timeoutMs} ms.`) }),
    Effect.flatMap(checked)
  )
