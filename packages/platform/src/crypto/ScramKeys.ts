/** The SCRAM computations (RFC 5802), for both the client and the server. */
import { type ScramCredential, ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { Effect } from "effect"
import { runtime } from "../runtime/Runtime.ts"
import { type Digest, deriveKey, hashOf, hmac, sameHash } from "./Secret.ts"
import { credentialOfSalted } from "./StoredSecrets.ts"

export const SCRAM_MECHANISMS: ReadonlyMap<string, ScramMechanism> = new Map([
  ["SCRAM-SHA-256", ScramMechanism.SCRAM_SHA_256],
  ["SCRAM-SHA-512", ScramMechanism.SCRAM_SHA_512]
])

export const digestOf = (mechanism: ScramMechanism): Digest =>
  mechanism === ScramMechanism.SCRAM_SHA_512 ? "sha512" : "sha256"

const SALT_BYTES = 24

export const newSalt = (): Uint8Array => runtime.randomBytes(SALT_BYTES)

/**
 * Returns the salt of a password that `apply` sets. It is unique per cluster, user and mechanism, but not random. Writing
 * the same password again therefore stores the same credential, and ends no session.
 */
export const fileSalt = (clusterId: string | null, user: string, mechanism: number): Uint8Array =>
  hashOf("sha256", Buffer.from(JSON.stringify([clusterId, user, mechanism]))).slice(0, SALT_BYTES)

/** Derives the credential that the cluster stores for a password. */
export const scramCredential = (
  mechanism: ScramMechanism,
  password: string,
  salt: Uint8Array,
  iterations: number
): Effect.Effect<ScramCredential> =>
  Effect.map(deriveKey(digestOf(mechanism), password, salt, iterations), (salted) =>
    credentialOfSalted(mechanism, salted, salt, iterations)
  )

const xor = (a: Uint8Array, b: Uint8Array): Uint8Array => a.map((byte, i) => byte ^ b[i]!)

/**
 * Returns whether a client's proof matches the credential. `authMessage` is the AuthMessage: the messages exchanged so far.
 */
export const provesPassword = (
  mechanism: ScramMechanism,
  { storedKey }: ScramCredential,
  authMessage: string,
  proof: Uint8Array
): boolean => {
  const digest = digestOf(mechanism)
  const signature = hmac(digest, storedKey, authMessage)
  return proof.length === signature.length && sameHash(hashOf(digest, xor(proof, signature)), storedKey)
}

export const serverSignature = (
  mechanism: ScramMechanism,
  { serverKey }: ScramCredential,
  authMessage: string
): Uint8Array => hmac(digestOf(mechanism), serverKey, authMessage)

/** Computes the client's proof, and the signature to expect from a server that also knows the password. */
export const clientProof = (
  mechanism: ScramMechanism,
  password: string,
  salt: Uint8Array,
  iterations: number,
  authMessage: string
): Effect.Effect<{ readonly proof: Uint8Array; readonly serverSignature: Uint8Array }> =>
  Effect.map(deriveKey(digestOf(mechanism), password, salt, iterations), (salted) => {
    const digest = digestOf(mechanism)
    const { storedKey, serverKey } = credentialOfSalted(mechanism, salted, salt, iterations)
    const clientKey = hmac(digest, salted, "Client Key")
    return {
      proof: xor(clientKey, hmac(digest, storedKey, authMessage)),
      serverSignature: hmac(digest, serverKey, authMessage)
    }
  })
