/** Parses JSON without the losses of `JSON.parse`, which rounds numbers and moves keys such as "1" to the front. */

export type JsonOf<N> = null | boolean | string | N | Array<JsonOf<N>> | Map<string, JsonOf<N>>

export interface Dialect<N> {
  readonly Number: new (text: string) => N
  readonly nestingMax: number
  /** Allows what Avro's Java parser allows: comments, control characters after the value, and any exponent. */
  readonly lenient: boolean
  /** Reads a bare `NaN` or `Infinity`, which Python prints, as a string. */
  readonly nonFinite?: boolean
}

/** Makes the error to throw. `position` has the line and the column. */
export type Reject = (reason: string, position: string) => Error

/** Exact arithmetic on longer numbers would be slow. Java's JSON parser has the same limit. */
export const NUMBER_CHARACTERS_MAX = 1_000
/** The exponent must be a safe integer. */
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d{1,15})?/y
const LENIENT_NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const LINE_COMMENT = /\/\/[^\r\n]*/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const WORDS = [true, false, null]
const PARTS_MAX = 4_096

const isSpace = (code: number): boolean => code === 32 || code === 10 || code === 13 || code === 9

/** Reads one text, with one call of `parse` or `compact`. */
export class JsonParser<N> {
  private readonly text: string
  private readonly dialect: Dialect<N>
  private readonly reject: Reject
  private builds = true
  /** The text before `compactedEnd` without its spaces, if no values are built. */
  private compacted = ""
  /** The rest of that text. Appending each part by itself would keep an object per token. */
  private readonly parts: Array<string> = []
  private compactedEnd = 0
  private at = 0

  constructor(text: string, dialect: Dialect<N>, reject: Reject) {
    this.text = text
    this.dialect = dialect
    this.reject = reject
  }

  /** Of two equal keys, the last one counts. */
  parse(): JsonOf<N> {
    const value = this.value(1)
    if (this.dialect.lenient) while (this.text.charCodeAt(this.at) <= 32) this.at++
    else this.peek()
    return this.at === this.text.length ? value : this.fail("expected the end of the text")
  }

  /** Checks the text and removes the spaces between tokens. It builds no values, which take far more memory. */
  compact(): string {
    this.builds = false
    this.parse()
    return this.compacted + this.parts.join("") + this.text.slice(this.compactedEnd)
  }

  private fail(reason: string): never {
    let line = 1
    let start = 0
    for (let i = this.text.indexOf("\n"); i >= 0 && i < this.at; i = this.text.indexOf("\n", start)) {
      line++
      start = i + 1
    }
    throw this.reject(reason, `line ${line}, column ${this.at - start + 1}`)
  }

  /** Skips spaces and comments, and returns the next character without consuming it. */
  private peek(): string | undefined {
    const start = this.at
    do {
      while (isSpace(this.text.charCodeAt(this.at))) this.at++
    } while (this.dialect.lenient && this.text[this.at] === "/" && this.skipComment())
    if (this.at > start && !this.builds) {
      this.parts.push(this.text.slice(this.compactedEnd, start))
      if (this.parts.length === PARTS_MAX) this.compacted += this.parts.splice(0).join("")
      this.compactedEnd = this.at
    }
    return this.text[this.at]
  }

  private skipComment(): boolean {
    if (this.text[this.at + 1] !== "*") return this.match(LINE_COMMENT) !== undefined
    const end = this.text.indexOf("*/", this.at + 2)
    if (end < 0) this.fail("the comment does not end")
    this.at = end + 2
    return true
  }

  private value(depth: number): JsonOf<N> {
    const first = this.peek()
    if (first === '"') return this.string()
    if (first !== "[" && first !== "{") return this.scalar()
    const { nestingMax } = this.dialect
    if (depth > nestingMax) this.fail(`more than ${nestingMax} levels of nesting`)
    this.at++
    return first === "[" ? this.array(depth) : this.object(depth)
  }

  private take(character: string): boolean {
    if (this.peek() !== character) return false
    this.at++
    return true
  }

  private array(depth: number): Array<JsonOf<N>> {
    const items: Array<JsonOf<N>> = []
    if (this.take("]")) return items
    do {
      const item = this.value(depth + 1)
      if (this.builds) items.push(item)
    } while (this.take(","))
    return this.take("]") ? items : this.fail('expected "," or "]"')
  }

  private object(depth: number): Map<string, JsonOf<N>> {
    const members = new Map<string, JsonOf<N>>()
    if (this.take("}")) return members
    do {
      if (this.peek() !== '"') this.fail("expected a property name in double quotes")
      const name = this.string()
      if (!this.take(":")) this.fail('expected ":"')
      const member = this.value(depth + 1)
      if (this.builds) members.set(name, member)
    } while (this.take(","))
    return this.take("}") ? members : this.fail('expected "," or "}"')
  }

  private string(): string {
    const start = this.at++
    let escaped = false
    for (let code = this.text.charCodeAt(this.at); code !== 34; code = this.text.charCodeAt(this.at)) {
      if (!(code >= 32)) this.fail("expected a closing quote, or an escaped control character")
      if (code !== 92) this.at++
      else if (this.match(ESCAPE) === undefined) this.fail("invalid escape sequence")
      else escaped = true
    }
    this.at++
    return escaped && this.builds
      ? JSON.parse(this.text.slice(start, this.at))
      : this.text.slice(start + 1, this.at - 1)
  }

  private scalar(): JsonOf<N> {
    const number = this.match(this.dialect.lenient ? LENIENT_NUMBER : NUMBER)
    if (number !== undefined) {
      if (!this.builds) return null
      if (number.length > NUMBER_CHARACTERS_MAX) this.fail(`a number of more than ${NUMBER_CHARACTERS_MAX} characters`)
      return new this.dialect.Number(number)
    }
    const words = this.dialect.nonFinite ? [...WORDS, "NaN", "Infinity", "-Infinity"] : WORDS
    const word = words.find((one) => this.text.startsWith(String(one), this.at))
    if (word === undefined) this.fail("expected a value")
    this.at += String(word).length
    return word
  }

  private match(token: RegExp): string | undefined {
    token.lastIndex = this.at
    const found = token.exec(this.text)?.[0]
    this.at += found?.length ?? 0
    return found
  }
}
