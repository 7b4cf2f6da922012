/**
 * What the decoder and the encoder must agree on: which branch of a union a JSON value belongs to, and the limits of a
 * walk over a record.
 *
 * A union's value is either bare, or wrapped as in Avro's JSON encoding: `{"com.shop.Card": {...}}`. An object whose
 * only key names a branch is always read as a wrapper.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import { decimalOf, isDecimalText, unscale } from "./AvroDecimal.ts"
import { type AvroType, isNamed, type UnionType } from "./AvroType.ts"
import { type Json, JsonNumber } from "./ExactJson.ts"

export type Scalar = null | boolean | string | JsonNumber

/** The number of values in a decoded record. Each value is one step of a walk. */
export const VALUES_MAX = 1_000_000
/** A test of one branch of a union costs a fraction of a step. */
export const BRANCH_STEPS = 1 / 4

const NON_FINITE: ReadonlySet<Json> = new Set(["NaN", "Infinity", "-Infinity"])
const INTEGER = { precision: 19, scale: 0 }

/** The position in a record, and the work that remains. */
export class Walk {
  /** One entry per enclosing record, array or map: a field's name, an index or a key. */
  private readonly path: Array<string | number> = []
  private readonly root: AvroType
  private readonly verb: string
  private readonly stepsMax: number
  private steps = 0

  constructor(root: AvroType, verb: "decode" | "encode", stepsMax: number) {
    this.root = root
    this.verb = verb
    this.stepsMax = stepsMax
  }

  fail(reason: string): never {
    const steps = this.path.map((step) => {
      if (typeof step === "number") return `[${step}]`
      return /^[\p{L}\p{Nd}_]{1,100}$/u.test(step) ? `.${step}` : `[${JSON.stringify(step.slice(0, 100))}]`
    })
    if (steps.length > 20) steps.splice(10, steps.length - 20, "..")
    const path = (isNamed(this.root) ? this.root.name : "value") + steps.join("")
    throw new InvalidData(`Cannot ${this.verb} ${path}: ${reason}.`)
  }

  spend(steps: number): void {
    this.steps += steps
    if (this.steps > this.stepsMax) this.fail(`the record has more than ${this.stepsMax} values`)
  }

  enter(step: string | number): void {
    if (this.path.push(step) > NESTING_MAX) this.fail(`values nest more than ${NESTING_MAX} levels deep`)
  }

  leave(): void {
    this.path.pop()
  }
}

/** Avro's JSON encoding writes each byte as the character with that code. */
export const isByteString = (value: Json): value is string =>
  typeof value === "string" && !/[\u0100-\uffff]/.test(value)

/** Returns undefined if the value is not an integer in the type's range. */
export const integerOf = (value: Json, kind: "int" | "long"): number | bigint | undefined => {
  if (!(value instanceof JsonNumber)) return undefined
  if (/^-?\d{1,9}$/.test(value.text)) return Number(value.text)
  const integer = unscale(value.text, INTEGER)
  return integer !== undefined && BigInt.asIntN(kind === "int" ? 32 : 64, integer) === integer ? integer : undefined
}

/** Returns undefined if the value is not a number in the type's range, or the name of a non-finite number. */
export const floatOf = (value: Json, kind: "float" | "double"): number | undefined => {
  if (!(value instanceof JsonNumber)) return NON_FINITE.has(value) ? Number(value) : undefined
  const number = kind === "float" ? Math.fround(Number(value.text)) : Number(value.text)
  return Number.isFinite(number) ? number : undefined
}

/** Returns the branches that can hold a bare scalar. In a field's default, a decimal is a string of bytes. */
export const scalarBranches = (union: UnionType, value: Scalar, isDefault: boolean, walk: Walk): Array<AvroType> => {
  walk.spend(union.branches.length * BRANCH_STEPS)
  let isBytes: boolean | undefined
  let isDecimal: boolean | undefined
  return union.branches.filter((branch) => {
    switch (branch.kind) {
      case "null":
        return value === null
      case "boolean":
      case "string":
        return typeof value === branch.kind
      case "int":
      case "long":
        return integerOf(value, branch.kind) !== undefined
      case "float":
      case "double":
        return floatOf(value, branch.kind) !== undefined
      case "enum":
        return typeof value === "string" && branch.positions.has(value)
      case "bytes":
      case "fixed":
        if (!isDefault && decimalOf(branch) !== undefined) {
          isDecimal ??= value instanceof JsonNumber || (typeof value === "string" && isDecimalText(value))
          return isDecimal
        }
        isBytes ??= isByteString(value)
        return isBytes && (branch.kind !== "fixed" || branch.size === (value as string).length)
      default:
        return false
    }
  })
}

const objectBranchesCache = new WeakMap<UnionType, ReadonlyArray<AvroType>>()

/** Returns the branches whose values are JSON objects. */
export const objectBranches = (union: UnionType): ReadonlyArray<AvroType> => {
  if (!objectBranchesCache.has(union)) {
    const branches = union.branches.filter(({ kind }) => kind === "record" || kind === "map")
    objectBranchesCache.set(union, branches)
  }
  return objectBranchesCache.get(union)!
}

/** Returns the branch that an object with these keys wraps, or undefined if the object is a bare value. */
export const wrappedBranch = (union: UnionType, object: ReadonlyMap<string, unknown>): AvroType | undefined =>
  object.size === 1 ? union.branches[union.positions.get(object.keys().next().value!) ?? -1] : undefined
