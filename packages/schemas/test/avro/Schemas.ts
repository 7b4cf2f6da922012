/** Short ways to write Avro schemas in tests. */
import type { SchemaSource } from "../../src/model/SchemaFormat.ts"
import { type Node, toText } from "./RandomSchemas.ts"

export const source = (schema: Node, ...references: ReadonlyArray<Node>): SchemaSource => ({
  text: toText(schema),
  references: references.map((reference, i) => ({ name: `reference${i}`, text: toText(reference) }))
})

export const field = (name: string, type: Node, rest: object = {}): Node => ({ name, type, ...rest })
export const record = (name: string, ...fields: ReadonlyArray<Node>): Node => ({ type: "record", name, fields })
export const enumOf = (name: string, ...symbols: ReadonlyArray<string>): Node => ({ type: "enum", name, symbols })
export const fixed = (name: string, size: number): Node => ({ type: "fixed", name, size })
export const array = (items: Node): Node => ({ type: "array", items })
export const map = (values: Node): Node => ({ type: "map", values })
export const decimal = (precision: number, scale: number, base: object = { type: "bytes" }): Node => ({
  ...base,
  logicalType: "decimal",
  precision,
  scale
})

export const times = <A>(length: number, make: (i: number) => A): Array<A> => Array.from({ length }, (_, i) => make(i))
