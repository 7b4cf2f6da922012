/** Decodes a text file that a person has saved: UTF-8 with or without a byte-order mark, or UTF-16 with one. */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js"
import * as Result from "effect/Result"

export const encodingOf = (bytes: Uint8Array): string => getBOMEncoding(bytes) ?? "utf-8"

/** A failure continues the sentence "The file ...", and quotes nothing, because the file may hold a secret. */
export function decodeText(bytes: Uint8Array): Result.Result<string, string> {
  const encoding = encodingOf(bytes)
  const strict = new TextDecoder(encoding, { fatal: true })
  const decoded = Result.try({ try: () => strict.decode(bytes), catch: () => new TextDecoder(encoding).decode(bytes) })
  const text = Result.merge(decoded)
  if (text.includes("\0")) return Result.fail("contains NUL bytes, so it may be UTF-16 without a byte-order mark")
  return Result.mapError(decoded, () => {
    const line = text.slice(0, text.indexOf("\ufffd")).split(/\r\n|\r|\n/).length
    return `is not valid ${encoding.toUpperCase()} (line ${line})`
  })
}
