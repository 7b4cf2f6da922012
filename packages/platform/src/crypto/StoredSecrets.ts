/** Values derived from secrets before they are stored or shown: SCRAM keys and delegation token secrets. */
import { createHash, createHmac } from "node:crypto"
import { type ScramCredential, ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"

/**
 * Derives a SCRAM credential (RFC 5802) from a password that the client has already salted. Keeps no reference to its
 * arguments.
 */
export const credentialOfSalted = (
  mechanism: ScramMechanism,
  saltedPassword: Uint8Array,
  salt: Uint8Array,
  iterations: number
): ScramCredential => {
  const digest = mechanism === ScramMechanism.SCRAM_SHA_512 ? "sha512" : "sha256"
  const keyed = (text: string) => createHmac(digest, saltedPassword).update(text).digest()
  return {
    salt: Uint8Array.from(salt),
    storedKey: Uint8Array.from(createHash(digest).update(keyed("Client Key")).digest()),
    serverKey: Uint8Array.from(keyed("Server Key")),
    iterations
  }
}

/**
 * Derives the secret of a delegation token. It is never stored: every node computes it from the token id and
 * `delegation.token.secret.key`. A client authenticates with the token id as the username and this secret, in Base64,
 * as the password.
 */
export const tokenSecret = (secretKey: string, tokenId: string): Uint8Array =>
  Uint8Array.from(createHmac("sha512", secretKey).update(tokenId).digest())
