/** The `Authorization` header with a user's password, for the admin port and the built-in registry. */

/** The scheme whose credentials are the message of SASL PLAIN: NUL, the name, NUL and the password. */
export const PLAIN_SCHEME = "SASL-PLAIN"

/** Basic credentials end the name at its first colon, so a name that has one needs the other scheme. */
export function passwordHeader(user: string, password: string): string {
  const [scheme, text] = user.includes(":")
    ? [PLAIN_SCHEME, `\0${user}\0${password}`]
    : ["Basic", `${user}:${password}`]
  return `${scheme} ${btoa(String.fromCharCode(...new TextEncoder().encode(text)))}`
}
