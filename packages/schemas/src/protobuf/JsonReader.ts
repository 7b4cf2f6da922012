/** Converts Protobuf JSON to the values of a message. It accepts a field's own name and its JSON name. */
import { BinaryWriter, base64Decode } from "@bufbuild/protobuf/wire"
import { firstOf } from "@chronik-effect/core/text/Plural.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import {
  camelCase,
  enumIndex,
  enumOf,
  type Field,
  isMap,
  type Message,
  memoized,
  messageOf,
  type Oneof,
  quote,
  type Scalar,
  type Value,
  type Values
} from "./ProtoFile.ts"
import { fitInteger } from "./Scalars.ts"
import type { Scope } from "./Scope.ts"
import { checkDepth, writeValues } from "./Values.ts"
import { findMessage, jsonFormOf, typeNameInUrl } from "./WellKnownTypes.ts"

/** A position in the JSON. `depth` counts messages as the decoder does. */
interface Place {
  readonly root: Scope
  readonly path: string
  readonly depth: number
}

const indexOf = memoized(({ fields, byNumber }: Message) => ({
  required: fields.filter((field) => field.traits!.presence === "required"),
  // Later names win, so a field's own name is never hidden.
  byKey: new Map<string, Field>([
    ...fields.map((field) => [camelCase(field.name), field] as const),
    ...fields.map((field) => [field.jsonName, field] as const),
    ...[...byNumber.values()].map((field) => [field.extendee ? `[${field.fullName}]` : field.name, field] as const)
  ])
}))

const isObject = (json: unknown): json is Record<string, unknown> =>
  typeof json === "object" && json !== null && !Array.isArray(json)

const at = (place: Place, step: string): Place => ({ ...place, path: place.path + step })

function reject({ path }: Place, problem: string): never {
  throw new InvalidData(`${path.length > 400 ? `…${path.slice(-400)}` : path} ${problem}.`)
}

function mismatch(place: Place, expected: string, json: unknown): never {
  const found = typeof json === "string" ? quote(json) : Array.isArray(json) ? "an array" : undefined
  return reject(place, `must be ${expected}, but is ${found ?? (isObject(json) ? "an object" : (json ?? null))}`)
}

/** Throws `InvalidData`. */
export const readJson = (root: Scope, type: Message, json: unknown): Values =>
  readMessage(type, json, { root, path: type.name, depth: 0 })

function readMessage(type: Message, json: unknown, outer: Place): Values {
  const place = { ...outer, depth: outer.depth + 1 }
  checkDepth(place.depth)
  const form = jsonFormOf(type)
  if (form === "single field" || form === "Value") {
    const kind = ["null", "number", "string", "boolean"].indexOf(json === null ? "null" : typeof json)
    const field = type.fields[form !== "Value" ? 0 : kind >= 0 ? kind : Array.isArray(json) ? 5 : 4]!
    return new Map([[field, readField(field, json, place)]])
  }
  if (typeof form === "object" && !isObject(json)) {
    const lists = typeof json === "string" ? form.parse(json) : undefined
    if (lists === undefined) mismatch(place, `a ${type.name} such as "${form.example}"`, json)
    return new Map(type.fields.map((field, index) => [field, [...lists[index]!]]))
  }
  if (!isObject(json)) mismatch(place, "an object", json)
  return form === "Any" ? readAny(type, json, place) : readFields(type, json, place)
}

/** Tells whether null is a value of the field. For other fields, it means that the field is absent. */
const holdsNull = (field: Field): boolean =>
  field.label !== "repeated" &&
  (messageOf(field)?.fullName === "google.protobuf.Value" || enumOf(field)?.fullName === "google.protobuf.NullValue")

function readFields(type: Message, json: Record<string, unknown>, place: Place): Values {
  const { byKey, required } = indexOf(type)
  const values: Values = new Map()
  const taken = new Map<Field | Oneof, string>()
  for (const [key, item] of Object.entries(json)) {
    const field = byKey.get(key)
    if (field === undefined) {
      const names = type.fields.map(({ name }) => name)
      const known = firstOf(names, 20) || "no fields"
      reject(place, `has the unknown field ${quote(key)}. ${type.fullName} has ${known}`)
    }
    if (item === null && !holdsNull(field)) continue
    const other = taken.get(field.oneof ?? field)
    if (other !== undefined) {
      const what = field.oneof ? `the oneof ${field.oneof.name}` : `the field ${field.name}`
      reject(place, `sets ${what} twice, as ${quote(other)} and ${quote(key)}. Remove one`)
    }
    taken.set(field.oneof ?? field, key)
    values.set(field, readField(field, item, at(place, `.${key}`)))
  }
  for (const field of required) if (!values.has(field)) reject(place, `lacks the required field ${field.name}`)
  return values
}

