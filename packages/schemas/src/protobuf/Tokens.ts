/** Splits .proto text into tokens, and reads its names and constants. Comments are dropped. */
import { NESTING_MAX } from "../model/Limits.ts"
import { type Assignment, invalid, type Literal, NAME_CHARACTERS_MAX, quote } from "./ProtoFile.ts"
import { integerOf, unescapeBytes } from "./Scalars.ts"

const SPACE = /\s*/y
const WORD = /[A-Za-z_]\w*|\.?\d[\w.]*(?:(?<=[eE])[+-]\d+f?)?/y

export class Tokens {
  readonly #text: string
  #start = 0
  #end = 0
  /** The next token. It is empty at the end of the text. */
  next = ""
  /** `export` and `local` are keywords since edition 2024. Before it, they can name a type. */
  hasVisibility = false

  constructor(text: string) {
    this.#text = text
    this.take()
  }

  fail(problem: string): never {
    const lines = this.#text.slice(0, this.#start).split("\n")
    return invalid(`Line ${lines.length}, column ${lines.at(-1)!.length + 1}: ${problem}.`)
  }

  expected(what: string): never {
    return this.fail(`expected ${what}, but found ${this.next === "" ? "the end of the text" : quote(this.next)}`)
  }

  take(): string {
    const taken = this.next
    this.#skipSpace()
    const text = this.#text
    const first = text[this.#start]
    WORD.lastIndex = this.#start
    if (first === '"' || first === "'") {
      let at = this.#start + 1
      for (; text[at] !== first; at += text[at] === "\\" ? 2 : 1) {
        if (at >= text.length || text[at] === "\n") this.fail("the string has no closing quote")
      }
      this.#end = at + 1
    } else if (WORD.test(text)) {
      this.#end = WORD.lastIndex
      if (this.#end - this.#start > NAME_CHARACTERS_MAX) {
        this.fail(`the word is longer than ${NAME_CHARACTERS_MAX} characters`)
      }
    } else {
      this.#end = Math.min(this.#start + 1, text.length)
    }
    this.next = text.slice(this.#start, this.#end)
    return taken
  }

  #skipSpace(): void {
    const text = this.#text
    for (;;) {
      SPACE.lastIndex = this.#end
      SPACE.test(text)
      this.#start = SPACE.lastIndex
      const closer = text.startsWith("//", this.#start) ? "\n" : text.startsWith("/*", this.#start) ? "*/" : undefined
      if (closer === undefined) return
      const at = text.indexOf(closer, this.#start + 2)
      if (at < 0 && closer === "*/") this.fail("the comment has no closing */")
      this.#end = at < 0 ? text.length : at + closer.length
    }
  }

  accept(token: string): boolean {
    if (this.next !== token) return false
    this.take()
    return true
  }

  expect(token: string): void {
    if (!this.accept(token)) this.expected(quote(token))
  }

  atString(): boolean {
    return this.next.startsWith('"') || this.next.startsWith("'")
  }

  atName(): boolean {
    return /^[A-Za-z_]/.test(this.next)
  }

  name(): string {
    return this.atName() ? this.take() : this.expected("a name")
  }

  dottedName(): string {
    let name = this.accept(".") ? `.${this.name()}` : this.name()
    while (this.accept(".")) name += `.${this.name()}`
    return name
  }

  /** Reads a 32-bit integer. */
  integer(): number {
    const sign = this.accept("-") ? -1n : 1n
    const integer = integerOf(this.next) ?? this.expected("an integer")
    if (BigInt.asIntN(32, sign * integer) !== sign * integer) this.expected("a 32-bit integer")
    this.take()
    return Number(sign * integer)
  }

  /** Reads adjacent strings as one. */
  string(): Uint8Array {
    if (!this.atString()) this.expected("a string")
    const parts: Array<Uint8Array> = []
    while (this.atString()) parts.push(unescapeBytes(this.take().slice(1, -1)))
    return parts.length === 1 ? parts[0]! : Uint8Array.from(parts.flatMap((part) => [...part]))
  }

  /** Reads an option, such as `(a.b).c = 1`. */
  assignment(): Assignment {
    const path: Array<Assignment["path"][number]> = []
    do {
      const isExtension = this.accept("(")
      path.push({ name: isExtension ? this.dottedName() : this.name(), isExtension })
      if (isExtension) this.expect(")")
    } while (this.accept("."))
    this.expect("=")
    return { path, value: this.#value(0) }
  }

  #value(depth: number): Literal {
    return this.accept("[") ? this.#list(depth) : this.#literal(depth)
  }

  #literal(depth: number): Literal {
    if (this.atString()) return { kind: "string", bytes: this.string() }
    if (this.accept("{")) return this.#message("}", depth + 1)
    if (this.accept("<")) return this.#message(">", depth + 1)
    const sign = this.accept("-") ? "-" : ""
    return /^(?:\w|\.\d)/.test(this.next) ? { kind: "word", text: sign + this.take() } : this.expected("a value")
  }

  #message(closer: string, depth: number): Literal {
    if (depth > NESTING_MAX) this.fail(`the option is nested more than ${NESTING_MAX} levels deep`)
    const entries: Array<Assignment> = []
    while (!this.accept(closer)) {
      const isExtension = this.accept("[")
      let name = this.dottedName()
      // The contents of an Any are named by a type URL.
      while (isExtension && this.accept("/")) name += `/${this.dottedName()}`
      if (isExtension) this.expect("]")
      this.accept(":")
      entries.push({ path: [{ name, isExtension }], value: this.#value(depth) })
      if (!this.accept(",")) this.accept(";")
    }
    return { kind: "message", entries }
  }

  #list(depth: number): Literal {
    const items: Array<Literal> = []
    while (!this.accept("]")) {
      if (items.length > 0) this.expect(",")
      items.push(this.#literal(depth))
    }
    return { kind: "list", items }
  }
}
