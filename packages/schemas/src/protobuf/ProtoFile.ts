/**
 * The model of a .proto file. The text reader and the descriptor reader both build it, and the linker completes it in
 * place. As in a descriptor, a map field is a repeated field whose entry type is one of the nested messages.
 */
import { InvalidSchema } from "../model/SchemaFormat.ts"

/** The scalar types, with their numbers in a FieldDescriptorProto. */
export const SCALARS = {
  double: 1,
  float: 2,
  int64: 3,
  uint64: 4,
  int32: 5,
  fixed64: 6,
  fixed32: 7,
  bool: 8,
  string: 9,
  bytes: 12,
  uint32: 13,
  sfixed32: 15,
  sfixed64: 16,
  sint32: 17,
  sint64: 18
} as const
export type Scalar = keyof typeof SCALARS

/** The edition UNSTABLE is left out, because the encoding of its types changes with the version of protoc. */
const EDITIONS = ["2023", "2024", "2026"] as const
export type Syntax = "proto2" | "proto3" | (typeof EDITIONS)[number]
export const SYNTAX_ADVICE = "Use proto2, proto3, or edition 2023, 2024 or 2026"
export const isEdition = (name: string): name is (typeof EDITIONS)[number] => EDITIONS.some((one) => one === name)

export const FIELD_NUMBER_MAX = 2 ** 29 - 1
export const ENUM_NUMBER_MAX = 2 ** 31 - 1
/** The length of a name with its package and enclosing messages. Every use of a type repeats that name. */
export const NAME_CHARACTERS_MAX = 1024

/** A constant as the text has it. A word is a number or an identifier, with its sign. */
export type Literal =
  | { readonly kind: "word"; readonly text: string }
  | { readonly kind: "string"; readonly bytes: Uint8Array }
  | { readonly kind: "list"; readonly items: ReadonlyArray<Literal> }
  | { readonly kind: "message"; readonly entries: ReadonlyArray<Assignment> }

export interface Assignment {
  readonly path: ReadonlyArray<{ readonly name: string; readonly isExtension: boolean }>
  readonly value: Literal
}

/** An enum value is its number. Only 64-bit integers are bigints. */
export type Value = number | bigint | boolean | string | Uint8Array | Values
/** The contents of a message. A singular field has a list of one value. */
export type Values = Map<Field, Array<Value>>

export interface Options {
  /** The options of a text. After linking, only those without a known definition remain. */
  written: Array<Assignment>
  /** The options of a descriptor. */
  readonly bytes?: Uint8Array
  /** Set by the linker, if there are any options. `nameOf` gives a name that resolves where the options stand. */
  linked?: { readonly values: Values; readonly nameOf: (extension: Field) => string }
}

export interface Field {
  readonly kind: "field"
  readonly name: string
  readonly number: number
  /** The label that the text has, or would have. A map field is repeated. */
  readonly label: "" | "optional" | "required" | "repeated"
  /** A message or an enum is only named until the linker has found it. */
  type: Scalar | Message | Enum | { readonly kind: "name"; readonly name: string }
  readonly isGroup: boolean
  readonly oneof: Oneof | undefined
  /** The message that an extension extends. The linker makes it a full name. */
  extendee: string | undefined
  readonly jsonName: string
  readonly writtenDefault: Literal | undefined
  readonly options: Options
  fullName: string
  defaultValue?: Value
  /** The linker derives this from the syntax, the label and the options. */
  traits?: FieldTraits
}

export interface FieldTraits {
  readonly presence: "explicit" | "implicit" | "required"
  readonly isPacked: boolean
  /** The message is encoded between two group tags, without a length. */
  readonly isDelimited: boolean
  /** A reader fails if the value is not valid UTF-8. */
  readonly checksUtf8: boolean
  /** The field is an option that compilers leave out of generated code. */
  readonly isSourceOnly: boolean
}

export interface Oneof {
  readonly name: string
  readonly options: Options
}

/** Both ends are inclusive. */
export interface Range {
  readonly first: number
  readonly last: number
}

export interface Reserved {
  readonly reservedRanges: Array<Range>
  readonly reservedNames: Array<string>
}

/** A file or a message. */
export interface Container {
  /** Records identify their message by its position here, so the order never changes. */
  readonly messages: Array<Message>
  readonly enums: Array<Enum>
  readonly extensions: Array<Field>
  readonly options: Options
}

/** A message or an enum. */
interface NamedType extends Reserved {
  readonly name: string
  fullName: string
  readonly visibility?: "export" | "local" | undefined
}

