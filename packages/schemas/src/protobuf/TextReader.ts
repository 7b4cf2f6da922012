/**
 * Parses .proto text. It checks only the grammar.
 *
 * The parser of protobufjs cannot do this job. It loses `import public`, the position of map entries among messages,
 * the last digits of 64-bit constants and the difference between `A` and `"A"`, and its time is quadratic in the fields.
 */
import { NESTING_MAX } from "../model/Limits.ts"
import {
  type Assignment,
  type Container,
  camelCase,
  ENUM_NUMBER_MAX,
  type Enum,
  emptyMessage,
  FIELD_NUMBER_MAX,
  type Field,
  isEdition,
  type Message,
  type Method,
  mapEntryName,
  type Oneof,
  type Options,
  type ProtoFile,
  quote,
  type Range,
  type Reserved,
  SCALARS,
  type Scalar,
  type Service,
  SYNTAX_ADVICE
} from "./ProtoFile.ts"
import { decodeUtf8 } from "./Scalars.ts"
import { Tokens } from "./Tokens.ts"

/** A descriptor repeats the options of an `extensions` statement for each of its ranges. */
const SHARING_RANGES_MAX = 8

export function readText(text: string): ProtoFile {
  const tokens = new Tokens(text)
  const file: ProtoFile = {
    syntax: "proto2",
    package: "",
    imports: [],
    messages: [],
    enums: [],
    extensions: [],
    services: [],
    options: { written: [] }
  }
  const seen = new Set<string>()
  while (tokens.next !== "") {
    const keyword = tokens.next === "edition" ? "syntax" : tokens.next
    if (keyword === "syntax" || keyword === "package") {
      if (seen.has(keyword)) tokens.fail(`the file has more than one ${keyword} statement`)
      seen.add(keyword)
      if (tokens.accept("package")) file.package = tokens.dottedName()
      else file.syntax = readSyntax(tokens)
      tokens.expect(";")
    } else if (tokens.accept("import")) {
      const modifier = (["public", "weak", "option"] as const).find((word) => tokens.accept(word)) ?? ""
      file.imports.push({ name: decodeUtf8(tokens.string()), modifier })
      tokens.expect(";")
    } else if (tokens.accept("service")) {
      file.services.push(readService(tokens))
    } else if (!tokens.accept(";") && !readOption(tokens, file.options) && !readDefinition(tokens, file, 0)) {
      tokens.expected("syntax, package, import, option, message, enum, extend or service")
    }
  }
  return file
}

function readSyntax(tokens: Tokens): ProtoFile["syntax"] {
  const keyword = tokens.take()
  tokens.expect("=")
  const value = decodeUtf8(tokens.string())
  if (keyword === "syntax" && (value === "proto2" || value === "proto3")) return value
  tokens.hasVisibility = value !== "2023"
  if (keyword === "edition" && isEdition(value)) return value
  return tokens.fail(`${keyword} ${quote(value)} is not supported. ${SYNTAX_ADVICE}`)
}

function readOption(tokens: Tokens, options: Options): boolean {
  if (!tokens.accept("option")) return false
  options.written.push(tokens.assignment())
  tokens.expect(";")
  return true
}

function readBracketOptions(tokens: Tokens): Options {
  const written: Array<Assignment> = []
  if (tokens.accept("[")) {
    do written.push(tokens.assignment())
    while (tokens.accept(","))
    tokens.expect("]")
  }
  return { written }
}

/** Reads `{ … }`, and calls `statement` for everything in it but options. */
function readBlock(tokens: Tokens, options: Options | undefined, statement: () => void): void {
  tokens.expect("{")
  while (!tokens.accept("}")) {
    if (tokens.next === "") tokens.expected('"}"')
    if (!tokens.accept(";") && !(options && readOption(tokens, options))) statement()
  }
}

/** Removes and returns a setting that looks like an option, but that a descriptor stores elsewhere. */
function takeSetting({ written }: Options, name: string): Assignment["value"] | undefined {
  const at = written.findIndex(({ path }) => path.length === 1 && !path[0]!.isExtension && path[0]!.name === name)
  return at < 0 ? undefined : written.splice(at, 1)[0]!.value
}

function readDefinition(tokens: Tokens, container: Container, depth: number): boolean {
  const visibility = (["export", "local"] as const).find((word) => tokens.hasVisibility && tokens.accept(word))
  if (tokens.accept("message"))
    container.messages.push({ ...readMessage(tokens, tokens.name(), depth + 1), visibility })
  else if (tokens.accept("enum")) container.enums.push({ ...readEnum(tokens), visibility })
  else if (visibility) tokens.expected("message or enum")
  else if (tokens.accept("extend")) {
    const extendee = tokens.dottedName()
    readBlock(tokens, undefined, () => container.extensions.push(readField(tokens, container, depth, { extendee })))
  } else return false
  return true
}

