/**
 * Proves that a reader's schema accepts all data of a writer's schema. Whatever it cannot prove is incompatible.
 *
 * The writer is a `Shape`, and the reader is checked one `allOf` part at a time. If the rules fail for the whole shape,
 * the comparison splits the shape into cases and tries each. A proof that meets itself again inside a property or an
 * item holds by induction, because data is finite. That is how circular references end.
 */
import { COMPARISON_STEPS_MAX, INLINE_CHARACTERS_MAX } from "../model/Limits.ts"
import { InvalidSchema } from "../model/SchemaFormat.ts"
import { arrayRules } from "./ArrayRules.ts"
import { Cases, type Choice } from "./Cases.ts"
import { combinationRules } from "./CombinationRules.ts"
import { provesEmpty } from "./Emptiness.ts"
import { Equivalence } from "./Equivalence.ts"
import { objectRules } from "./ObjectRules.ts"
import { Patterns, type Spend } from "./Patterns.ts"
import { collect, type Mode, PROVEN, type Prover, type Reasons, reason } from "./Prover.ts"
import { ANYTHING, ARRAY, OBJECT, type Schema } from "./Schema.ts"
import { type Shape, Shapes } from "./Shape.ts"
import { typeRules, valueRules } from "./ValueRules.ts"

/** The number of proofs that may wait for each other. Each takes about 3 kB of Node's stack of 984 kB. */
const OPEN_GOALS_MAX = 200
/** The registry compares small schemas on the event loop, so they get fewer steps. */
const SMALL_STEPS_MAX = 20_000

const UNPROVEN = reason("NOT_PROVEN", "The reader may reject values of the writer. Keep the writer's schema here.")

type Claim = Mode | `whole ${Mode}` | "empty"

interface Goal {
  /** Undefined while the proof runs. */
  reasons: Reasons | undefined
  readonly depth: number
  /** Whether another proof has assumed this one. */
  assumed: boolean
}

export class Comparison implements Prover {
  readonly spend: Spend
  readonly patterns: Patterns
  readonly shapes: Shapes
  readonly cases: Cases
  readonly equivalence: Equivalence
  private readonly goals = new Map<Claim, Map<Shape, Map<Schema, Goal>>>()
  /** The goals that were proven, in order, each with the map that holds it. */
  private readonly proven: Array<readonly [Map<Schema, Goal>, Schema]> = []
  /** How many properties and items lie between the root and the current value. */
  private depth = 0
  private open = 0

  /** `characters` is the size of both schemas with their references. */
  constructor(characters: number) {
    const limit = characters <= INLINE_CHARACTERS_MAX ? SMALL_STEPS_MAX : COMPARISON_STEPS_MAX
    let left = limit
    this.spend = (steps) => {
      left -= steps
      if (left < 0) throw tooComplex(`takes more than ${limit} steps`)
    }
    this.patterns = new Patterns(this.spend)
    this.shapes = new Shapes(this.spend, this.patterns)
    this.cases = new Cases(this.shapes, this.spend)
    this.equivalence = new Equivalence(this.spend)
  }

  accepts(reader: Schema, writer: Shape, mode: Mode): Reasons {
    return collect(this.shapes.flatten(reader), (part) => this.byCases(part, writer, mode))
  }

  acceptsWhole(reader: Schema, writer: Shape, mode: Mode): Reasons {
    return collect(this.shapes.flatten(reader), (part) =>
      this.isSettled(part, writer)
        ? PROVEN
        : this.prove(`whole ${mode}`, part, writer, () => this.rules(part, writer, mode))
    )
  }

  isEmpty(shape: Shape): boolean {
    return this.prove("empty", ANYTHING, shape, () => (provesEmpty(this, shape) ? PROVEN : UNPROVEN)).length === 0
  }

  inside<Result>(prove: () => Result): Result {
    this.depth++
    const result = prove()
    this.depth--
    return result
  }

  private isSettled(part: Schema, writer: Shape): boolean {
    this.spend(0.1)
    return part.bare || writer.types === 0 || writer.parts.some((given) => this.equivalence.same(part, given))
  }

  private byCases(part: Schema, writer: Shape, mode: Mode): Reasons {
    if (this.isSettled(part, writer)) return PROVEN
    return this.prove(mode, part, writer, () => {
      const whole = this.rules(part, writer, mode)
      if (whole.length === 0) return PROVEN
      const choice = this.nextChoice(part, writer)
      const cases = choice ? this.cases.of(choice) : this.cases.ofValues(writer)
      if (cases === undefined) return this.isEmpty(writer) ? PROVEN : whole
      for (const one of cases) {
        const reasons = this.byCases(part, this.shapes.narrow(writer, one), mode)
        // The reasons for a single value or type are more precise only if the reader has branches to choose from.
        if (reasons.length > 0) return choice || part.unions.length > 0 ? reasons : whole
      }
      return PROVEN
    })
  }

  /** Prefers the writer's version of the reader's union, so that the writer's other unions do not multiply the cases. */
  private nextChoice(part: Schema, writer: Shape): Choice | undefined {
    const choices = this.cases.undecided(writer)
    const wanted = part.unions[0]?.branches[0]
    if (wanted === undefined || choices.length < 2) return choices[0]
    return choices.find((one) => "branches" in one && this.equivalence.same(one.branches[0]!, wanted)) ?? choices[0]
  }

  private rules(reader: Schema, writer: Shape, mode: Mode): Reasons {
    this.spend(1 + writer.parts.length / 2)
    const types = typeRules(reader, writer)
    const shared = reader.types & writer.types
    if (shared === 0) return types
    const unevaluated = this.shapes.unevaluated(reader, "reader")
    return [
      ...types,
      ...valueRules(this, reader, writer),
      ...(shared & ARRAY ? arrayRules(this, reader, writer, mode) : PROVEN),
      ...(shared & OBJECT ? objectRules(this, reader, writer, mode) : PROVEN),
      ...combinationRules(this, reader, writer, mode),
      ...(unevaluated ? this.rules(unevaluated, writer, mode) : PROVEN)
    ]
  }

  /** Runs a proof once, and remembers its result. */
  private prove(claim: Claim, reader: Schema, writer: Shape, run: () => Reasons): Reasons {
    const byShape = this.goals.get(claim) ?? new Map<Shape, Map<Schema, Goal>>()
    const goals = byShape.get(writer) ?? new Map<Schema, Goal>()
    const known = goals.get(reader)
    this.spend(known ? 0.2 + (known.reasons?.length ?? 0) / 20 : 1)
    if (known?.reasons) return known.reasons
    if (known) {
      // Induction needs a smaller value. For the same value, the proof would be circular.
      if (known.depth === this.depth) return UNPROVEN
      known.assumed = true
      return PROVEN
    }
    if (++this.open > OPEN_GOALS_MAX) throw tooComplex("follows too long a chain of changed subschemas")
    const goal: Goal = { reasons: undefined, depth: this.depth, assumed: false }
    this.goals.set(claim, byShape.set(writer, goals.set(reader, goal)))
    const provenBefore = this.proven.length
    goal.reasons = run()
    this.open--
    if (goal.reasons.length === 0) this.proven.push([goals, reader])
    // The proofs since this one started may rest on it, so they fall with it.
    else if (goal.assumed) for (const [holder, key] of this.proven.splice(provenBefore)) holder.delete(key)
    return goal.reasons
  }
}

const tooComplex = (what: string): InvalidSchema =>
  new InvalidSchema(
    `The schemas are too complex to compare: the comparison ${what}. ` +
      "Simplify the schema, or set the subject's compatibility level to NONE."
  )
