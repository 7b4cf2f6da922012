/** The registry's rules for JSON Schema, drafts 4 to 2020-12. */
import type { SchemaFormat, SchemaSource } from "../model/SchemaFormat.ts"
import { Comparison } from "./Comparison.ts"
import { printJson, shorten } from "./JsonText.ts"
import { type ParsedJsonSchema, parseJsonSchema, rootName } from "./SchemaParser.ts"

const sizeOf = ({ text, references }: SchemaSource): number =>
  references.reduce((size, reference) => size + reference.text.length, text.length)

const areIdentical = (a: SchemaSource, b: SchemaSource): boolean =>
  a.text === b.text &&
  a.references.length === b.references.length &&
  a.references.every(
    ({ name, text }, index) => name === b.references[index]!.name && text === b.references[index]!.text
  )

export const jsonFormat: SchemaFormat<ParsedJsonSchema> = {
  fieldNames: ({ root }) => root.properties.keys(),
  parse: parseJsonSchema,
  print: (schema, normalize) => printJson(schema.json, normalize ? "sorted" : "given"),
  compare(reader, writer, lenient) {
    if (areIdentical(reader.source, writer.source)) return []
    const comparison = new Comparison(sizeOf(reader.source) + sizeOf(writer.source))
    const reasons = comparison.accepts(reader.root, comparison.shapes.of([writer.root]), lenient ? "lenient" : "strict")
    const named = reasons.map(({ rule, path, message }) => ({
      rule,
      path: shorten(rootName(reader) + path, 1_000),
      message: shorten(message, 1_000)
    }))
    return [...new Map(named.map((one) => [`${one.rule} ${one.path}`, one])).values()]
  }
}
