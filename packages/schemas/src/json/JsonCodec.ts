/** Reads and writes records of a JSON Schema. The payload is UTF-8 JSON, so only writing needs the schema. */
import { DECODED_CHARACTERS_MAX } from "../model/Limits.ts"
import { InvalidData, type MakeCodec } from "../model/SchemaFormat.ts"
import { compactJson, parseJson, printJson } from "./JsonText.ts"
import { parseJsonSchema, rootName } from "./SchemaParser.ts"
import { Validator } from "./Validator.ts"

const UTF8 = new TextDecoder("utf-8", { fatal: true })

export const makeJsonCodec: MakeCodec = (source) => {
  const schema = parseJsonSchema(source)
  let validator: Validator | undefined
  return {
    decode(payload) {
      // A character takes at most three bytes.
      checkLength(payload.length / 3)
      const text = decodeUtf8(payload)
      checkLength(text.length)
      return compactJson(text, notJson)
    },
    encode(json) {
      checkLength(json.length)
      const record = parseJson(json, notJson)
      validator ??= new Validator(schema.root, rootName(schema))
      validator.validate(record, json.length)
      return new TextEncoder().encode(printJson(record))
    }
  }
}

const notJson = (reason: string, position: string): InvalidData =>
  new InvalidData(`The record is not valid JSON: ${reason} at ${position}.`)

function checkLength(characters: number): void {
  if (characters > DECODED_CHARACTERS_MAX)
    throw new InvalidData(`The record's JSON text is longer than ${DECODED_CHARACTERS_MAX} characters.`)
}

function decodeUtf8(payload: Uint8Array): string {
  try {
    return UTF8.decode(payload)
  } catch (cause) {
    throw new InvalidData("The record is not valid JSON: its bytes are not UTF-8.", { cause })
  }
}
