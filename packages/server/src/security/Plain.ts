/**
 * SASL/PLAIN (RFC 4616): the client sends its user name and password in clear text. Without TLS, an eavesdropper can
 * read both.
 */
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import { LoginRejected, type Mechanism, textOf } from "./Mechanism.ts"
import type { Users } from "./Users.ts"

const WRONG = "Authentication failed: the user name or the password is wrong."
const rejected = (reason: string, message = WRONG) => new LoginRejected({ message, reason })

/**
 * Creates the mechanism. `only` is set if the listener has its own list of users. The cluster's users are then not
 * accepted.
 */
export const plain = (users: Users, only?: ReadonlyMap<string, string>): Mechanism => ({
  name: "PLAIN",
  start: () => ({
    next: (token) =>
      Effect.gen(function* () {
        const [authorizationId = "", user = "", password = "", ...rest] = textOf(token).split("\0")
        if (user === "" || password === "" || rest.length > 0) {
          return yield* rejected(
            "the client sent no user name or no password",
            "Authentication failed: a user name and a password are required."
          )
        }
        const found = yield* users.check(user, password)
        if (found === undefined || only?.has(user) === false)
          return yield* rejected(`wrong password, or unknown user "${user}"`)
        if (authorizationId !== "" && authorizationId !== user) {
          return yield* rejected(
            `"${user}" tried to act as "${authorizationId}"`,
            "Authentication failed: a client cannot act as another user."
          )
        }
        return { response: new Uint8Array(0), identity: { principal: userPrincipal(user), isValid: found.isValid } }
      })
  })
})
