import * as Result from "effect/Result"

/**
 * Decodes base64 in the standard or the URL-safe alphabet, with or without padding and line breaks. Returns undefined
 * for anything else. `fromBase64` skips spaces too, and would accept a sentence.
 */
export function decodeBase64(text: string): Uint8Array | undefined {
  if (/[ \t\f]/.test(text)) return undefined
  const alphabet = /[-_]/.test(text) ? "base64url" : "base64"
  return Result.getOrUndefined(Result.try(() => Uint8Array.fromBase64(text, { alphabet })))
}
