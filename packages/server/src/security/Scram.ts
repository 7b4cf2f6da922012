/**
 * The server side of SCRAM-SHA-256 and SCRAM-SHA-512. The client proves that it knows the password, and the server
 * proves that it has the matching credential.
 *
 * An unknown user gets a challenge like any other user, and the same error as for a wrong password.
 */
import type { ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { parseScramFinal, parseScramFirst, type ScramFirst } from "@chronik-effect/core/security/ScramMessages.ts"
import { Effect } from "effect"
import { runtime } from "../io/Runtime.ts"
import { provesPassword, serverSignature } from "../io/ScramKeys.ts"
import {
  bytesOf,
  type Exchange,
  type Identity,
  LoginRefused,
  type Mechanism,
  principalOf,
  type Step,
  textOf
} from "./Mechanism.ts"
import type { Claim, Users } from "./Users.ts"

const NONCE_BYTES = 24

/** The state of the exchange after the server has sent its challenge. */
interface Asked {
  readonly first: ScramFirst
  readonly nonce: string
  readonly challenge: string
  readonly claim: Claim
}

class Scram implements Exchange {
  readonly #name: string
  readonly #mechanism: ScramMechanism
  readonly #users: Users
  #asked: Asked | undefined

  constructor(name: string, mechanism: ScramMechanism, users: Users) {
    this.#name = name
    this.#mechanism = mechanism
    this.#users = users
  }

  readonly next = (token: Uint8Array): Effect.Effect<Step, LoginRefused> =>
    Effect.flatMap(
      this.#asked === undefined
        ? this.#ask(textOf(token))
        : Effect.sync(() => this.#check(this.#asked!, textOf(token))),
      (step) => (step instanceof LoginRefused ? Effect.fail(step) : Effect.succeed(step))
    )

  #refused(reason: string): LoginRefused {
    return new LoginRefused({ message: `Authentication failed: wrong credentials for ${this.#name}.`, reason })
  }

  #ask(text: string): Effect.Effect<Step | LoginRefused> {
    const first = parseScramFirst(text)
    if (first === undefined) return Effect.succeed(this.#refused("the client's first message is not valid SCRAM"))
    if (first.authorizationId !== "" && first.authorizationId !== first.user) {
      return Effect.succeed(this.#refused(`"${first.user}" tried to act as "${first.authorizationId}"`))
    }
    return Effect.map(this.#claimOf(first), (claim) => this.#challenge(first, claim))
  }

  #challenge(first: ScramFirst, claim: Claim): Step {
    const nonce = first.nonce + Buffer.from(runtime.randomBytes(NONCE_BYTES)).toString("base64url")
    const { salt, iterations } = claim.credential ?? this.#users.decoy(first.user, this.#mechanism)
    const challenge = `r=${nonce},s=${Buffer.from(salt).toString("base64")},i=${iterations}`
    this.#asked = { first, nonce, challenge, claim }
    return { answer: bytesOf(challenge) }
  }

  #claimOf({ user, token }: ScramFirst): Effect.Effect<Claim> {
    if (token) return this.#users.token(user, this.#mechanism)
    return Effect.map(this.#users.scram(user, this.#mechanism), (found) => ({
      credential: found?.credential,
      principal: principalOf(user),
      holds: found?.holds ?? (() => false)
    }))
  }

  #check({ first, nonce, challenge, claim }: Asked, text: string): Step | LoginRefused {
    const final = parseScramFinal(text)
    // librdkafka before 2.6.1 repeats its own nonce. The proof covers the server's nonce in either case.
    if (final === undefined || (final.nonce !== nonce && final.nonce !== first.nonce + nonce)) {
      return this.#refused("the client's final message does not match its first message")
    }
    const said = `${first.bare},${challenge},${final.withoutProof}`
    const { credential, principal, expiresMs, holds } = claim
    const proof = Uint8Array.from(Buffer.from(final.proof, "base64"))
    if (credential === undefined || !provesPassword(this.#mechanism, credential, said, proof)) {
      return this.#refused(`wrong password, or unknown user "${first.user}"`)
    }
    const signature = Buffer.from(serverSignature(this.#mechanism, credential, said)).toString("base64")
    const identity: Identity = { principal, expiresMs, holds }
    return { answer: bytesOf(`v=${signature}`), identity }
  }
}

export const scram = (name: string, mechanism: ScramMechanism, users: Users): Mechanism => ({
  name,
  begin: () => new Scram(name, mechanism, users)
})
