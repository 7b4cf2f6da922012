/**
 * The rules of Protobuf. A schema and each of its references is .proto text or a base64 FileDescriptorProto. Both forms
 * of a file print as the same text, so they get the same id, unless their clients give a message different indexes.
 *
 * Only `print` rejects a file that breaks a rule of the language, so a version from another registry stays usable.
 */
import type { SchemaFormat } from "../model/SchemaFormat.ts"
import { compareSchemas } from "./Compatibility.ts"
import { writeDescriptor } from "./DescriptorWriter.ts"
import { identitiesOf, servedOrder } from "./Identity.ts"
import { isDescriptor, link, type ProtobufSchema } from "./Linker.ts"
import { printFile } from "./Printer.ts"
import { invalid, isEdition } from "./ProtoFile.ts"

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  fieldNames: ({ file }) => file.messages.flatMap(({ fields }) => fields.map(({ name }) => name)),
  parse: link,
  print: ({ file, text, problem }, normalize, countsMapEntries) => {
    if (problem !== undefined) return invalid(problem)
    if (normalize) return printFile(file, "normalized")
    // Java's readers count the messages of the stored text. They cannot parse an edition.
    return printFile(file, countsMapEntries && isDescriptor(text) && !isEdition(file.syntax) ? "withEntries" : "plain")
  },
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
