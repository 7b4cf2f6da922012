/**
 * What the cluster keeps so that users can prove who they are: SCRAM credentials and delegation tokens. Passwords are not kept.
 */

/** Numbers of the SCRAM APIs. */
export const ScramMechanism = { SCRAM_SHA_256: 1, SCRAM_SHA_512: 2 } as const
export type ScramMechanism = (typeof ScramMechanism)[keyof typeof ScramMechanism]

export const SCRAM_ITERATIONS_MIN = 4096
export const SCRAM_ITERATIONS_MAX = 16_384
/** Of the passwords that our own tools set. */
export const SCRAM_ITERATIONS_DEFAULT = 8_192

/** RFC 5802: enough to check a proof, not enough to make one. */
export interface ScramCredential {
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
  readonly iterations: number
}

/** Principals are texts here (`User:alice`); times are in ms since 1970. */
export interface DelegationToken {
  readonly tokenId: string
  /** Who somebody is that logs in with the token. */
  readonly owner: string
  readonly requester: string
  readonly renewers: ReadonlyArray<string>
  readonly issuedMs: number
  /** Cannot be renewed beyond this. */
  readonly maxMs: number
  readonly expiresMs: number
}

/** The folder of a data directory in which users are left for its broker (`LeftUser`). */
export const LEFT_USERS = "new-users"
