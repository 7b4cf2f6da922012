/**
 * The users that can log in with a password: those of the metadata log, and those that the broker was started with
 * (`sasl.jaas.config`, as for Kafka's PLAIN).
 *
 * One credential serves SCRAM and PLAIN. Deriving a key takes milliseconds of a thread on purpose: one is derived at a time, so that a
 * flood of logins leaves the other threads to the disk, and a password that was right once is recognised by a hash from then on.
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import {
  type DelegationToken,
  SCRAM_ITERATIONS_DEFAULT,
  SCRAM_ITERATIONS_MIN,
  type ScramCredential,
  ScramMechanism
} from "@chronik-effect/core/security/Credentials.ts"
import { anonymous, NODE, type Principal, parsePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect, HashMap, Result, Semaphore } from "effect"
import { runtime } from "../io/Runtime.ts"
import { newSalt, scramCredential } from "../io/ScramKeys.ts"
import { keyedHash, sameHash } from "../io/Secret.ts"
import { tokenSecret } from "../io/StoredSecrets.ts"
import { bytesOf } from "./Mechanism.ts"

export interface Found {
  readonly credential: ScramCredential
  /** False once the user is gone or has another password. */
  readonly holds: () => boolean
}

/** Who somebody is if he proves that he knows the secret. Without a credential nobody can. */
export interface Claim {
  readonly credential: ScramCredential | undefined
  readonly principal: Principal
  /** In ms since 1970. */
  readonly expiresMs?: number | undefined
  readonly holds: () => boolean
}

/** What a delegation token is worth at the moment. */
export interface TokenAccess {
  /** `delegation.token.secret.key`; empty: there are none. */
  readonly secretKey: string
  readonly nowMs: () => number
}

const always = () => true
const endOf = ({ maxMs, expiresMs }: DelegationToken): number => Math.min(maxMs, expiresMs)
const SALT_BYTES = 24

export class Users {
  readonly #image: () => MetadataImage
  readonly #fixed: ReadonlyMap<string, string>
  readonly #fixedCredentials = new Map<string, ScramCredential>()
  readonly #tokens: TokenAccess
  readonly #deriving = Semaphore.makeUnsafe(1)
  readonly #secret = runtime.randomBytes(32)
  /** Of passwords that were right, by the credential that they belong to. */
  readonly #known = new WeakMap<ScramCredential, Uint8Array>()

  readonly #saltSecret: Uint8Array
  /** The result of `#usualIterations`, until the users change. */
  readonly #usual = new WeakMap<object, number>()

  /** `fixed`: passwords by user. `saltSecret`: unknown to clients, and the same after a restart. */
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

  /** Undefined: there is no such user, or none for this mechanism. */
  scram(user: string, mechanism: ScramMechanism): Effect.Effect<Found | undefined> {
    return Effect.suspend(() => {
      const password = this.#fixed.get(user)
      return password === undefined
        ? Effect.succeed(this.#kept(user, mechanism))
        : Effect.map(this.#ofFixed(user, password, mechanism), (credential) => ({ credential, holds: always }))
    })
  }

  #kept(user: string, mechanism: ScramMechanism): Found | undefined {
    const credential = this.#image().scramCredentials(user, mechanism)
    if (credential === undefined) return undefined
    const holds = () => {
      const now = this.#image().scramCredentials(user, mechanism)
      return now !== undefined && (now === credential || sameHash(now.storedKey, credential.storedKey))
    }
    return { credential, holds }
  }

  /** Made when it is asked for first. */
  #ofFixed(user: string, password: string, mechanism: ScramMechanism): Effect.Effect<ScramCredential> {
    const key = `${mechanism} ${user}`
    const made = this.#fixedCredentials.get(key)
    if (made !== undefined) return Effect.succeed(made)
    const { salt, iterations } = this.decoy(user, mechanism)
    return Effect.tap(this.#derive(mechanism, password, salt, iterations), (credential) =>
      Effect.sync(() => this.#fixedCredentials.set(key, credential))
    )
  }

  #derive(mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number) {
    // A login that is interrupted leaves the queue. One that has the thread keeps its permit until the thread is free.
    return this.#deriving.withPermits(1)(Effect.uninterruptible(scramCredential(mechanism, password, salt, iterations)))
  }

