/** The rules for Avro schemas. They follow Apache Avro's Java library 1.12: `npm run oracle:avro` compares the two. */
import type { SchemaFormat } from "../model/SchemaFormat.ts"
import { compareAvro } from "./AvroCompatibility.ts"
import { parseAvro } from "./AvroParser.ts"
import { printAvro } from "./AvroPrinter.ts"
import type { AvroSchema } from "./AvroType.ts"

export const avroFormat: SchemaFormat<AvroSchema> = { parse: parseAvro, print: printAvro, compare: compareAvro }
