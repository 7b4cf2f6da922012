/** Converts a linked file to the FileDescriptorProto that protoc makes of it. */
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary
} from "@bufbuild/protobuf"
import { BinaryWriter, base64Encode } from "@bufbuild/protobuf/wire"
import {
  type DescriptorProtoSchema,
  Edition,
  type EnumDescriptorProtoSchema,
  EnumOptionsSchema,
  EnumValueOptionsSchema,
  ExtensionRangeOptionsSchema,
  type FieldDescriptorProtoSchema,
  FieldOptionsSchema,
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
  type Container,
  ENUM_NUMBER_MAX,
  type Enum,
  type Field,
  isEdition,
  isMap,
  type Message,
  messageOf,
  type Options,
  type ProtoFile,
  SCALARS,
  typeNameOf
} from "./ProtoFile.ts"
import { defaultText, escapeBytes } from "./Scalars.ts"
import { optionEntries, writeValues } from "./Values.ts"

type FieldInit = MessageInitShape<typeof FieldDescriptorProtoSchema>

/** Returns the nested messages in the order that a descriptor gives them. */
export type MessageOrder = (container: Container) => ReadonlyArray<Message>

export const compilerOrder: MessageOrder = ({ messages }) => messages

const VISIBILITIES = { local: SymbolVisibility.VISIBILITY_LOCAL, export: SymbolVisibility.VISIBILITY_EXPORT }

/** Returns the descriptor in base64. */
export function writeDescriptor(file: ProtoFile, name: string, order = compilerOrder): string {
  // A client cannot load a descriptor whose dependency it cannot get.
  const imports = file.imports.filter((one) => !one.isMissing && one.modifier !== "option")
  const importsWith = (modifier: string): Array<number> =>
    imports.flatMap((one, at) => (one.modifier === modifier ? [at] : []))
  const proto = create(FileDescriptorProtoSchema, {
    name,
    ...(file.package !== "" && { package: file.package }),
    ...(file.syntax === "proto3" && { syntax: "proto3" }),
    ...(isEdition(file.syntax) && { syntax: "editions", edition: Edition[`EDITION_${file.syntax}`] }),
    dependency: imports.map((one) => one.name),
    optionDependency: file.imports.filter((one) => one.modifier === "option").map((one) => one.name),
    publicDependency: importsWith("public"),
    weakDependency: importsWith("weak"),
    messageType: file.messages.map((message) => writeMessage(message, file, order)),
    enumType: file.enums.map(writeEnum),
    extension: file.extensions.map((field) => writeField(field, file)),
    service: file.services.map((service) => ({
      name: service.name,
      method: service.methods.map(({ name, input, output, options }) => ({
        name,
        inputType: `.${input.type}`,
        outputType: `.${output.type}`,
        ...(input.isStream && { clientStreaming: true }),
        ...(output.isStream && { serverStreaming: true }),
        options: writeOptions(MethodOptionsSchema, options)
      })),
      options: writeOptions(ServiceOptionsSchema, service.options)
    })),
    options: writeOptions(FileOptionsSchema, file.options)
  })
  return base64Encode(toBinary(FileDescriptorProtoSchema, proto))
}

function writeOptions<Schema extends DescMessage>(schema: Schema, options: Options): MessageShape<Schema> | undefined {
  if (options.linked === undefined) return undefined
  const bytes = writeValues(new BinaryWriter(), options.linked.values, optionEntries).finish()
  return bytes.length === 0 ? undefined : fromBinary(schema, bytes, { recursionLimit: NESTING_MAX + 10 })
}

const endAfter = (last: number): number => Math.min(last + 1, ENUM_NUMBER_MAX)

const isProto3Optional = (field: Field, file: ProtoFile): boolean =>
  file.syntax === "proto3" && field.label === "optional"

