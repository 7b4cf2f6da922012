/** Checks the credentials of an HTTP request with the SASL mechanisms of a listener. */
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import type { Credentials } from "../network/Authenticator.ts"
import { bytesOf, LoginRejected } from "./Mechanism.ts"
import type { SaslRules } from "./SaslSession.ts"

export const logIn = (
  { mechanisms, rejectionDelayMs, after }: Pick<SaslRules, "mechanisms" | "rejectionDelayMs" | "after">,
  credentials: Credentials
): Effect.Effect<Principal, LoginRejected> => {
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
    Effect.map(({ identity }) => identity!.principal),
    Effect.tapError(() => Effect.callback<void>((resume) => after(rejectionDelayMs, () => resume(Effect.void))))
  )
}
