/**
 * Interprets options. Text and descriptors both end up as typed values, so that an option prints the same however it
 * was written.
 */
import { BinaryWriter } from "@bufbuild/protobuf/wire"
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
  isEdition,
  isMap,
  isNumeric,
  type Literal,
  type Message,
  memoized,
  messageOf,
  type Options,
  type ProtoFile,
  problemOf,
  quote,
  type Value,
  type Values
} from "./ProtoFile.ts"
import { scalarValue } from "./Scalars.ts"
import { ALL_FILES, type Scope } from "./Scope.ts"
import { optionEntries, ValueReader, writeValues } from "./Values.ts"

/** Where options stand. */
export interface Site {
  readonly scope: Scope
  readonly visible: bigint
  /** Names the definition that has the options, in errors. */
  readonly owner: string
  /** Returns false if `run` finds the schema invalid. */
  readonly attempt: (run: () => void) => boolean
  /** Steps that need the traits of the file's own fields. */
  readonly lastSteps: Array<() => void>
}

/** Standard options that some version of descriptor.proto defines, but the built-in one lacks or defines differently. */
const VERSIONED_OPTIONS: ReadonlySet<string> = new Set([
  "php_generic_services",
  "javanano_use_deprecated_package",
  "experimental_map_key",
  "target",
  "edition_defaults",
  "feature_support"
])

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
    const { path } = assignment
    const { name, isExtension } = path[0]!
    if (name === "uninterpreted_option") invalid(`${site.owner} cannot set the reserved option ${name}.`)
    if (isExtension && !findExtension(site, name) && !findExtension(site, `.${name}`)) return true
    const run = (): void => assign(values, type, assignment, site, 0)
    const isUnknown = path.some((part) => part.isExtension && findExtension(site, part.name) === undefined)
    return isUnknown || VERSIONED_OPTIONS.has(name) ? problemOf(run) !== undefined : !site.attempt(run)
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

function findField(type: Message, { name, isExtension }: Assignment["path"][number], site: Site, depth: number): Field {
  // Inside braces, and wherever Java prints it, a full name has no leading dot even if an inner scope hides it.
  const extension = (): Field | undefined =>
    [findExtension(site, name), findExtension(site, `.${name}`)].find(
      (one) => one?.extendee === type.fullName && type.byNumber.get(one.number) === one
    )
  // Confluent's normalization loses the brackets around the name of an extension.
  const field = isExtension ? extension() : (fieldsByName(type).get(name) ?? (depth > 0 ? extension() : undefined))
  const what = isExtension ? "an extension" : "a field"
  return field ?? invalid(`${site.owner} sets the option ${quote(name)}, which is not ${what} of ${type.fullName}.`)
}

function assign(root: Values, rootType: Message, { path, value }: Assignment, site: Site, depth: number): void {
  if (depth + path.length - 1 > NESTING_MAX) tooDeep(site)
  let values = root
  let type = rootType
  for (const part of path.slice(0, -1)) {
    const field = findField(type, part, site, depth)
    const inner = field.label === "repeated" ? undefined : messageOf(field)
    type = inner ?? invalid(`${site.owner} sets a part of the option ${field.fullName}, which is not a single message.`)
    values = values.getOrInsertComputed(field, () => [new Map()])[0] as Values
  }
  const field = findField(type, path.at(-1)!, site, depth)
  const list = values.get(field) ?? []
  const items = (value.kind === "list" ? value.items : [value]).map((item) =>
    optionValue(field, item, site, depth + path.length)
  )
  if (field.label !== "repeated" && list.length + items.length !== 1) {
    invalid(`${site.owner} must give the option ${field.fullName} exactly one value.`)
  }
  for (const item of items) list.push(item)
  values.set(field, list)
}

function optionValue(field: Field, literal: Literal, site: Site, depth: number): Value {
  const type = messageOf(field)
  if (type === undefined || literal.kind !== "message") {
    return scalarValue(field, literal, `${site.owner} has the option ${field.fullName}, which`)
  }
  if (depth > NESTING_MAX) tooDeep(site)
  const values: Values = new Map()
  for (const entry of literal.entries) {
    if (type.fullName === "google.protobuf.Any" && entry.path[0]!.name.includes("/"))
      pack(values, type, entry, site, depth)
    else assign(values, type, entry, site, depth)
  }
  return values
}

/** Fills an Any from `[type.googleapis.com/a.B] { … }`. */
function pack(any: Values, anyType: Message, { path, value }: Assignment, site: Site, depth: number): void {
  const url = path[0]!.name
  const type = site.scope.resolve(`.${url.split("/").at(-1)}`, ALL_FILES, "type")?.definition
  const [urlField, bytesField] = anyType.fields
  if (type?.kind !== "message" || urlField?.type !== "string" || bytesField?.type !== "bytes") {
    invalid(`${site.owner} has an option with the unknown message ${quote(url)}. Import the file that defines it.`)
  }
  const contents = optionValue({ ...bytesField, type }, value, site, depth + 1) as Values
  any.set(urlField, [url])
  site.lastSteps.push(() => any.set(bytesField, [writeValues(new BinaryWriter(), contents, optionEntries).finish()]))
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

const FEATURES = [
  "field_presence",
  "repeated_field_encoding",
  "message_encoding",
  "enum_type",
  "utf8_validation"
] as const
type Features = Partial<Record<(typeof FEATURES)[number], Value>>

/** Returns the features of editions that a definition sets itself. */
const featuresOf = memoized((options: Options): Features => {
  const pairs = FEATURES.map((name) => [name, standardOption(options, "features", name)])
  return Object.fromEntries(pairs.filter(([, value]) => value !== undefined))
})

const featuresIn = (file: ProtoFile, options: Options): Features =>
  isEdition(file.syntax) ? { ...featuresOf(file.options), ...featuresOf(options) } : {}

export const isClosed = (type: Enum, file: ProtoFile): boolean =>
  file.syntax === "proto2" || featuresIn(file, type.options).enum_type === "CLOSED"

const javaChecksUtf8 = memoized((file: ProtoFile) => standardOption(file.options, "java_string_check_utf8") === true)

/** `map` is the map field whose key or value the field is. */
export function traitsOf(field: Field, map: Field | undefined, file: ProtoFile): FieldTraits {
  const features = featuresIn(file, (map ?? field).options)
  const isInMapEntry = map !== undefined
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
    checksUtf8:
      field.type === "string" &&
      (file.syntax === "proto2" ? javaChecksUtf8(file) : features.utf8_validation !== "NONE"),
    isSourceOnly: standardOption(field.options, "retention") === "RETENTION_SOURCE"
  }
}
