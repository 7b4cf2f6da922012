/**
 * A JSON parser that keeps the digits of numbers and the order of keys. `JSON.parse` rounds 64-bit integers and moves
 * numeric keys to the front. Like Avro's Java parser, it allows comments, and a repeated key takes the last value.
 */

export class JsonNumber {
  readonly text: string
  constructor(text: string) {
    this.text = text
  }
}

export type JsonObject = Map<string, Json>
export type Json = null | boolean | string | JsonNumber | Array<Json> | JsonObject

/** Java's JSON parser has the same limit. It bounds the cost of a conversion to `bigint`. */
export const NUMBER_CHARACTERS_MAX = 1_000

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const ESCAPE = /["\\/bfnrt]|u[0-9a-fA-F]{4}/y
const LINE_COMMENT = /\/\/[^\r\n]*/y
const LITERALS = [null, true, false]

class Parser {
  private readonly text: string
  private readonly nestingMax: number
  private readonly Failure: new (
    message: string
  ) => Error
  private at = 0

  constructor(text: string, nestingMax: number, Failure: new (message: string) => Error) {
    this.text = text
    this.nestingMax = nestingMax
    this.Failure = Failure
  }

  document(): Json {
    const value = this.value(0)
    while (this.text.charCodeAt(this.at) <= 0x20) this.at++
    return this.at === this.text.length ? value : this.fail("expected the end of the text")
  }

  private fail(reason: string): never {
    let line = 1
    let start = 0
    for (let i = this.text.indexOf("\n"); i >= 0 && i < this.at; i = this.text.indexOf("\n", start)) {
      line++
      start = i + 1
    }
    throw new this.Failure(`Invalid JSON at line ${line}, column ${this.at - start + 1}: ${reason}.`)
  }

  private skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.at
    if (!pattern.test(this.text)) return false
    this.at = pattern.lastIndex
    return true
  }

  /** Skips white space and comments, and returns the next character without consuming it. */
  private peek(): string | undefined {
    for (;;) {
      const next = this.text[this.at]
      if (next === " " || next === "\n" || next === "\t" || next === "\r") this.at++
      else if (next !== "/") return next
      else if (this.text[this.at + 1] === "*") {
        const end = this.text.indexOf("*/", this.at + 2)
        if (end < 0) this.fail("the comment does not end")
        this.at = end + 2
      } else if (!this.skip(LINE_COMMENT)) return next
    }
  }

  private take(character: string): boolean {
    if (this.peek() !== character) return false
    this.at++
    return true
  }

  private value(depth: number): Json {
    const next = this.peek()
    if (next === '"') return this.string()
    if (next === "[" || next === "{") {
      if (depth === this.nestingMax) this.fail(`brackets and braces nest more than ${this.nestingMax} levels deep`)
      this.at++
      return next === "[" ? this.array(depth + 1) : this.object(depth + 1)
    }
    const start = this.at
    if (this.skip(NUMBER)) {
      if (this.at - start > NUMBER_CHARACTERS_MAX) this.fail(`a number has over ${NUMBER_CHARACTERS_MAX} characters`)
      return new JsonNumber(this.text.slice(start, this.at))
    }
    const literal = LITERALS.find((candidate) => this.text.startsWith(String(candidate), start))
    if (literal === undefined) this.fail("expected a value")
    this.at += String(literal).length
    return literal
  }

  private array(depth: number): Json {
    const items: Array<Json> = []
    if (this.take("]")) return items
    do items.push(this.value(depth))
    while (this.take(","))
    return this.take("]") ? items : this.fail('expected "," or "]"')
  }

  private object(depth: number): Json {
    const entries: JsonObject = new Map()
    if (this.take("}")) return entries
    do {
      if (this.peek() !== '"') this.fail("expected a key in double quotes")
      const key = this.string()
      if (!this.take(":")) this.fail('expected ":"')
      entries.set(key, this.value(depth))
    } while (this.take(","))
    return this.take("}") ? entries : this.fail('expected "," or "}"')
  }

  private string(): string {
    const start = this.at++
    let escaped = false
    for (let code = this.text.charCodeAt(this.at); code !== 0x22; code = this.text.charCodeAt(this.at)) {
      if (Number.isNaN(code)) this.fail("the string does not end")
      if (code < 0x20) this.fail("a control character in a string must be escaped")
      this.at++
      if (code !== 0x5c) continue
      escaped = true
      if (!this.skip(ESCAPE)) this.fail("invalid escape sequence")
    }
    this.at++
    return escaped ? JSON.parse(this.text.slice(start, this.at)) : this.text.slice(start + 1, this.at - 1)
  }
}

/** Parses `text`, or throws a `Failure` that has the line and the column. */
export const parseJson = (text: string, nestingMax: number, Failure: new (message: string) => Error): Json =>
  new Parser(text, nestingMax, Failure).document()

export const isInteger = (number: JsonNumber): boolean => !/[.eE]/.test(number.text)

/** Describes a value for an error message, in a bounded number of characters. */
export const describe = (value: Json | undefined): string => {
  if (value === undefined) return "nothing"
  if (value instanceof Map) return "an object"
  if (Array.isArray(value)) return "an array"
  const text = value instanceof JsonNumber ? value.text : String(value)
  const short = text.length > 100 ? `${text.slice(0, 100)}...` : text
  return typeof value === "string" ? JSON.stringify(short) : short
}

/** Joins the first ten names for an error message. */
export const list = (names: ReadonlyArray<string>): string =>
  names.slice(0, 10).join(", ") + (names.length > 10 ? ` and ${names.length - 10} more` : "")