  /** What a challenge shows for a user without a stored credential. It looks like a stored one, and is the same each time. */
  decoy(user: string, mechanism: ScramMechanism): Pick<ScramCredential, "salt" | "iterations"> {
    const salt = keyedHash(this.#saltSecret, bytesOf(`salt ${mechanism} ${user}`)).slice(0, SALT_BYTES)
    return { salt, iterations: this.#usualIterations() }
  }

  /** The count that most stored credentials have: Kafka's tools and ours have different defaults. */
  #usualIterations(): number {
    const { scramUsers } = this.#image()
    const known = this.#usual.get(scramUsers)
    if (known !== undefined) return known
    const credentials = [...HashMap.values(scramUsers)].flatMap((byMechanism) => [...byMechanism.values()])
    const groups = [...Map.groupBy(credentials, ({ iterations }) => iterations)]
    const usual = groups.sort((a, b) => b[1].length - a[1].length || a[0] - b[0])[0]?.[0] ?? SCRAM_ITERATIONS_DEFAULT
    this.#usual.set(scramUsers, usual)
    return usual
  }

  /** Undefined: the name or the password is wrong. The one takes as long as the other. */
  check(user: string, password: string): Effect.Effect<Pick<Found, "holds"> | undefined> {
    return Effect.suspend((): Effect.Effect<Pick<Found, "holds"> | undefined> => {
      const fixed = this.#fixed.get(user)
      if (fixed !== undefined) {
        return Effect.succeed(sameHash(this.#hashOf(fixed), this.#hashOf(password)) ? { holds: always } : undefined)
      }
      const { SCRAM_SHA_256, SCRAM_SHA_512 } = ScramMechanism
      const mechanism = this.#kept(user, SCRAM_SHA_256) === undefined ? SCRAM_SHA_512 : SCRAM_SHA_256
      const found = this.#kept(user, mechanism)
      if (found === undefined) {
        const { salt, iterations } = this.decoy(user, SCRAM_SHA_256)
        return Effect.as(this.#derive(SCRAM_SHA_256, password, salt, iterations), undefined)
      }
      const { credential } = found
      const known = this.#known.get(credential)
      if (known !== undefined && sameHash(known, this.#hashOf(password))) return Effect.succeed(found)
      return Effect.map(this.#derive(mechanism, password, credential.salt, credential.iterations), (made) => {
        if (!sameHash(made.storedKey, credential.storedKey)) return undefined
        this.#known.set(credential, this.#hashOf(password))
        return found
      })
    })
  }

  /** Of a delegation token (KIP-48): who logs in with it is its owner, until it ends. */
  token(tokenId: string, mechanism: ScramMechanism): Effect.Effect<Claim> {
    return Effect.suspend((): Effect.Effect<Claim> => {
      const { secretKey, nowMs } = this.#tokens
      const current = () => {
        const token = secretKey === "" ? undefined : this.#image().delegationToken(tokenId)
        // An older release could issue a token for a node, which no ACL binds.
        return token === undefined || endOf(token) < nowMs() || token.owner.startsWith(`${NODE}:`) ? undefined : token
      }
      const token = current()
      const holds = () => current() !== undefined
      if (token === undefined) return Effect.succeed({ credential: undefined, principal: anonymous, holds })
      const principal = { ...Result.getOrElse(parsePrincipal(token.owner), () => anonymous), token: true }
      const password = Buffer.from(tokenSecret(secretKey, tokenId)).toString("base64")
      return Effect.map(this.#derive(mechanism, password, newSalt(), SCRAM_ITERATIONS_MIN), (credential) => ({
        credential,
        principal,
        expiresMs: endOf(token),
        holds
      }))
    })
  }

  #hashOf(password: string): Uint8Array {
    return keyedHash(this.#secret, bytesOf(password))
  }
}
