/**
 * Interprets options. Text and descriptors both end up as typed values, so that an option prints the same however it
 * was written.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import {
  type Assignment,
  type Enum,
  enumIndex,
  enumOf,
  type Field,
  type FieldTraits,
  invalid,
  isMap,
  isNumeric,
  type Literal,
  type Message,
  memoized,
  messageOf,
  type Options,
  type ProtoFile,
  quote,
  type Value,
  type Values
} from "./ProtoFile.ts"
import { scalarValue } from "./Scalars.ts"
import { ALL_FILES, type Scope } from "./Scope.ts"
import { ValueReader } from "./Values.ts"

/** Where options stand. */
export interface Site {
  readonly scope: Scope
  readonly visible: bigint
  /** Names the definition that has the options, in errors. */
  readonly owner: string
}

const fieldsByName = memoized(
  ({ fields }: Message) =>
    new Map<string, Field>([
      // Inside braces, a group goes by the name of its type.
      ...fields.filter((field) => field.isGroup).map((field) => [messageOf(field)!.name, field] as const),
      ...fields.map((field) => [field.name, field] as const)
    ])
)

function findExtension({ scope, visible }: Site, name: string): Field | undefined {
  const found = scope.resolve(name, visible, "any") ?? scope.resolve(name, ALL_FILES, "any")
  return found?.definition.kind === "field" ? found.definition : undefined
}

/** `type` is the kind of options, such as google.protobuf.FieldOptions, with its known extensions. */
export function linkOptions(options: Options, type: Message, site: Site): void {
  const values: Values = options.bytes ? decodeOptions(options.bytes, type, site) : new Map()
  options.written = options.written.filter((assignment) => {
    const { name, isExtension } = assignment.path[0]!
    if (isExtension && findExtension(site, name) === undefined) return true
    if (name === "uninterpreted_option") invalid(`${site.owner} cannot set the reserved option ${name}.`)
    assign(values, type, assignment, site, 0)
    return false
  })
  const nameOf = memoized((field: Field) =>
    findExtension(site, field.fullName) === field ? field.fullName : `.${field.fullName}`
  )
  options.linked = { values, nameOf }
}

function decodeOptions(bytes: Uint8Array, type: Message, site: Site): Values {
  try {
    return new ValueReader().read(type, bytes, 0)
  } catch (error) {
    if (!(error instanceof InvalidData)) throw error
    return invalid(`${site.owner} has malformed options. ${error.message}`)
  }
}

function findField(type: Message, { name, isExtension }: Assignment["path"][number], site: Site): Field {
  // Inside braces, a full name has no leading dot even if an inner scope hides it.
  const candidates = isExtension ? [findExtension(site, name), findExtension(site, `.${name}`)] : []
  const field = isExtension
    ? candidates.find((one) => one?.extendee === type.fullName && type.byNumber.get(one.number) === one)
    : fieldsByName(type).get(name)
  const what = isExtension ? "an extension" : "a field"
  return field ?? invalid(`${site.owner} sets the option ${quote(name)}, which is not ${what} of ${type.fullName}.`)
}

function assign(root: Values, rootType: Message, { path, value }: Assignment, site: Site, depth: number): void {
  if (depth + path.length - 1 > NESTING_MAX) tooDeep(site)
  let values = root
  let type = rootType
  for (const part of path.slice(0, -1)) {
    const field = findField(type, part, site)
    const inner = field.label === "repeated" ? undefined : messageOf(field)
    type = inner ?? invalid(`${site.owner} sets a part of the option ${field.fullName}, which is not a single message.`)
    if (!values.has(field)) values.set(field, [new Map()])
    values = values.get(field)![0] as Values
  }
  const field = findField(type, path.at(-1)!, site)
  const list = values.get(field) ?? []
  values.set(field, list)
  for (const item of value.kind === "list" ? value.items : [value]) {
    list.push(optionValue(field, item, site, depth + path.length))
  }
  if (field.label !== "repeated" && list.length !== 1) {
    invalid(`${site.owner} must give the option ${field.fullName} exactly one value.`)
  }
}

function optionValue(field: Field, literal: Literal, site: Site, depth: number): Value {
  const type = messageOf(field)
  if (type === undefined || literal.kind !== "message") {
    return scalarValue(field, literal, `${site.owner} has the option ${field.fullName}, which`)
  }
  if (depth > NESTING_MAX) tooDeep(site)
  const values: Values = new Map()
  for (const entry of literal.entries) assign(values, type, entry, site, depth)
  return values
}

const tooDeep = (site: Site): never =>
  invalid(`${site.owner} has an option that is nested more than ${NESTING_MAX} levels deep.`)

/** Returns a standard option by its path. An enum value is returned as its name. */
export function standardOption(options: Options, ...path: ReadonlyArray<string>): Value | undefined {
  let value: Value | undefined = options.linked?.values
  for (const name of path) {
    if (!(value instanceof Map)) return undefined
    const entry: [Field, Array<Value>] | undefined = [...value].find(([one]) => !one.extendee && one.name === name)
    const type: Enum | undefined = entry && enumOf(entry[0])
    value = type ? enumIndex(type).names.get(entry![1][0] as number) : entry?.[1][0]
  }
  return value
}

const FEATURES = ["field_presence", "repeated_field_encoding", "message_encoding", "enum_type"] as const
type Features = Partial<Record<(typeof FEATURES)[number], Value>>

/** Returns the features of editions that a definition sets itself. */
export const featuresOf = memoized((options: Options): Features => {
  const pairs = FEATURES.map((name) => [name, standardOption(options, "features", name)])
  return Object.fromEntries(pairs.filter(([, value]) => value !== undefined))
})

export function traitsOf(field: Field, isInMapEntry: boolean, file: ProtoFile): FieldTraits {
  const features = file.syntax === "2023" ? { ...featuresOf(file.options), ...featuresOf(field.options) } : {}
  const isMessage = messageOf(field) !== undefined
  const isPlain = field.label === "" && !field.oneof && field.extendee === undefined && !isInMapEntry
  const isImplicit = isPlain && !isMessage && (file.syntax === "proto3" || features.field_presence === "IMPLICIT")
  const isRequired = field.label === "required" || (isPlain && features.field_presence === "LEGACY_REQUIRED")
  const packs = file.syntax !== "proto2" && features.repeated_field_encoding !== "EXPANDED"
  const delimits = features.message_encoding === "DELIMITED" && isMessage && !isInMapEntry && !isMap(field)
  return {
    presence: isRequired ? "required" : isImplicit ? "implicit" : "explicit",
    isPacked:
      field.label === "repeated" && isNumeric(field) && (standardOption(field.options, "packed") ?? packs) === true,
    isDelimited: field.isGroup || delimits,
    isSourceOnly: standardOption(field.options, "retention") === "RETENTION_SOURCE"
  }
}
