/** The rules for Avro schemas. They follow Apache Avro's Java library 1.12: `npm run oracle:avro` compares the two. */
import { InvalidSchema, type SchemaFormat } from "../model/SchemaFormat.ts"
import { budgetFor, compareAvro } from "./AvroCompatibility.ts"
import { defaultPasses } from "./AvroDefaults.ts"
import { identifier, reject } from "./AvroNames.ts"
import { parseAvro } from "./AvroParser.ts"
import { printAvro, type Style } from "./AvroPrinter.ts"
import { typesOf } from "./AvroResolver.ts"
import { type AvroSchema, isNamed } from "./AvroType.ts"
import { describe } from "./ExactJson.ts"

const inlined = (schema: AvroSchema): AvroSchema => ({ ...schema, referenced: new Set() })

const identity = (schema: AvroSchema, style: Style): string => {
  try {
    return printAvro(inlined(schema), style)
  } catch (error) {
    // If the inlined text would be invalid, no client can send it.
    if (error instanceof InvalidSchema) return printAvro(schema, style)
    throw error
  }
}

const validate = ({ root, characters }: AvroSchema): void => {
  const spend = budgetFor(characters)
  for (const type of new Set(typesOf(root))) {
    if (!isNamed(type)) continue
    for (const part of type.fullName.split(".")) identifier(part, "a part of a namespace", type.fullName)
    for (const field of type.kind === "record" ? type.fields.values() : []) {
      if (field.default === undefined || defaultPasses(field, "validated", spend)) continue
      reject(`${type.fullName}.${field.name}`, `the default, ${describe(field.default)}, does not fit the field's type`)
    }
  }
}

export const avroFormat: SchemaFormat<AvroSchema> = {
  fieldNames: ({ root }) => (root.kind === "record" ? root.fields.keys() : []),
  parse: parseAvro,
  validate,
  print: (schema, normalize) => printAvro(schema, normalize ? "sorted" : "given"),
  compare: compareAvro,
  resolve: (schema) => printAvro(inlined(schema), "given"),
  identify(schema, normalize, role) {
    if (!normalize) return identity(schema, "sorted")
    // A registration must not lose a default, but a lookup must find a version that Confluent's registry normalized.
    return [identity(schema, "loose"), ...(role === "lookup" ? [identity(schema, "lossy")] : [])]
  }
}
