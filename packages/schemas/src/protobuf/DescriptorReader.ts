/** Converts a FileDescriptorProto to the model. It drops the file's name and its source positions. */
import { type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf"
import { base64Decode } from "@bufbuild/protobuf/wire"
import {
  type DescriptorProto,
  Edition,
  type EnumDescriptorProto,
  EnumOptionsSchema,
  EnumValueOptionsSchema,
  ExtensionRangeOptionsSchema,
  type FieldDescriptorProto,
  FieldOptionsSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileOptionsSchema,
  FieldDescriptorProto_Label as Label,
  MessageOptionsSchema,
  MethodOptionsSchema,
  OneofOptionsSchema,
  ServiceOptionsSchema,
  SymbolVisibility,
  FieldDescriptorProto_Type as Type
} from "@bufbuild/protobuf/wkt"
import { NESTING_MAX } from "../model/Limits.ts"
import {
  camelCase,
  type Enum,
  emptyMessage,
  type Field,
  type Import,
  invalid,
  isEdition,
  type Literal,
  type Message,
  type Oneof,
  type Options,
  type ProtoFile,
  quote,
  SCALARS,
  type Scalar,
  SYNTAX_ADVICE,
  type Syntax
} from "./ProtoFile.ts"
import { encodeUtf8, unescapeBytes } from "./Scalars.ts"

const VISIBILITIES: Partial<Record<SymbolVisibility, Message["visibility"]>> = {
  [SymbolVisibility.VISIBILITY_LOCAL]: "local",
  [SymbolVisibility.VISIBILITY_EXPORT]: "export"
}

const SCALAR_NAMES = new Map(Object.entries(SCALARS).map(([name, type]) => [type as number, name as Scalar]))

export function decodeDescriptor(base64: string): FileDescriptorProto {
  try {
    // The file, a map entry, its field and that field's options lie around the nested messages.
    return fromBinary(FileDescriptorProtoSchema, base64Decode(base64), { recursionLimit: NESTING_MAX + 10 })
  } catch (error) {
    return invalid(`The schema is neither .proto text nor a base64 FileDescriptorProto: ${(error as Error).message}.`)
  }
}

export function readDescriptor(proto: FileDescriptorProto): ProtoFile {
  const syntax = syntaxOf(proto)
  const publicOnes = new Set(proto.publicDependency)
  const weakOnes = new Set(proto.weakDependency)
  const imports = proto.dependency.map(
    (name, at): Import => ({ name, modifier: publicOnes.has(at) ? "public" : weakOnes.has(at) ? "weak" : "" })
  )
  return {
    syntax,
    package: proto.package,
    imports: [...imports, ...proto.optionDependency.map((name): Import => ({ name, modifier: "option" }))],
    messages: proto.messageType.map((message) => readMessage(message, syntax, 1)),
    enums: proto.enumType.map((type) => readEnum(type, syntax)),
    extensions: proto.extension.map((field) => readField(field, syntax, undefined, field.extendee)),
    services: proto.service.map((service) => ({
      name: service.name,
      methods: service.method.map((method) => ({
        name: method.name,
        input: { type: method.inputType, isStream: method.clientStreaming },
        output: { type: method.outputType, isStream: method.serverStreaming },
        options: readOptions(MethodOptionsSchema, method.options)
      })),
      options: readOptions(ServiceOptionsSchema, service.options)
    })),
    options: readOptions(FileOptionsSchema, proto.options)
  }
}

function syntaxOf({ syntax, edition }: FileDescriptorProto): Syntax {
  if (syntax === "" || syntax === "proto2") return "proto2"
  if (syntax === "proto3") return "proto3"
  const name = Edition[edition]?.replace("EDITION_", "") ?? String(edition)
  if (syntax === "editions" && isEdition(name)) return name
  const found = syntax === "editions" ? `edition ${name}` : `syntax ${quote(syntax)}`
  return invalid(`The descriptor's ${found} is not supported. ${SYNTAX_ADVICE}.`)
}

function readOptions<Schema extends DescMessage>(schema: Schema, options: MessageShape<Schema> | undefined): Options {
  if (options === undefined) return { written: [] }
  if ((options as { uninterpretedOption?: Array<unknown> }).uninterpretedOption?.length) {
    invalid("The descriptor has uninterpreted options. Register the .proto text, or a descriptor from protoc or buf.")
  }
  return { written: [], bytes: toBinary(schema, options) }
}

function readMessage(proto: DescriptorProto, syntax: Syntax, depth: number): Message {
  // Two bytes make a message without a name, so a small descriptor could have very many.
  if (proto.name === "") invalid("The descriptor has a message without a name.")
  const mapEntry = proto.options?.mapEntry ? "implied" : undefined
  if (depth > NESTING_MAX && !mapEntry) invalid(`Messages are nested more than ${NESTING_MAX} levels deep.`)
  const declared = proto.oneofDecl.map(({ name, options }) => ({
    name,
    options: readOptions(OneofOptionsSchema, options)
  }))
  const fields = proto.field.map((field) => {
    if (!Object.hasOwn(field, "oneofIndex") || field.proto3Optional) return readField(field, syntax)
    const oneof = declared[field.oneofIndex] ?? invalid(`The field ${quote(field.name)} is in an undeclared oneof.`)
    return readField(field, syntax, oneof)
  })
  const used = new Set(fields.map((field) => field.oneof))
  return {
    ...emptyMessage(proto.name),
    visibility: visibilityOf(proto, syntax),
    fields,
    oneofs: declared.filter((oneof) => used.has(oneof)),
    messages: proto.nestedType.map((nested) => readMessage(nested, syntax, depth + 1)),
    enums: proto.enumType.map((type) => readEnum(type, syntax)),
    extensions: proto.extension.map((field) => readField(field, syntax, undefined, field.extendee)),
    extensionRanges: proto.extensionRange.map(({ start, end, options }) => ({
      first: start,
      last: end - 1,
      options: readOptions(ExtensionRangeOptionsSchema, options)
    })),
    reservedRanges: proto.reservedRange.map(({ start, end }) => ({ first: start, last: end - 1 })),
    reservedNames: proto.reservedName,
    options: readOptions(MessageOptionsSchema, mapEntry ? undefined : proto.options),
    mapEntry
  }
}

function readField(proto: FieldDescriptorProto, syntax: Syntax, oneof?: Oneof, extendee?: string): Field {
  // A descriptor may leave out the type if it has a type name.
  const scalar = Object.hasOwn(proto, "type") ? SCALAR_NAMES.get(proto.type) : undefined
  const isOptional = syntax === "proto2" ? oneof === undefined : proto.proto3Optional
  const singular = proto.label === Label.REQUIRED ? "required" : isOptional ? "optional" : ""
  const hasJsonName = Object.hasOwn(proto, "jsonName") && extendee === undefined
  return {
    kind: "field",
    name: proto.name,
    fullName: proto.name,
    number: proto.number,
    label: proto.label === Label.REPEATED ? "repeated" : singular,
    type: scalar ?? { kind: "name", name: proto.typeName },
    isGroup: proto.type === Type.GROUP,
    oneof,
    extendee,
    jsonName: hasJsonName ? proto.jsonName : camelCase(proto.name),
    writtenDefault: Object.hasOwn(proto, "defaultValue") ? readDefault(proto.defaultValue, scalar) : undefined,
    options: readOptions(FieldOptionsSchema, proto.options)
  }
}

function readDefault(text: string, scalar: Scalar | undefined): Literal {
  if (scalar === "string") return { kind: "string", bytes: encodeUtf8(text) }
  return scalar === "bytes" ? { kind: "string", bytes: unescapeBytes(text) } : { kind: "word", text }
}

const visibilityOf = (proto: DescriptorProto | EnumDescriptorProto, syntax: Syntax): Message["visibility"] =>
  isEdition(syntax) && syntax !== "2023" ? VISIBILITIES[proto.visibility] : undefined

const readEnum = (proto: EnumDescriptorProto, syntax: Syntax): Enum => ({
  kind: "enum",
  name: proto.name,
  fullName: proto.name,
  visibility: visibilityOf(proto, syntax),
  values: proto.value.map(({ name, number, options }) => ({
    name,
    number,
    options: readOptions(EnumValueOptionsSchema, options)
  })),
  reservedRanges: proto.reservedRange.map(({ start, end }) => ({ first: start, last: end })),
  reservedNames: proto.reservedName,
  options: readOptions(EnumOptionsSchema, proto.options)
})
