/** Pretty-prints JSON by changing only its whitespace. Parsing and printing it would round large numbers. */

/** Deeper levels get no further indentation, so that the output stays proportional to the input. */
const INDENT_MAX = 24
const BREAKS = Array.from({ length: INDENT_MAX + 1 }, (_, depth) => `\n${"  ".repeat(depth)}`)

const isSpace = (char: string | undefined): boolean => char === " " || char === "\n" || char === "\r" || char === "\t"

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Returns the end of the string, number or literal that starts at `start`. */
function endOfValue(text: string, start: number): number {
  let at = start + 1
  if (text[start] === '"') {
    while (text[at] !== '"') at += text[at] === "\\" ? 2 : 1
    return at + 1
  }
  while (at < text.length && !isSpace(text[at]) && !",]}".includes(text[at]!)) at++
  return at
}

/** Returns undefined if the text is not JSON. */
export function prettyJson(text: string): string | undefined {
  if (!isJson(text)) return undefined
  const parts: Array<string> = []
  let depth = 0
  let isAfterOpening = false
  const lineBreak = () => BREAKS[Math.min(depth, INDENT_MAX)]!
  for (let at = 0; at < text.length;) {
    const char = text[at]!
    const end = isSpace(char) || "[]{},:".includes(char) ? at + 1 : endOfValue(text, at)
    if (!isSpace(char)) {
      const isClosing = char === "]" || char === "}"
      if (isClosing) depth--
      // An empty array or object stays on one line.
      if (isClosing !== isAfterOpening) parts.push(lineBreak())
      parts.push(text.slice(at, end))
      if (char === ",") parts.push(lineBreak())
      if (char === ":") parts.push(" ")
      isAfterOpening = char === "[" || char === "{"
      if (isAfterOpening) depth++
    }
    at = end
  }
  return parts.join("")
}
