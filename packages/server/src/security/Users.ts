/**
 * The users that can authenticate with a password: the users in the metadata log, and the static users from
 * `sasl.jaas.config` (as for Kafka's PLAIN).
 *
 * One credential serves both SCRAM and PLAIN. Key derivation is deliberately slow and occupies a thread for
 * milliseconds. Only one key is derived at a time, so that a flood of authentications leaves the other threads free for
 * disk I/O. Once a password has been verified, it is recognized by a fast hash.
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import {
  type DelegationToken,
  NEVER_MS,
  SCRAM_ITERATIONS_DEFAULT,
  SCRAM_ITERATIONS_MIN,
  type ScramCredential,
  ScramMechanism
} from "@chronik-effect/core/security/Credentials.ts"
import { anonymous, NODE, type Principal, parsePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { newSalt, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { keyedHash, sameHash } from "@chronik-effect/platform/crypto/Secret.ts"
import { tokenSecret } from "@chronik-effect/platform/crypto/StoredSecrets.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Effect, HashMap, Result, Semaphore } from "effect"
import { bytesOf } from "./Mechanism.ts"

export interface FoundCredential {
  readonly credential: ScramCredential
  /** Whether the credential is still valid. False once the user is removed or has a new password. */
  readonly isValid: () => boolean
}

/** The identity that a client gets if it proves that it knows the secret. Without a credential, no proof succeeds. */
export interface Claim {
  readonly credential: ScramCredential | undefined
  readonly principal: Principal
  /** The expiry time, in Unix milliseconds. */
  readonly expiresMs?: number | undefined
  readonly isValid: () => boolean
}

/** The settings and the clock for checking delegation tokens. */
export interface TokenAccess {
  /** `delegation.token.secret.key`. Empty if delegation tokens are disabled. */
  readonly secretKey: string
  readonly nowMs: () => number
}

const always = () => true
const expiryOf = ({ maxMs, expiresMs }: DelegationToken): number => Math.min(maxMs, expiresMs)
const SALT_BYTES = 24

export class Users {
  readonly #image: () => MetadataImage
  readonly #fixed: ReadonlyMap<string, string>
  readonly #fixedCredentials = new Map<string, ScramCredential>()
  readonly #tokens: TokenAccess
  readonly #deriving = Semaphore.makeUnsafe(1)
  readonly #secret = runtime.randomBytes(32)
  /** The hashes of verified passwords, by credential. */
  readonly #verified = new WeakMap<ScramCredential, Uint8Array>()

  readonly #saltSecret: Uint8Array
  /** A cache of `#usualIterations`, valid until the users change. */
  readonly #usualIterationsCache = new WeakMap<object, number>()

  /** `fixed` holds the static passwords by user. `saltSecret` must be unknown to clients and stable across restarts. */
  constructor(
    image: () => MetadataImage,
    fixed: ReadonlyMap<string, string>,
    tokens: TokenAccess,
    saltSecret = runtime.randomBytes(32)
  ) {
    this.#saltSecret = saltSecret
    this.#image = image
    this.#tokens = tokens
    this.#fixed = fixed
  }

