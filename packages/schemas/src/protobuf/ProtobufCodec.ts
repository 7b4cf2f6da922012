/**
 * Converts Protobuf records from and to JSON. A payload is the position of its message in the file, as a count and
 * that many indexes in zigzag varints, and then the message. The count 0 stands for the first message.
 *
 * Clients disagree on the index of a nested message that follows a map field. Those that count the messages of the text
 * skip the map's entry type, and so does Confluent's JavaScript client. Its Python and Go clients count that type. The
 * codec writes the index of the text. It reads the other one if the text has no such message, or if only the other
 * message knows all fields of the record.
 *
 * The client `@kafkajs/confluent-schema-registry` writes no indexes. The codec reads such a record as the first message.
 */
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire"
import { firstOf } from "@chronik-effect/core/text/Plural.ts"
import { NESTING_MAX } from "../model/Limits.ts"
import { type DecodedMessage, InvalidData, type MakeCodec } from "../model/SchemaFormat.ts"
import { readJson } from "./JsonReader.ts"
import { JsonWriter } from "./JsonWriter.ts"
import { link, type ProtobufSchema } from "./Linker.ts"
import {
  allMessages,
  type Container,
  countsMapEntries,
  invalid,
  type Message,
  memoized,
  quote,
  withoutMapEntries
} from "./ProtoFile.ts"
import { ValueReader, writeValues } from "./Values.ts"

export const makeProtobufCodec: MakeCodec = (source) => {
  const linked = link(source)
  if (linked.missingType !== undefined) invalid(linked.missingType)
  const schema = { ...linked, file: linked.recordFile }
  return {
    decode: (payload) => decode(schema, payload).json,
    decodeMessage: (payload) => decode(schema, payload),
    messages: recordMessages(schema.file),
    encode: (json, message) => encode(schema, json, message)
  }
}

const recordMessages = (file: Container): ReadonlyArray<Message> =>
  allMessages(file).filter(({ mapEntry }) => !mapEntry)

const messagesInText = memoized((container: Container) =>
  countsMapEntries(container) ? container.messages : withoutMapEntries(container)
)

function readIndexes(reader: BinaryReader): ReadonlyArray<number> {
  const problem = "The record does not start with Protobuf message indexes. Was it written by a registry's serializer?"
  try {
    const count = reader.sint32()
    if (count === 0) return [0]
    if (count > 0 && count <= NESTING_MAX) return Array.from({ length: count }, () => reader.sint32())
  } catch (cause) {
    throw new InvalidData(problem, { cause })
  }
  throw new InvalidData(problem)
}

function messageAt(
  file: Container,
  indexes: ReadonlyArray<number>,
  messagesOf: (container: Container) => ReadonlyArray<Message>
): Message | undefined {
  let message: Message | undefined
  for (const index of indexes) {
    message = messagesOf(message ?? file)[index]
    if (message === undefined || message.mapEntry) return undefined
  }
  return message
}

function decode(schema: ProtobufSchema, payload: Uint8Array): DecodedMessage {
  try {
    return decodeIndexed(schema, payload)
  } catch (error) {
    const decoded = error instanceof InvalidData ? decodeWithoutIndexes(schema, payload) : undefined
    if (decoded === undefined) throw error
    return decoded
  }
}

/** Returns undefined unless the first message knows every field, so that a damaged record is still reported. */
function decodeWithoutIndexes({ file, root }: ProtobufSchema, payload: Uint8Array): DecodedMessage | undefined {
  const type = file.messages[0]
  // A field's tag is at least 8.
  if (type === undefined || (payload[0] ?? 0) < 8) return undefined
  const reader = new ValueReader()
  try {
    const json = new JsonWriter(root, reader).print(type, reader.read(type, payload, 1))
    return reader.skipped === 0 ? { json, message: type.fullName } : undefined
  } catch (error) {
    if (error instanceof InvalidData) return undefined
    throw error
  }
}

function decodeIndexed({ file, root }: ProtobufSchema, payload: Uint8Array): DecodedMessage {
  const prefix = new BinaryReader(payload)
  const indexes = readIndexes(prefix)
  const countings = [messagesInText, (one: Container) => one.messages, withoutMapEntries]
  const types = new Set(countings.map((by) => messageAt(file, indexes, by)))
  let partial: DecodedMessage | undefined
  let failure: InvalidData | undefined
  for (const type of types) {
    if (type === undefined) continue
    const reader = new ValueReader()
    try {
      const json = new JsonWriter(root, reader).print(type, reader.read(type, payload.subarray(prefix.pos), 1))
      if (reader.skipped === 0) return { json, message: type.fullName }
      partial ??= { json, message: type.fullName }
    } catch (error) {
      if (!(error instanceof InvalidData)) throw error
      failure ??= error
    }
  }
  if (partial !== undefined) return partial
  throw failure ?? new InvalidData(`The schema has no message at the record's message indexes [${indexes.join(", ")}].`)
}

/** Finds a message by its full name, or by an end of that name that no other message has. */
function messageNamed({ file }: ProtobufSchema, name: string | undefined): Message {
  if (file.messages.length === 0) throw new InvalidData("The schema has no message, so it cannot describe a record.")
  if (name === undefined) return file.messages[0]!
  const all = recordMessages(file)
  const named = (fullName: string): Message | undefined => all.find((message) => message.fullName === fullName)
  const exact = named(name.replace(/^\./, "")) ?? named(`${file.package}.${name}`)
  const matches = exact ? [exact] : all.filter(({ fullName }) => fullName.endsWith(`.${name}`))
  if (matches.length === 1) return matches[0]!
  const choices = (matches.length > 0 ? matches : all).map(({ fullName }) => fullName)
  const count = matches.length > 0 ? "several messages" : "no message"
  throw new InvalidData(`The schema has ${count} named ${quote(name)}. Choose one of ${firstOf(choices, 20)}.`)
}

function indexesOf({ file }: ProtobufSchema, type: Message): ReadonlyArray<number> {
  let container: Container = file
  return type.localName.split(".").map((name) => {
    const messages = messagesInText(container)
    const index = messages.findIndex((message) => message.name === name)
    container = messages[index]!
    return index
  })
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch (cause) {
    throw new InvalidData(`The value is not valid JSON: ${(cause as Error).message}`, { cause })
  }
}

function encode(schema: ProtobufSchema, json: string, name: string | undefined): Uint8Array {
  const type = messageNamed(schema, name)
  const indexes = indexesOf(schema, type)
  const writer = new BinaryWriter()
  for (const number of type === schema.file.messages[0] ? [0] : [indexes.length, ...indexes]) writer.sint32(number)
  return writeValues(writer, readJson(schema.root, type, parseJson(json))).finish()
}
