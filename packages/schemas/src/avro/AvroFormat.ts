/** The rules for Avro schemas. They follow Apache Avro's Java library 1.12: `npm run oracle:avro` compares the two. */
import { InvalidSchema, type SchemaFormat } from "../model/SchemaFormat.ts"
import { compareAvro } from "./AvroCompatibility.ts"
import { parseAvro } from "./AvroParser.ts"
import { printAvro } from "./AvroPrinter.ts"
import type { AvroSchema } from "./AvroType.ts"

const inlined = (schema: AvroSchema): AvroSchema => ({ ...schema, referenced: new Set() })

export const avroFormat: SchemaFormat<AvroSchema> = {
  fieldNames: ({ root }) => (root.kind === "record" ? root.fields.keys() : []),
  parse: parseAvro,
  print: (schema, normalize) => printAvro(schema, normalize ? "sorted" : "given"),
  compare: compareAvro,
  resolve: (schema) => printAvro(inlined(schema), "given"),
  identify(schema, normalize) {
    const style = normalize ? "loose" : "sorted"
    try {
      return printAvro(inlined(schema), style)
    } catch (error) {
      // If the inlined text would be invalid, no client can send it.
      if (error instanceof InvalidSchema) return printAvro(schema, style)
      throw error
    }
  }
}