function readMessage(tokens: Tokens, name: string, depth: number): Message {
  if (depth > NESTING_MAX) tokens.fail(`messages are nested more than ${NESTING_MAX} levels deep`)
  const message = emptyMessage(name)
  readBlock(tokens, message.options, () => {
    if (tokens.accept("reserved")) readReserved(tokens, message, FIELD_NUMBER_MAX)
    else if (tokens.accept("extensions")) {
      const ranges = readRanges(tokens, FIELD_NUMBER_MAX)
      const options = readBracketOptions(tokens)
      if (options.written.length > 0 && ranges.length > SHARING_RANGES_MAX) {
        tokens.fail(`more than ${SHARING_RANGES_MAX} extension ranges share their options. Split the statement`)
      }
      for (const range of ranges) message.extensionRanges.push({ ...range, options })
      tokens.expect(";")
    } else if (tokens.accept("oneof")) {
      const oneof: Oneof = { name: tokens.name(), options: { written: [] } }
      const start = message.fields.length
      readBlock(tokens, oneof.options, () => message.fields.push(readField(tokens, message, depth, { oneof })))
      // Some registries store the synthetic oneof that a descriptor has around an optional field of proto3.
      const only = message.fields.length === start + 1 ? message.fields[start] : undefined
      if (only?.label === "optional" && oneof.name === `_${only.name}` && oneof.options.written.length === 0) {
        message.fields[start] = { ...only, oneof: undefined }
      } else message.oneofs.push(oneof)
    } else if (!readDefinition(tokens, message, depth)) message.fields.push(readField(tokens, message, depth, {}))
  })
  const mapEntry = takeSetting(message.options, "map_entry")
  if (mapEntry?.kind === "word" && mapEntry.text === "true") message.mapEntry = "declared"
  else if (mapEntry)
    message.options.written.push({ path: [{ name: "map_entry", isExtension: false }], value: mapEntry })
  return message
}

const typeOf = (name: string): Field["type"] =>
  Object.hasOwn(SCALARS, name) ? (name as Scalar) : { kind: "name", name }

const plainField = (name: string, number: number, type: string): Field => ({
  kind: "field",
  name,
  fullName: name,
  number,
  label: "",
  type: typeOf(type),
  isGroup: false,
  oneof: undefined,
  extendee: undefined,
  jsonName: camelCase(name),
  writtenDefault: undefined,
  options: { written: [] }
})

/** Reads a field, and adds the message that a map or a group implies to the container. */
function readField(
  tokens: Tokens,
  container: Container,
  depth: number,
  { oneof, extendee }: { readonly oneof?: Oneof; readonly extendee?: string }
): Field {
  let label = (["optional", "required", "repeated"] as const).find((word) => tokens.accept(word)) ?? ("" as const)
  let type = tokens.dottedName()
  const entryFields: Array<Field> = []
  if (type === "map" && tokens.accept("<")) {
    if (label !== "" || oneof || extendee) tokens.fail("a map cannot have a label, be in a oneof, or be an extension")
    entryFields.push(plainField("key", 1, tokens.dottedName()))
    tokens.expect(",")
    entryFields.push(plainField("value", 2, tokens.dottedName()))
    tokens.expect(">")
  }
  const name = tokens.name()
  tokens.expect("=")
  const number = tokens.integer()
  const options = readBracketOptions(tokens)
  const isGroup = type === "group" && tokens.next === "{"
  if (isGroup) {
    type = name
    container.messages.push(readMessage(tokens, name, depth + 1))
  } else tokens.expect(";")
  if (entryFields.length > 0) {
    type = mapEntryName(name)
    label = "repeated"
    container.messages.push({ ...emptyMessage(type), fields: entryFields, mapEntry: "implied" })
  }
  const field = plainField(isGroup ? name.toLowerCase() : name, number, type)
  const json = takeSetting(options, "json_name")
  if (json && json.kind !== "string") tokens.fail("json_name must be a string")
  // An extension has no JSON name, but Java prints the one that compilers fill in.
  const jsonName = json?.kind === "string" && !extendee ? decodeUtf8(json.bytes) : field.jsonName
  const writtenDefault = takeSetting(options, "default")
  return { ...field, label, isGroup, oneof, extendee, jsonName, writtenDefault, options }
}

function readRanges(tokens: Tokens, max: number): Array<Range> {
  const ranges: Array<Range> = []
  do {
    const first = tokens.integer()
    ranges.push({ first, last: !tokens.accept("to") ? first : tokens.accept("max") ? max : tokens.integer() })
  } while (tokens.accept(","))
  return ranges
}

function readReserved(tokens: Tokens, into: Reserved, max: number): void {
  if (tokens.atString() || tokens.atName()) {
    do into.reservedNames.push(tokens.atName() ? tokens.name() : decodeUtf8(tokens.string()))
    while (tokens.accept(","))
  } else for (const range of readRanges(tokens, max)) into.reservedRanges.push(range)
  tokens.expect(";")
}

function readEnum(tokens: Tokens): Enum {
  const name = tokens.name()
  const options: Options = { written: [] }
  const result: Enum = {
    kind: "enum",
    name,
    fullName: name,
    values: [],
    reservedRanges: [],
    reservedNames: [],
    options
  }
  readBlock(tokens, options, () => {
    if (tokens.accept("reserved")) return readReserved(tokens, result, ENUM_NUMBER_MAX)
    const name = tokens.name()
    tokens.expect("=")
    result.values.push({ name, number: tokens.integer(), options: readBracketOptions(tokens) })
    tokens.expect(";")
  })
  return result
}

function readService(tokens: Tokens): Service {
  const service: Service = { name: tokens.name(), methods: [], options: { written: [] } }
  const readArgument = (): Method["input"] => {
    tokens.expect("(")
    const argument = { isStream: tokens.accept("stream"), type: tokens.dottedName() }
    tokens.expect(")")
    return argument
  }
  readBlock(tokens, service.options, () => {
    tokens.expect("rpc")
    const name = tokens.name()
    const input = readArgument()
    tokens.expect("returns")
    const method: Method = { name, input, output: readArgument(), options: { written: [] } }
    if (!tokens.accept(";")) readBlock(tokens, method.options, () => tokens.expected("an option"))
    service.methods.push(method)
  })
  return service
}
