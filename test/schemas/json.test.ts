/**
 * If a change is called compatible, the validators of Confluent's Java serializers accept the writer's data, in every
 * draft and through references. `PAIRS=20000 SEED=7` runs more cases. Needs Java and Maven.
 */
import { jsonFormat } from "@chronik-effect/schemas/json/JsonFormat.ts"
import type { SchemaSource } from "@chronik-effect/schemas/model/SchemaFormat.ts"
import { expect, it } from "vitest"
import { Generator, seededRandom } from "../../packages/schemas/test/json/SchemaPairs.ts"
import {
  DRAFT_4,
  DRAFT_6,
  DRAFT_7,
  DRAFT_2019,
  DRAFT_2020,
  source,
  times
} from "../../packages/schemas/test/json/Schemas.ts"
import type { JarSet } from "../kafka/Jars.ts"
import { runJava } from "./Java.ts"

const PAIRS = Number(process.env.PAIRS ?? 200)
const VALIDATORS: JarSet = {
  version: "json-validators",
  artifacts: ["com.github.erosb:everit-json-schema:1.14.8", "com.github.erosb:json-sKema:0.33.0"],
  transitive: true
}
const DRAFTS = [DRAFT_4, DRAFT_6, DRAFT_7, DRAFT_2019, DRAFT_2020]
const REFERENCE = "mem://input/other.json"

interface Result {
  readonly written: number
  readonly rejected?: string
  /** The validator cannot use a schema, such as a numeric `exclusiveMinimum` in draft 4. */
  readonly error?: string
}

const isCompatible = (reader: SchemaSource, writer: SchemaSource): boolean => {
  try {
    return jsonFormat.compare(jsonFormat.parse(reader), jsonFormat.parse(writer), false).length === 0
  } catch (error) {
    if (String(error).includes("too complex to compare")) return false
    throw error
  }
}

it("everit and json-sKema accept the writer's data with a compatible reader", { timeout: 600_000 }, async () => {
  const random = seededRandom(Number(process.env.SEED ?? 1))
  const cases = times(PAIRS, (index) => {
    const draft = DRAFTS[index % DRAFTS.length]!
    const modern = draft === DRAFT_2019 || draft === DRAFT_2020
    const generator = new Generator(random, modern)
    const pair = generator.pair()
    const values = [...new Set(times(60, (at) => JSON.stringify(generator.valueFor(pair[at % 2], pair[at % 2]!, 4))))]
    const beside = index % 6 === 0 ? { type: "array" } : {}
    const sources = pair.map((schema) =>
      index % 3 === 0
        ? source({ ...draft, ...beside, $ref: REFERENCE }, { [REFERENCE]: schema })
        : source({ ...draft, ...(schema as object) })
    )
    return sources.map((reader, side) => ({ reader, writer: sources[1 - side]!, modern, values }))
  })
    .flat()
    .filter(({ reader, writer }) => isCompatible(reader, writer))
  const results = await runJava<Result>("jsonOracle.java", VALIDATORS, cases)
  const failures = results.flatMap(({ rejected }, i) =>
    rejected ? JSON.stringify({ ...cases[i], values: rejected }) : []
  )
  const judged = results.filter(({ error }) => error === undefined).length
  const values = results.reduce((sum, { written }) => sum + written, 0)
  if (process.env.PAIRS) console.log({ compatible: cases.length, judged, values, failures: failures.length })
  expect(failures.sort((a, b) => a.length - b.length).slice(0, 20)).toEqual([])
  expect(judged).toBeGreaterThan(Math.max(PAIRS, 0.9 * cases.length))
  expect(values).toBeGreaterThan(5 * judged)
})
