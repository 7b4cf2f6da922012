/**
 * The compatibility rules for objects. An object's content model is open if it allows any value for a property that it
 * does not name, closed if it allows none, and partially open otherwise.
 */
import { propertyStep, quote } from "./JsonText.ts"
import { haveDifferentPrefixes } from "./PatternSyntax.ts"
import { collect, type Mode, PROVEN, type Prover, type Reasons, reason, sizeRules, under } from "./Prover.ts"
import { ANYTHING, inPlace, makeSchema, NOTHING, OBJECT, type Schema, STRING, valuesOf } from "./Schema.ts"
import { isClosed, type Shape } from "./Shape.ts"

export function objectRules(prover: Prover, reader: Schema, writer: Shape, mode: Mode): Reasons {
  const names = new Set(reader.properties.keys())
  if (reader.additionalProperties || reader.patternProperties.size > 0)
    for (const part of writer.parts) for (const name of part.properties.keys()) names.add(name)
  prover.spend((names.size + reader.required.size) / 5)
  return [
    ...collect(reader.required, (name) => requiredRules(prover, reader, writer, name, mode)),
    ...prover.inside(() => [
      ...collect(names, (name) => propertyRules(prover, reader, writer, name, mode)),
      ...unnamedPropertyRules(prover, reader, writer, mode),
      ...propertyNameRules(prover, reader, writer)
    ]),
    ...collect(reader.dependencies, ([name]) => dependencyRules(prover, reader, writer, name, mode)),
    ...sizeRules(reader, writer, "Properties")
  ]
}

/** Returns whether the writer names a property anywhere, including the branches that are still undecided. */
export function mentions(prover: Prover, writer: Shape, name: string): boolean {
  if (writer.values !== undefined) return true
  const found = new Set(writer.parts)
  const undecided = new Set(prover.cases.undecided(writer))
  for (const part of found) {
    if (part.properties.has(name) || part.required.has(name)) return true
    const decided =
      part.unions.length > 0 && writer.parts.includes(part) && !part.unions.some((one) => undecided.has(one))
    const next = inPlace(decided ? makeSchema({ ...part, unions: [] }) : part)
    prover.spend((decided ? 2 : 0.3) + next.length / 10)
    for (const one of next) found.add(one)
  }
  return false
}

/** A validator checks a default after it has filled it in. */
function defaultFits(prover: Prover, reader: Schema, name: string, holder: Schema): boolean {
  const { shapes, cases } = prover
  const value = shapes.of([shapes.derive("default", [holder], () => cases.literal(holder.default!))])
  const { parts } = shapes.property(shapes.of([reader]), name)
  return prover.inside(() => parts.every((part) => prover.accepts(part, value, "strict").length === 0))
}

function requiredRules(prover: Prover, reader: Schema, writer: Shape, name: string, mode: Mode): Reasons {
  if (writer.required.has(name)) return PROVEN
  const parts = prover.shapes.flatten(reader.properties.get(name) ?? ANYTHING)
  prover.spend(parts.length / 50)
  const fallback = mode === "exact" ? undefined : parts.find((part) => part.default !== undefined)
  if (fallback !== undefined && defaultFits(prover, reader, name, fallback)) return PROVEN
  const advice = fallback
    ? `correct its default: ${quote(fallback.default!)} does not match its schema`
    : "give it a default"
  const message = `The reader requires this property, but the writer may omit it. Make it optional, or ${advice}.`
  return reason("REQUIRED_PROPERTY_ADDED", message, propertyStep(name))
}

function propertyRules(prover: Prover, reader: Schema, writer: Shape, name: string, mode: Mode): Reasons {
  const { shapes } = prover
  const given = shapes.property(writer, name)
  const named = reader.properties.get(name)
  let additional = named ? undefined : reader.additionalProperties
  const matched = collect(reader.patternProperties, ([pattern, wanted]) => {
    prover.spend(0.1 + writer.parts.length / 10)
    const matches = prover.patterns.test(pattern, name)
    if (matches === false) return PROVEN
    if (matches === true) additional = undefined
    // If the pattern cannot be run but does match, then the writer's schemas for the same pattern apply too.
    const same = writer.parts.flatMap((part) => part.patternProperties.get(pattern) ?? [])
    return prover.accepts(wanted, shapes.of([...given.parts, ...same]), mode)
  })
  if (mode === "lenient" && additional === NOTHING) additional = undefined
  const wanted = named ?? additional
  const own = wanted ? prover.accepts(wanted, given, mode) : PROVEN
  if (own.length === 0 && matched.length === 0) return PROVEN
  const step = propertyStep(name)
  prover.spend(writer.parts.length / 10)
  if (named && !writer.parts.some((part) => part.properties.has(name))) {
    const changesType = given !== shapes.anything && (given.types & shapes.of([named]).types) === 0
    if (mode === "lenient" && !changesType && !mentions(prover, writer, name)) return PROVEN
    return addedProperty(given === shapes.anything, step)
  }
  if (additional !== NOTHING || own.length === 0) return under(step, [...own, ...matched], prover.spend)
  const message = "The writer may send this property, but the reader does not name it and allows no others."
  const advice = "Keep the property in the reader, or allow additional properties."
  return reason("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", `${message} ${advice}`, step)
}

