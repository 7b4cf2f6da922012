/** Runs a schema's regular expressions on RE2, which needs linear time. JavaScript's engine can need exponential time. */
import { RE2JS, RE2JSException } from "re2js"
import { translate } from "./PatternSyntax.ts"

/** Counts work, in steps of about a microsecond, and throws when there was too much. */
export type Spend = (steps: number) => void

const PATTERN_CHARACTERS_MAX = 4_000
const PATTERN_SIZE_MAX = 10_000

interface Program {
  readonly tests: ReadonlyArray<{ readonly regex: RE2JS; readonly expected: boolean }>
  readonly size: number
}

/** The compiled patterns of one comparison or one record. */
export class Patterns {
  private readonly programs = new Map<string, Program | string>()
  private readonly spend: Spend

  constructor(spend: Spend) {
    this.spend = spend
  }

  /** Returns whether `text` matches, or the reason why the pattern cannot be run. */
  test(pattern: string, text: string): boolean | string {
    const program = this.programs.getOrInsertComputed(pattern, () => this.compile(pattern))
    if (typeof program === "string") return program
    // In the worst case, each character passes through every instruction.
    this.spend(1 + (text.length * program.size) / 50)
    return program.tests.every(({ regex, expected }) => regex.test(text) === expected)
  }

  private compile(pattern: string): Program | string {
    if (pattern.length > PATTERN_CHARACTERS_MAX) return `it has more than ${PATTERN_CHARACTERS_MAX} characters`
    this.spend(100 + 2 * pattern.length)
    const translation = translate(pattern)
    if (typeof translation === "string") return translation
    if (translation.size > PATTERN_SIZE_MAX) return "its repetitions are too large"
    this.spend(translation.size + 100 * (translation.tests.length - 1))
    try {
      const tests = translation.tests.map(({ expression, expected }) => ({
        // The group disables RE2's one-pass matcher, which takes hundreds of milliseconds to compile ^\p{L}{0,400}$.
        regex: RE2JS.compile(RE2JS.translateRegExp(`(${expression})`)),
        expected
      }))
      return { tests, size: translation.size }
    } catch (error) {
      if (error instanceof RE2JSException) return error.message
      throw error
    }
  }
}
