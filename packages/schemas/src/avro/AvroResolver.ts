/**
 * Predicts which field and which branch of a union Java's reader chooses. The reader is stricter than Java's own
 * `SchemaCompatibility`: it first renames the whole writer's schema by the reader's aliases, and it tries one branch only.
 */
import { defaultPasses } from "./AvroDefaults.ts"
import { sameJson } from "./AvroNames.ts"
import {
  type AvroType,
  type Field,
  isNamed,
  type Name,
  type NamedType,
  type RecordType,
  type UnionType
} from "./AvroType.ts"

/** The reader types for each primitive writer type. */
const READERS: Readonly<Partial<Record<AvroType["kind"], ReadonlyArray<string>>>> = {
  null: ["null"],
  boolean: ["boolean"],
  int: ["int", "long", "float", "double"],
  long: ["long", "float", "double"],
  float: ["float", "double"],
  double: ["double"],
  bytes: ["bytes", "string"],
  string: ["string", "bytes"]
}
/** A lookup of a symbol or an alias costs a fraction of a step, so that the largest enum can still be compared. */
export const LOOKUP_STEPS = 1 / 4

export const readsPrimitive = (reader: AvroType, writer: AvroType): boolean =>
  READERS[writer.kind]?.includes(reader.kind) === true

const childrenOf = (type: AvroType): ReadonlyArray<AvroType> => {
  if (type.kind === "record") return Array.from(type.fields.values(), (field) => field.type)
  return type.kind === "union" ? type.branches : "element" in type ? [type.element] : []
}

/** Returns every use of a type, in the order of the text. Meanwhile, `enclosing` holds the types around that use. */
export function* typesOf(root: AvroType, enclosing = new Set<AvroType>()): Generator<AvroType> {
  const seen = new Set<AvroType>()
  const stack: Array<AvroType | { readonly endOf: AvroType }> = [root]
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    if ("endOf" in next) {
      enclosing.delete(next.endOf)
      continue
    }
    yield next
    if (seen.has(next)) continue
    seen.add(next)
    enclosing.add(next)
    stack.push({ endOf: next })
    for (const child of childrenOf(next).toReversed()) stack.push(child)
  }
}

const sameList = <A>(a: ReadonlyArray<A>, b: ReadonlyArray<A>, same: (a: A, b: A) => boolean = Object.is): boolean =>
  a.length === b.length && a.every((item, i) => same(item, b[i]!))

const sameAttributes = (a: Field, b: Field): boolean =>
  a.order === b.order && sameJson(a.default, b.default) && sameJson(a.properties, b.properties)

export class Resolver {
  private readonly typeAliases = new Map<string, Name>()
  /** By the record's full name and the alias. */
  private readonly fieldAliases = new Map<string, Map<string, string>>()
  private readonly renamedFields = new Map<RecordType, ReadonlyMap<string, Field>>()
  private readonly records = new Map<UnionType, Map<string, Array<RecordType>>>()
  /** The reader's fields whose default Java cannot build, and the types that contain them. */
  private readonly broken = new Set<Field>()
  private readonly fragile = new Set<AvroType>()
  private readonly spend: (steps: number) => void
  /** Whether the reader applies aliases. */
  readonly renames: boolean = false

  constructor(reader: AvroType, writer: AvroType, spend: (steps: number) => void) {
    this.spend = spend
    // Of two types with the same alias, the one that is used last wins.
    const types = [...new Set([...typesOf(reader)].reverse())].reverse()
    this.findBrokenDefaults(types)
    for (const type of types) {
      if (!isNamed(type)) continue
      for (const alias of type.aliases) this.typeAliases.set(alias.fullName, type)
      if (type.kind !== "record") continue
      const names = new Map<string, string>()
      for (const field of type.fields.values()) for (const alias of field.aliases) names.set(alias, field.name)
      if (names.size > 0) this.fieldAliases.set(type.fullName, names)
    }
    this.renames = this.typeAliases.size + this.fieldAliases.size > 0 && !this.alike(reader, writer, "equal")
  }

  /** Returns the name of a writer's type after the renaming. */
  nameOf(writer: NamedType): Name {
    return (this.renames && this.typeAliases.get(writer.fullName)) || writer
  }

  /** Returns the fields of a writer's record, by their names after the renaming. */
  fieldsOf(writer: RecordType): ReadonlyMap<string, Field> {
    const names = this.renames ? this.fieldAliases.get(this.nameOf(writer).fullName) : undefined
    if (names === undefined) return writer.fields
    if (!this.renamedFields.has(writer)) {
      const fields = new Map(Array.from(writer.fields, ([name, field]) => [names.get(name) ?? name, field]))
      this.renamedFields.set(writer, fields)
    }
    return this.renamedFields.get(writer)!
  }

  /** Returns the branch that reads a type. Only a record may have moved to another namespace. */
  branch(union: UnionType, writer: AvroType): AvroType | undefined {
    const exact = this.exactBranch(union, writer)
    if (exact !== undefined || writer.kind !== "record") return exact
    if (!this.records.has(union)) {
      const records = union.branches.filter((branch) => branch.kind === "record")
      this.records.set(
        union,
        Map.groupBy(records, ({ name }) => name)
      )
    }
    const namesakes = this.records.get(union)!.get(this.nameOf(writer).name) ?? []
    if (namesakes.length === 0 && this.nameOf(writer) !== writer) {
      // An alias for another place has renamed the record, so Java takes the first one that looks readable.
      this.spend(union.branches.length * LOOKUP_STEPS)
      return union.branches.find((one) => one.kind === "record" && this.looksReadable(one, writer))
    }
    return namesakes.findLast((one, i) => i === 0 || this.looksReadable(one, writer))
  }

