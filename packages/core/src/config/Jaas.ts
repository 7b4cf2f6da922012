/**
 * Parser for JAAS configuration, tokenized as in Kafka and Java: `Module required name="value" other=bare;`, with
 * comments and escapes.
 *
 * The module name, the flag and the last semicolon are optional. Errors never quote the text, because it contains
 * passwords.
 */
import * as Result from "effect/Result"

export interface LoginModule {
  /** The Java class name, or undefined if the entry has only options. */
  readonly name: string | undefined
  readonly options: ReadonlyMap<string, string>
}

interface Token {
  /** `text` is a word or a quoted string. */
  readonly kind: "text" | "=" | ";" | "{" | "}"
  readonly text: string
}

/** A single slash also starts a comment, as in Java's StreamTokenizer. */
const SKIPPED = String.raw`[\0- ]+|/\*[\s\S]*?\*/|/(?!\*).*`
const QUOTED = String.raw`"((?:[^"\\]|\\[\s\S])*)"|'((?:[^'\\]|\\[\s\S])*)'`
/** Braces are ordinary characters in a property and delimit sections in a file. */
const PROPERTY_TOKEN = new RegExp(String.raw`${SKIPPED}|${QUOTED}|([^\0- =;/"']+)|([=;])`, "y")
const FILE_TOKEN = new RegExp(String.raw`${SKIPPED}|${QUOTED}|([^\0- =;/"'{}]+)|([=;{}])`, "y")

const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" }
const FLAG = /^(required|requisite|sufficient|optional)$/i

const unescapeText = (text: string): string =>
  text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|([\s\S]))/g, (_, octal: string | undefined, char: string) =>
    octal === undefined ? (ESCAPES[char] ?? char) : String.fromCharCode(Number.parseInt(octal, 8))
  )

const tokensOf = (text: string, pattern: RegExp): Result.Result<ReadonlyArray<Token>, string> => {
  const tokens: Array<Token> = []
  for (pattern.lastIndex = 0; pattern.lastIndex < text.length;) {
    const match = pattern.exec(text)
    if (match === null) return Result.fail("a quote or a comment is not closed")
    const [, double, single, word, sign] = match
    const quoted = double ?? single
    if (quoted !== undefined) tokens.push({ kind: "text", text: unescapeText(quoted) })
    else if (word !== undefined) tokens.push({ kind: "text", text: word })
    else if (sign !== undefined) tokens.push({ kind: sign as Token["kind"], text: sign })
  }
  return Result.succeed(tokens)
}

const modulesOf = (tokens: ReadonlyArray<Token>): Result.Result<ReadonlyArray<LoginModule>, string> => {
  const modules: Array<LoginModule> = []
  const isWord = (at: number) => tokens[at]?.kind === "text" && tokens[at + 1]?.kind !== "="
  for (let at = 0; at < tokens.length; at++) {
    const name = isWord(at) && !FLAG.test(tokens[at]!.text) ? tokens[at++]!.text : undefined
    if (isWord(at) && FLAG.test(tokens[at]!.text)) at++
    const options = new Map<string, string>()
    for (; at < tokens.length && tokens[at]!.kind !== ";"; at += 3) {
      const [key, sign, value] = tokens.slice(at, at + 3)
      if (key?.kind !== "text" || sign?.kind !== "=" || value?.kind !== "text") {
        return Result.fail(`option ${options.size + 1} of entry ${modules.length + 1} is not name="value"`)
      }
      options.set(key.text, value.text)
    }
    modules.push({ name, options })
  }
  return Result.succeed(modules)
}

/** Parses the value of `sasl.jaas.config`. */
export const parseJaas = (text: string): Result.Result<ReadonlyArray<LoginModule>, string> =>
  Result.flatMap(tokensOf(text, PROPERTY_TOKEN), modulesOf)

const CLIENT_OPTION = new RegExp(String.raw`${SKIPPED}|([\w.-]+)(?:\s*=\s*(?:${QUOTED}|([^\s;]+)))?`, "g")

/** Returns the options of a client's `sasl.jaas.config`. Unlike in `parseJaas`, a bare value may contain `/` and `=`. */
export const clientJaasOptions = (text: string): ReadonlyMap<string, string> =>
  new Map(
    [...text.matchAll(CLIENT_OPTION)].flatMap(([, name, double, single, bare]) => {
      const value = double ?? single ?? bare
      return value === undefined ? [] : [[name!, unescapeText(value)] as const]
    })
  )

/** Parses a JAAS file into its named sections, such as `KafkaServer { … };`. */
export const parseJaasFile = (text: string): Result.Result<ReadonlyMap<string, ReadonlyArray<LoginModule>>, string> =>
  Result.flatMap(tokensOf(text, FILE_TOKEN), (tokens) => {
    const sections = new Map<string, ReadonlyArray<LoginModule>>()
    for (let at = 0; at < tokens.length;) {
      const end = tokens.findIndex(({ kind }, i) => i > at && kind === "}")
      if (tokens[at]!.kind !== "text" || tokens[at + 1]?.kind !== "{" || end < 0) {
        return Result.fail(`section ${sections.size + 1} is not Name { … };`)
      }
      const modules = modulesOf(tokens.slice(at + 2, end))
      if (Result.isFailure(modules)) return Result.fail(`in section ${sections.size + 1}, ${modules.failure}`)
      sections.set(tokens[at]!.text, modules.success)
      at = end + (tokens[end + 1]?.kind === ";" ? 2 : 1)
    }
    return Result.succeed(sections)
  })

/** Quotes a value. Braces are escaped so that no value looks like a placeholder. */
const quoted = (text: string): string => `"${text.replace(/["\\{]/g, "\\$&")}"`

/** Formats options as text that `parseJaas` can read back. */
export const jaasText = (options: Iterable<readonly [name: string, value: string]>): string =>
  `required ${Array.from(options, ([name, value]) => `${quoted(name)}=${quoted(value)}`).join(" ")};`

/**
 * Returns passwords by user name, from the `user_NAME` options. The first entry that names a user wins, as in Kafka.
 */
export const jaasUsers = (modules: ReadonlyArray<LoginModule>): ReadonlyMap<string, string> =>
  new Map(
    modules
      .toReversed()
      .flatMap(({ options }) => [...options])
      .flatMap(([name, password]) => (name.startsWith("user_") ? [[name.slice("user_".length), password]] : []))
  )
