/** Checks the credentials of an HTTP request with the SASL mechanisms of a listener. */

import { printable } from "@chronik-effect/core/base/Printable.ts"
import { PLAIN_SCHEME } from "@chronik-effect/core/security/PasswordHeader.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Credentials, Identity } from "../network/Authenticator.ts"
import { bytesOf, LoginRejected } from "./Mechanism.ts"
import type { SaslRules } from "./SaslSession.ts"

const WARNING_INTERVAL_MICROS = 1_000_000

/** Returns a function that logs a failed authentication at a port, at most once per second. */
export const makeLoginWarning = (port: string): ((host: string, reason: string) => Effect.Effect<void>) => {
  let quietUntilMicros = 0
  return (host, reason) => {
    if (monotonicMicros() < quietUntilMicros) return Effect.void
    quietUntilMicros = monotonicMicros() + WARNING_INTERVAL_MICROS
    return Effect.logWarning(
      `A client of the ${port} at ${host} failed to authenticate: ${printable(reason.slice(0, 500))}.`
    )
  }
}

const PASSWORD_FORMS: ReadonlyMap<string, RegExp> = new Map([
  ["BASIC", /^([^:\0]+):([^\0]+)$/],
  [PLAIN_SCHEME, /^\0([^\0]+)\0([^\0]+)$/]
])

/** Parses an `Authorization` header. */
export const credentialsOf = (authorization: string): Credentials | undefined => {
  const [, scheme = "", value = ""] = /^([\w-]+) +([\x21-\x7e]+) *$/.exec(authorization) ?? []
  if (scheme.toUpperCase() === "BEARER") return { token: value }
  const form = PASSWORD_FORMS.get(scheme.toUpperCase())
  const [, user, password = ""] = form?.exec(Buffer.from(value, "base64").toString()) ?? []
  return user === undefined ? undefined : { user, password }
}

export const logIn = (
  { mechanisms, rejectionDelayMs, after }: Pick<SaslRules, "mechanisms" | "rejectionDelayMs" | "after">,
  credentials: Credentials
): Effect.Effect<Identity, LoginRejected> => {
  const [name, what, message] =
    "token" in credentials
      ? ["OAUTHBEARER", "Bearer tokens", `n,,\u0001auth=Bearer ${credentials.token}\u0001\u0001`]
      : ["PLAIN", "passwords", `\0${credentials.user}\0${credentials.password}`]
  // A listener can have other users for each mechanism.
  const attempts = mechanisms
    .map((mechanism) => mechanism.withPassword ?? mechanism)
    .filter((mechanism) => mechanism.name === name)
    .map((mechanism) => Effect.suspend(() => mechanism.start().next(bytesOf(message))))
  const reason = `the listener's SASL mechanisms do not accept ${what}`
  const attempt =
    attempts.length === 0
      ? Effect.fail(new LoginRejected({ message: `Authentication failed: ${reason}.`, reason }))
      : Effect.firstSuccessOf(attempts)
  return attempt.pipe(
    Effect.map(({ identity }) => identity!),
    Effect.tapError(() => Effect.callback<void>((resume) => after(rejectionDelayMs, () => resume(Effect.void))))
  )
}
