/**
 * A pending user: a JSON file with SCRAM credentials that the host's administrator places in a broker's data directory.
 *
 * The file is `new-users/<name>.json` and contains `{ user, credentials: [{ mechanism, salt, storedKey, serverKey,
 * iterations }] }`, with bytes in base64. The broker imports the user into the metadata log and deletes the file. If the
 * password would not take effect, it imports nothing, and first writes the reason to `<name>.json.warning`.
 */
import { Result, Schema } from "effect"
import type { ScramCredential, ScramMechanism } from "./Credentials.ts"

const Base64 = Schema.Uint8ArrayFromBase64

const PendingUserSchema = Schema.fromJsonString(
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

export interface PendingUser {
  readonly user: string
  readonly credentials: ReadonlyArray<ScramCredential & { readonly mechanism: ScramMechanism }>
}

export const pendingUserFile = (user: string): string => `${encodeURIComponent(user)}.json`
export const warningFile = (user: string): string => `${pendingUserFile(user)}.warning`
export const encodePendingUser = (user: PendingUser): string => `${Schema.encodeSync(PendingUserSchema)(user)}\n`
/** Parses the file's content. Returns undefined if it is invalid. */
export const decodePendingUser = (text: string): PendingUser | undefined =>
  Result.getOrUndefined(Schema.decodeUnknownResult(PendingUserSchema)(text))
