import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { subjectMapping } from "../../src/security/SubjectMapping.ts"

const SUBJECT = "CN=Alice Smith,OU=Web,O=Shop,C=DE"

const named = (rules: string, subject = SUBJECT) => Result.map(subjectMapping(rules), (mapping) => mapping(subject))

describe("the name of a client with a certificate", () => {
  it.each([
    ["DEFAULT", "CN=Alice Smith,OU=Web,O=Shop,C=DE"],
    ["", "CN=Alice Smith,OU=Web,O=Shop,C=DE"],
    ["RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L", "alice smith@web"],
    ["RULE:^CN=(.*?),.*$/$1/U,DEFAULT", "ALICE SMITH"],
    ["RULE:^CN=nobody$/x/, RULE:^CN=([^ ]+) .*$/team\\/$1/, DEFAULT", "team/Alice"],
    // Part of the subject is not enough.
    ["RULE:CN=Alice/x/,DEFAULT", "CN=Alice Smith,OU=Web,O=Shop,C=DE"],
    ["RULE:^CN=nobody$/x/", undefined]
  ])("%s", (rules, name) => expect(named(rules)).toEqual(Result.succeed(name)))

  it.each([
    ["RULE:x", 'invalid rule at "RULE:x"'],
    ["DEFAULT,nonsense", 'invalid rule at "nonsense"'],
    ["RULE:(/x/", "a pattern that is invalid"]
  ])("rejects %s", (rules, reason) => {
    expect(failureOf(subjectMapping(rules))).toContain(reason)
  })
})
