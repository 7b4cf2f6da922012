/**
 * Decides whether a reader's schema can read all data of a writer's schema, and explains why not.
 *
 * Each pair of types counts as compatible until a rule fails, and a failure then spreads to the pairs that depend on
 * it. This handles recursive types, visits each pair once, and needs no recursion for long chains of named types.
 */
import { COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import { type Incompatibility, InvalidSchema } from "../model/SchemaFormat.ts"
import { BranchIndex, checkPair, type Findings, label, readsPrimitive } from "./AvroRules.ts"
import { type AvroSchema, type AvroType, isNamed, type UnionType } from "./AvroType.ts"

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
  readonly dependents: Array<Pair>
  failed: boolean
  /** For a choice, the number of branches that have been tried. */
  tried: number
}

/** A choice is compatible if any branch of the reader's union is. All other pairs need all their inner pairs. */
const isChoice = (pair: Pair): pair is Pair & { readonly reader: UnionType } =>
  pair.reader.kind === "union" && pair.writer.kind !== "union"

class Comparison implements Findings {
  private readonly pairs = new Map<AvroType, Map<AvroType, Pair>>()
  private readonly indexes = new Map<UnionType, BranchIndex>()
  private readonly unchecked: Array<Pair> = []
  private readonly failures: Array<Pair> = []
  private current: Pair
  private steps = 0
  private readonly stepsMax: number
  readonly root: Pair

  constructor(reader: AvroSchema, writer: AvroSchema) {
    const proportional = STEPS_BASE + Math.ceil((reader.characters + writer.characters) * STEPS_PER_CHARACTER)
    this.stepsMax = Math.min(proportional, COMPARISON_STEPS_MAX)
    this.root = this.pair(reader.root, writer.root)
    this.current = this.root
    for (let pair = this.unchecked.pop(); pair !== undefined; pair = this.unchecked.pop()) {
      this.spend(1)
      this.current = pair
      if (isChoice(pair)) {
        const branch = this.candidate(pair.reader, pair.writer, pair.tried++)
        if (branch === undefined) this.violates()
        else this.requires(branch, pair.writer)
      } else checkPair(pair.reader, pair.writer, this)
      while (this.failures.length > 0) {
        for (const dependent of this.failures.pop()!.dependents) this.innerFailed(dependent)
      }
    }
  }

  requires(reader: AvroType, writer: AvroType): void {
    if (readsPrimitive(reader, writer)) return
    const inner = this.pair(reader, writer)
    if (inner.failed) this.innerFailed(this.current)
    else inner.dependents.push(this.current)
  }

  violates(): void {
    this.fail(this.current)
  }

  spend(steps: number): void {
    this.steps += steps
    if (this.steps <= this.stepsMax) return
    throw new InvalidSchema(
      `The schemas are too complex to compare in ${this.stepsMax} steps. ` +
        "Simplify them, or set the subject's compatibility level to NONE."
    )
  }

  candidate(union: UnionType, writer: AvroType, n: number): AvroType | undefined {
    if (!this.indexes.has(union)) this.indexes.set(union, new BranchIndex(union, this))
    return this.indexes.get(union)!.candidate(writer, n)
  }

  find(reader: AvroType, writer: AvroType): Pair | undefined {
    return this.pairs.get(reader)?.get(writer)
  }

  private pair(reader: AvroType, writer: AvroType): Pair {
    const known = this.find(reader, writer)
    if (known !== undefined) return known
    const pair: Pair = { reader, writer, dependents: [], failed: false, tried: 0 }
    this.pairs.set(reader, (this.pairs.get(reader) ?? new Map()).set(writer, pair))
    this.unchecked.push(pair)
    return pair
  }

  private innerFailed(pair: Pair): void {
    if (isChoice(pair)) this.unchecked.push(pair)
    else this.fail(pair)
  }

  private fail(pair: Pair): void {
    if (!pair.failed) this.failures.push(pair)
    pair.failed = true
  }
}

/** Starts a path with the name of the outermost type, and keeps only the end of a very long path. */
const extend = (path: string, { reader, writer }: Pair, step: string): string => {
  const outermost = reader.kind === "union" ? writer : reader
  const whole = (path || (isNamed(outermost) ? outermost.name : outermost.kind)) + step
  return whole.length > PATH_CHARACTERS_MAX ? `...${whole.slice(-PATH_CHARACTERS_MAX / 2)}` : whole
}

/**
 * Walks the failed pairs breadth first, so that a type with many uses is reported once, with its shortest path.
 *
 * If a reader's union has a branch for the writer's type, the reason is reported inside that branch. Java reports only
 * MISSING_UNION_BRANCH there, which does not name the field that changed.
 */
const explain = (comparison: Comparison): ReadonlyArray<Incompatibility> => {
  const reasons: Array<Incompatibility> = []
  const paths = new Map<Pair, string>([[comparison.root, ""]])
  for (const [pair, path] of paths) {
    if (reasons.length === INCOMPATIBILITIES_MAX) break
    const findings: Findings = {
      requires: (reader, writer, step) => {
        const inner = comparison.find(reader, writer)
        if (inner?.failed && !paths.has(inner)) paths.set(inner, step === "" ? path : extend(path, pair, step))
      },
      violates: (rule, step, message) => {
        if (reasons.length === INCOMPATIBILITIES_MAX) return
        reasons.push({ rule, path: extend(path, pair, step), message: message() })
      },
      // The comparison has already counted these pairs.
      spend: () => {}
    }
    if (!isChoice(pair)) {
      checkPair(pair.reader, pair.writer, findings)
      continue
    }
    const branch = comparison.candidate(pair.reader, pair.writer, 0)
    if (branch !== undefined) findings.requires(branch, pair.writer, "")
    else {
      findings.violates(
        "MISSING_UNION_BRANCH",
        "",
        () =>
          `The reader's union has no branch for the writer's type, ${label(pair.writer)}. Add the type to the union.`
      )
    }
  }
  return reasons
}

export const compareAvro = (reader: AvroSchema, writer: AvroSchema): ReadonlyArray<Incompatibility> => {
  const comparison = new Comparison(reader, writer)
  return comparison.root.failed ? explain(comparison) : []
}
