/** Reads the text of a regular expression without running it, and translates JavaScript's syntax into RE2's. */

const SPACES = "\\t-\\r \\xa0\\x{1680}\\x{2000}-\\x{200a}\\x{2028}\\x{2029}\\x{202f}\\x{205f}\\x{3000}\\x{feff}"
const NOT_SPACES =
  "\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\x{167f}\\x{1681}-\\x{1fff}\\x{200b}-\\x{2027}\\x{202a}-\\x{202e}" +
  "\\x{2030}-\\x{205e}\\x{2060}-\\x{2fff}\\x{3001}-\\x{fefe}\\x{ff00}-\\x{10ffff}"
const ESCAPE = /\\(?:[pPux]\{[\w=]{1,40}\}|ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|u[\da-f]{4}|c[a-z]|[\s\S])/iy
const REPEAT = /\{(\d{1,9})(?:,(\d{0,9}))?\}/y
/** RE2 has no backreferences, and would read other escaped letters differently than JavaScript or Java does. */
const UNSUPPORTED_ESCAPE = /^\\(?![dDwWsSbBfnrtvxAz0])[a-zA-Z1-9]$|^\\Q/
/** What a Unicode class such as `\p{L}` costs to compile, in instructions. */
const UNICODE_CLASS_SIZE = 100
const LOOKAHEADS_MAX = 16

interface Token {
  readonly text: string
  /** Whether the token is between the brackets of a character class. */
  readonly inClass: boolean
}

function tokenize(pattern: string): { readonly tokens: Array<Token>; readonly inClass: boolean } {
  const tokens: Array<Token> = []
  let inClass = false
  for (let at = 0; at < pattern.length; at += tokens.at(-1)!.text.length) {
    let text = pattern[at]!
    const longer = text === "\\" ? ESCAPE : text === "{" && !inClass ? REPEAT : undefined
    if (longer !== undefined) {
      longer.lastIndex = at
      text = longer.exec(pattern)?.[0] ?? text
    }
    if (text === "\\Q") {
      const end = pattern.indexOf("\\E", at)
      text = pattern.slice(at, end < 0 ? undefined : end + 2)
    }
    if (text === "]") inClass = false
    tokens.push({ text, inClass })
    if (text === "[") inClass = true
  }
  return { tokens, inClass }
}

const depthChange = ({ text, inClass }: Token): number => (inClass ? 0 : text === "(" ? 1 : text === ")" ? -1 : 0)

/** Returns the mistake that makes a pattern invalid in every dialect, if it has one. */
export function unbalanced(pattern: string): string | undefined {
  const { tokens, inClass } = tokenize(pattern)
  let depth = 0
  for (const token of tokens) {
    depth += depthChange(token)
    if (depth < 0) return 'a ")" without a "("'
  }
  if (inClass) return 'an unclosed "["'
  if (depth > 0) return 'an unclosed "("'
  return tokens.at(-1)?.text === "\\" ? "a backslash at its end" : undefined
}

/** Returns whether no string matches both patterns, judging by the literal text that they start with. */
export function haveDifferentPrefixes(a: string, b: string): boolean {
  const prefix = (pattern: string): string =>
    pattern.includes("|") ? "" : (/^\^((?:[\w:/@-](?![*?{])){0,100})/.exec(pattern)?.[1] ?? "")
  const [first, second] = [prefix(a), prefix(b)]
  return !first.startsWith(second) && !second.startsWith(first)
}

export interface Translation {
  /** A string matches the pattern if each of these expressions gives its expected result. */
  readonly tests: ReadonlyArray<{ readonly expression: string; readonly expected: boolean }>
  /** An estimate of the number of instructions. */
  readonly size: number
}

/** Translates a balanced pattern. Returns a reason if RE2 would misread it or compile it slowly. */
export function translate(pattern: string): Translation | string {
  let { tokens } = tokenize(pattern)
  const unsupported = tokens.find(({ text }) => UNSUPPORTED_ESCAPE.test(text))
  if (unsupported !== undefined) return `the escape ${unsupported.text.slice(0, 2)} is not supported`
  if (/\(\?[a-zU]{0,4}i/.test(pattern) && /[^ -~]|\\[pPuxS]/.test(pattern))
    return "(?i) is supported only with ASCII characters"
  const size = sizeOf(tokens)
  const tests: Array<Translation["tests"][number]> = []
  // RE2 has no lookahead. The common form ^(?!a)(?=b)c, which zod and pydantic write, is three separate tests.
  if (pattern[0] === "^" && indexAtTop(tokens, "|") < 0) {
    for (let head = textOf(tokens.slice(1, 4)); /^\(\?[=!]$/.test(head); head = textOf(tokens.slice(1, 4))) {
      if (tests.length === LOOKAHEADS_MAX) return `it has more than ${LOOKAHEADS_MAX} lookaheads`
      const end = indexAtTop(tokens, ")")
      tests.push({ expression: `^(?:${expressionOf(tokens.slice(4, end))})`, expected: head === "(?=" })
      tokens = [tokens[0]!, ...tokens.slice(end + 1)]
      if (/^[*+?{]/.test(tokens[1]?.text ?? "")) return "a repeated lookahead is not supported"
    }
  }
  return { tests: [...tests, { expression: expressionOf(tokens), expected: true }], size }
}

const textOf = (tokens: ReadonlyArray<Token>): string => tokens.map(({ text }) => text).join("")

/** Returns the index of the first `text` after which no group is open. */
function indexAtTop(tokens: ReadonlyArray<Token>, text: string): number {
  let depth = 0
  return tokens.findIndex((token) => {
    depth += depthChange(token)
    return depth === 0 && !token.inClass && token.text === text
  })
}

function expressionOf(tokens: ReadonlyArray<Token>): string {
  const parts = tokens.map(({ text, inClass }) => {
    if (text === "\\s" || text === "\\S") {
      const ranges = text === "\\s" ? SPACES : NOT_SPACES
      return inClass ? ranges : `[${ranges}]`
    }
    if (inClass && text === "[") return "\\["
    if (inClass && text === "\\b") return "\\x08"
    if (!inClass && text === ".") return "[^\\n\\r\\x{2028}\\x{2029}]"
    if (/^\\u\w{4}\\u/.test(text)) return JSON.parse(`"${text}"`) as string
    return text.replace(/^(\\[pP]\{)(?:Script|sc|General_Category|gc)=/, "$1").replace("{Letter}", "{L}")
  })
  return parts.join("")
}

function sizeOf(tokens: ReadonlyArray<Token>): number {
  const starts: Array<number> = []
  let size = 0
  let last = 0
  let classes = 0
  for (const { text, inClass } of tokens) {
    if (/^\\p/i.test(text)) classes += UNICODE_CLASS_SIZE
    if (inClass || text === "]") continue
    if (text === "(") starts.push(size)
    const repeats = text[0] === "{" ? text.match(/\d+/g) : null
    // Each optional repetition also needs a branch instruction.
    size += repeats === null ? 1 : (last + 1) * Math.max(...repeats.map(Number))
    last = text === ")" ? size - starts.pop()! : 1
  }
  return size + classes
}
