/** Avro's `decimal` logical type: a big-endian two's complement integer, which counts units of 10^-scale. */

import { NUMBER_CHARACTERS_MAX } from "../model/JsonParser.ts"
import type { AvroType } from "./AvroType.ts"
import { isInteger, type Json, JsonNumber } from "./ExactJson.ts"

export interface Decimal {
  readonly precision: number
  readonly scale: number
}

/** A decimal must fit in a JSON number, together with a sign, a leading zero and a point. */
const PRECISION_MAX = NUMBER_CHARACTERS_MAX - 3
const DECIMAL_TEXT = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/

const integerOf = (value: Json | undefined): number =>
  value instanceof JsonNumber && isInteger(value) ? Number(value.text) : Number.NaN

/** Returns undefined if the type is not a valid decimal. Avro then uses the underlying type. */
export const decimalOf = (type: AvroType): Decimal | undefined => {
  if ((type.kind !== "bytes" && type.kind !== "fixed") || type.properties.get("logicalType") !== "decimal") return
  const precision = integerOf(type.properties.get("precision"))
  const scale = type.properties.has("scale") ? integerOf(type.properties.get("scale")) : 0
  const capacity = type.kind === "fixed" ? Math.log10(2) * (8 * type.size - 1) : PRECISION_MAX
  const valid = precision > 0 && precision <= Math.min(capacity, PRECISION_MAX) && scale >= 0 && scale <= precision
  return valid ? { precision, scale } : undefined
}

export const isDecimalText = (text: string): boolean => text.length <= NUMBER_CHARACTERS_MAX && DECIMAL_TEXT.test(text)

/** Returns the number times 10^scale, or undefined if that is not an integer of at most `precision` digits. */
export const unscale = (text: string, { precision, scale }: Decimal): bigint | undefined => {
  if (!isDecimalText(text)) return undefined
  const [, sign, whole, fraction = "", exponent = "0"] = DECIMAL_TEXT.exec(text)!
  const digits = `${whole}${fraction}`.replace(/^0+/, "")
  if (digits === "") return 0n
  const length = digits.length + Number(exponent) + scale - fraction.length
  if (length <= 0 || length > precision || /[^0]/.test(digits.slice(length))) return undefined
  return BigInt(sign + digits.slice(0, length).padEnd(length, "0"))
}

/** Returns the number as text, or undefined if it has more digits than the precision allows. */
export const readDecimal = (bytes: Uint8Array, { precision, scale }: Decimal): string | undefined => {
  const padding = (bytes[0] ?? 0) < 0x80 ? 0 : 0xff
  let start = 0
  while (bytes[start] === padding) start++
  // Each byte adds more than two digits, so this check bounds the arithmetic below.
  if (bytes.length - start > precision / 2 + 1) return undefined
  let value = padding === 0 ? 0n : -1n
  for (let i = start; i < bytes.length; i++) value = (value << 8n) | BigInt(bytes[i]!)
  const digits = String(value < 0n ? -value : value)
  if (digits.length > precision) return undefined
  const padded = digits.padStart(scale + 1, "0")
  return (value < 0n ? "-" : "") + (scale === 0 ? padded : `${padded.slice(0, -scale)}.${padded.slice(-scale)}`)
}

/** Returns the shortest two's complement form. */
export const twosComplement = (value: bigint): Uint8Array => {
  const bytes: Array<number> = []
  for (let rest = value; ; rest >>= 8n) {
    bytes.push(Number(rest & 0xffn))
    if (rest >= -128n && rest < 128n) return Uint8Array.from(bytes.reverse())
  }
}
