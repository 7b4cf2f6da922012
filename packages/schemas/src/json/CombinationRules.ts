/** The compatibility rules for the reader's `anyOf`, `oneOf`, `not` and `if`. */
import { areDistinct } from "./Emptiness.ts"
import { quote } from "./JsonText.ts"
import { mentions } from "./ObjectRules.ts"
import { collect, type Mode, PROVEN, type Prover, type Reasons, reason } from "./Prover.ts"
import { type Condition, makeSchema, OBJECT, type Schema, typeNames, type Union } from "./Schema.ts"
import type { Shape } from "./Shape.ts"
import { describeValues } from "./ValueChecks.ts"

export function combinationRules(prover: Prover, reader: Schema, writer: Shape, mode: Mode): Reasons {
  const rejects = reader.not && !prover.isEmpty(prover.shapes.narrow(writer, reader.not))
  const message = "The reader's not may exclude values that the writer allows. Exclude no more than the writer does."
  return [
    ...collect(reader.unions, (union) => unionRules(prover, union, writer, mode)),
    ...(rejects ? reason("NOT_EXTENDED", message) : PROVEN),
    ...(reader.condition ? conditionRules(prover, reader.condition, writer, mode) : PROVEN)
  ]
}

function unionRules(prover: Prover, { keyword, branches }: Union, writer: Shape, mode: Mode): Reasons {
  const candidates = [...branches.entries()].filter(([, one]) => !areDistinct(prover, writer, prover.shapes.of([one])))
  // Trying an unchanged branch first saves a full comparison with every branch before it.
  const unchanged = candidates.find(([, one]) => writer.parts.some((part) => prover.equivalence.same(one, part)))
  let ambiguous: Reasons | undefined
  let closest: Reasons | undefined
  for (const [index, branch] of unchanged ? [unchanged] : candidates) {
    const reasons = prover.acceptsWhole(branch, writer, mode)
    if (reasons.length < (closest?.length ?? Infinity)) closest = reasons
    if (reasons.length > 0) continue
    if (keyword === "anyOf") return PROVEN
    const second = candidates.find(([other, one]) => other !== index && mayMatch(prover, one, writer, mode))
    if (second === undefined) return PROVEN
    ambiguous ??= reason(
      "ONE_OF_AMBIGUOUS",
      `A value of the writer may match both branch ${index + 1} and branch ${second[0] + 1} of the reader's oneOf, ` +
        "which then rejects it. Use anyOf, or give each branch a required property with its own const."
    )
    // A closed branch may have passed only because it skips properties, so a later branch can still be the right one.
    if (mode !== "lenient") break
  }
  const message = `No branch of the reader's ${keyword} accepts the writer's ${describe(prover, writer)}.`
  return ambiguous ?? closest ?? reason("UNION_BRANCH_REMOVED", `${message} Add a branch for it.`)
}

function mayMatch(prover: Prover, branch: Schema, writer: Shape, mode: Mode): boolean {
  let both = prover.shapes.narrow(writer, branch)
  if (mode === "lenient" && [...both.required].some((name) => !mentions(prover, writer, name)))
    both = prover.shapes.ofType(both, both.types & ~OBJECT)
  return !prover.isEmpty(both)
}

function describe(prover: Prover, writer: Shape): string {
  if (writer.values !== undefined) return describeValues(writer.values)
  const types = typeNames(writer.types).join(", ")
  for (const name of writer.required) {
    prover.spend(0.1)
    const { values } = prover.shapes.property(writer, name)
    if (values !== undefined) return `${types} whose ${quote(name)} is ${describeValues(values)}`
  }
  return types
}

function conditionRules(prover: Prover, { test, met, unmet }: Condition, writer: Shape, mode: Mode): Reasons {
  const { shapes, cases, equivalence } = prover
  const same = writer.parts.flatMap(({ condition }) =>
    condition && equivalence.same(condition.test, test) ? [cases.of(condition)] : []
  )
  return collect([met, unmet].entries(), ([index, wanted]) => {
    if (wanted.bare && wanted.allOf.length === 0) return PROVEN
    const assumed = index === 0 ? test : shapes.derive("not", [test], () => makeSchema({ not: test }))
    const given = shapes.of([...writer.parts, assumed, ...same.map((both) => both[index]!)])
    const [first] = prover.accepts(wanted, given, mode)
    if (first === undefined) return PROVEN
    const context = `The reader's ${index === 0 ? "then" : "else"} may reject values of the writer.`
    return reason("CONDITION_NARROWED", `${context} ${first.message}`, first.path)
  })
}
