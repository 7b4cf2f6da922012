import { expect, it } from "vitest"
import { repeatedKeyProblem } from "../../src/base/JsonKeys.ts"

it("only a key that is a comment may repeat with another value", () => {
  expect(repeatedKeyProblem('{"//":"a","//":"b"}')).toBeUndefined()
  expect(repeatedKeyProblem('{"doc":"a","doc":"b"}')).toContain('"doc" is given more than once')
})
