/**
 * A pending user: a JSON file with SCRAM credentials that the host's administrator places in a broker's data directory.
 *
 * The file is `new-users/<name>.json` and contains `{ user, credentials: [{ mechanism, salt, storedKey, serverKey,
 * iterations }] }`, with bytes in base64. The broker imports the user into the metadata log and deletes the file.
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
/** Parses the file's content. Returns undefined if it is invalid. */
export const decodeLeftUser = (text: string): LeftUser | undefined =>
  Result.getOrUndefined(Schema.decodeUnknownResult(LeftUserSchema)(text))
