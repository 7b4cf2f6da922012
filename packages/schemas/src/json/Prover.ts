/** What the compatibility rules return, and what they can ask of the comparison that calls them. */
import { INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import type { Incompatibility } from "../model/SchemaFormat.ts"
import type { Cases } from "./Cases.ts"
import type { Equivalence } from "./Equivalence.ts"
import type { Patterns, Spend } from "./Patterns.ts"
import type { Schema } from "./Schema.ts"
import type { Shape, Shapes } from "./Shape.ts"

/** Why the reader may reject a value of the writer. Paths are relative to that value. No reasons means a proof. */
export type Reasons = ReadonlyArray<Incompatibility>

/**
 * `strict` assumes that the reader fills in the default of a missing required property. `lenient` also assumes that the
 * writer's open objects have no property that they do not name, and that the reader's closed objects skip unknown
 * properties. `exact` assumes nothing, as a proof under a negation must.
 */
export type Mode = "exact" | "strict" | "lenient"

export interface Prover {
  readonly spend: Spend
  readonly patterns: Patterns
  readonly shapes: Shapes
  readonly cases: Cases
  readonly equivalence: Equivalence
  /** Proves that `reader` accepts every value of `writer`. */
  accepts(reader: Schema, writer: Shape, mode: Mode): Reasons
  /** The same, without splitting `writer` into cases. */
  acceptsWhole(reader: Schema, writer: Shape, mode: Mode): Reasons
  /** Proves that the shape has no value. */
  isEmpty(shape: Shape): boolean
  /** Runs a proof about an item or a property of the current value. */
  inside<Result>(prove: () => Result): Result
}

export const PROVEN: Reasons = []

export const reason = (rule: string, message: string, path = ""): Reasons => [{ rule, path, message }]

export function under(step: string, reasons: Reasons, spend: Spend): Reasons {
  spend(reasons.length / 10)
  return reasons.map(({ rule, path, message }) => ({ rule, path: step + path, message }))
}

/** Checks each item, until there are enough reasons. */
export function collect<Item>(items: Iterable<Item>, check: (item: Item) => Reasons): Reasons {
  let reasons = PROVEN
  for (const item of items) {
    const found = check(item)
    if (found.length > 0) reasons = reasons.concat(found)
    if (reasons.length >= INCOMPATIBILITIES_MAX) return reasons.slice(0, INCOMPATIBILITIES_MAX)
  }
  return reasons
}

type Size = "Length" | "Items" | "Properties"

/** Compares a pair of keywords such as `minItems` and `maxItems`. */
export function sizeRules(reader: Schema, writer: Shape, size: Size): Reasons {
  return collect(["min", "max"] as const, (side) => {
    const keyword = `${side}${size}` as const
    const [wanted, given] = [reader[keyword], writer[keyword]]
    if (side === "min" ? given >= wanted : given <= wanted) return PROVEN
    const limit = given === 0 && side === "min" ? "no minimum" : given === Infinity ? "no maximum" : given
    return reason(
      `${side}_${size}_NARROWED`.toUpperCase(),
      `The reader has ${keyword} ${wanted}, but the writer has ${limit}. ${side === "min" ? "Lower" : "Raise"} or remove the reader's ${keyword}.`
    )
  })
}
