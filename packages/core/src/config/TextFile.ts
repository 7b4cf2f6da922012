/** Decodes a text file that a person has saved: UTF-8 with or without a byte-order mark, or UTF-16 with one. */

import * as Result from "effect/Result"
import { rethrowAssertion } from "../base/Assert.ts"

type Encoding = "utf-8" | "utf-16le" | "utf-16be"

export function encodingOf([first, second]: Uint8Array): Encoding {
  if (first === 0xff && second === 0xfe) return "utf-16le"
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8"
}

/** Replaces invalid bytes with U+FFFD. It is for content that has its own checks, such as a certificate. */
export const lenientText = (bytes: Uint8Array): string => new TextDecoder(encodingOf(bytes)).decode(bytes)

function isValid(bytes: Uint8Array): boolean {
  try {
    new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
    return true
  } catch (error) {
    rethrowAssertion(error)
    return false
  }
}

/** A failure continues the sentence "The file ...". With `hasComments`, a comment line may be in any encoding. */
export function exactText(bytes: Uint8Array, hasComments: boolean): Result.Result<string, string> {
  const text = lenientText(bytes)
  if (text.includes("\0")) return Result.fail("contains NUL bytes, so it may be UTF-16 without a byte-order mark")
  if (isValid(bytes)) return Result.succeed(text)
  const isComment = (line: string, previous = "") => hasComments && /^\s*[#!]/.test(line) && !previous.endsWith("\\")
  const at = text
    .split(/\r\n|\r|\n/)
    .findIndex((line, i, all) => line.includes("\ufffd") && !isComment(line, all[i - 1]))
  return at < 0 ? Result.succeed(text) : Result.fail(`is not valid ${encodingOf(bytes).toUpperCase()} (line ${at + 1})`)
}
