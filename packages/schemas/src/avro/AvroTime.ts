/** Avro's logical types for dates, times and timestamps, and their text in ISO 8601. */
import type { AvroType } from "./AvroType.ts"

const TIME = /^(?:date|time-(?:millis|micros)|(?:local-)?timestamp-(?:millis|micros|nanos))$/

/** Returns the name of the logical type, if it is a date, a time or a timestamp. */
export const timeTypeOf = (type: AvroType): string | undefined => {
  const name = type.kind === "int" || type.kind === "long" ? type.properties.get("logicalType") : undefined
  if (typeof name !== "string" || !TIME.test(name)) return undefined
  // Avro ignores a logical type on the wrong underlying type.
  return (type.kind === "int") === (name === "date" || name === "time-millis") ? name : undefined
}

export const hasTimes = (root: AvroType): boolean => {
  const types = new Set([root])
  // The loop also visits the types that it adds, each of them once.
  for (const type of types) {
    if (timeTypeOf(type) !== undefined) return true
    if (type.kind === "union") for (const branch of type.branches) types.add(branch)
    else if (type.kind === "record") for (const field of type.fields.values()) types.add(field.type)
    else if (type.kind === "array" || type.kind === "map") types.add(type.element)
  }
  return false
}

const DAY_NS = 86_400_000_000_000n
/** The starts of the years 0 and 10000. The dates between them have one width, so they sort like their days. */
const MIN_NS = -719_528n * DAY_NS
const END_NS = 2_932_897n * DAY_NS

/** Keeps every digit of the unit. Returns undefined for a time outside a day, or a year that has no four digits. */
export const timeText = (timeType: string, value: bigint): string | undefined => {
  const digits = timeType.endsWith("millis") ? 3 : timeType.endsWith("micros") ? 6 : 9
  const ns = value * (timeType === "date" ? DAY_NS : 10n ** BigInt(9 - digits))
  const isOfDay = timeType.startsWith("time-")
  if (isOfDay ? ns < 0n || ns >= DAY_NS : ns < MIN_NS || ns >= END_NS) return undefined
  const text = new Temporal.Instant(ns).toString({ fractionalSecondDigits: digits })
  if (timeType === "date") return text.slice(0, 10)
  return timeType.startsWith("timestamp-") ? text : text.slice(isOfDay ? 11 : 0, -1)
}