function addedProperty(open: boolean, step: string): Reasons {
  return open
    ? reason(
        "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
        "The reader restricts this property, but the writer's object is open, so its data may hold any value under " +
          "this name. Use additionalProperties: false from the first version, or set the subject's " +
          "compatibilityPolicy to LENIENT.",
        step
      )
    : reason(
        "PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL",
        "The reader rejects values that the writer's additionalProperties or patternProperties allow under this " +
          "name. Accept those values too.",
        step
      )
}

/** Checks the properties that neither side names: for each of the reader's patterns, and then for the rest. */
function unnamedPropertyRules(prover: Prover, reader: Schema, writer: Shape, mode: Mode): Reasons {
  const { shapes } = prover
  const unnamed = (pattern: string | undefined): Shape => {
    const schemas = writer.parts.map((part) => {
      prover.spend(0.2 + part.patternProperties.size)
      const same = pattern === undefined ? undefined : part.patternProperties.get(pattern)
      if (same !== undefined) return same
      const possible = [...part.patternProperties].filter(([other]) =>
        pattern === undefined ? !reader.patternProperties.has(other) : !haveDifferentPrefixes(pattern, other)
      )
      const branches = [part.additionalProperties ?? ANYTHING, ...possible.map(([, schema]) => schema)]
      if (branches.length === 1 || branches[0] === ANYTHING) return branches[0]!
      return shapes.derive("anyOf", branches, () => makeSchema({ unions: [{ keyword: "anyOf", branches }] }))
    })
    return shapes.of(schemas)
  }
  // A branch that is still undecided may name or restrict more properties.
  const isOpen = (pattern: string | undefined): boolean =>
    unnamed(pattern) === shapes.anything && prover.cases.undecided(writer).length === 0
  const patterns = collect(reader.patternProperties, ([pattern, wanted]) => {
    if (mode === "lenient" && isOpen(pattern)) return PROVEN
    const reasons = prover.accepts(wanted, unnamed(pattern), mode)
    if (reasons.length === 0 || writer.parts.some((part) => part.patternProperties.has(pattern)))
      return under(".*", reasons, prover.spend)
    const message = `The reader restricts the properties that match ${quote(pattern)}, but the writer allows other values for them.`
    return reason("PATTERN_PROPERTY_ADDED", `${message} Remove the pattern from the reader's patternProperties.`, ".*")
  })
  if (reader.additionalProperties === undefined) return patterns
  if (mode === "lenient" && (reader.additionalProperties === NOTHING || isOpen(undefined))) return patterns
  const reasons = prover.accepts(reader.additionalProperties, unnamed(undefined), mode)
  if (reasons.length === 0 || reader.additionalProperties !== NOTHING)
    return [...patterns, ...under(".*", reasons, prover.spend)]
  const message = "The writer allows properties that the reader does not name, and the reader allows no others."
  const advice = "Keep the writer's additionalProperties and patternProperties."
  return [...patterns, ...reason("ADDITIONAL_PROPERTIES_REMOVED", `${message} ${advice}`)]
}

function propertyNameRules(prover: Prover, reader: Schema, writer: Shape): Reasons {
  const { shapes } = prover
  if (reader.propertyNames === undefined) return PROVEN
  const schemas = writer.parts.flatMap((part) => {
    const own = part.propertyNames ? [part.propertyNames] : []
    if (!isClosed(part)) return own
    const listed = (): Schema => makeSchema({ values: valuesOf([...part.properties.keys()]) })
    return [...own, shapes.derive("names", [part], listed)]
  })
  if (prover.accepts(reader.propertyNames, shapes.ofType(shapes.of(schemas), STRING), "exact").length === 0)
    return PROVEN
  const message = "The writer allows property names that the reader's propertyNames rejects. Loosen or remove it."
  return reason("PROPERTY_NAMES_NARROWED", message)
}

function dependencyRules(prover: Prover, reader: Schema, writer: Shape, name: string, mode: Mode): Reasons {
  const { shapes } = prover
  const present = shapes.derive(`has ${name}`, [], () => makeSchema({ types: OBJECT, required: new Set([name]) }))
  const given = shapes.of([
    ...writer.parts,
    present,
    ...writer.parts.flatMap((part) => part.dependencies.get(name) ?? [])
  ])
  const [first] = prover.accepts(reader.dependencies.get(name)!, given, mode)
  if (first === undefined) return PROVEN
  if (mode === "lenient" && mentions(prover, shapes.of([reader]), name) && !mentions(prover, writer, name))
    return PROVEN
  const context = `The reader has a dependency for objects with ${quote(name)} that the writer does not ensure.`
  return reason("DEPENDENCY_NARROWED", `${context} ${first.message}`, first.path)
}
