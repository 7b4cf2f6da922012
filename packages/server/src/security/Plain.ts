/** PLAIN (RFC 4616): name and password as they are. Fit for TLS; on another listener whoever listens has both. */
import { Effect } from "effect"
import { LoginRefused, type Mechanism, principalOf, textOf } from "./Mechanism.ts"
import type { Users } from "./Users.ts"

const WRONG = "Authentication failed: the user name or the password is wrong."
const refused = (reason: string, message = WRONG) => new LoginRefused({ message, reason })

/** `only`: the listener has its own list of users, and the users of the cluster are not accepted. */
export const plain = (users: Users, only?: ReadonlyMap<string, string>): Mechanism => ({
  name: "PLAIN",
  begin: () => ({
    next: (token) =>
      Effect.gen(function* () {
        const [authorizationId = "", user = "", password = "", ...rest] = textOf(token).split("\0")
        if (user === "" || password === "" || rest.length > 0) {
          return yield* refused(
            "it sent no name and password",
            "Authentication failed: a name and a password are needed."
          )
        }
        const found = yield* users.check(user, password)
        if (found === undefined || only?.has(user) === false)
          return yield* refused(`wrong password, or no user "${user}"`)
        if (authorizationId !== "" && authorizationId !== user) {
          return yield* refused(
            `"${user}" wanted to be "${authorizationId}"`,
            "Authentication failed: nobody can log in as another user."
          )
        }
        return { answer: new Uint8Array(0), identity: { principal: principalOf(user), holds: found.holds } }
      })
  })
})
