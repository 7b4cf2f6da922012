/**
 * Translates a Java regular expression into a JavaScript one that matches the same whole strings.
 *
 * Syntax without an equivalent (possessive quantifiers, class intersections, flags after the start) fails to compile.
 */
const POSIX: Readonly<Record<string, string>> = {
  Alpha: "a-zA-Z",
  Alnum: "a-zA-Z0-9",
  ASCII: "\\x00-\\x7f",
  Blank: " \\t",
  Digit: "0-9",
  Graph: "!-~",
  Lower: "a-z",
  Print: " -~",
  Punct: "!-\\/:-@\\[-`{-~",
  Space: " \\t-\\r",
  Upper: "A-Z",
  XDigit: "0-9a-fA-F",
  s: " \\t-\\r"
}
const ANCHORS: Readonly<Record<string, string>> = { "\\A": "^", "\\z": "$", "\\Z": "$" }
const PIECE = /\\Q[\s\S]*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[\s\S]|\{\d+(?:,\d*)?\}|\[\^?\]?|&&|[\s\S]/gu

const isSet = (piece: string | undefined): boolean => /^\\[dDsSwWpP]/.test(piece ?? "")

const escapeOf = (piece: string, inClass: boolean): string => {
  if (piece.startsWith("\\Q")) return RegExp.escape(piece.slice(2).replace(/\\E$/, ""))
  if (piece.startsWith("\\x{")) return `\\u${piece.slice(2)}`
  if (/^\\[^a-zA-Z0-9]/.test(piece)) return RegExp.escape(piece.slice(1))
  const name = /^\\(?:[pP]\{(\w+)\}|([sS]))$/.exec(piece)
  const set = POSIX[name?.[1] ?? name?.[2]?.toLowerCase() ?? ""]
  const isNegated = /^\\[PS]/.test(piece)
  if (set === undefined || (inClass && isNegated)) return (inClass ? undefined : ANCHORS[piece]) ?? piece
  return inClass ? set : `[${isNegated ? "^" : ""}${set}]`
}

/** Compiles a Java pattern. Returns undefined if it is invalid or cannot be translated. */
export const javaPattern = (pattern: string): RegExp | undefined => {
  const [prefix = "", flags = ""] = /^\^?\(\?([isu]+)\)/.exec(pattern) ?? []
  const pieces = pattern.slice(prefix.length).match(PIECE) ?? []
  let source = ""
  let inClass = false
  for (const [i, piece] of pieces.entries()) {
    if (piece.startsWith("\\")) source += escapeOf(piece, inClass)
    else if (inClass && (piece.startsWith("[") || piece === "&&")) return undefined
    else if (piece.startsWith("[")) {
      inClass = true
      source += piece.replace("]", "\\]")
    } else if (piece === "]" && inClass) {
      inClass = false
      source += piece
    } else if (piece === "-" && inClass && isSet(pieces[i - 1])) source += "\\-"
    else source += piece === "]" || piece === "}" ? RegExp.escape(piece) : piece
  }
  try {
    // Compile the pattern on its own first, because the wrapping group would make an invalid pattern such as "a)|(b"
    // valid.
    new RegExp(source, "u")
    return new RegExp(`^(?:${source})$`, [...new Set(`${flags}u`)].join(""))
  } catch {
    return undefined
  }
}

/** Converts Java's replacement syntax (`\x`, `$0`, `${name}`) to JavaScript's. */
export const javaReplacement = (text: string): string =>
  text.replace(/\\([\s\S])|\$0(?!\d)|\$\{(\w+)\}/g, (_, char: string | undefined, group: string | undefined) => {
    if (char !== undefined) return char === "$" ? "$$" : char
    return group === undefined ? "$&" : `$<${group}>`
  })
