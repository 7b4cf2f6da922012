/** Cryptographic randomness and keyed hashes, which nodes and users use to prove that they know a secret. */
import { createHash, createHmac, pbkdf2, pbkdf2Sync, timingSafeEqual } from "node:crypto"
import { Effect } from "effect"
import { runtime } from "../runtime/Runtime.ts"
import { pace } from "../runtime/Slices.ts"

export const nonce = (): Uint8Array => runtime.randomBytes(16)

/** Computes HMAC-SHA-256. */
export const keyedHash = (secret: Uint8Array, input: Uint8Array): Uint8Array =>
  Uint8Array.from(createHmac("sha256", secret).update(input).digest())

/** Compares two hashes in constant time. */
export const sameHash = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && (a.length === 0 || timingSafeEqual(a, b))

export type Digest = "sha256" | "sha512"

export const hmac = (digest: Digest, key: Uint8Array, input: string | Uint8Array): Uint8Array =>
  Uint8Array.from(createHmac(digest, key).update(input).digest())

export const hashOf = (digest: Digest, input: Uint8Array): Uint8Array =>
  Uint8Array.from(createHash(digest).update(input).digest())

/** Returns the MD5 of the parts in hex. It is for identifiers that a protocol prescribes, not for security. */
export const md5 = (parts: ReadonlyArray<string | Uint8Array>): string =>
  parts.reduce((hash, part) => hash.update(part), createHash("md5")).digest("hex")

const MD5_STEP_BYTES = 256 * 1024

/** Computes `md5` of a large input without blocking the event loop. */
export const pacedMd5 = Effect.fnUntraced(function* (parts: ReadonlyArray<Uint8Array>): Effect.fn.Return<string> {
  const hash = createHash("md5")
  for (const part of parts) {
    for (let position = 0; position < part.length; position += MD5_STEP_BYTES) {
      hash.update(part.subarray(position, position + MD5_STEP_BYTES))
      yield* pace
    }
  }
  return hash.digest("hex")
})

const DIGEST_BYTES = { sha256: 32, sha512: 64 } as const

/** Computes PBKDF2. It is deliberately slow (milliseconds), so it runs in the thread pool, except in a simulation. */
export const deriveKey = (
  digest: Digest,
  password: string,
  salt: Uint8Array,
  iterations: number
): Effect.Effect<Uint8Array> =>
  Effect.callback((resume) => {
    if (!runtime.hasThreads)
      return resume(
        Effect.succeed(Uint8Array.from(pbkdf2Sync(password, salt, iterations, DIGEST_BYTES[digest], digest)))
      )
    pbkdf2(password, salt, iterations, DIGEST_BYTES[digest], digest, (error, key) =>
      resume(error === null ? Effect.succeed(Uint8Array.from(key)) : Effect.die(error))
    )
  })
