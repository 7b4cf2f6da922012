/**
 * Finds out whether two schemas have the same structure, apart from annotations and the places of their definitions.
 * This settles the unchanged parts of a schema, including those whose keywords the rules cannot reason about.
 */
import type { Spend } from "./Patterns.ts"
import { type Bound, inPlace, nested, type Schema } from "./Schema.ts"

interface Outline {
  /** Equal for schemas that differ at most in their subschemas. */
  readonly signature: number
  readonly children: ReadonlyArray<Schema>
  readonly results: Map<Outline, boolean>
}

interface Pair {
  readonly a: Outline
  readonly b: Outline
  readonly parent: Pair | undefined
}

const boundKey = (bound: Bound | undefined): unknown => bound && [bound.value.key, bound.exclusive]

function signatureOf(schema: Schema, children: ReadonlyArray<Schema | undefined>): string {
  return JSON.stringify([
    [schema.types, schema.values && [...schema.values.keys()].sort()],
    [boundKey(schema.minimum), boundKey(schema.maximum), schema.multipleOf?.key],
    [schema.minLength, schema.maxLength, schema.pattern],
    [schema.prefixItems.length, schema.minItems, schema.maxItems, schema.uniqueItems],
    [schema.minContains, schema.maxContains, schema.minProperties, schema.maxProperties],
    [[...schema.properties.keys()], [...schema.patternProperties.keys()]],
    [[...schema.required], [...schema.dependencies.keys()]],
    [schema.allOf.length, schema.unions.map(({ keyword, branches }) => [keyword, branches.length])],
    [schema.not !== undefined, schema.condition !== undefined, children.map((child) => (child ? 1 : 0))]
  ])
}

export class Equivalence {
  private readonly outlines = new Map<Schema, Outline>()
  private readonly signatures = new Map<string, number>()
  private readonly spend: Spend

  constructor(spend: Spend) {
    this.spend = spend
  }

  same(first: Schema, second: Schema): boolean {
    const visited: Array<Pair> = []
    const stack: Array<Pair> = [{ a: this.outline(first), b: this.outline(second), parent: undefined }]
    for (let pair = stack.pop(); pair !== undefined; pair = stack.pop()) {
      const { a, b } = pair
      this.spend(0.1)
      const known = a === b || (a.signature === b.signature && a.results.get(b))
      if (known === true) continue
      if (known === false) {
        for (const one of visited) one.a.results.delete(one.b)
        for (let outer = pair.parent; outer !== undefined; outer = outer.parent) outer.a.results.set(outer.b, false)
        return false
      }
      // A pair counts as equal until a difference shows up, which ends the walk through a cycle.
      this.spend(0.2 + a.children.length / 10)
      a.results.set(b, true)
      visited.push(pair)
      for (const [index, child] of a.children.entries())
        stack.push({ a: this.outline(child), b: this.outline(b.children[index]!), parent: pair })
    }
    return true
  }

  private outline(start: Schema): Outline {
    const aliases: Array<Schema> = []
    let schema = start
    for (; !this.outlines.has(schema) && schema.bare && schema.allOf.length === 1; schema = schema.allOf[0]!)
      aliases.push(schema)
    const outline = this.outlines.getOrInsertComputed(schema, () => {
      const children = [...nested(schema), ...inPlace(schema)]
      const text = signatureOf(schema, children)
      const signature = this.signatures.getOrInsert(text, this.signatures.size)
      return { signature, children: children.filter((child) => child !== undefined), results: new Map() }
    })
    for (const alias of aliases) this.outlines.set(alias, outline)
    return outline
  }
}
