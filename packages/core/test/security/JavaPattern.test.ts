import { Result } from "effect"
import { expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { javaPattern, javaReplacement } from "../../src/security/JavaPattern.ts"
import { subjectMapping } from "../../src/security/SubjectMapping.ts"

it.each([
  [String.raw`^CN=([\w-.]+),O=one$/$1/`, "CN=svc-a.b,O=one", "svc-a.b"],
  [String.raw`^CN\=(svc\-.*?)\,O=two$/$1/`, "CN=svc-a.b,O=two", "svc-a.b"],
  ["(?i)^cn=(.*?),o=three$/$1/", "CN=Ann,O=THREE", "Ann"],
  [String.raw`\ACN=(\p{Alpha}+)\Q.*\E\z/$1/`, "CN=ann.*", "ann"],
  [String.raw`^CN=(\p{Lower}+)$/$1/`, "CN=é", undefined],
  [String.raw`^CN=([^\s,]{1,3})}$/$1\$$0/`, "CN=ann}", "ann$CN=ann}"],
  [`^CN=(?<name>(?!root).*)$/\${name}\\@shop/U`, "CN=ann", "ANN@SHOP"]
])("the rule %s maps %s as in Java", (rule, subject, name) => {
  expect(Result.getOrThrow(subjectMapping(`RULE:${rule}`))(subject)).toBe(name)
})

it.each(["[a-z&&[^b]]+", "[a[b]]", "a*+", "a)|(b", String.raw`\h`])(
  "rejects %s instead of giving it another meaning",
  (pattern) => {
    expect(failureOf(subjectMapping(`RULE:${pattern}/x/`))).toContain("is invalid or uses unsupported syntax")
  }
)

it.each([
  [String.raw`\x{41}`, "A", "x"],
  [String.raw`a\s`, "a ", "a\u00a0"],
  [String.raw`a\S`, "a\u00a0", "a "],
  [String.raw`\P{Lower}`, "é", "e"],
  [String.raw`[\p{Digit}x]`, "x", "["],
  [String.raw`[\S]`, "a", " "],
  [String.raw`[\P{Lu}]`, "a", "A"],
  [String.raw`[\da-c]`, "b", "-"],
  [String.raw`[\dx]`, "x", "-"],
  [String.raw`[a]\d-`, "a1-", "a1"],
  ["[]a]", "]", "b"],
  ["[a][b]]", "ab]", "ab"],
  ["(?is)a.", "A\n", "B\n"],
  ["a|b", "b", "ab"]
])("%s matches %j, but not %j", (pattern, matching, other) => {
  expect([matching, other].map((text) => javaPattern(pattern)!.test(text))).toEqual([true, false])
})

it.each(["[a&&b]", "[a[^b]]", "a(?i)b"])("does not translate %s", (pattern) => {
  expect(javaPattern(pattern)).toBeUndefined()
})

it("keeps an escaped space and a group with a leading zero in a replacement", () => {
  expect(javaReplacement(String.raw`$0a\ $01`)).toBe("$&a $01")
})
