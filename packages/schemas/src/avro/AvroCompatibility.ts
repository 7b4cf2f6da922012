/**
 * Decides whether a reader's schema can read all data of a writer's schema, and explains why not.
 *
 * It visits each pair of types once, breadth first. This handles recursive types and long chains of named types, and
 * reports a type with many uses once, with its shortest path.
 */
import { COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import { type Incompatibility, InvalidSchema } from "../model/SchemaFormat.ts"
import { Resolver } from "./AvroResolver.ts"
import { checkPair, checkRenaming, type Findings, isPlainlyReadable } from "./AvroRules.ts"
import { type AvroSchema, type AvroType, isNamed } from "./AvroType.ts"

const PATH_CHARACTERS_MAX = 2_000
/**
 * Small schemas are compared on the broker's event loop, so the limit on steps grows with the size of the schemas.
 * Comparing each type with one other type takes less than one step per five characters.
 */
const STEPS_BASE = 5_000
const STEPS_PER_CHARACTER = 1 / 2

interface Pair {
  readonly reader: AvroType
  readonly writer: AvroType
  readonly path: string
}

/** Starts a path with the name of the outermost type, and keeps only the end of a very long path. */
const extend = ({ reader, writer, path }: Pair, step: string): string => {
  const outermost = reader.kind === "union" ? writer : reader
  const whole = (path || (isNamed(outermost) ? outermost.name : outermost.kind)) + step
  return whole.length > PATH_CHARACTERS_MAX ? `...${whole.slice(-PATH_CHARACTERS_MAX / 2)}` : whole
}

export const budgetFor = (characters: number): ((steps: number) => void) => {
  const stepsMax = Math.min(STEPS_BASE + Math.ceil(characters * STEPS_PER_CHARACTER), COMPARISON_STEPS_MAX)
  let left = stepsMax
  return (steps) => {
    left -= steps
    if (left >= 0) return
    throw new InvalidSchema(
      `The schemas are too complex to compare in ${stepsMax} steps. ` +
        "Simplify them, or set the subject's compatibility level to NONE."
    )
  }
}

export const compareAvro = (reader: AvroSchema, writer: AvroSchema): ReadonlyArray<Incompatibility> => {
  const spend = budgetFor(reader.characters + writer.characters)
  const resolver = new Resolver(reader.root, writer.root, spend)
  const reasons: Array<Incompatibility> = []
  const root: Pair = { reader: reader.root, writer: writer.root, path: "" }
  const pairs = [root]
  const seen = new Map([[root.reader, new Set([root.writer])]])
  const findingsOf = (pair: Pair): Findings => ({
    resolver,
    spend,
    requires(reader, writer, step) {
      if (isPlainlyReadable(reader, writer) || seen.get(reader)?.has(writer)) return
      seen.set(reader, (seen.get(reader) ?? new Set()).add(writer))
      pairs.push({ reader, writer, path: step === "" ? pair.path : extend(pair, step) })
    },
    violates(rule, step, message) {
      if (reasons.length < INCOMPATIBILITIES_MAX) reasons.push({ rule, path: extend(pair, step), message: message() })
    }
  })
  for (const pair of pairs) {
    if (reasons.length === INCOMPATIBILITIES_MAX) break
    spend(1)
    checkPair(pair.reader, pair.writer, findingsOf(pair))
  }
  if (reasons.length === 0 && resolver.renames) checkRenaming(writer.root, findingsOf(root))
  return reasons
}
