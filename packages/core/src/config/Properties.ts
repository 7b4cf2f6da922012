/**
 * Parser for the Java properties format of Kafka's `server.properties`: `key=value`, `key: value` or `key value`,
 * comments with # or !, line continuation with a trailing backslash, and backslash escapes.
 */
export interface Property {
  readonly name: string
  readonly value: string
  readonly line: number
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", f: "\f" }

const unescapeText = (text: string): string =>
  text.replace(/\\(?:u([0-9a-fA-F]{4})|(.))/g, (_, code: string | undefined, char: string) =>
    code === undefined ? (ESCAPES[char] ?? char) : String.fromCharCode(Number.parseInt(code, 16))
  )

/** Whether the line continues on the next one, which is the case if it ends in an odd number of backslashes. */
const isContinued = (line: string): boolean => (/\\*$/.exec(line)?.[0].length ?? 0) % 2 === 1

export function parseProperties(text: string): ReadonlyArray<Property> {
  const lines = text.split(/\r\n|\r|\n/)
  const properties: Array<Property> = []
  for (let i = 0; i < lines.length; i++) {
    const line = i + 1
    let logical = lines[i]!.trimStart()
    if (logical === "" || logical.startsWith("#") || logical.startsWith("!")) continue
    while (isContinued(logical) && i + 1 < lines.length) logical = logical.slice(0, -1) + lines[++i]!.trimStart()
    const match = /^((?:\\.|[^\\=:\s])*)\s*[=:]?\s*(.*)$/s.exec(logical)
    properties.push({
      name: unescapeText(match?.[1] ?? logical),
      value: unescapeText(match?.[2] ?? "").trimEnd(),
      line
    })
  }
  return properties
}
