/** Decides whether a field's default is usable. The parser accepts any default, because most are never used. */
import { NESTING_MAX } from "../model/Limits.ts"
import type { AvroType, Field, RecordType } from "./AvroType.ts"
import { integerOf } from "./AvroValues.ts"
import { isInteger, type Json, JsonNumber } from "./ExactJson.ts"

/**
 * `value`: the default is a value of its type. `validated`: Java's validation passes, which ignores an enum's symbols.
 * `read`: Java's reader can build a value, although it may choose the wrong branch of a union.
 */
type Test = "value" | "validated" | "read"

const VALUE_STEPS = 1 / 8
/** Java gives a union's default to the first branch of these kinds, whatever the default is. */
const GREEDY: ReadonlySet<string> = new Set(["record", "enum", "array", "map"])

export const defaultPasses = (
  field: Field,
  test: Test,
  spend: (steps: number) => void,
  fieldsOf = (record: RecordType): RecordType["fields"] => record.fields
): boolean => {
  let isEndless = false
  const ownFits = ({ type, default: value }: Field, depth: number): boolean => {
    // The parser has converted all other strings to numbers.
    const isNonFinite = typeof value === "string" && (type.kind === "float" || type.kind === "double")
    return isNonFinite || (value !== undefined && fits(type, value, depth))
  }
  const fits = (type: AvroType, value: Json, depth: number): boolean => {
    spend(VALUE_STEPS)
    // The default of a recursive record can contain itself.
    isEndless ||= depth > NESTING_MAX
    if (isEndless) return false
    switch (type.kind) {
      case "union": {
        const accepts = (branch: AvroType): boolean => fits(branch, value, depth)
        if (test !== "read") return type.branches.some(accepts)
        const chosen = type.branches.find((branch) => GREEDY.has(branch.kind) || accepts(branch))
        return chosen !== undefined && accepts(chosen)
      }
      case "record":
        if (test !== "read" && !(value instanceof Map)) return false
        for (const [name, inner] of fieldsOf(type)) {
          const given = value instanceof Map ? value.get(name) : undefined
          if (!(given === undefined ? ownFits(inner, depth + 1) : fits(inner.type, given, depth + 1))) return false
        }
        return true
      case "array":
      case "map": {
        const items = value instanceof Map ? [...value.values()] : Array.isArray(value) ? value : []
        const hasKind = type.kind === "map" ? value instanceof Map : Array.isArray(value)
        if (!hasKind && (test !== "read" || (type.kind === "map" && items.length > 0))) return false
        return items.every((item) => fits(type.element, item, depth + 1))
      }
      case "enum":
        return typeof value === "string" && (test === "validated" || type.positions.has(value))
      case "int":
      case "long":
        if (test === "read") return value instanceof JsonNumber
        return integerOf(value, type.kind) !== undefined && (test !== "validated" || isInteger(value as JsonNumber))
      case "float":
      case "double":
        return value instanceof JsonNumber
      case "null":
        return value === null
      default:
        return typeof value === (type.kind === "boolean" ? "boolean" : "string")
    }
  }
  return ownFits(field, 0)
}
