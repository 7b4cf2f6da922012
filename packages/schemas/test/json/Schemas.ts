/** Shorthands for the JSON Schema tests. A string is a schema's text, and any other value is printed as JSON. */
import { jsonFormat } from "../../src/json/JsonFormat.ts"
import type { Incompatibility, SchemaSource } from "../../src/model/SchemaFormat.ts"

export const DRAFT_4 = { $schema: "http://json-schema.org/draft-04/schema#" }
export const DRAFT_6 = { $schema: "http://json-schema.org/draft-06/schema#" }
export const DRAFT_7 = { $schema: "http://json-schema.org/draft-07/schema#" }
export const DRAFT_2019 = { $schema: "https://json-schema.org/draft/2019-09/schema" }
export const DRAFT_2020 = { $schema: "https://json-schema.org/draft/2020-12/schema" }

const textOf = (schema: unknown): string => (typeof schema === "string" ? schema : JSON.stringify(schema))

export const source = (schema: unknown, references: Record<string, unknown> = {}): SchemaSource => ({
  text: textOf(schema),
  references: Object.entries(references).map(([name, one]) => ({ name, text: textOf(one) }))
})

/** The added space keeps identical texts from skipping the comparison. */
export const compare = (reader: unknown, writer: unknown, lenient = false): ReadonlyArray<Incompatibility> =>
  jsonFormat.compare(jsonFormat.parse(source(reader)), jsonFormat.parse(source(`${textOf(writer)} `)), lenient)

export const times = <Item>(count: number, make: (index: number) => Item): Array<Item> =>
  Array.from({ length: count }, (_, index) => make(index))

/** Returns a schema with the definitions d0 to d`length`. `link` makes each from a reference to the next. */
export const chain = (length: number, link: (next: object) => object, last: object): object => ({
  $ref: "#/$defs/d0",
  $defs: Object.fromEntries(
    times(length + 1, (index) => [`d${index}`, index < length ? link({ $ref: `#/$defs/d${index + 1}` }) : last])
  )
})

export const object = (properties: object, more: object = {}): object => ({ type: "object", properties, ...more })
export const closed = (properties: object, more: object = {}): object =>
  object(properties, { additionalProperties: false, ...more })

export const STRING = { type: "string" }
export const INTEGER = { type: "integer" }
export const NUMBER = { type: "number" }
