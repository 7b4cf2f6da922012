/** Reads and writes the positional msgpack arrays of which metadata commands and snapshots consist. */
import { Packr } from "msgpackr/pack"

/** Thrown for a log entry or snapshot that is corrupt or was written by a newer version of chronik-effect. */
export class MetadataFormatError extends Error {
  override readonly name = "MetadataFormatError"
}

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })

/** Encodes arrays, numbers, strings, booleans and null as msgpack. The caller owns the returned bytes. */
export const pack = (value: unknown): Uint8Array => new Uint8Array(packr.pack(value))

/** Decodes the single msgpack value that fills `bytes`. */
export const unpack = (bytes: Uint8Array): unknown => {
  try {
    // Pass a new view, because msgpackr sets a property on the array that it receives.
    return packr.unpack(bytes.subarray(0))
  } catch (cause) {
    throw new MetadataFormatError(`The metadata log is corrupt: its bytes are not valid msgpack (${String(cause)}).`, {
      cause
    })
  }
}

/** A cursor over a positional array. It checks the type of each field, because bytes from disk are not trusted. */
export class Row {
  readonly #values: ReadonlyArray<unknown>
  readonly #what: string
  #next = 0

  constructor(value: unknown, what: string) {
    if (!Array.isArray(value)) throw new MetadataFormatError(`Expected ${what} as an array, found ${typeof value}.`)
    this.#values = value
    this.#what = what
  }

  /** Whether another field follows. Used for trailing fields that a stored row may lack. */
  get hasMore(): boolean {
    return this.#next < this.#values.length
  }

  number(): number {
    const value = this.#nextValue()
    if (typeof value === "bigint") return Number(value)
    return typeof value === "number" ? value : this.#throwWrongType("a number", value)
  }

  string(): string {
    const value = this.#nextValue()
    return typeof value === "string" ? value : this.#throwWrongType("a string", value)
  }

  bytes(): Uint8Array {
    const value = this.#nextValue()
    // Copy the bytes, because the unpacked value is a view of the whole message.
    return value instanceof Uint8Array ? Uint8Array.from(value) : this.#throwWrongType("bytes", value)
  }

  boolean(): boolean {
    const value = this.#nextValue()
    return typeof value === "boolean" ? value : this.#throwWrongType("a boolean", value)
  }

  nullable<A>(read: () => A): A | null {
    if (this.#values[this.#next] !== null) return read()
    this.#next++
    return null
  }

  optional<A>(read: () => A): A | undefined {
    return this.nullable(read) ?? undefined
  }

  oneOf<A extends string>(words: ReadonlyArray<A>): A {
    const value = this.#nextValue()
    return words.find((word) => word === value) ?? this.#throwWrongType(words.join(" or "), value)
  }

  struct<A>(read: (row: Row) => A): A {
    return read(new Row(this.#nextValue(), this.#what))
  }

  /** Lets go of each element once it is read, so that a large snapshot is not in memory in both forms. */
  array<A>(read: (row: Row) => A): ReadonlyArray<A> {
    const value = this.#nextValue()
    if (!Array.isArray(value)) return this.#throwWrongType("an array", value)
    return value.map((element, index) => {
      value[index] = undefined
      return read(new Row(element, this.#what))
    })
  }

  strings(): ReadonlyArray<string> {
    const value = this.#nextValue()
    const strings = Array.isArray(value) ? value : this.#throwWrongType("an array", value)
    return strings.every((element) => typeof element === "string") ? strings : this.#throwWrongType("strings", value)
  }

  numbers(): ReadonlyArray<number> {
    const value = this.#nextValue()
    const numbers = Array.isArray(value) ? value : this.#throwWrongType("an array", value)
    return numbers.every((element) => typeof element === "number") ? numbers : this.#throwWrongType("numbers", value)
  }

  #nextValue(): unknown {
    return this.#values[this.#next++]
  }

  #throwWrongType(expected: string, found: unknown): never {
    throw new MetadataFormatError(
      `The metadata log is corrupt: field ${this.#next - 1} of ${this.#what} should be ${expected} but is ` +
        `${typeof found}.`
    )
  }
}
