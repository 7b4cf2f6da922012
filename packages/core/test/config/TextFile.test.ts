import * as Result from "effect/Result"
import { expect, test } from "vitest"
import { decodeText } from "../../src/config/TextFile.ts"

const TEXT = "a=1\r\npassword=pä€😀\ufffd\r\n"
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le")

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
  ["UTF-16LE with a mark", utf16(`\ufeff${TEXT}`)],
  ["UTF-16BE with a mark", utf16(`\ufeff${TEXT}`).swap16()]
])("decodes %s", (_, bytes) => {
  expect(decodeText(bytes)).toEqual(Result.succeed(TEXT))
})

const NO_MARK = "contains NUL bytes, so it may be UTF-16 without a byte-order mark"

test.each([
  ["Latin-1 in a value", Buffer.from("a=1\r\nb=2\rpassword=pä", "latin1"), "is not valid UTF-8 (line 3)"],
  ["Latin-1 in a comment", Buffer.from("# Müller\na=1", "latin1"), "is not valid UTF-8 (line 1)"],
  ["half of a UTF-16 code unit", utf16("\ufeffa\nb").subarray(0, -1), "is not valid UTF-16LE (line 2)"],
  ["a lone surrogate", utf16("\ufeff\ud83da").swap16(), "is not valid UTF-16BE (line 1)"],
  ["ASCII in UTF-16 without a mark", utf16("a=1"), NO_MARK],
  ["other text in UTF-16 without a mark", utf16("ä=1").swap16(), NO_MARK]
])("rejects %s, and names the cause", (_, bytes, cause) => {
  expect(decodeText(bytes)).toEqual(Result.fail(cause))
})
