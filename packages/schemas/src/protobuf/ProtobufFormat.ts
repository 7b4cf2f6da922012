/**
 * The rules of Protobuf. A schema and each of its references is .proto text or a base64 FileDescriptorProto. Both forms
 * of a file print as the same text, so they get the same id.
 */
import type { SchemaFormat } from "../model/SchemaFormat.ts"
import { compareFiles } from "./Compatibility.ts"
import { writeDescriptor } from "./DescriptorWriter.ts"
import { link, type ProtobufSchema } from "./Linker.ts"
import { printFile } from "./Printer.ts"

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  fieldNames: ({ file }) => file.messages.flatMap(({ fields }) => fields.map(({ name }) => name)),
  parse: link,
  print: (schema, normalize) => printFile(schema.file, normalize),
  compare: (reader, writer) => compareFiles(reader.file, writer.file)
}

/** Returns a base64 FileDescriptorProto, for `format=serialized`. `fileName` must differ from the file's imports. */
export const serializeProtobuf = (schema: ProtobufSchema, fileName: string): string =>
  writeDescriptor(schema.file, fileName)
