/**
 * The rules of Protobuf. A schema and each of its references is .proto text or a base64 FileDescriptorProto. Both forms
 * of a file print as the same text, so they get the same id.
 *
 * Only `print` rejects a file that breaks a rule of the language, so a version from another registry stays usable.
 */
import type { SchemaFormat } from "../model/SchemaFormat.ts"
import { compareSchemas } from "./Compatibility.ts"
import { writeDescriptor } from "./DescriptorWriter.ts"
import { identitiesOf, servedOrder } from "./Identity.ts"
import { link, type ProtobufSchema } from "./Linker.ts"
import { printFile } from "./Printer.ts"
import { invalid } from "./ProtoFile.ts"

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  fieldNames: ({ file }) => file.messages.flatMap(({ fields }) => fields.map(({ name }) => name)),
  parse: link,
  print: ({ file, problem }, normalize) =>
    problem === undefined ? printFile(file, normalize ? "normalized" : "plain") : invalid(problem),
  identify: identitiesOf,
  withoutExtensions: ({ file }) => printFile(file, "withoutExtensions"),
  compare: compareSchemas
}

/**
 * Returns a stored version as a base64 FileDescriptorProto, for `format=serialized`. `fileName` must differ from the
 * file's imports.
 */
export const serializeProtobuf = (schema: ProtobufSchema, fileName: string): string =>
  schema.missingType === undefined
    ? writeDescriptor(schema.file, fileName, servedOrder(schema))
    : invalid(schema.missingType)
