/**
 * What is known about the writer's value at one place: the schemas that it matches all at once, and their sum.
 *
 * A shape may allow more than its schemas do, but never less. That keeps every proof about it sound.
 */
import type { Patterns, Spend } from "./Patterns.ts"
import { ALL_TYPES, type Bound, makeSchema, NOTHING, type Schema, tighter, typeOf, type Values } from "./Schema.ts"
import { unevaluatedAsAdditional } from "./Unevaluated.ts"
import { violation } from "./ValueChecks.ts"

export class Shape {
  readonly parts: ReadonlyArray<Schema>
  readonly types: number = ALL_TYPES
  /** All possible values, if the parts list them. */
  readonly values: Values | undefined
  readonly minimum: Bound | undefined
  readonly maximum: Bound | undefined
  readonly minLength: number = 0
  readonly maxLength: number = Infinity
  readonly minItems: number = 0
  readonly maxItems: number = Infinity
  readonly minProperties: number = 0
  readonly maxProperties: number = Infinity
  readonly required = new Set<string>()
  readonly narrowed = new Map<Schema, Shape>()
  readonly properties = new Map<string, Shape>()
  /** The required properties that have listed values, once they are known. */
  tags: ReadonlyArray<string> | undefined

  constructor(parts: ReadonlyArray<Schema>, spend: Spend) {
    this.parts = parts
    let listed: Values | undefined
    for (const part of parts) {
      spend(0.2 + part.required.size / 10)
      this.types &= part.types
      if (part.values !== undefined && part.values.size < (listed?.size ?? Infinity)) listed = part.values
      this.minimum = tighter(this.minimum, part.minimum, 1)
      this.maximum = tighter(this.maximum, part.maximum, -1)
      this.minLength = Math.max(this.minLength, part.minLength)
      this.maxLength = Math.min(this.maxLength, part.maxLength)
      this.minItems = Math.max(this.minItems, part.minItems)
      this.maxItems = Math.min(
        this.maxItems,
        part.maxItems,
        part.items === NOTHING ? part.prefixItems.length : Infinity
      )
      for (const name of part.required) this.required.add(name)
      this.minProperties = Math.max(this.minProperties, part.minProperties, this.required.size)
      this.maxProperties = Math.min(
        this.maxProperties,
        part.maxProperties,
        isClosed(part) ? part.properties.size : Infinity
      )
    }
    if (listed === undefined) return
    spend(listed.size / 5)
    const possible = [...listed].filter(
      ([key, value]) => typeOf(value) & this.types && parts.every((part) => !violation(part, value, spend, key))
    )
    this.values = new Map(possible)
    this.types = possible.reduce((types, [, value]) => types | typeOf(value), 0)
  }
}

/** Returns whether an object can have only the properties that `schema` names. */
export const isClosed = (schema: Schema): boolean =>
  schema.additionalProperties === NOTHING && schema.patternProperties.size === 0

/** Makes shapes. Equal sets of schemas give the same shape, so that a comparison recognizes a cycle. */
export class Shapes {
  private readonly ids = new Map<Schema, number>()
  private readonly shapes = new Map<string, Shape>()
  private readonly flattened = new Map<Schema, ReadonlyArray<Schema>>()
  private readonly derived = new Map<string, Schema>()
  private readonly spend: Spend
  private readonly patterns: Patterns
  readonly anything: Shape

  constructor(spend: Spend, patterns: Patterns) {
    this.spend = spend
    this.patterns = patterns
    this.anything = this.intern([])
  }

  /** Returns the schemas that `schema` combines through `allOf` and `$ref`, including itself. */
  flatten(schema: Schema): ReadonlyArray<Schema> {
    return this.flattened.getOrInsertComputed(schema, () => {
      const found = new Set([schema])
      for (const one of found) {
        this.spend(0.2 + one.allOf.length / 10)
        for (const part of one.allOf) found.add(part)
      }
      return [...found]
    })
  }

  of(schemas: ReadonlyArray<Schema>): Shape {
    if (schemas.length > 1) return this.intern(schemas.flatMap((schema) => this.partsOf(schema)))
    return schemas.length === 0 ? this.anything : this.narrow(this.anything, schemas[0]!)
  }

  /** Returns the shape of the values of `shape` that also match `schema`. */
  narrow(shape: Shape, schema: Schema): Shape {
    return shape.narrowed.getOrInsertComputed(schema, () => this.intern([...shape.parts, ...this.partsOf(schema)]))
  }

  ofType(shape: Shape, types: number): Shape {
    if ((shape.types & types) === shape.types) return shape
    return this.narrow(
      shape,
      this.derive(`type ${types}`, [], () => makeSchema({ types }))
    )
  }

  /** Returns the shape of a property's value. A pattern that cannot be run tells nothing about it. */
  property(shape: Shape, name: string): Shape {
    const known = shape.properties.get(name)
    if (known !== undefined) return known
    const found: Array<Schema> = []
    for (const part of shape.parts) {
      this.spend(0.1 + part.patternProperties.size / 10)
      let additional = !part.properties.has(name)
      if (!additional) found.push(part.properties.get(name)!)
      for (const [pattern, schema] of part.patternProperties) {
        const matches = this.patterns.test(pattern, name)
        if (matches === true) found.push(schema)
        if (matches !== false) additional = false
      }
      if (additional && part.additionalProperties) found.push(part.additionalProperties)
    }
    const property = this.of(found)
    shape.properties.set(name, property)
    return property
  }

  item(shape: Shape, index: number): Shape {
    this.spend(shape.parts.length / 10)
    return this.of(shape.parts.flatMap((part) => part.prefixItems[index] ?? part.items ?? []))
  }

  /** Makes a schema from others, once per `kind` and `sources`. */
  derive(kind: string, sources: ReadonlyArray<Schema>, make: () => Schema): Schema {
    this.spend(0.3 + sources.length / 10 + kind.length / 100)
    const key = `${sources.map((source) => this.id(source))} ${kind}`
    return this.derived.getOrInsertComputed(key, make)
  }

  /** Returns a schema for the `unevaluated` keywords of `schema`, if it has any. */
  unevaluated(schema: Schema, side: "reader" | "writer"): Schema | undefined {
    if (!schema.unevaluatedItems && !schema.unevaluatedProperties) return undefined
    return this.derive(side, [schema], () => unevaluatedAsAdditional(schema, side, this.spend))
  }

  private partsOf(schema: Schema): Array<Schema> {
    const parts: Array<Schema> = []
    for (const part of this.flatten(schema)) {
      this.spend(0.1)
      if (!part.bare) parts.push(part)
      const unevaluated = this.unevaluated(part, "writer")
      if (unevaluated) parts.push(unevaluated)
    }
    return parts
  }

  private id(schema: Schema): number {
    return this.ids.getOrInsert(schema, this.ids.size)
  }

  private intern(schemas: ReadonlyArray<Schema>): Shape {
    this.spend(1 + schemas.length / 3)
    const parts = [...new Set(schemas)]
    const ids = parts.map((part) => this.id(part))
    const key = ids.sort((a, b) => a - b).join()
    return this.shapes.getOrInsertComputed(key, () => new Shape(parts, this.spend))
  }
}
