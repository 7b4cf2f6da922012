/**
 * If a change is called compatible, the reader accepts the writer's data. Ajv judges, on the schemas as they were written.
 *
 * The generator leaves out the three exceptions, which `Compatibility.test.ts` covers: a newly required property with a
 * default, data without its OpenAPI `discriminator`, and the LENIENT policy. `PAIRS=100000 SEED=7` runs more cases.
 */
import { Ajv } from "ajv"
import { Ajv2020 } from "ajv/dist/2020.js"
import { expect, test } from "vitest"
import { makeJsonCodec } from "../../src/json/JsonCodec.ts"
import { type Generated, Generator, seededRandom } from "./SchemaPairs.ts"
import { compare, source } from "./Schemas.ts"

const PAIRS = Number(process.env.PAIRS ?? 250)
const SEED = Number(process.env.SEED ?? 1)
const OPTIONS = {
  strict: false,
  allErrors: true,
  meta: false,
  validateSchema: false,
  code: { optimize: false }
} as const

const withDraft = (schema: Generated, modern: boolean): object =>
  modern ? { $schema: "https://json-schema.org/draft/2020-12/schema", ...(schema as object) } : (schema as object)

/** Spells out what Ajv gets wrong: `contains` needs an item, and `patternProperties` fails beside a union. */
function forAjv(_: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value
  const schema: Record<string, unknown> = { ...value }
  if ("contains" in schema && schema.minContains !== 0) schema.minItems ||= 1
  if ("patternProperties" in schema && !("additionalProperties" in schema) && Object.keys(schema).length > 1) {
    schema.allOf = [{ patternProperties: schema.patternProperties }, ...((schema.allOf as Array<unknown>) ?? [])]
    delete schema.patternProperties
  }
  return schema
}

const judge = (schema: Generated, modern: boolean): ((value: unknown) => boolean) =>
  (modern ? new Ajv2020(OPTIONS) : new Ajv(OPTIONS)).compile(JSON.parse(JSON.stringify(schema, forAjv)))

/** The registry also rejects a pair that is too complex to compare. */
function isCompatible(reader: object, writer: object): boolean {
  try {
    return compare(reader, writer).length === 0
  } catch (error) {
    if (String(error).includes("too complex to compare")) return false
    throw error
  }
}

test.each([false, true])("a compatible reader accepts the writer's data (2020-12: %s)", { timeout: 3e6 }, (modern) => {
  const generator = new Generator(seededRandom(SEED), modern)
  const counts = { compared: 0, compatible: 0, refuted: 0, values: 0 }
  const failures: Array<string> = []
  for (let index = 0; index < PAIRS; index++) {
    const pair = generator.pair()
    const judges = pair.map((schema) => judge(schema, modern))
    const values = Array.from({ length: 200 }, (_, at) => generator.valueFor(pair[at % 2], pair[at % 2]!, 4))
    for (const side of [0, 1]) {
      const [reader, writer] = [pair[side]!, pair[1 - side]!]
      const written = values.filter((value) => judges[1 - side]!(value))
      const rejected = written.filter((value) => !judges[side]!(value))
      counts.compared++
      if (rejected.length > 0) counts.refuted++
      if (!isCompatible(withDraft(reader, modern), withDraft(writer, modern))) continue
      counts.compatible++
      counts.values += written.length
      if (rejected.length > 0) failures.push(JSON.stringify({ reader, writer, value: rejected[0] }))
    }
  }
  if (process.env.PAIRS) console.log(counts, failures)
  expect(failures.sort((a, b) => a.length - b.length).slice(0, 5)).toEqual([])
  // Calling everything incompatible would be sound too.
  expect(counts.compatible).toBeGreaterThan(0.85 * (counts.compared - counts.refuted))
  expect(counts.refuted).toBeGreaterThan(0.1 * counts.compared)
  expect(counts.compatible).toBeGreaterThan(0.5 * counts.compared)
  expect(counts.values).toBeGreaterThan(30 * counts.compatible)
})

test("the codec accepts the same records as Ajv does with the original schema", { timeout: 3e6 }, () => {
  const generator = new Generator(seededRandom(SEED), false)
  for (let index = 0; index < PAIRS / 4; index++) {
    const [schema] = generator.pair()
    if (JSON.stringify(schema).includes("a(?!b)")) continue
    const codec = makeJsonCodec(source(schema))
    const valid = judge(schema, false)
    for (let count = 0; count < 20; count++) {
      const value = generator.valueFor(schema, schema, 4)
      const encode = (): unknown => codec.encode(JSON.stringify(value))
      if (valid(value)) expect(encode, JSON.stringify({ schema, value })).not.toThrow()
      else expect(encode, JSON.stringify({ schema, value })).toThrow("does not match the schema")
    }
  }
})
