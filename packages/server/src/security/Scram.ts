/**
 * The server side of SCRAM-SHA-256 and SCRAM-SHA-512. The client proves that it knows the password, and the server
 * proves that it has the matching credential.
 *
 * An unknown user gets a challenge like any other user, and the same error as for a wrong password.
 */

import type { ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { parseScramFinal, parseScramFirst, type ScramFirst } from "@chronik-effect/core/security/ScramMessages.ts"
import { provesPassword, serverSignature } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Effect } from "effect"
import { bytesOf, type Exchange, type Identity, LoginRejected, type Mechanism, type Step, textOf } from "./Mechanism.ts"
import type { Claim, Users } from "./Users.ts"

const NONCE_BYTES = 24

/** The state of the exchange after the server has sent its challenge. */
interface Challenged {
  readonly first: ScramFirst
  readonly nonce: string
  readonly challenge: string
  readonly claim: Claim
}

class Scram implements Exchange {
  readonly #name: string
  readonly #mechanism: ScramMechanism
  readonly #users: Users
  #challenged: Challenged | undefined

  constructor(name: string, mechanism: ScramMechanism, users: Users) {
    this.#name = name
    this.#mechanism = mechanism
    this.#users = users
  }

  readonly next = (token: Uint8Array): Effect.Effect<Step, LoginRejected> =>
    Effect.flatMap(
      this.#challenged === undefined
        ? this.#start(textOf(token))
        : Effect.sync(() => this.#check(this.#challenged!, textOf(token))),
      (step) => (step instanceof LoginRejected ? Effect.fail(step) : Effect.succeed(step))
    )

  #rejected(reason: string): LoginRejected {
    return new LoginRejected({ message: `Authentication failed: wrong credentials for ${this.#name}.`, reason })
  }

  #start(text: string): Effect.Effect<Step | LoginRejected> {
    const first = parseScramFirst(text)
    if (first === undefined) return Effect.succeed(this.#rejected("the client's first message is not valid SCRAM"))
    if (first.authorizationId !== "" && first.authorizationId !== first.user) {
      return Effect.succeed(this.#rejected(`"${first.user}" tried to act as "${first.authorizationId}"`))
    }
    return Effect.map(this.#claimOf(first), (claim) => this.#challenge(first, claim))
  }

  #challenge(first: ScramFirst, claim: Claim): Step {
    const nonce = first.nonce + Buffer.from(runtime.randomBytes(NONCE_BYTES)).toString("base64url")
    const { salt, iterations } = claim.credential ?? this.#users.decoy(first.user, this.#mechanism)
    const challenge = `r=${nonce},s=${Buffer.from(salt).toString("base64")},i=${iterations}`
    this.#challenged = { first, nonce, challenge, claim }
    return { response: bytesOf(challenge) }
  }

  #claimOf({ user, token }: ScramFirst): Effect.Effect<Claim> {
    if (token) return this.#users.token(user, this.#mechanism)
    return Effect.map(this.#users.scram(user, this.#mechanism), (found) => ({
      credential: found?.credential,
      principal: userPrincipal(user),
      isValid: found?.isValid ?? (() => false)
    }))
  }

  #check({ first, nonce, challenge, claim }: Challenged, text: string): Step | LoginRejected {
    const final = parseScramFinal(text)
    // Also accept the client's nonce repeated in front, as librdkafka before 2.6.1 sends it. The proof covers the
    // server's nonce in either case.
    if (final === undefined || (final.nonce !== nonce && final.nonce !== first.nonce + nonce)) {
      return this.#rejected("the client's final message does not match its first message")
    }
    const authMessage = `${first.bare},${challenge},${final.withoutProof}`
    const { credential, principal, expiresMs, isValid } = claim
    const proof = Uint8Array.from(Buffer.from(final.proof, "base64"))
    if (credential === undefined || !provesPassword(this.#mechanism, credential, authMessage, proof)) {
      return this.#rejected(`wrong password, or unknown user "${first.user}"`)
    }
    const signature = Buffer.from(serverSignature(this.#mechanism, credential, authMessage)).toString("base64")
    const identity: Identity = { principal, expiresMs, isValid }
    return { response: bytesOf(`v=${signature}`), identity }
  }
}

export const scram = (name: string, mechanism: ScramMechanism, users: Users): Mechanism => ({
  name,
  start: () => new Scram(name, mechanism, users)
})
