/**
 * The credentials that the cluster stores for authentication: SCRAM credentials and delegation tokens. Passwords are
 * never stored.
 */

/** The mechanism codes used by the SCRAM APIs. */
export const ScramMechanism = { SCRAM_SHA_256: 1, SCRAM_SHA_512: 2 } as const
export type ScramMechanism = (typeof ScramMechanism)[keyof typeof ScramMechanism]

export const SCRAM_ITERATIONS_MIN = 4096
export const SCRAM_ITERATIONS_MAX = 16_384
/** The iteration count for passwords set with chronik-effect's own tools. */
export const SCRAM_ITERATIONS_DEFAULT = 8_192

/** A stored SCRAM credential (RFC 5802). It is enough to verify a client's proof, but not to create one. */
export interface ScramCredential {
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
  readonly iterations: number
}

/** A delegation token. Principals are strings such as `User:alice`, and times are milliseconds since the Unix epoch. */
export interface DelegationToken {
  readonly tokenId: string
  /** The principal that a client authenticates as when it uses the token. */
  readonly owner: string
  readonly requester: string
  readonly renewers: ReadonlyArray<string>
  readonly issuedMs: number
  /** The time beyond which the token cannot be renewed. */
  readonly maxMs: number
  readonly expiresMs: number
}

/** Something besides its stored password that decides whether a client can act as a user at one node. */
export interface OtherLogin {
  readonly user: string
  readonly kind:
    | "static-password"
    | "plain-users-listed"
    | "delegation-tokens"
    | "oauth-login"
    | "certificate-login"
    | "anonymous-listener"
  /** Empty if it applies to the whole node. */
  readonly listener: string
  /** The name of the config, or the number of tokens. */
  readonly detail: string
}

/** Says why no command can end a user's password. Returns undefined if none of the logins is a static password. */
export function staticPasswordIn(
  logins: ReadonlyArray<OtherLogin & { readonly node: number }> = []
): string | undefined {
  const fixed = logins.find(({ kind }) => kind === "static-password")
  return (
    fixed &&
    `User ${fixed.user} has a static password on the listener ${fixed.listener} of node ${fixed.node}, which would keep ` +
      `working. Change or remove it where ${fixed.detail} comes from, such as KAFKA_CLIENT_USERS or a JAAS file, and restart.`
  )
}

/** Returns the principals that may read the token's secret without any permission. */
export const partiesTo = ({ owner, requester, renewers }: DelegationToken): ReadonlyArray<string> => [
  owner,
  requester,
  ...renewers
]

/** The folder in a data directory from which the broker imports new users (`PendingUser`). */
export const PENDING_USERS = "new-users"

/** The maximum number of unexpired delegation tokens. */
export const TOKENS_MAX = 10_000

/** The time of a token that has no end. Kafka's protocol uses the largest int64 for it. */
export const NEVER_MS = Number.MAX_SAFE_INTEGER

/** Limits a time to `NEVER_MS`. An int64 from a message is a bigint if it is larger. */
export const tokenTime = (ms: number): number => Math.min(Number(ms), NEVER_MS)

export const hasExpired = (token: DelegationToken, nowMs: number): boolean =>
  Math.min(token.maxMs, token.expiresMs) < nowMs
