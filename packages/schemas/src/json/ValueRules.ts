/** The compatibility rules for types, enums, numbers and strings. */
import { Decimal } from "./Decimal.ts"
import { quote } from "./JsonText.ts"
import { collect, PROVEN, type Prover, type Reasons, reason, sizeRules } from "./Prover.ts"
import { type Bound, describeBound, FRACTION, isAsTight, NUMBER, type Schema, STRING, typeNames } from "./Schema.ts"
import type { Shape } from "./Shape.ts"
import { describeValues, isMultiple, type Violation, violation } from "./ValueChecks.ts"

const ONE = new Decimal("1")

const RULES: Readonly<Record<Violation["keyword"], string>> = {
  enum: "ENUM_NARROWED",
  minimum: "MINIMUM_NARROWED",
  maximum: "MAXIMUM_NARROWED",
  multipleOf: "MULTIPLE_OF_NARROWED",
  minLength: "MIN_LENGTH_NARROWED",
  maxLength: "MAX_LENGTH_NARROWED",
  uniqueItems: "UNIQUE_ITEMS_ADDED"
}

const divisorsOf = (writer: Shape): Array<Decimal> => writer.parts.flatMap((part) => part.multipleOf ?? [])
const onlyIntegers = (writer: Shape): boolean =>
  !(writer.types & FRACTION) || divisorsOf(writer).some((divisor) => divisor.isInteger)

export function typeRules(reader: Schema, writer: Shape): Reasons {
  let missing = writer.types & ~reader.types
  if (missing & FRACTION && onlyIntegers(writer)) missing &= ~FRACTION
  if (missing === 0) return PROVEN
  const names = typeNames(missing).join(", ")
  const accepted = reader.types === 0 ? "no value" : `only ${typeNames(reader.types).join(", ")}`
  return reason(
    writer.types & reader.types ? "TYPE_NARROWED" : "TYPE_CHANGED",
    `The writer allows ${names}, but the reader accepts ${accepted}. Add ${names} to the reader's type.`
  )
}

export function valueRules(prover: Prover, reader: Schema, writer: Shape): Reasons {
  const pattern = writer.types & STRING ? patternRules(prover, reader, writer) : PROVEN
  if (writer.values !== undefined) return [...listedValueRules(prover, reader, writer), ...pattern]
  if (reader.values !== undefined) {
    const message = "The reader accepts only listed values, but the writer is not limited to them."
    return reason("ENUM_ADDED", `${message} Remove the reader's enum or const.`)
  }
  return [
    ...(writer.types & NUMBER ? numberRules(prover, reader, writer) : PROVEN),
    ...(writer.types & STRING ? sizeRules(reader, writer, "Length") : PROVEN),
    ...pattern
  ]
}

function listedValueRules({ spend }: Prover, reader: Schema, writer: Shape): Reasons {
  const values = [...writer.values!]
  const rejected = new Map(values.filter(([key, value]) => violation(reader, value, spend, key)))
  for (const [key, value] of rejected) {
    const { keyword, must } = violation(reader, value, spend, key)!
    const advice = keyword === "enum" ? "Add the missing values to the reader's enum" : `Loosen the reader's ${keyword}`
    const message = `The writer allows ${describeValues(rejected)}, but for the reader the value must ${must()}. ${advice}.`
    spend(message.length / 50)
    return reason(RULES[keyword], message)
  }
  return PROVEN
}

/** Turns a bound on integers, such as > 0, into the inclusive form, >= 1. */
function forIntegers(bound: Bound | undefined, side: 1 | -1): Bound | undefined {
  if (bound === undefined || bound.value.digits.length > 15) return bound
  const value = side * Number(bound.value.text)
  if (Math.abs(value) > 1e15 || (value === 0 && bound.value.sign !== 0)) return bound
  const nearest = bound.exclusive ? Math.floor(value) + 1 : Math.ceil(value)
  return { value: new Decimal(String(side * nearest)), exclusive: false }
}

function numberRules({ spend }: Prover, reader: Schema, writer: Shape): Reasons {
  const integers = onlyIntegers(writer)
  const bounds = collect(["minimum", "maximum"] as const, (keyword) => {
    const side = keyword === "minimum" ? 1 : -1
    const [wanted, given] = [reader[keyword], writer[keyword]]
    if (isAsTight(given, wanted, side) || (integers && isAsTight(forIntegers(given, side), wanted, side))) return PROVEN
    return reason(
      RULES[keyword],
      `The reader needs a value ${describeBound(wanted!, side)}, but the writer ` +
        `${given ? `allows values ${describeBound(given, side)}` : `has no ${keyword}`}. Loosen or remove the reader's ${keyword}.`
    )
  })
  const wanted = reader.multipleOf
  if (wanted === undefined) return bounds
  if ([...divisorsOf(writer), ...(integers ? [ONE] : [])].some((given) => isMultiple(given, wanted, spend)))
    return bounds
  const message = `The reader needs a multiple of ${wanted.text}, but the writer allows other numbers.`
  return [
    ...bounds,
    ...reason(RULES.multipleOf, `${message} Remove the reader's multipleOf, or use a divisor of the writer's.`)
  ]
}

function patternRules(prover: Prover, { pattern }: Schema, writer: Shape): Reasons {
  if (pattern === undefined || writer.parts.some((part) => part.pattern === pattern)) return PROVEN
  const listed = writer.values && [...writer.values.values()]
  if (listed?.every((value) => typeof value !== "string" || prover.patterns.test(pattern, value) === true))
    return PROVEN
  const given = writer.parts.find((part) => part.pattern !== undefined)?.pattern
  const wanted = `The reader has the pattern ${quote(pattern)}`
  return given === undefined
    ? reason("PATTERN_ADDED", `${wanted}, which the writer's strings may not match. Remove the reader's pattern.`)
    : reason(
        "PATTERN_CHANGED",
        `${wanted}, but the writer has ${quote(given)}. Keep the writer's pattern, or remove it.`
      )
}
