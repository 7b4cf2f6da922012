import { Result } from "effect"
import { expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"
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