function readField(field: Field, json: unknown, place: Place): Array<Value> {
  if (isMap(field)) {
    if (!isObject(json)) mismatch(place, "an object", json)
    const [keyField, valueField] = messageOf(field)!.fields as [Field, Field]
    return Object.entries(json).map(([key, item]): Values => {
      const inner = { ...at(place, `[${quote(key)}]`), depth: place.depth + 1 }
      checkDepth(inner.depth)
      const typedKey = keyField.type === "bool" && (key === "true" || key === "false") ? key === "true" : key
      return new Map([
        [keyField, [readValue(keyField, typedKey, at(inner, "'s key"))]],
        [valueField, [readValue(valueField, item, inner)]]
      ])
    })
  }
  if (field.label !== "repeated") return [readValue(field, json, place)]
  if (!Array.isArray(json)) mismatch(place, "an array", json)
  return json.map((item, index) => readValue(field, item, at(place, `[${index}]`)))
}

function readValue(field: Field, json: unknown, place: Place): Value {
  if (typeof field.type === "string") return readScalar(field.type, json, place)
  const type = enumOf(field)
  if (type === undefined) return readMessage(messageOf(field)!, json, place)
  if (json === null && type.fullName === "google.protobuf.NullValue") return 0
  if (typeof json === "number") return readScalar("int32", json, place)
  const number = typeof json === "string" ? enumIndex(type).numbers.get(json) : undefined
  return number ?? mismatch(place, `a value of ${type.fullName}, such as "${type.values.at(-1)!.name}"`, json)
}

const NUMBER = /^-?\d{1,400}(?:\.\d{1,400})?(?:[eE][+-]?\d{1,4})?$/

function readScalar(type: Scalar, json: unknown, place: Place): Value {
  if (type === "bool") return typeof json === "boolean" ? json : mismatch(place, "true or false", json)
  if (type === "string") return typeof json === "string" ? json : mismatch(place, "a string", json)
  if (type === "bytes") {
    const digits = typeof json === "string" ? /^([\w+/-]*)={0,2}$/.exec(json)?.[1] : undefined
    return digits !== undefined && digits.length % 4 !== 1 ? base64Decode(digits) : mismatch(place, "base64", json)
  }
  const number = typeof json === "number" ? json : typeof json === "string" && NUMBER.test(json) ? +json : Number.NaN
  if (type === "float" || type === "double") {
    if (json === "NaN" || json === "Infinity" || json === "-Infinity") return Number(json)
    const rounded = type === "float" ? Math.fround(number) : number
    return Number.isFinite(rounded) ? rounded : mismatch(place, `a ${type}`, json)
  }
  const isDigits = typeof json === "string" && /^-?\d{1,20}$/.test(json)
  if (!isDigits && type.endsWith("64") && Number.isInteger(number) && !Number.isSafeInteger(number)) {
    reject(place, "is too large to be exact as a JSON number. Write its digits as a string")
  }
  const value = isDigits || Number.isInteger(number) ? fitInteger(type, BigInt(isDigits ? json : number)) : undefined
  return value ?? mismatch(place, `an integer in the range of ${type}`, json)
}

function readAny(any: Message, json: Record<string, unknown>, place: Place): Values {
  if (Object.keys(json).length === 0) return new Map()
  const { "@type": url, ...rest } = json
  if (typeof url !== "string") reject(place, 'is an Any, so it needs a type URL in "@type"')
  const type = findMessage(place.root, typeNameInUrl(url))
  const isWrapped = type === undefined || jsonFormOf(type) !== undefined
  if (isWrapped && Object.keys(rest).join() !== "value") {
    const reason = type ? "has its own JSON form" : "is not in the schema and must be given as base64"
    reject(place, `must have only "@type" and "value", because ${quote(url)} ${reason}`)
  }
  const inner = isWrapped ? at(place, ".value") : place
  const bytes = type
    ? writeValues(new BinaryWriter(), readMessage(type, isWrapped ? rest.value : rest, inner)).finish()
    : readScalar("bytes", rest.value, inner)
  return new Map(any.fields.map((field, index) => [field, [index === 0 ? url : bytes]]))
}
