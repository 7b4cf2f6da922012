/** The query of a request's URL. */
import { isUtf8 } from "node:buffer"

export const INVALID_QUERY = "The query has an escape sequence that is not valid UTF-8. Write % as %25."

/** Returns undefined if decoding would replace bytes. A `%` that starts no escape sequence stands for itself. */
export const queryOf = (url: string): URLSearchParams | undefined => {
  const text = url.replace(/^[^?]*/, "")
  const escapes = text.match(/(%[\da-f]{2})+/gi) ?? []
  return escapes.every((run) => isUtf8(Buffer.from(run.replaceAll("%", ""), "hex")))
    ? new URLSearchParams(text)
    : undefined
}