function writeMessage(
  message: Message,
  file: ProtoFile,
  order: MessageOrder
): MessageInitShape<typeof DescriptorProtoSchema> {
  const oneofDecl = message.oneofs.map(({ name, options }) => ({
    name,
    options: writeOptions(OneofOptionsSchema, options)
  }))
  const oneofIndexes = new Map(message.oneofs.map((oneof, at) => [oneof, at]))
  const names = new Set([...message.fields, ...message.oneofs].map(({ name }) => name))
  const field = message.fields.map((one): FieldInit => {
    if (one.oneof) return { ...writeField(one, file), oneofIndex: oneofIndexes.get(one.oneof)! }
    if (!isProto3Optional(one, file)) return writeField(one, file)
    let name = one.name.startsWith("_") ? one.name : `_${one.name}`
    while (names.has(name)) name = `X${name}`
    names.add(name)
    return { ...writeField(one, file), oneofIndex: oneofDecl.push({ name, options: undefined }) - 1 }
  })
  const mapFields = new Map(message.fields.filter(isMap).map((one) => [messageOf(one), one]))
  return {
    name: message.name,
    ...(message.visibility && { visibility: VISIBILITIES[message.visibility] }),
    field,
    oneofDecl,
    nestedType: order(message).map((nested) =>
      mapFields.has(nested) ? writeMapEntry(nested, mapFields.get(nested)!, file) : writeMessage(nested, file, order)
    ),
    enumType: message.enums.map(writeEnum),
    extension: message.extensions.map((one) => writeField(one, file)),
    extensionRange: message.extensionRanges.map(({ first, last, options }) => ({
      start: first,
      end: endAfter(last),
      options: writeOptions(ExtensionRangeOptionsSchema, options)
    })),
    reservedRange: message.reservedRanges.map(({ first, last }) => ({ start: first, end: endAfter(last) })),
    reservedName: message.reservedNames,
    options: writeOptions(MessageOptionsSchema, message.options)
  }
}

/** The key and the value inherit the features of their map field. */
function writeMapEntry(entry: Message, map: Field, file: ProtoFile): MessageInitShape<typeof DescriptorProtoSchema> {
  const features = writeOptions(FieldOptionsSchema, map.options)?.features
  const field = entry.fields.map((one) => ({
    ...writeField({ ...one, label: "" }, file),
    options: features && create(FieldOptionsSchema, { features })
  }))
  return { name: entry.name, field, options: { mapEntry: true } }
}

function writeField(field: Field, file: ProtoFile) {
  const { type, label, defaultValue } = field
  const named = field.isGroup ? Type.GROUP : messageOf(field) ? Type.MESSAGE : Type.ENUM
  return {
    name: field.name,
    number: field.number,
    label: label === "repeated" ? Label.REPEATED : label === "required" ? Label.REQUIRED : Label.OPTIONAL,
    ...(typeof type === "string" ? { type: SCALARS[type] as Type } : { type: named, typeName: typeNameOf(field) }),
    ...(field.extendee !== undefined && { extendee: `.${field.extendee}` }),
    ...(defaultValue !== undefined && { defaultValue: writeDefault(field) }),
    ...(isProto3Optional(field, file) && { proto3Optional: true }),
    jsonName: field.jsonName,
    options: writeOptions(FieldOptionsSchema, field.options)
  }
}

function writeDefault(field: Field): string {
  const value = field.defaultValue!
  return typeof value === "string" ? value : value instanceof Uint8Array ? escapeBytes(value) : defaultText(field)
}

const writeEnum = (type: Enum): MessageInitShape<typeof EnumDescriptorProtoSchema> => ({
  name: type.name,
  ...(type.visibility && { visibility: VISIBILITIES[type.visibility] }),
  value: type.values.map(({ name, number, options }) => ({
    name,
    number,
    options: writeOptions(EnumValueOptionsSchema, options)
  })),
  reservedRange: type.reservedRanges.map(({ first, last }) => ({ start: first, end: last })),
  reservedName: type.reservedNames,
  options: writeOptions(EnumOptionsSchema, type.options)
})
