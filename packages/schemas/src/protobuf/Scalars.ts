/** Converts scalar values from and to the constants of .proto text. */
import {
  enumIndex,
  enumOf,
  type Field,
  invalid,
  type Literal,
  NAME_CHARACTERS_MAX,
  quote,
  type Scalar,
  typeNameOf,
  type Value
} from "./ProtoFile.ts"

const encoder = new TextEncoder()
const decoder = new TextDecoder("utf-8", { ignoreBOM: true })
export const encodeUtf8 = (text: string): Uint8Array => encoder.encode(text)
export const decodeUtf8 = (bytes: Uint8Array): string => decoder.decode(bytes)

const ESCAPE = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|(.?))/gs
const UNESCAPED = new Map([..."abfnrtv\\'\"?"].map((letter, at) => [letter, "\x07\b\f\n\r\t\v\\'\"?".charCodeAt(at)]))
const ESCAPED = new Map([..."\n\r\t\\\"'"].map((character, at) => [character, `\\${"nrt\\\"'"[at]}`]))

/** Returns the bytes of a string literal, given the text between its quotes. */
export function unescapeBytes(text: string): Uint8Array {
  if (!text.includes("\\")) return encodeUtf8(text)
  const bytes = new Uint8Array(text.length * 3)
  let length = 0
  let end = 0
  // Text is collected before it is encoded, because two \u escapes can be the halves of one character.
  let pending = ""
  const flush = (): void => {
    if (pending !== "") length += encoder.encodeInto(pending, bytes.subarray(length)).written
    pending = ""
  }
  for (const { 0: whole, 1: octal, 2: hex, 3: short, 4: long, 5: letter, index } of text.matchAll(ESCAPE)) {
    pending += text.slice(end, index)
    end = index + whole.length
    const unicode = short ?? long
    if (unicode !== undefined) {
      pending += String.fromCodePoint(Number.parseInt(unicode, 16))
      continue
    }
    flush()
    bytes[length++] =
      letter === undefined
        ? Number.parseInt(octal ?? hex!, octal === undefined ? 16 : 8)
        : (UNESCAPED.get(letter) ?? invalid(`A string has the invalid escape ${quote(whole)}. Write \\\\ for \\.`))
  }
  pending += text.slice(end)
  flush()
  return bytes.slice(0, length)
}

const escapeCharacter = (character: string): string =>
  ESCAPED.get(character) ?? `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`

export const escapeBytes = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => String.fromCharCode(byte))
    .join("")
    .replace(/[^ -~]|["'\\]/g, escapeCharacter)

export const stringLiteral = (text: string): string => `"${text.replace(/[^ -~\x80-\uffff]|["\\]/g, escapeCharacter)}"`

/** Reads a decimal, octal or hexadecimal integer. */
export function integerOf(word: string): bigint | undefined {
  const match = word.length <= NAME_CHARACTERS_MAX && /^(-?)(?:0([0-7]+)|(0[xX][\da-fA-F]+|0|[1-9]\d*))$/.exec(word)
  if (!match) return undefined
  const magnitude = BigInt(match[3] ?? `0o${match[2]}`)
  return match[1] === "" ? magnitude : -magnitude
}

/** Returns the value of an integer type, or undefined if the integer is out of its range. */
export function fitInteger(type: Scalar, integer: bigint): number | bigint | undefined {
  const bits = type.endsWith("64") ? 64 : 32
  const isUnsigned = type.startsWith("u") || type.startsWith("f")
  if ((isUnsigned ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer)) !== integer) return undefined
  return bits === 64 ? integer : Number(integer)
}

function floatOf(word: string): number | undefined {
  if (/^-?nan$/i.test(word)) return Number.NaN
  if (/^-?inf(?:inity)?$/i.test(word)) return word.startsWith("-") ? -Infinity : Infinity
  const integer = integerOf(word)
  if (integer !== undefined && integer !== 0n) return Number(integer)
  return /^-?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?f?$/i.test(word) ? Number.parseFloat(word) : undefined
}

/** Prints a finite number with the fewest digits that identify it in its type. */
export function floatText(value: number, type: "float" | "double"): string {
  if (Object.is(value, -0)) return "-0.0"
  if (type === "double") return String(value)
  for (let digits = 6; ; digits++) {
    const short = Number(value.toPrecision(digits))
    if (digits === 9 || Math.fround(short) === value) return String(short)
  }
}

function wordValue(field: Field, word: string): Value | undefined {
  const { type } = field
  if (type === "string") return undefined
  // Confluent's Java library prints the default of a bytes field without quotes.
  if (type === "bytes") return encodeUtf8(word)
  if (type === "bool") return /^(?:[Tt]rue|t|1)$/.test(word) || (/^(?:[Ff]alse|f|0)$/.test(word) ? false : undefined)
  if (type === "float" || type === "double") {
    const number = floatOf(word)
    return number !== undefined && type === "float" ? Math.fround(number) : number
  }
  const enumType = enumOf(field)
  const integer = integerOf(word)
  if (integer === undefined) return enumType && enumIndex(enumType).numbers.get(word)
  return typeof type === "string" ? fitInteger(type, integer) : enumType && fitInteger("int32", integer)
}

/** Converts a constant to the type of a scalar or enum field. `subject` names the constant in the error. */
export function scalarValue(field: Field, literal: Literal, subject: string): Value {
  if (literal.kind === "string" && field.type === "bytes") return literal.bytes
  if (literal.kind === "string" && field.type === "string") return decodeUtf8(literal.bytes)
  const value = literal.kind === "word" ? wordValue(field, literal.text) : undefined
  const found = literal.kind === "word" ? quote(literal.text) : `a ${literal.kind}`
  return value ?? invalid(`${subject} must be a value of type ${typeNameOf(field)}, but is ${found}.`)
}

export function scalarText(field: Field, value: Value): string {
  if (typeof value === "string") return stringLiteral(value)
  if (value instanceof Uint8Array) return `"${escapeBytes(value)}"`
  if (typeof value !== "number") return String(value)
  if (field.type === "float" || field.type === "double") {
    if (Number.isNaN(value)) return "nan"
    if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf"
    // Wire, the parser that Java clients use, rejects a plus sign in an exponent.
    return floatText(value, field.type).replace("+", "")
  }
  const enumType = enumOf(field)
  return (enumType && enumIndex(enumType).names.get(value)) ?? String(value)
}

/** Prints a field's default. An enum value keeps the alias that the schema uses. */
export function defaultText(field: Field): string {
  const written = field.writtenDefault
  const isName = written?.kind === "word" && enumOf(field) !== undefined && integerOf(written.text) === undefined
  return isName ? written.text : scalarText(field, field.defaultValue!)
}
