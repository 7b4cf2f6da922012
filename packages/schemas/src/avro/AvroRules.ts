/**
 * Avro's schema resolution rules for one pair of types, as Java's `SchemaCompatibility` applies them. Logical types
 * play no part. `AvroCompatibility.ts` applies these rules to whole schemas.
 */
import {
  type AvroType,
  type EnumType,
  type Field,
  isNamed,
  type Name,
  type NamedType,
  type RecordType,
  typeName,
  type UnionType
} from "./AvroType.ts"
import { list } from "./ExactJson.ts"

/** Receives the findings for one pair. `step` extends the path: `.field`, `[]` for items, `{}` for a map's values. */
export interface Findings {
  /** The pair is compatible only if this inner pair is. */
  requires(reader: AvroType, writer: AvroType, step: string): void
  /** The message is a function, because most failed pairs are never reported. */
  violates(rule: string, step: string, message: () => string): void
  /** Counts work towards the limit of the comparison. */
  spend(steps: number): void
}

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
const LOOKUP_STEPS = 1 / 4

export const readsPrimitive = (reader: AvroType, writer: AvroType): boolean =>
  READERS[writer.kind]?.includes(reader.kind) === true

export const label = (type: AvroType): string => (isNamed(type) ? `${type.kind} ${type.fullName}` : type.kind)

/** Java never matches an alias in the null namespace if the type itself has a namespace. */
const usableAliases = (type: NamedType): ReadonlyArray<Name> =>
  type.aliases.filter((alias) => alias.namespace !== "" || type.namespace === "")

const checkName = (reader: NamedType, writer: NamedType, findings: Findings): void => {
  if (reader.name === writer.name) return
  findings.spend(reader.aliases.length * LOOKUP_STEPS)
  if (usableAliases(reader).some((alias) => alias.fullName === writer.fullName)) return
  findings.violates(
    "NAME_MISMATCH",
    "",
    () =>
      `The reader's ${reader.kind} is named ${reader.fullName}, but the writer's is named ${writer.fullName}. ` +
      `Keep the name, or add "${writer.fullName}" to the reader's aliases.`
  )
}

const checkSymbols = (reader: EnumType, writer: EnumType, findings: Findings): void => {
  if (reader.default !== undefined) return
  findings.spend(writer.symbols.length * LOOKUP_STEPS)
  const missing = writer.symbols.filter((symbol) => !reader.positions.has(symbol))
  if (missing.length === 0) return
  findings.violates(
    "MISSING_ENUM_SYMBOLS",
    "",
    () =>
      `The reader's enum ${reader.fullName} lacks symbols that the writer has: ${list(missing)}. ` +
      "Add the symbols, or give the reader's enum a default."
  )
}

const checkField = (field: Field, writer: RecordType, findings: Findings): void => {
  findings.spend(1 + field.aliases.length * LOOKUP_STEPS)
  const step = `.${field.name}`
  let source = writer.fields.get(field.name)
  for (const alias of field.aliases) {
    const [first, second] = [source, writer.fields.get(alias)]
    source ??= second
    if (first === undefined || second === undefined || first === second) continue
    // Java has no rule for this case: it throws an exception, both in the check and when it reads the data.
    return findings.violates(
      "AMBIGUOUS_FIELD_ALIAS",
      step,
      () =>
        `The reader's field ${field.name} matches two of the writer's fields, ${first.name} and ${second.name}. ` +
        `Remove the alias ${second.name}.`
    )
  }
  if (source !== undefined) findings.requires(field.type, source.type, step)
  else if (field.default === undefined) {
    findings.violates(
      "READER_FIELD_MISSING_DEFAULT_VALUE",
      step,
      () =>
        `The reader's field ${field.name} has no default, and the writer does not have the field. ` +
        "Give the field a default, or an alias if it was renamed."
    )
  }
}

/** Checks any pair except a reader's union against a single type. For that pair, see `BranchIndex`. */
export const checkPair = (reader: AvroType, writer: AvroType, findings: Findings): void => {
  if (writer.kind === "union") {
    findings.spend(writer.branches.length)
    for (const branch of writer.branches) findings.requires(reader, branch, "")
  } else if (reader.kind === "record" && writer.kind === "record") {
    checkName(reader, writer, findings)
    for (const field of reader.fields.values()) checkField(field, writer, findings)
  } else if (reader.kind === "enum" && writer.kind === "enum") {
    checkName(reader, writer, findings)
    checkSymbols(reader, writer, findings)
  } else if (reader.kind === "fixed" && writer.kind === "fixed") {
    checkName(reader, writer, findings)
    if (reader.size === writer.size) return
    findings.violates(
      "FIXED_SIZE_MISMATCH",
      "",
      () =>
        `The reader's ${label(reader)} has ${reader.size} bytes, but the writer's has ${writer.size}. Keep the size.`
    )
  } else if ("element" in reader && "element" in writer && reader.kind === writer.kind) {
    findings.requires(reader.element, writer.element, reader.kind === "array" ? "[]" : "{}")
  } else if (!readsPrimitive(reader, writer)) {
    findings.violates(
      "TYPE_MISMATCH",
      "",
      () =>
        `The reader's type, ${label(reader)}, cannot read the writer's type, ${label(writer)}. ` +
        "Keep the type, or give the reader a union of both types."
    )
  }
}

/** Finds the branches of a reader's union that might read a writer's type, without a scan of the whole union. */
export class BranchIndex {
  private readonly union: UnionType
  private readonly byName = new Map<string, Array<AvroType>>()
  private readonly byAlias = new Map<string, Array<AvroType>>()

  constructor(union: UnionType, findings: Findings) {
    this.union = union
    const add = (index: Map<string, Array<AvroType>>, key: string, branch: AvroType): void => {
      if (index.get(key)?.push(branch) === undefined) index.set(key, [branch])
    }
    for (const branch of union.branches) {
      if (!isNamed(branch)) continue
      findings.spend(branch.aliases.length * LOOKUP_STEPS)
      add(this.byName, branch.name, branch)
      for (const alias of usableAliases(branch)) add(this.byAlias, alias.fullName, branch)
    }
  }

  /** Returns the `n`th candidate, or undefined after the last one. The best match is first, and may appear again. */
  candidate(writer: AvroType, n: number): AvroType | undefined {
    const exact: Array<AvroType> = []
    for (const name of READERS[writer.kind] ?? [typeName(writer)]) {
      const branch = this.union.branches[this.union.positions.get(name) ?? -1]
      if (branch !== undefined) exact.push(branch)
    }
    if (n < exact.length || !isNamed(writer)) return exact[n]
    const aliased = this.byAlias.get(writer.fullName) ?? []
    const rest = n - exact.length
    return aliased[rest] ?? this.byName.get(writer.name)?.[rest - aliased.length]
  }
}
