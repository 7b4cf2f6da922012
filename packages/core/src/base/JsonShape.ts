/**
 * Limits the shape of JSON before it is parsed. A parser needs up to a hundred bytes for each character of a text that
 * is deeply nested or has many small values, so a limit on the text's size does not protect the heap.
 *
 * A node checks all JSON from its clients here. A format may have lower limits, which its parser applies.
 */

/** Java's JSON parser has the same limit. */
export const JSON_NESTING_MAX = 1_000
/** Counts objects, arrays, strings, numbers and literals, but not keys. */
export const JSON_VALUES_MAX = 200_000

/** Returns the position of the quote that closes the string at `start`, or one that is not before the text's end. */
const endOfString = (text: string, start: number): number => {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1
  return at
}

/** Returns the last position of the comment at `start`. Avro allows comments, and a quote in one opens no string. */
const endOfComment = (text: string, start: number): number => {
  let at = start + 2
  if (text[start + 1] === "*") while (at < text.length && !text.startsWith("*/", at++));
  else while (at < text.length && text[at] !== "\n" && text[at] !== "\r") at++
  return at
}

/**
 * Returns a sentence without its subject if the text exceeds a limit. It allocates nothing, and does not check the
 * syntax: a parser stops at the first error, and the counts are right up to there. Several lines of JSON count as one text.
 */
export const jsonShapeProblem = (text: string): string | undefined => {
  let depth = 0
  let values = 0
  let isInWord = false
  /** Whether the last token is a string, which counts as a value unless a colon follows. */
  let mayBeKey = false
  for (let at = 0; at < text.length; at++) {
    const mark = text[at]!
    const wasInWord: boolean = isInWord
    isInWord = false
    if (mark <= " ") continue
    if (mark === "/") {
      at = endOfComment(text, at)
      continue
    }
    if (mayBeKey && mark !== ":") values++
    mayBeKey = mark === '"'
    if (mayBeKey) at = endOfString(text, at)
    else if (mark === "[" || mark === "{") {
      values++
      depth++
    } else if (mark === "]" || mark === "}") depth--
    else if (mark !== "," && mark !== ":") {
      if (!wasInWord) values++
      isInWord = true
    }
    if (depth > JSON_NESTING_MAX) return `has more than ${JSON_NESTING_MAX} levels of nesting. Flatten it.`
    if (values > JSON_VALUES_MAX) return `has more than ${JSON_VALUES_MAX} JSON values. Split it.`
  }
  return undefined
}
