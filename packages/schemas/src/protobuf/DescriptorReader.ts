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
  FieldDescriptorProto_Type as Type
} from "@bufbuild/protobuf/wkt"
import { NESTING_MAX } from "../model/Limits.ts"
import {
  camelCase,
  type Enum,
  emptyMessage,
  type Field,
  invalid,
  type Literal,
  type Message,
  type Oneof,
  type Options,
  type ProtoFile,
  quote,
  SCALARS,
  type Scalar
} from "./ProtoFile.ts"
import { encodeUtf8, unescapeBytes } from "./Scalars.ts"

type Syntax = ProtoFile["syntax"]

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
  return {
    syntax,
    package: proto.package,
    imports: proto.dependency.map((name, at) => ({
      name,
      modifier: publicOnes.has(at) ? "public" : weakOnes.has(at) ? "weak" : ""
    })),
    messages: proto.messageType.map((message) => readMessage(message, syntax, 1)),
    enums: proto.enumType.map(readEnum),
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
  if (syntax === "editions" && edition === Edition.EDITION_2023) return "2023"
  const found = syntax === "editions" ? Edition[edition] : `syntax ${quote(syntax)}`
  return invalid(`The descriptor's ${found} is not supported. Use proto2, proto3 or edition 2023.`)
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
    fields,
    oneofs: declared.filter((oneof) => used.has(oneof)),
    messages: proto.nestedType.map((nested) => readMessage(nested, syntax, depth + 1)),
    enums: proto.enumType.map(readEnum),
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

const readEnum = (proto: EnumDescriptorProto): Enum => ({
  kind: "enum",
  name: proto.name,
  fullName: proto.name,
  values: proto.value.map(({ name, number, options }) => ({
    name,
    number,
    options: readOptions(EnumValueOptionsSchema, options)
  })),
  reservedRanges: proto.reservedRange.map(({ start, end }) => ({ first: start, last: end })),
  reservedNames: proto.reservedName,
  options: readOptions(EnumOptionsSchema, proto.options)
})
