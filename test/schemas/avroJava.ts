/**
 * Compares our Avro parser, printer and compatibility check with Apache Avro's Java library, which also reads generated
 * data of each writer. Needs Java and Maven.
 */
import { avroFormat } from "@chronik-effect/schemas/avro/AvroFormat.ts"
import type { AvroSchema } from "@chronik-effect/schemas/avro/AvroType.ts"
import { InvalidSchema, type SchemaSource } from "@chronik-effect/schemas/model/SchemaFormat.ts"
import { randomPayload } from "../../packages/schemas/test/avro/RandomPayloads.ts"
import { type Node, Random, SchemaGenerator, toText } from "../../packages/schemas/test/avro/RandomSchemas.ts"
import type { JarSet } from "../kafka/Jars.ts"
import { runJava } from "./Java.ts"

/** `avroOracle.java` works around two changes of 1.12.2, in `textOf` and `read`. */
const AVRO: JarSet = {
  version: "avro-1.12.2",
  artifacts: ["org.apache.avro:avro:1.12.2", "org.slf4j:slf4j-nop:2.0.20"],
  transitive: true
}

export interface Pair {
  readonly reader: SchemaSource
  readonly writer: SchemaSource
  /** Records of the writer, in base64. */
  readonly payloads: Array<string>
}

interface Printed {
  readonly text?: string
  readonly error?: string
}

interface JavaResult {
  readonly reader: Printed
  readonly writer: Printed
  /** Empty if the pair is compatible. */
  readonly rules?: ReadonlyArray<string>
  /** Java gave no verdict, because one of the reader's fields matches several of the writer's. */
  readonly ambiguous?: true
  /** The exception of Java's reader. */
  readonly unreadable?: string
}

export interface Report {
  /** The number of pairs per outcome. */
  readonly counts: Record<string, number>
  readonly differences: ReadonlyArray<string>
}

const generatePair = (random: Random): Pair => {
  const generator = new SchemaGenerator(random)
  const references = Array.from({ length: random.percent(20) ? 1 + random.below(3) : 0 }, () => generator.named("", 1))
  const root = references.length > 0 && random.percent(40) ? [...generator.defined] : generator.root()
  const before: Array<Node> = [...references, root]
  const after = [...before]
  for (let n = random.below(4); n >= 0; n--) {
    const i = random.below(after.length)
    after[i] = generator.mutate(after[i])
  }
  if (random.percent(8)) after.push(generator.damage(after.pop()))
  const [reader, writer] = random.shuffled([before, after]).map((schemas) => ({
    text: toText(schemas.at(-1), random.below(2)),
    references: schemas.slice(0, -1).map((schema, i) => ({ name: `reference${i}`, text: toText(schema) }))
  }))
  return { reader: reader!, writer: writer!, payloads: [] }
}

const tryParse = (source: SchemaSource): AvroSchema | InvalidSchema => {
  try {
    return avroFormat.parse(source)
  } catch (error) {
    if (error instanceof InvalidSchema) return error
    throw error
  }
}

/** Returns `count` pairs that our parser accepts, and the invalid pairs that were generated between them. */
export const generatePairs = (seed: number, count: number): ReadonlyArray<Pair> => {
  const random = new Random(seed)
  const pairs: Array<Pair> = []
  for (let valid = 0; valid < count;) {
    const pair = generatePair(random)
    pairs.push(pair)
    const writer = tryParse(pair.writer)
    if (writer instanceof InvalidSchema || tryParse(pair.reader) instanceof InvalidSchema) continue
    valid++
    for (let n = 0; n < 12; n++) {
      const payload = randomPayload(writer.root, random)
      if (payload !== undefined) pair.payloads.push(Buffer.from(payload).toString("base64"))
    }
  }
  return pairs
}

const textDifference = (source: SchemaSource, ours: AvroSchema | InvalidSchema, java: Printed): string | undefined => {
  if (ours instanceof InvalidSchema) return java.error === undefined ? `only Java accepts: ${ours.message}` : undefined
  if (java.error !== undefined) return `only Java rejects: ${java.error}`
  const text = avroFormat.print(ours, false)
  if (text !== java.text) return `the texts differ:\n${text}\n${java.text}`
  const again = avroFormat.print(avroFormat.parse({ ...source, text }), false)
  return again === text ? undefined : `the text changes when it is printed again:\n${text}\n${again}`
}

/** Returns the outcomes to count, and the difference if there is one. */
const judge = (pair: Pair, java: JavaResult): readonly [ReadonlyArray<string>, string | undefined] => {
  const [reader, writer] = [tryParse(pair.reader), tryParse(pair.writer)]
  // We accept hyphens and leading digits in a namespace on purpose, as Java did before 1.12.
  if ([java.reader, java.writer].some(({ error }) => /Namespace part "[\w-]+"/.test(error ?? ""))) {
    return [["a namespace that Java rejects since 1.12"], undefined]
  }
  const difference =
    textDifference(pair.reader, reader, java.reader) ?? textDifference(pair.writer, writer, java.writer)
  if (difference !== undefined) return [[], difference]
  if (reader instanceof InvalidSchema || writer instanceof InvalidSchema) return [["invalid"], undefined]
  const rules = new Set(avroFormat.compare(reader, writer, false).map(({ rule }) => rule))
  if (rules.size === 0 && java.unreadable !== undefined) return [[], `Java cannot read the data: ${java.unreadable}`]
  if (rules.size > 0 && java.rules?.length === 0) {
    if (java.unreadable !== undefined) return [["Java's check passes, but its reader fails"], undefined]
    // A writer can have no finite value, the data can miss a branch, and Java can return a wrong value.
    return [[pair.payloads.length === 0 ? "no data" : "stricter than Java's reader"], undefined]
  }
  if (java.ambiguous) return [[`no verdict from Java, ${rules.size === 0 ? "compatible" : "incompatible"}`], undefined]
  // We report the reason inside a union's branch where Java reports the union, so we may report more rules than Java.
  const required = java.rules!.filter((rule) => rule !== "MISSING_UNION_BRANCH" && rule !== "UNCLEAR")
  const agrees = (rules.size === 0) === (java.rules!.length === 0) && required.every((rule) => rules.has(rule))
  if (!agrees) return [[], `the verdicts differ: ours [${[...rules]}], Java's [${java.rules}]`]
  return [rules.size === 0 ? ["compatible"] : ["incompatible", ...rules], undefined]
}

export const compareWithJava = async (pairs: ReadonlyArray<Pair>): Promise<Report> => {
  const results = await runJava<JavaResult>("avroOracle.java", AVRO, pairs)
  const counts: Record<string, number> = {}
  const differences: Array<string> = []
  for (const [i, pair] of pairs.entries()) {
    const [outcomes, difference] = judge(pair, results[i]!)
    for (const outcome of outcomes) counts[outcome] = (counts[outcome] ?? 0) + 1
    if (difference !== undefined) differences.push(`${difference}\n${JSON.stringify([pair.reader, pair.writer])}`)
  }
  return { counts, differences }
}
