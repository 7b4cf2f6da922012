/** JSON as Avro reads it. A number stays text, because its Avro type decides how to convert it. */
import { type JsonOf, JsonParser, type Reject } from "../model/JsonParser.ts"

export class JsonNumber {
  readonly text: string
  constructor(text: string) {
    this.text = text
  }
}

export type JsonObject = Map<string, Json>
export type Json = JsonOf<JsonNumber>

/** Parses `text`, or throws a `Failure` that has the line and the column. */
export const parseJson = (text: string, nestingMax: number, Failure: new (message: string) => Error): Json => {
  const reject: Reject = (reason, position) => new Failure(`Invalid JSON at ${position}: ${reason}.`)
  return new JsonParser(text, { Number: JsonNumber, nestingMax, lenient: true }, reject).parse()
}

export const isInteger = (number: JsonNumber): boolean => !/[.eE]/.test(number.text)

/** Describes a value for an error message, in a bounded number of characters. */
export const describe = (value: Json | undefined): string => {
  if (value === undefined) return "nothing"
  if (value instanceof Map) return "an object"
  if (Array.isArray(value)) return "an array"
  const text = value instanceof JsonNumber ? value.text : String(value)
  const short = text.length > 100 ? `${text.slice(0, 100)}...` : text
  return typeof value === "string" ? JSON.stringify(short) : short
}

/** Joins the first ten names for an error message. */
export const list = (names: ReadonlyArray<string>): string =>
  names.slice(0, 10).join(", ") + (names.length > 10 ? ` and ${names.length - 10} more` : "")
