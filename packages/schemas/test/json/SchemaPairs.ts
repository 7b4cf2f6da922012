/** Generates pairs of related schemas, and data for them. The alphabets are tiny, so that keywords often interact. */

export type Random = () => number
export type Generated = boolean | { [keyword: string]: unknown }

export function seededRandom(seed: number): Random {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

const NAMES = ["a", "b", "ab"]
const TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
/** RE2 cannot run the last pattern. */
const PATTERNS = ["^a", "^b", "b$", "^(?!b)", "a(?!b)"]
const NUMBERS = [-1, 0, 0.5, 1, 1.5, 2, 3, 4]
const SCALARS = [null, true, false, ...NUMBERS, "", "a", "b", "ab", "ba", "ccc"]

export class Generator {
  private readonly random: Random
  private readonly modern: boolean

  /** `modern` chooses draft 2020-12 instead of draft 7. */
  constructor(random: Random, modern: boolean) {
    this.random = random
    this.modern = modern
  }

  private pick<Item>(items: ReadonlyArray<Item>): Item {
    return items[Math.floor(this.random() * items.length)]!
  }

  private many<Item>(min: number, max: number, make: () => Item): Array<Item> {
    return Array.from({ length: min + Math.floor(this.random() * (max - min + 1)) }, make)
  }

  private some<Item>(items: ReadonlyArray<Item>): Array<Item> {
    return [...new Set(this.many(1, 3, () => this.pick(items)))]
  }

  value(depth: number): unknown {
    const kind = depth === 0 ? 0 : this.random()
    if (kind < 0.35) return this.pick(SCALARS)
    if (kind < 0.55) return this.many(0, 3, () => this.value(depth - 1))
    return Object.fromEntries(this.many(0, 3, () => [this.pick([...NAMES, "ac", "bb", "c"]), this.value(depth - 1)]))
  }

  /** Returns a value that has a good chance to match `schema`. */
  valueFor(schema: unknown, root: Generated, depth: number): unknown {
    if (typeof schema !== "object" || depth === 0 || this.random() < 0.1) return this.value(Math.min(depth, 2))
    // biome-ignore lint/suspicious/noExplicitAny: a schema that this file has generated
    const one = schema as any
    const branches = [one.anyOf, one.oneOf, one.allOf, one.if, one.then, one.else].flat().filter(Boolean)
    if (one.$ref) branches.push(one.$ref === "#" ? root : (root as typeof one).definitions.shared)
    if (branches.length > 0 && this.random() < 0.7) return this.valueFor(this.pick(branches), root, depth)
    if ("const" in one) return one.const
    if (one.enum) return this.pick(one.enum)
    const type = this.pick([one.type ?? (one.properties ? "object" : TYPES)].flat())
    const inside = (child: unknown): unknown => this.valueFor(child, root, depth - 1)
    const tuple = one.prefixItems ?? (Array.isArray(one.items) ? one.items : [])
    if (type === "array") return this.many(0, 3, () => 0).map((_, index) => inside(tuple[index] ?? one.items))
    if (type !== "object") return this.pick(type === "integer" || type === "number" ? NUMBERS : SCALARS)
    const names = [...(one.required ?? []), ...this.many(0, 2, () => this.pick([...NAMES, ...NAMES, "ac", "bb", "c"]))]
    return Object.fromEntries(names.map((name) => [name, inside(one.properties?.[name] ?? one.additionalProperties)]))
  }

  /** `inside` says whether a property or an item lies between the root and this schema, which makes `$ref` safe. */
  schema(depth: number, inside: boolean): Generated {
    const kind = this.random()
    if (kind < 0.08) return kind < 0.05
    if (kind < 0.2 && inside) {
      const beside = kind < 0.13 ? this.keyword(this.pick([...TYPES, "any"]), 0, true) : {}
      return { $ref: this.pick(["#", "#/definitions/shared"]), ...beside }
    }
    const type = this.pick(depth > 0 ? [...TYPES, "object", "object", "object", "array", "any", "any", "any"] : TYPES)
    const keywords = this.many(0, 3, () => this.keyword(this.random() < 0.8 ? type : "any", depth, inside))
    return Object.assign(type === "any" || this.random() < 0.2 ? {} : { type }, ...keywords)
  }

  private keyword(type: unknown, depth: number, inside: boolean): object {
    const child = (): Generated => (depth > 0 ? this.schema(depth - 1, true) : this.random() < 0.5)
    const beside = (): Generated => (depth > 0 ? this.schema(depth - 1, inside) : { type: this.pick(TYPES) })
    const closing = (): Generated => this.random() < 0.5 && child()
    const count = (): number => this.pick([0, 1, 2, 3])
    const map = (keys: ReadonlyArray<string>, make: () => unknown): object =>
      Object.fromEntries(this.some(keys).map((key) => [key, make()]))
    const one = (keywords: string, make: () => unknown) => () => ({ [this.pick(keywords.split(" "))]: make() })
    const tagged = (tag: unknown): Generated => ({
      type: "object",
      required: ["a"],
      properties: { a: { const: tag }, b: child() }
    })
    const number = [
      one("minimum maximum exclusiveMinimum exclusiveMaximum", () => this.pick(NUMBERS)),
      one("multipleOf", () => this.pick([0.5, 1, 1.5, 2, 4]))
    ]
    const byType: Record<string, Array<() => object>> = {
      number,
      integer: number,
      string: [one("minLength maxLength", count), one("pattern", () => this.pick(PATTERNS))],
      array: [
        one("minItems maxItems", count),
        one("uniqueItems", () => true),
        one("items items contains", child),
        one(this.modern ? "prefixItems" : "items", () => this.many(1, 2, child)),
        one(this.modern ? "items" : "additionalItems", closing),
        ...(this.modern ? [one("minContains maxContains", count), one("unevaluatedItems", closing)] : [])
      ],
      object: [
        one("properties", () => map(NAMES, child)),
        () => ({ properties: map(NAMES, child), additionalProperties: closing() }),
        one("required", () => this.some(NAMES)),
        one(this.modern ? "additionalProperties unevaluatedProperties" : "additionalProperties", closing),
        one("patternProperties", () => map(PATTERNS, child)),
        one("minProperties maxProperties", count),
        one("propertyNames", () => this.keyword("string", 0, false)),
        one(this.modern ? "dependentRequired" : "dependencies", () => map(NAMES, () => this.some(NAMES))),
        one(this.modern ? "dependentSchemas" : "dependencies", () => map(NAMES, beside))
      ]
    }
    return this.pick(
      byType[String(type)] ?? [
        one("type", () => this.some(TYPES)),
        one("enum", () => this.many(1, 4, () => this.value(this.pick([0, 0, 1])))),
        one("const", () => this.value(this.pick([0, 0, 1]))),
        one("anyOf oneOf oneOf allOf", () => this.many(1, 3, beside)),
        one("anyOf oneOf", () => this.some(["a", "b", 1]).map(tagged)),
        one("not", beside),
        () => ({ if: beside(), ...one("then else", beside)(), ...one("then else", beside)() })
      ]
    )()
  }

  /** Changes one subschema in place. `inside` is as for `schema`. */
  mutate(root: Generated): void {
    const places: Array<[schema: Record<string, unknown>, inside: boolean]> = []
    const visit = (schema: unknown, inside: boolean): void => {
      if (Array.isArray(schema)) for (const item of schema) visit(item, inside)
      if (typeof schema !== "object" || Array.isArray(schema)) return
      places.push([schema as Record<string, unknown>, inside])
      for (const [keyword, value] of Object.entries(schema!)) {
        if (keyword === "const" || keyword === "enum") continue
        const isMap = /^(properties|patternProperties|dependen|definitions)/.test(keyword)
        visit(isMap ? Object.values(value) : value, inside || /[iI]tems$|[pP]roperties$|^contains/.test(keyword))
      }
    }
    visit(root, false)
    const [schema, inside] = this.pick(places)
    const keyword = this.pick([...Object.keys(schema).filter((key) => key !== "definitions"), "title"])
    const value = schema[keyword]
    const kind = this.random()
    if (kind < 0.3) delete schema[keyword]
    else if (kind < 0.6 && typeof value === "number" && keyword !== "multipleOf")
      schema[keyword] = Math.max(0, value + this.pick([-1, 1]))
    else if (kind < 0.6 && /Of$/.test(keyword) && Array.isArray(value)) value.push(this.schema(1, inside))
    else if (kind < 0.6 && keyword === "properties") Object.assign(value!, { [this.pick(NAMES)]: this.schema(1, true) })
    else if (kind < 0.7 && schema !== root) {
      const branches = [{ ...schema }, this.schema(1, inside)]
      for (const key of Object.keys(schema)) delete schema[key]
      schema[this.pick(["anyOf", "oneOf"])] = branches
    } else Object.assign(schema, this.keyword(this.random() < 0.7 ? schema.type : "any", 1, inside))
  }

  /** Returns a schema and a changed copy. One pair in ten is unrelated. */
  pair(): [Generated, Generated] {
    const make = (): Generated => {
      const root = this.schema(this.pick([1, 2, 2, 3]), false)
      return { ...(typeof root === "boolean" ? {} : root), definitions: { shared: this.schema(1, false) } }
    }
    const first = make()
    if (this.random() < 0.1) return [first, make()]
    const second: Generated = JSON.parse(JSON.stringify(first))
    this.many(1, 3, () => this.mutate(second))
    return [first, second]
  }
}
