/**
 * Keeps `Produce` from storing the truncated value of a row from `Records`. A program may also replace a row's value,
 * so a value counts as truncated only while it has the size at which it was cut.
 */
import * as Option from "effect/Option"
import * as Predicate from "effect/Predicate"
import * as Schema from "effect/Schema"
import { VALUE_BYTES_MAX } from "./RecordRpcs.ts"

type Value = string | Uint8Array | null

interface Row {
  readonly value: Value
  readonly base64?: ReadonlyArray<string> | undefined
  readonly valueBytes?: unknown
  readonly truncatedAt?: unknown
  readonly bytes?: unknown
}

/** The bytes of a split character are cut off too. */
const SPLIT_BYTES_MAX = 3

const decodeBytes = Schema.decodeUnknownOption(Schema.Union([Schema.Uint8Array, Schema.Uint8ArrayFromBase64]))

/** Returns the value to store, or undefined if it is truncated and the row lacks the rest. */
export const wholeValueOf = ({ value, base64, valueBytes, truncatedAt, bytes }: Row): Value | undefined => {
  if (value === null || typeof valueBytes !== "number") return value
  const isText = typeof value === "string" && base64?.includes("value") !== true
  const start = isText ? new TextEncoder().encode(value) : Option.getOrUndefined(decodeBytes(value))
  if (start === undefined || start.length >= valueBytes) return value
  // An older node does not say where it has cut.
  const isCutByDefault =
    valueBytes > VALUE_BYTES_MAX && start.length <= VALUE_BYTES_MAX && start.length >= VALUE_BYTES_MAX - SPLIT_BYTES_MAX
  if (start.length !== truncatedAt && !isCutByDefault) return value
  const whole = Predicate.hasProperty(bytes, "value") ? Option.getOrUndefined(decodeBytes(bytes.value)) : undefined
  return whole?.length === valueBytes && start.every((byte, at) => byte === whole[at]) ? whole : undefined
}

export const truncationProblem = (row: Row): string | undefined =>
  wholeValueOf(row) === undefined
    ? `The value is truncated: the original has ${row.valueBytes} bytes. Read it with "bytes: true", or with a larger ` +
      '"valueBytesMax". Nothing was written.'
    : undefined
