/** Recognizes the types of google/protobuf that have their own JSON form, and converts those that are strings. */
import { link, type ProtobufSchema } from "./Linker.ts"
import { camelCase, type Message, memoized, messageOf, typeNameOf, type Value, type Values } from "./ProtoFile.ts"
import { valueOrZero } from "./Values.ts"

export type JsonForm = "Any" | "Value" | "single field" | StringForm

/** Both functions return undefined for a value that the form cannot express. */
export interface StringForm {
  readonly example: string
  readonly print: (values: Values, type: Message) => string | undefined
  readonly parse: (text: string) => ReadonlyArray<ReadonlyArray<Value>> | undefined
}

const TIMESTAMP_SECONDS_MIN = -62_135_596_800
const TIMESTAMP_SECONDS_MAX = 253_402_300_799
const DURATION_SECONDS_MAX = 315_576_000_000

const timeOf = (values: Values, { fields }: Message) =>
  fields.map((field) => Number(valueOrZero(values, field))) as [seconds: number, nanos: number]
const fraction = (nanos: number): string => `.${String(nanos).padStart(9, "0")}`.replace(/\.0{9}$|(?:000){1,2}$/, "")
const nanosOf = (digits = ""): number => Number(digits.padEnd(9, "0"))
const isTimestamp = (seconds: number): boolean => seconds >= TIMESTAMP_SECONDS_MIN && seconds <= TIMESTAMP_SECONDS_MAX

/** Returns NaN for a time that does not exist, such as one on February 30. */
function epochSecondsOf(text: string): number {
  try {
    return Temporal.Instant.from(text).epochMilliseconds / 1000
  } catch (error) {
    if (error instanceof RangeError) return Number.NaN
    throw error
  }
}

const timestamp: StringForm = {
  example: "2026-01-31T12:00:00Z",
  print(values, type) {
    const [seconds, nanos] = timeOf(values, type)
    if (!isTimestamp(seconds) || nanos < 0 || nanos >= 1e9) return undefined
    const whole = Temporal.Instant.fromEpochMilliseconds(seconds * 1000).toString()
    return `${whole.slice(0, -1)}${fraction(nanos)}Z`
  },
  parse(text) {
    // Temporal would read a leap second as the second before it.
    const match = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:[0-5]\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text)
    const seconds = match ? epochSecondsOf(match[1]! + match[3]!) : Number.NaN
    return isTimestamp(seconds) ? [[BigInt(seconds)], [nanosOf(match![2])]] : undefined
  }
}

const duration: StringForm = {
  example: "1.5s",
  print(values, type) {
    const [seconds, nanos] = timeOf(values, type)
    if (Math.abs(seconds) > DURATION_SECONDS_MAX || Math.abs(nanos) >= 1e9 || seconds * nanos < 0) return undefined
    return `${seconds < 0 || nanos < 0 ? "-" : ""}${Math.abs(seconds)}${fraction(Math.abs(nanos))}s`
  },
  parse(text) {
    const match = /^(-?)(\d{1,12})(?:\.(\d{1,9}))?s$/.exec(text)
    if (!match || Number(match[2]) > DURATION_SECONDS_MAX) return undefined
    return [[BigInt(match[1]! + match[2]!)], [match[1] === "" ? nanosOf(match[3]) : 0 - nanosOf(match[3])]]
  }
}

const snakeCase = (path: string): string => path.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)

const fieldMask: StringForm = {
  example: "user.displayName,photo",
  print(values, type) {
    const paths = (values.get(type.fields[0]!) ?? []) as Array<string>
    const fits = (path: string): boolean => /^[\w.]{1,1024}$/.test(path) && snakeCase(camelCase(path)) === path
    return paths.every(fits) ? paths.map(camelCase).join(",") : undefined
  },
  parse: (text) => (text.includes("_") ? undefined : [text === "" ? [] : text.split(",").map(snakeCase)])
}

const WRAPPERS = ["Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes"]
const FORMS = new Map<string, JsonForm>([
  ["Any", "Any"],
  ["Value", "Value"],
  ["Timestamp", timestamp],
  ["Duration", duration],
  ["FieldMask", fieldMask],
  ...["Struct", "ListValue", ...WRAPPERS.map((name) => `${name}Value`)].map((name) => [name, "single field"] as const)
])

let wellKnown: ProtobufSchema | undefined

/** Finds a message in the given names, or else among the well-known types, which an Any can hold without an import. */
export function findMessage(root: ProtobufSchema["root"] | undefined, fullName: string): Message | undefined {
  let found = root?.descend(fullName)
  if (found === undefined && fullName.startsWith("google.protobuf.")) {
    const files = ["any", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers"]
    wellKnown ??= link({
      text: files.map((name) => `import "google/protobuf/${name}.proto";`).join(""),
      references: []
    })
    found = wellKnown.root.descend(fullName)
  }
  return found?.definition.kind === "message" && !found.definition.mapEntry ? found.definition : undefined
}

const shapeOf = (type: Message): string =>
  type.fields
    .map((field) => {
      const entry = messageOf(field)?.mapEntry ? shapeOf(messageOf(field)!) : ""
      return `${field.label} ${typeNameOf(field)} ${entry} ${field.number} ${field.oneof?.name}`
    })
    .join()

/** A schema can define its own google.protobuf.Timestamp, so the fields must match as well as the name. */
export const jsonFormOf = memoized((type: Message): JsonForm | undefined => {
  const form = type.fullName === `google.protobuf.${type.name}` ? FORMS.get(type.name) : undefined
  return form && shapeOf(type) === shapeOf(findMessage(undefined, type.fullName)!) ? form : undefined
})

export const typeNameInUrl = (url: string): string => url.slice(url.lastIndexOf("/") + 1)
