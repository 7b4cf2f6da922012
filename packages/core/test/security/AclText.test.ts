import { PatternType } from "@chronik-effect/core/security/Acl.ts"
import { patternOf, patternText } from "@chronik-effect/core/security/AclText.ts"
import { expect, it } from "vitest"

it.each([
  ["*", "LITERAL", "*"],
  ["a", "LITERAL", "a"],
  ["*-eu", "LITERAL", "*-eu"],
  ["a*", "PREFIXED", "a"],
  ["**", "PREFIXED", "*"]
] as const)("reads %s as the %s pattern %s, and writes it the same way", (text, type, resourceName) => {
  expect(patternOf(text)).toEqual({ resourceName, patternType: PatternType[type] })
  expect(patternText(patternOf(text))).toBe(text)
})
