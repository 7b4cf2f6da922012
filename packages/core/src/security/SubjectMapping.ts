/**
 * Maps the subject of a client certificate to a user name (`ssl.principal.mapping.rules`). The first rule that matches
 * the whole subject applies.
 *
 * A rule is `RULE:<pattern>/<name>/[LU]`, where `$1` in the name refers to a capture group, and L or U converts the
 * result to lowercase or uppercase. `DEFAULT` uses the subject unchanged, such as `CN=alice,OU=shop,O=Example`.
 * Patterns use Java's syntax, with a slash written as `\/`.
 */
import { Result } from "effect"
import { javaPattern, javaReplacement } from "./JavaPattern.ts"

export type SubjectMapping = (subject: string) => string | undefined

const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/y

/** Parses the rules. A failure is an error message. */
export const subjectMapping = (text: string): Result.Result<SubjectMapping, string> => {
  const rules: Array<SubjectMapping> = []
  for (let pos = 0; pos < text.length; pos = RULE.lastIndex) {
    RULE.lastIndex = pos
    const match = RULE.exec(text)
    if (match === null) {
      return Result.fail(
        `ssl.principal.mapping.rules has an invalid rule at "${text.slice(pos)}". Use RULE:pattern/name/ or ` +
          "DEFAULT."
      )
    }
    const [, whole, pattern = "", name = "", letters = ""] = match
    if (whole !== undefined) rules.push((subject) => subject)
    else {
      const made = ruleOf(pattern, javaReplacement(name), letters)
      if (made === undefined) {
        return Result.fail(
          `ssl.principal.mapping.rules has a pattern that is invalid or uses unsupported syntax (possessive quantifiers, nested classes, flags after the start): ${pattern}.`
        )
      }
      rules.push(made)
    }
  }
  if (rules.length === 0) rules.push((subject) => subject)
  return Result.succeed((subject) => {
    for (const rule of rules) {
      const name = rule(subject)
      if (name !== undefined) return name
    }
    return undefined
  })
}

const ruleOf = (pattern: string, name: string, letters: string): SubjectMapping | undefined => {
  const expression = javaPattern(pattern)
  if (expression === undefined) return undefined
  return (subject) => {
    if (!expression.test(subject)) return undefined
    const made = subject.replace(expression, name)
    return letters === "L" ? made.toLowerCase() : letters === "U" ? made.toUpperCase() : made
  }
}
