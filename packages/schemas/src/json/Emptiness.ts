/** Proves that a shape has no value. That shows that two branches of a `oneOf` do not overlap, or that a `not` is harmless. */
import type { Prover } from "./Prover.ts"
import { ARRAY, isAsTight, NUMBER, OBJECT, STRING, type Values } from "./Schema.ts"
import type { Shape } from "./Shape.ts"

/** Returns whether two shapes plainly share no value: by type, by enum, or by the enum of a required property. */
export function areDistinct(prover: Prover, a: Shape, b: Shape): boolean {
  const { shapes, spend } = prover
  const differ = (first: Values | undefined, second: Values | undefined): boolean => {
    if (first === undefined || second === undefined) return false
    spend(first.size / 50)
    for (const key of first.keys()) if (second.has(key)) return false
    return true
  }
  spend(0.1)
  const shared = a.types & b.types
  if (shared === 0 || differ(a.values, b.values)) return true
  if (shared !== OBJECT) return false
  for (const name of a.tags ?? findTags(prover, a)) {
    spend(0.05)
    if (differ(shapes.property(a, name).values, shapes.property(b, name).values)) return true
  }
  return false
}

/** OpenAPI demands that the data has its discriminator, and pydantic relies on that instead of listing it as required. */
function presentNames(shape: Shape): Array<string> {
  return [...shape.required, ...shape.parts.flatMap((part) => part.discriminator ?? [])]
}

function findTags({ shapes, spend }: Prover, shape: Shape): ReadonlyArray<string> {
  spend(shape.required.size / 10)
  shape.tags = presentNames(shape).filter((name) => shapes.property(shape, name).values !== undefined)
  return shape.tags
}

export function provesEmpty(prover: Prover, shape: Shape): boolean {
  const { shapes, cases, equivalence } = prover
  if (shape.types === 0) return true
  const excluded = cases.excluded(shape)
  if (excluded.some((schema) => shape.parts.some((part) => equivalence.same(schema, part)))) return true
  const types = shape.types & ~impossibleTypes(prover, shape)
  if (types === 0) return true
  const rest = shapes.ofType(shape, types)
  for (const schema of excluded) {
    if (areDistinct(prover, rest, shapes.of([schema]))) continue
    if (prover.accepts(schema, rest, "exact").length === 0) return true
  }
  const [choice] = cases.undecided(shape)
  return choice !== undefined && cases.of(choice).every((one) => prover.isEmpty(shapes.narrow(rest, one)))
}

function impossibleTypes(prover: Prover, shape: Shape): number {
  const { shapes } = prover
  const { minimum, maximum, types } = shape
  let impossible = 0
  if (minimum && maximum && isAsTight(minimum, { value: maximum.value, exclusive: !maximum.exclusive }, 1))
    impossible |= NUMBER
  if (types & STRING && (shape.minLength > shape.maxLength || noListedStringMatches(prover, shape)))
    impossible |= STRING
  if (shape.minItems > shape.maxItems) impossible |= ARRAY
  if (shape.minProperties > shape.maxProperties) impossible |= OBJECT
  prover.spend(shape.required.size / 5)
  prover.inside(() => {
    if (types & ARRAY && shape.minItems > 0 && prover.isEmpty(shapes.item(shape, 0))) impossible |= ARRAY
    if (types & OBJECT && presentNames(shape).some((name) => prover.isEmpty(shapes.property(shape, name))))
      impossible |= OBJECT
  })
  return impossible
}

function noListedStringMatches({ patterns, spend }: Prover, { values, parts }: Shape): boolean {
  if (values === undefined) return false
  spend((values.size * parts.length) / 50)
  return [...values.values()].every(
    (value) =>
      typeof value !== "string" ||
      parts.some(({ pattern }) => pattern !== undefined && patterns.test(pattern, value) === false)
  )
}
