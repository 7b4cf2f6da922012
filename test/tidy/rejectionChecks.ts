/** Finds tests that expect a failure but not its reason. Such a test also passes after a typo or a timeout. */

const BARE_FORMS: ReadonlyArray<RegExp> = [
  /(?<!\.not\s*)\.toThrow(Error)?\((Error|"")?\)/g,
  /\.rejects\s*\.(toBeDefined\(|toBeTruthy\(|toBeInstanceOf\(Error\))/g,
  /expect\(\s*(Exit|Result)\.isFailure\([^&\n]*\s*\)\.toBe\(true\)/g,
  /expect\(\s*(Exit|Result)\.isSuccess\([^&\n]*\s*\)\.toBe\(false\)/g,
  /\._tag\)\.toBe\("Failure"\)/g,
  /[eE]rrorCode\)\.not\.toBe\((0|ErrorCode\.NONE)\)/g,
  // These forms keep a command's exit code, and discard its output.
  /expect\(\(await .*\)\.code\)\.(toBe\([12]\)|not\.toBe\(0\)|toBeGreaterThan\(0\))/g,
  /expect\(await .*\)\.toMatchObject\(\{ code: [12] \}\)/g
]

export const bareRejectionProblems = (path: string, text: string): ReadonlyArray<string> =>
  BARE_FORMS.flatMap((form) =>
    Array.from(text.matchAll(form), ({ index }) => {
      const line = text.slice(0, index).split("\n").length
      return `${path}:${line} accepts any failure. Assert its reason; see test/support/Reasons.ts and CloseReasons.ts.`
    })
  )