  /** Java tries each record before the right branch. Returns the field whose default makes such a trial throw. */
  obstacle(union: UnionType, writer: AvroType): string | undefined {
    if (writer.kind !== "record" || this.broken.size === 0) return undefined
    const seen = new Map<AvroType, Set<AvroType>>()
    const pairs: Array<readonly [AvroType, AvroType]> = this.triedBefore(union, writer).map((one) => [one, writer])
    for (const [a, b] of pairs) {
      this.spend(LOOKUP_STEPS)
      if (seen.get(a)?.has(b)) continue
      seen.set(a, (seen.get(a) ?? new Set()).add(b))
      if (b.kind === "union") for (const branch of b.branches) pairs.push([a, branch])
      else if (a.kind === "union") {
        for (const one of [...this.triedBefore(a, b), this.exactBranch(a, b)]) if (one) pairs.push([one, b])
      } else if ("element" in a && "element" in b && a.kind === b.kind) pairs.push([a.element, b.element])
      if (a.kind !== "record" || b.kind !== "record") continue
      this.spend(a.fields.size * LOOKUP_STEPS)
      let hasGivenUp = false
      for (const field of a.fields.values()) {
        const given = this.fieldsOf(b).get(field.name)
        if (given !== undefined) pairs.push([field.type, given.type])
        else if (field.default === undefined) hasGivenUp = true
        else if (!hasGivenUp && this.broken.has(field)) return `${a.fullName}.${field.name}`
      }
    }
    return undefined
  }

  /** Returns the records that precede the writer's branch and contain a broken default. */
  private triedBefore(union: UnionType, writer: AvroType): ReadonlyArray<AvroType> {
    if (writer.kind !== "record") return []
    const end = union.positions.get(this.nameOf(writer).fullName) ?? union.branches.length
    this.spend(end * LOOKUP_STEPS ** 3)
    return union.branches.slice(0, end).filter((one) => one.kind === "record" && this.fragile.has(one))
  }

  private findBrokenDefaults(types: ReadonlyArray<AvroType>): void {
    for (const type of types) {
      for (const field of type.kind === "record" ? type.fields.values() : []) {
        if (field.default === undefined || defaultPasses(field, "read", this.spend)) continue
        this.broken.add(field)
        this.fragile.add(type)
      }
    }
    if (this.broken.size === 0) return
    const uses = types.flatMap((parent) => childrenOf(parent).map((child) => ({ parent, child })))
    const byChild = Map.groupBy(uses, ({ child }) => child)
    for (const type of this.fragile) for (const { parent } of byChild.get(type) ?? []) this.fragile.add(parent)
  }

  /** `encoding` compares unqualified names and the layout. `equal` ignores only docs, aliases and enum defaults. */
  alike(reader: AvroType, writer: AvroType, degree: "encoding" | "equal"): boolean {
    const seen = new Map<AvroType, Set<AvroType>>()
    const pairs = [[reader, writer] as const]
    for (const [a, b] of pairs) {
      if (seen.get(a)?.has(b)) continue
      seen.set(a, (seen.get(a) ?? new Set()).add(b))
      const [left, right] = [childrenOf(a), childrenOf(b)]
      this.spend((left.length + right.length + (a.kind === "enum" ? a.symbols.length : 0)) * LOOKUP_STEPS ** 2)
      if (a.kind !== b.kind || left.length !== right.length || !this.sameOutline(a, b, degree === "equal")) return false
      for (const [i, child] of left.entries()) pairs.push([child, right[i]!])
    }
    return true
  }

  private sameOutline(a: AvroType, b: AvroType, equal: boolean): boolean {
    if (equal && a.kind !== "union" && b.kind !== "union" && !sameJson(a.properties, b.properties)) return false
    if (isNamed(a) && isNamed(b) && (equal ? a.fullName !== b.fullName : a.name !== this.nameOf(b).name)) return false
    if (a.kind === "fixed" && b.kind === "fixed") return a.size === b.size
    if (a.kind === "enum" && b.kind === "enum") return sameList(a.symbols, b.symbols)
    if (a.kind !== "record" || b.kind !== "record") return true
    return sameList(
      [...a.fields],
      [...this.fieldsOf(b)],
      (x, y) => x[0] === y[0] && (!equal || sameAttributes(x[1], y[1]))
    )
  }

  private exactBranch({ branches, positions }: UnionType, writer: AvroType): AvroType | undefined {
    const same = branches[positions.get(isNamed(writer) ? this.nameOf(writer).fullName : writer.kind) ?? -1]
    if (same?.kind === writer.kind) return same
    return branches[Math.min(...(READERS[writer.kind] ?? []).map((kind) => positions.get(kind) ?? Infinity))]
  }

  /** Among records with the same name, Java chooses by their own fields, without following them any further. */
  private looksReadable(reader: RecordType, writer: RecordType): boolean {
    this.spend(1 + reader.fields.size)
    return [...reader.fields.values()].every(({ name, type, default: fallback }) => {
      const given = this.fieldsOf(writer).get(name)?.type
      if (given === undefined) return fallback !== undefined
      return given.kind === type.kind || given.kind === "union" || type.kind === "union" || readsPrimitive(type, given)
    })
  }
}
