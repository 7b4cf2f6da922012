/** Reads and prints JSON without the losses of `JSON.parse`, which rounds numbers and moves keys such as "1" to the front. */
import { NESTING_MAX } from "../model/Limits.ts"
import { Decimal } from "./Decimal.ts"

export type Json = null | boolean | string | Decimal | Array<Json> | JsonObject
export type JsonObject = Map<string, Json>

/** Exact arithmetic on longer numbers would be slow. */
const NUMBER_CHARACTERS_MAX = 1_000
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d{1,15})?/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const WORDS = [true, false, null]

const isSpace = (code: number): boolean => code === 32 || code === 10 || code === 13 || code === 9

type Reject = (reason: string) => Error

/** Parses JSON. Of two equal keys, the last one counts. `reject` makes the error to throw from a reason. */
export const parseJson = (text: string, reject: Reject): Json => new JsonReader(text, reject, true).document()

/** Checks JSON and removes the spaces between its tokens. It builds no values, which take far more memory than text. */
export function compactJson(text: string, reject: Reject): string {
  const reader = new JsonReader(text, reject, false)
  reader.document()
  return reader.compact + text.slice(reader.compactEnd)
}

class JsonReader {
  /** The text before `compactEnd` without its spaces, if no values are built. */
  compact = ""
  compactEnd = 0
  private readonly text: string
  private readonly reject: Reject
  private readonly builds: boolean
  private at = 0

  constructor(text: string, reject: Reject, builds: boolean) {
    this.text = text
    this.reject = reject
    this.builds = builds
  }

  document(): Json {
    const value = this.value(1)
    return this.peek() === undefined ? value : this.fail("expected the end of the text")
  }

  private fail(reason: string): never {
    const lines = this.text.slice(0, this.at).split("\n")
    throw this.reject(`${reason} at line ${lines.length}, column ${lines.at(-1)!.length + 1}`)
  }

  private peek(): string | undefined {
    const start = this.at
    while (isSpace(this.text.charCodeAt(this.at))) this.at++
    if (this.at > start && !this.builds) {
      this.compact += this.text.slice(this.compactEnd, start)
      this.compactEnd = this.at
    }
    return this.text[this.at]
  }

  private value(depth: number): Json {
    const first = this.peek()
    if (first === '"') return this.string()
    if (first !== "[" && first !== "{") return this.scalar()
    if (depth > NESTING_MAX) this.fail(`more than ${NESTING_MAX} levels of nesting`)
    this.at++
    return first === "[" ? this.array(depth) : this.object(depth)
  }

  private take(character: string): boolean {
    if (this.peek() !== character) return false
    this.at++
    return true
  }

  private array(depth: number): Array<Json> {
    const items: Array<Json> = []
    if (this.take("]")) return items
    do {
      const item = this.value(depth + 1)
      if (this.builds) items.push(item)
    } while (this.take(","))
    return this.take("]") ? items : this.fail('expected "," or "]"')
  }

  private object(depth: number): JsonObject {
    const members: JsonObject = new Map()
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

  private scalar(): Json {
    const number = this.match(NUMBER)
    if (number !== undefined) {
      if (!this.builds) return null
      if (number.length > NUMBER_CHARACTERS_MAX) this.fail(`a number of more than ${NUMBER_CHARACTERS_MAX} characters`)
      return new Decimal(number)
    }
    const word = WORDS.find((one) => this.text.startsWith(String(one), this.at))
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

export const sortedEntries = <Value>(map: ReadonlyMap<string, Value>): Array<[string, Value]> =>
  [...map].sort((a, b) => (a[0] < b[0] ? -1 : 1))

/** Prints JSON without spaces. `sorted` sorts the keys. `canonical` also gives equal numbers the same text. */
export function printJson(value: Json, style: "given" | "sorted" | "canonical" = "given"): string {
  if (value instanceof Decimal) return style === "canonical" ? value.key : value.text
  if (value === null || typeof value !== "object") return JSON.stringify(value)
  // Concatenation does not copy the text at each level of nesting, as `join` would.
  let text = ""
  let comma = ""
  if (Array.isArray(value)) {
    for (const item of value) {
      text += comma + printJson(item, style)
      comma = ","
    }
    return `[${text}]`
  }
  for (const [name, member] of style === "given" ? value : sortedEntries(value)) {
    text += `${comma}${JSON.stringify(name)}:${printJson(member, style)}`
    comma = ","
  }
  return `{${text}}`
}

/** Shortens text for a message. */
export const shorten = (text: string, length = 80): string =>
  text.length > length ? `${text.slice(0, length - 3)}...` : text

/** Prints a value for a message. */
export const quote = (value: Json): string => shorten(printJson(typeof value === "string" ? value.slice(0, 80) : value))

/** Returns the part of a field's path that selects a property: `.name`, or `["odd name"]`. */
export const propertyStep = (name: string): string =>
  name.length <= 80 && /^[\w$@-]+$/.test(name) ? `.${name}` : `[${quote(name)}]`
