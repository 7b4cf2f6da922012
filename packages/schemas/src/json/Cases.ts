/** Splits a shape into cases that together cover it: the branches of a union, the values of an enum, or its types. */
import { type Json, sortedEntries } from "./JsonText.ts"
import type { Spend } from "./Patterns.ts"
import {
  ARRAY,
  BOOLEAN,
  type Condition,
  FRACTION,
  INTEGER,
  makeSchema,
  NOTHING,
  NULL,
  OBJECT,
  type Schema,
  STRING,
  type Union,
  valuesOf
} from "./Schema.ts"
import type { Shape, Shapes } from "./Shape.ts"

/** Each condition doubles the number of cases, and schemas with dozens of conditions are common. */
const CONDITIONS_MAX = 4

export type Choice = Union | Condition

export class Cases {
  private readonly byChoice = new Map<Choice, ReadonlyArray<Schema>>()
  /** The choice that a case decides, and the index of its branch. */
  private readonly decisions = new Map<Schema, readonly [Choice, number]>()
  private readonly literals = new Set<Schema>()
  private readonly shapes: Shapes
  private readonly spend: Spend

  constructor(shapes: Shapes, spend: Spend) {
    this.shapes = shapes
    this.spend = spend
  }

  /** Returns the unions and conditions of a shape that no case has decided yet. */
  undecided(shape: Shape): Array<Choice> {
    this.spend(shape.parts.length / 5)
    const decided = new Set(shape.parts.map((part) => this.decisions.get(part)?.[0]))
    const conditions = shape.parts.flatMap((part) => part.condition ?? [])
    const all = [
      ...shape.parts.flatMap((part) => part.unions),
      ...(conditions.length > CONDITIONS_MAX ? [] : conditions)
    ]
    return all.filter((choice) => !decided.has(choice))
  }

  /** Returns one schema per branch. For a condition, the first is the case in which the test is met. */
  of(choice: Choice): ReadonlyArray<Schema> {
    return this.byChoice.getOrInsertComputed(choice, () => {
      const cases =
        "branches" in choice
          ? choice.branches.map((branch) => makeSchema({ allOf: [branch] }))
          : [makeSchema({ allOf: [choice.test, choice.met] }), makeSchema({ not: choice.test, allOf: [choice.unmet] })]
      this.spend(cases.length / 2)
      for (const [index, one] of cases.entries()) this.decisions.set(one, [choice, index])
      return cases
    })
  }

  /** Returns the schemas that no value of the shape matches: those under `not`, and the other branches of a `oneOf`. */
  excluded(shape: Shape): Array<Schema> {
    return shape.parts.flatMap((part) => {
      const [choice, index] = this.decisions.get(part) ?? []
      const others = choice && "branches" in choice && choice.keyword === "oneOf" ? choice.branches : undefined
      this.spend(0.1 + (others?.length ?? 0) / 50)
      return others?.toSpliced(index!, 1) ?? part.not ?? []
    })
  }

  /** Returns one schema per value or per type, or nothing if the shape has only one. */
  ofValues(shape: Shape): ReadonlyArray<Schema> | undefined {
    if (shape.parts.some((part) => this.literals.has(part))) return undefined
    const values = shape.values ?? (shape.types === BOOLEAN ? BOOLEANS : shape.types === NULL ? NULLS : undefined)
    if (values !== undefined)
      return [...values].map(([key, value]) => this.shapes.derive(`= ${key}`, [], () => this.literal(value)))
    const present = [NULL, BOOLEAN, STRING, FRACTION, INTEGER, ARRAY, OBJECT].filter((type) => shape.types & type)
    if (present.length < 2) return undefined
    return present.map((types) => this.shapes.derive(`type ${types}`, [], () => makeSchema({ types })))
  }

  /** Returns a schema that only `value` matches. */
  literal(value: Json): Schema {
    const schema = makeSchema({ values: valuesOf([value]) })
    for (const key of schema.values!.keys()) this.spend(1 + key.length / 10)
    if (Array.isArray(value)) {
      schema.prefixItems = value.map((item) => this.literal(item))
      schema.items = NOTHING
      schema.minItems = value.length
    } else if (value instanceof Map) {
      schema.properties = new Map(sortedEntries(value).map(([name, member]) => [name, this.literal(member)]))
      schema.additionalProperties = NOTHING
      schema.required = new Set(schema.properties.keys())
    }
    this.literals.add(schema)
    return schema
  }
}

const BOOLEANS = valuesOf([true, false])
const NULLS = valuesOf([null])
