/**
 * Parsers for the four messages of a SCRAM exchange (RFC 5802). This module contains no cryptography.
 *
 * ```
 * client   n,,n=alice,r=<client's nonce>                      with tokenauth=true appended, alice is a token id
 * server   r=<client's nonce><server's>,s=<salt>,i=<iterations>
 * client   c=biws,r=<both nonces>,p=<proof>
 * server   v=<signature>
 * ```
 * As in Kafka, channel binding is not offered, and extensions other than `tokenauth` are ignored.
 */

export interface ScramFirst {
  readonly user: string
  /** The identity that the client wants to act as. Empty means the authenticated user. */
  readonly authorizationId: string
  readonly nonce: string
  /** Whether `user` is the id of a delegation token. */
  readonly token: boolean
  /** The part of the message that both sides sign. */
  readonly bare: string
}

export interface ScramFinal {
  readonly nonce: string
  readonly proof: string
  /** The part of the message that both sides sign. */
  readonly withoutProof: string
}

const NAME = "(?:[^=,\\0]|=2C|=3D)+"
const FIRST = new RegExp(
  `^n,(?:a=(${NAME}))?,((?:m=[^,\\0]+,)?n=(${NAME}),r=([\\x21-\\x2b\\x2d-\\x7e]+)((?:,[A-Za-z]+=[^,\\0]+)*))$`,
  "u"
)
const FINAL = /^(c=[A-Za-z0-9+/=]+,r=([\x21-\x2b\x2d-\x7e]+)(?:,[A-Za-z]+=[^,\0]+)*?),p=([A-Za-z0-9+/]+={0,2})$/u

const nameOf = (text: string): string => text.replaceAll("=2C", ",").replaceAll("=3D", "=")

/** Escapes a name for use in a SCRAM message. */
export const scramName = (name: string): string => name.replaceAll("=", "=3D").replaceAll(",", "=2C")

/** Parses the client's first message. Returns undefined if it is malformed. */
export const parseScramFirst = (text: string): ScramFirst | undefined => {
  const match = FIRST.exec(text)
  if (match === null) return undefined
  const [, authorizationId = "", bare = "", user = "", nonce = "", extensions = ""] = match
  const token = extensions.split(",").includes("tokenauth=true")
  return { user: nameOf(user), authorizationId: nameOf(authorizationId), nonce, token, bare }
}

export const parseScramFinal = (text: string): ScramFinal | undefined => {
  const match = FINAL.exec(text)
  if (match === null) return undefined
  return { withoutProof: match[1]!, nonce: match[2]!, proof: match[3]! }
}

/** Parses the server's first message, for use in a client. The salt is in base64. */
export const parseScramChallenge = (
  text: string
): { readonly nonce: string; readonly salt: string; readonly iterations: number } | undefined => {
  const match = /^(?:m=[^,]+,)?r=([^,]+),s=([A-Za-z0-9+/]+={0,2}),i=(\d{1,9})(?:,.*)?$/u.exec(text)
  return match === null ? undefined : { nonce: match[1]!, salt: match[2]!, iterations: Number(match[3]) }
}
