/**
 * Prints a message as Protobuf JSON, with the field names of the .proto file.
 *
 * Valid bytes never fail for lack of a JSON form. An Any of an unknown type has its bytes in `value`, and a Timestamp,
 * Duration or FieldMask that its string cannot express is printed as an ordinary message.
 */
import { base64Encode } from "@bufbuild/protobuf/wire"
import { DECODED_CHARACTERS_MAX } from "../model/Limits.ts"
import { InvalidData } from "../model/SchemaFormat.ts"
import {
  enumIndex,
  enumOf,
  type Field,
  isMap,
  type Message,
  messageOf,
  NAME_CHARACTERS_MAX,
  type Value,
  type Values
} from "./ProtoFile.ts"
import { floatText } from "./Scalars.ts"
import type { Scope } from "./Scope.ts"
import { mapOf, presentEntries, type ValueReader, valueOrZero } from "./Values.ts"
import { findMessage, jsonFormOf, typeNameInUrl } from "./WellKnownTypes.ts"

export class JsonWriter {
  readonly #root: Scope
  readonly #reader: ValueReader
  #text = ""

  /** `reader` decodes the contents of an Any. */
  constructor(root: Scope, reader: ValueReader) {
    this.#root = root
    this.#reader = reader
  }

  print(type: Message, values: Values): string {
    this.#message(type, values, 1)
    return this.#text
  }

  #reserve(characters: number): void {
    if (this.#text.length + characters > DECODED_CHARACTERS_MAX) {
      throw new InvalidData(`The record's JSON is longer than ${DECODED_CHARACTERS_MAX} characters.`)
    }
  }

  #write(text: string): void {
    this.#reserve(text.length)
    this.#text += text
  }

  #string(value: string | Uint8Array): void {
    this.#reserve(value.length)
    this.#write(typeof value === "string" ? JSON.stringify(value) : `"${base64Encode(value)}"`)
  }

  #message(type: Message, values: Values, depth: number): void {
    const form = jsonFormOf(type)
    const text = typeof form === "object" ? form.print(values, type) : undefined
    if (text !== undefined) this.#string(text)
    else if (form === "Any") this.#any(type, values, depth)
    else if (form === "single field") {
      const field = type.fields[0]!
      this.#field(field, values.get(field) ?? (field.label === "repeated" ? [] : [valueOrZero(values, field)]), depth)
    } else if (form === "Value") {
      const [kind] = presentEntries(values)
      if (kind) this.#field(kind[0], kind[1], depth)
      else this.#write("null")
    } else {
      this.#write("{")
      this.#fields(values, "", depth)
      this.#write("}")
    }
  }

  #fields(values: Values, firstSeparator: string, depth: number): void {
    let separator = firstSeparator
    for (const [field, list] of presentEntries(values)) {
      this.#write(`${separator}"${field.extendee === undefined ? field.name : `[${field.fullName}]`}":`)
      this.#field(field, list, depth)
      separator = ","
    }
  }

  #field(field: Field, list: ReadonlyArray<Value>, depth: number): void {
    let count = 0
    if (isMap(field)) {
      this.#write("{")
      for (const [key, value] of mapOf(field, list)) {
        if (count++ > 0) this.#write(",")
        this.#string(String(key))
        this.#write(":")
        this.#value(messageOf(field)!.fields[1]!, value, depth + 1)
      }
      this.#write("}")
    } else if (field.label === "repeated") {
      this.#write("[")
      for (const value of list) {
        if (count++ > 0) this.#write(",")
        this.#value(field, value, depth)
      }
      this.#write("]")
    } else this.#value(field, list[0]!, depth)
  }

  #value(field: Field, value: Value, depth: number): void {
    if (value instanceof Map) this.#message(messageOf(field)!, value, depth + 1)
    else if (typeof value === "string" || value instanceof Uint8Array) this.#string(value)
    else if (typeof value === "number") this.#write(numberText(field, value))
    else this.#write(typeof value === "bigint" ? `"${value}"` : String(value))
  }

  #any(any: Message, values: Values, depth: number): void {
    const [url, bytes] = any.fields.map((field) => valueOrZero(values, field)) as [string, Uint8Array]
    this.#write("{")
    if (url !== "" || bytes.length > 0) {
      const name = typeNameInUrl(url)
      const type = name.length <= NAME_CHARACTERS_MAX ? findMessage(this.#root, name) : undefined
      this.#write('"@type":')
      this.#string(url)
      if (type === undefined || jsonFormOf(type)) this.#write(',"value":')
      if (type === undefined) this.#string(bytes)
      else if (jsonFormOf(type)) this.#message(type, this.#reader.read(type, bytes, depth + 1), depth + 1)
      else this.#fields(this.#reader.read(type, bytes, depth + 1), ",", depth + 1)
    }
    this.#write("}")
  }
}

function numberText(field: Field, value: number): string {
  const { type } = field
  if (type === "float" || type === "double") return Number.isFinite(value) ? floatText(value, type) : `"${value}"`
  const enumType = enumOf(field)
  if (enumType?.fullName === "google.protobuf.NullValue") return "null"
  const name = enumType && enumIndex(enumType).names.get(value)
  return name === undefined ? String(value) : `"${name}"`
}