export interface Message extends Container, NamedType {
  readonly kind: "message"
  /** The full name without the package. */
  localName: string
  readonly fields: Array<Field>
  /** Without the synthetic oneofs that a descriptor has for proto3's optional fields. */
  readonly oneofs: Array<Oneof>
  readonly extensionRanges: Array<Range & { readonly options: Options }>
  /** Set for the entry type of a map. A text can also declare that type, with `option map_entry = true`. */
  mapEntry: "implied" | "declared" | undefined
  /** Set by the linker: the fields and all known extensions. */
  readonly byNumber: Map<number, Field>
}

export interface Enum extends NamedType {
  readonly kind: "enum"
  /** Set by the linker. A reader treats a number that a closed enum lacks as an unknown field. */
  isClosed?: boolean
  readonly values: Array<{ readonly name: string; readonly number: number; readonly options: Options }>
  readonly options: Options
}

export interface Method {
  readonly name: string
  readonly input: { type: string; readonly isStream: boolean }
  readonly output: { type: string; readonly isStream: boolean }
  readonly options: Options
}

export interface Service {
  readonly name: string
  readonly methods: Array<Method>
  readonly options: Options
}

export interface Import {
  readonly name: string
  readonly modifier: "" | "public" | "weak" | "option"
  /** Set by the linker if the file is neither a reference nor built in. */
  isMissing?: boolean
}

export interface ProtoFile extends Container {
  syntax: Syntax
  package: string
  imports: Array<Import>
  readonly services: Array<Service>
}

export function invalid(message: string): never {
  throw new InvalidSchema(message)
}

/** Returns why `run` finds the schema invalid, if it does. */
export function problemOf(run: () => void): string | undefined {
  try {
    run()
    return undefined
  } catch (error) {
    if (error instanceof InvalidSchema) return error.message
    throw error
  }
}

/** Quotes untrusted text for an error message. */
export const quote = (text: string): string => JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}…` : text)

export const emptyMessage = (name: string): Message => ({
  kind: "message",
  name,
  fullName: name,
  localName: name,
  fields: [],
  oneofs: [],
  messages: [],
  enums: [],
  extensions: [],
  extensionRanges: [],
  reservedRanges: [],
  reservedNames: [],
  options: { written: [] },
  mapEntry: undefined,
  byNumber: new Map()
})

export const camelCase = (name: string): string => name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase())

export const mapEntryName = (fieldName: string): string => `${camelCase(`_${fieldName}`)}Entry`

export const messageOf = ({ type }: Field): Message | undefined =>
  typeof type !== "string" && type.kind === "message" ? type : undefined

export const enumOf = ({ type }: Field): Enum | undefined =>
  typeof type !== "string" && type.kind === "enum" ? type : undefined

export const isMap = (field: Field): boolean => messageOf(field)?.mapEntry !== undefined

/** Tells whether the type is a number, a bool or an enum. Only such fields can be packed. */
export const isNumeric = (field: Field): boolean =>
  field.type !== "string" && field.type !== "bytes" && messageOf(field) === undefined

export const typeNameOf = ({ type }: Field): string =>
  typeof type === "string" ? type : type.kind === "name" ? type.name : `.${type.fullName}`

/** Lists the messages of a container at all depths. */
export function allMessages(container: Container, found: Array<Message> = []): Array<Message> {
  for (const message of container.messages) {
    found.push(message)
    allMessages(message, found)
  }
  return found
}

export const withoutMapEntries = ({ messages }: Container): Array<Message> => messages.filter((one) => !one.mapEntry)

/** Tells whether a map's entry type of this kind precedes another message, which shifts that message's index. */
export function countsMapEntries({ messages }: Container, kind: "declared" | "implied" = "declared"): boolean {
  const first = messages.findIndex((message) => message.mapEntry === kind)
  return first >= 0 && first < messages.findLastIndex((message) => message.mapEntry === undefined)
}

/** Caches an index of a linked definition. */
export function memoized<Key extends object, Result>(make: (key: Key) => Result): (key: Key) => Result {
  const results = new WeakMap<Key, Result>()
  return (key) => results.getOrInsertComputed(key, make)
}

/** Maps an enum's names to numbers, and its numbers to their first names. */
export const enumIndex = memoized(({ values }: Enum) => ({
  numbers: new Map(values.map(({ name, number }) => [name, number])),
  names: new Map(values.toReversed().map(({ name, number }) => [number, name]))
}))
