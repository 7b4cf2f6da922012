/** The registry's rules for JSON Schema, drafts 4 to 2020-12. */
import { InvalidSchema, type SchemaFormat, type SchemaSource } from "../model/SchemaFormat.ts"
import { Comparison } from "./Comparison.ts"
import { parseSchemaJson, printJson, shorten } from "./JsonText.ts"
import { type Mode, PROVEN, type Reasons } from "./Prover.ts"
import type { Schema } from "./Schema.ts"
import { type ParsedJsonSchema, parseJsonSchema, rootName } from "./SchemaParser.ts"

const sizeOf = ({ text, references }: SchemaSource): number =>
  references.reduce((size, reference) => size + reference.text.length, text.length)

const areIdentical = (a: SchemaSource, b: SchemaSource): boolean =>
  a.text === b.text &&
  a.references.length === b.references.length &&
  a.references.every(
    ({ name, text }, index) => name === b.references[index]!.name && text === b.references[index]!.text
  )

const IGNORED = "Some validators ignore the keywords beside $ref, and those of another draft than the root's."

function compareReadings(reader: ParsedJsonSchema, writer: ParsedJsonSchema, mode: Mode): Reasons {
  const compare = (wanted: Schema, given: Schema): Reasons => {
    const comparison = new Comparison(sizeOf(reader.source) + sizeOf(writer.source))
    return comparison.accepts(wanted, comparison.shapes.of([given]), mode)
  }
  const [wanted, given] = [reader.readings.java ?? reader.root, writer.readings.java ?? writer.root]
  if (!reader.readings.ajv || !writer.readings.ajv) return compare(wanted, given)
  const reasons = compare(reader.root, writer.root)
  if (reasons.length > 0) return reasons
  if (wanted === reader.root && given === writer.root) return PROVEN
  return compare(wanted, given).map((one) => ({ ...one, message: `${one.message} ${IGNORED}` }))
}

export const jsonFormat: SchemaFormat<ParsedJsonSchema> = {
  fieldNames: ({ root }) => root.properties.keys(),
  parse: parseJsonSchema,
  print: (schema, normalize) => printJson(schema.json, normalize ? "sorted" : "given"),
  // Java prints 1e-07 as 1E-7, and JavaScript prints 1.0 as 1.
  identifyText(text, normalize) {
    const json = parseSchemaJson(text, (reason) => new InvalidSchema(reason))
    return printJson(json, normalize ? "canonical" : "numeric")
  },
  compare(reader, writer, lenient) {
    if (areIdentical(reader.source, writer.source)) return []
    const reasons = compareReadings(reader, writer, lenient ? "lenient" : "strict")
    const named = reasons.map(({ rule, path, message }) => ({
      rule,
      path: shorten(rootName(reader) + path, 1_000),
      message: shorten(message, 1_000)
    }))
    return [...new Map(named.map((one) => [`${one.rule} ${one.path}`, one])).values()]
  }
}
