/**
 * A user that the machine's own administrator leaves in a broker's data directory: a file of JSON with what is kept of the password.
 *
 * `new-users/<name>.json`, `{ user, credentials: [{ mechanism, salt, storedKey, serverKey, iterations }] }`, bytes in base 64. The broker takes
 * it into the metadata log and removes the file.
 */
import { Result, Schema } from "effect"
import type { ScramCredential, ScramMechanism } from "./Credentials.ts"

const Base64 = Schema.Uint8ArrayFromBase64

const LeftUserSchema = Schema.fromJsonString(
  Schema.Struct({
    user: Schema.NonEmptyString,
    credentials: Schema.Array(
      Schema.Struct({
        mechanism: Schema.Literals([1, 2]),
        salt: Base64,
        storedKey: Base64,
        serverKey: Base64,
        iterations: Schema.Int
      })
    )
  })
)

export interface LeftUser {
  readonly user: string
  readonly credentials: ReadonlyArray<ScramCredential & { readonly mechanism: ScramMechanism }>
}

export const leftUserFile = (user: string): string => `${encodeURIComponent(user)}.json`
export const encodeLeftUser = (user: LeftUser): string => `${Schema.encodeSync(LeftUserSchema)(user)}\n`
/** Undefined: it is no such file. */
export const decodeLeftUser = (text: string): LeftUser | undefined =>
  Result.getOrUndefined(Schema.decodeUnknownResult(LeftUserSchema)(text))