  /** Returns a user's SCRAM credential, or undefined if the user does not exist or has none for this mechanism. */
  scram(user: string, mechanism: ScramMechanism): Effect.Effect<FoundCredential | undefined> {
    return Effect.suspend(() => {
      const password = this.#fixed.get(user)
      return password === undefined
        ? Effect.succeed(this.#stored(user, mechanism))
        : Effect.map(this.#staticCredential(user, password, mechanism), (credential) => ({
            credential,
            isValid: always
          }))
    })
  }

  #stored(user: string, mechanism: ScramMechanism): FoundCredential | undefined {
    const credential = this.#image().scramCredentials(user, mechanism)
    if (credential === undefined) return undefined
    const isValid = () => {
      const now = this.#image().scramCredentials(user, mechanism)
      return now !== undefined && (now === credential || sameHash(now.storedKey, credential.storedKey))
    }
    return { credential, isValid }
  }

  /** Returns the credential of a static user. It is derived on first use. */
  #staticCredential(user: string, password: string, mechanism: ScramMechanism): Effect.Effect<ScramCredential> {
    const key = `${mechanism} ${user}`
    const made = this.#fixedCredentials.get(key)
    if (made !== undefined) return Effect.succeed(made)
    const { salt, iterations } = this.decoy(user, mechanism)
    return Effect.tap(this.#derive(mechanism, password, salt, iterations), (credential) =>
      Effect.sync(() => this.#fixedCredentials.set(key, credential))
    )
  }

  #derive(mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number) {
    // An interrupted authentication gives up its place in the semaphore's queue. A derivation that is already running
    // is not interrupted, so it keeps its permit until its thread is free.
    return this.#deriving.withPermits(1)(Effect.uninterruptible(scramCredential(mechanism, password, salt, iterations)))
  }

  /**
   * Returns the salt and iteration count for a user without a stored credential. They look like stored values and are
   * the same every time, so a client cannot tell whether the user exists.
   */
  decoy(user: string, mechanism: ScramMechanism): Pick<ScramCredential, "salt" | "iterations"> {
    const salt = keyedHash(this.#saltSecret, bytesOf(`salt ${mechanism} ${user}`)).slice(0, SALT_BYTES)
    return { salt, iterations: this.#usualIterations() }
  }

  /**
   * Returns the most common iteration count of the stored credentials. A fixed count could reveal a decoy, because
   * Kafka's tools and chronik-effect's have different defaults.
   */
  #usualIterations(): number {
    const { scramUsers } = this.#image()
    return this.#usualIterationsCache.getOrInsertComputed(scramUsers, () => {
      const credentials = [...HashMap.values(scramUsers)].flatMap((byMechanism) => [...byMechanism.values()])
      const groups = [...Map.groupBy(credentials, ({ iterations }) => iterations)]
      return groups.sort((a, b) => b[1].length - a[1].length || a[0] - b[0])[0]?.[0] ?? SCRAM_ITERATIONS_DEFAULT
    })
  }

  /**
   * Verifies a password. Returns undefined for an unknown user or a wrong password, and takes equally long in both
   * cases.
   */
  check(user: string, password: string): Effect.Effect<Pick<FoundCredential, "isValid"> | undefined> {
    return Effect.suspend((): Effect.Effect<Pick<FoundCredential, "isValid"> | undefined> => {
      const fixed = this.#fixed.get(user)
      if (fixed !== undefined) {
        return Effect.succeed(sameHash(this.#hashOf(fixed), this.#hashOf(password)) ? { isValid: always } : undefined)
      }
      const { SCRAM_SHA_256, SCRAM_SHA_512 } = ScramMechanism
      const mechanism = this.#stored(user, SCRAM_SHA_256) === undefined ? SCRAM_SHA_512 : SCRAM_SHA_256
      const found = this.#stored(user, mechanism)
      if (found === undefined) {
        const { salt, iterations } = this.decoy(user, SCRAM_SHA_256)
        return Effect.as(this.#derive(SCRAM_SHA_256, password, salt, iterations), undefined)
      }
      const { credential } = found
      const known = this.#verified.get(credential)
      if (known !== undefined && sameHash(known, this.#hashOf(password))) return Effect.succeed(found)
      return Effect.map(this.#derive(mechanism, password, credential.salt, credential.iterations), (made) => {
        if (!sameHash(made.storedKey, credential.storedKey)) return undefined
        this.#verified.set(credential, this.#hashOf(password))
        return found
      })
    })
  }

  /**
   * Returns the claim for a delegation token (KIP-48). A client that authenticates with the token acts as its owner
   * until it expires.
   */
  token(tokenId: string, mechanism: ScramMechanism): Effect.Effect<Claim> {
    return Effect.suspend((): Effect.Effect<Claim> => {
      const { secretKey, nowMs } = this.#tokens
      const current = () => {
        const token = secretKey === "" ? undefined : this.#image().delegationToken(tokenId)
        // The metadata may hold a token that a node owns. Reject it, because ACLs do not apply to nodes.
        return token === undefined || expiryOf(token) < nowMs() || token.owner.startsWith(`${NODE}:`)
          ? undefined
          : token
      }
      const token = current()
      const isValid = () => current() !== undefined
      if (token === undefined) return Effect.succeed({ credential: undefined, principal: anonymous, isValid })
      const principal = { ...Result.getOrElse(parsePrincipal(token.owner), () => anonymous), token: true }
      const password = Buffer.from(tokenSecret(secretKey, tokenId)).toString("base64")
      return Effect.map(this.#derive(mechanism, password, newSalt(), SCRAM_ITERATIONS_MIN), (credential) => ({
        credential,
        principal,
        // Java's client cannot convert such a long session lifetime to nanoseconds.
        expiresMs: expiryOf(token) >= NEVER_MS ? undefined : expiryOf(token),
        isValid
      }))
    })
  }

  #hashOf(password: string): Uint8Array {
    return keyedHash(this.#secret, bytesOf(password))
  }
}
