/**
 * Turns any number of conditions into a few lines for a person: each cause with its advice once, and then its effects.
 * `doctor`, `cluster status` and the console show these lines. It does not load the table, so the console can use it.
 *
 * A line consists of whole fields: no text is cut or searched. A condition without an `observation`, such as a very
 * long one, shows its whole message. Each condition appears under exactly one cause, in a line or in a count.
 */
import { assert } from "../base/Assert.ts"
import { isProblemKind } from "../model/Problem.ts"
import { plural } from "../text/Plural.ts"
import { countOf, type Listed, type Merged, mergedByNodes } from "./Lists.ts"

interface Diagnosed extends Listed {
  readonly severity: string
  readonly observation?: string | undefined
  readonly advice?: ReadonlyArray<string> | undefined
}

export interface Line {
  readonly code: string
  readonly severity: string
  readonly text: string
}

/** The conditions of one code that no other condition explains. */
export interface Cause {
  readonly code: string
  readonly lines: ReadonlyArray<Line>
  /** What all the lines would end with. */
  readonly advice: string
  /** One line per code. */
  readonly effects: ReadonlyArray<Line>
}

const SHOWN_MAX = 5
const NAMED_MAX = 3

/** Whether the condition makes its node unhealthy, or means that the node has sent no report. */
export const isNodeProblem = (code: string): boolean => isProblemKind(code) || code === "down" || code === "unreachable"

/** Returns the message, or a part of it, after the nodes that have the condition. */
export function textOf({ condition, nodes, prefix }: Merged<Listed>, body: string = condition.message): string {
  const { code, reason } = condition
  if (!isNodeProblem(code)) return prefix + body
  const place = reason.topic === undefined ? "" : ` on ${reason.topic}-${reason.partition}`
  return `${nodes.length === 1 ? "Node" : "Nodes"} ${nodes.join(", ")}, ${code}${place}: ${body}`
}

/** Returns the entries that the advice of every condition ends with. A single condition keeps its advice in its line. */
function sharedAdvice(conditions: ReadonlyArray<Diagnosed>): ReadonlyArray<string> {
  if (conditions.length === 1) return []
  const lists = conditions.map(({ advice = [] }) => advice)
  const first = lists[0]!
  const lastOwn = first.findLastIndex((entry, at) => lists.some((list) => list.at(at - first.length) !== entry))
  return first.slice(lastOwn + 1)
}

/** Returns what a condition says, without its last `shared` entries of advice. */
const ownText = ({ message, observation, advice = [] }: Diagnosed, shared: number): string =>
  observation === undefined ? message : [observation, ...advice.slice(0, advice.length - shared)].join(" ")

/** Names the first few, and counts the rest. */
function othersText(others: ReadonlyArray<Merged<Listed>>, omitted: number): string {
  const names = others.flatMap(({ condition: { reason }, nodes }) => {
    const name = reason.group ?? (reason.partition === undefined ? reason.topic : `${reason.topic}-${reason.partition}`)
    return typeof name === "string" ? name : nodes.map((node) => `node ${node}`)
  })
  const count = others.length + omitted
  const named = [...new Set(names)].slice(0, NAMED_MAX)
  const cases = `${plural(count, "more case")} like this`
  if (named.length === 0) return `${cases}.`
  return `${cases}${count > named.length ? ", such as" : ":"} ${named.join(", ")}.`
}

const worstFirst = <C extends Diagnosed>(conditions: ReadonlyArray<C>): ReadonlyArray<C> =>
  conditions.toSorted((a, b) => Number(b.severity === "problem") - Number(a.severity === "problem"))

const byCode = <C extends Diagnosed>(conditions: ReadonlyArray<C>): ReadonlyArray<ReadonlyArray<C>> => [
  ...Map.groupBy(worstFirst(conditions), ({ code }) => code).values()
]

const lineOf = ({ code, severity }: Diagnosed, text: string): Line => ({ code, severity, text })

/** An effect ends with its cause, so it needs no advice. */
function effectOf(alike: ReadonlyArray<Diagnosed>): Line {
  const [first, ...others] = mergedByNodes(alike)
  const omitted = countOf(alike) - alike.length
  const text = textOf(first!, first!.condition.observation)
  return lineOf(first!.condition, others.length + omitted > 0 ? `${text} ${othersText(others, omitted)}` : text)
}

function causeOf(alike: ReadonlyArray<Diagnosed>, effects: ReadonlyArray<Diagnosed>): Cause {
  assert(alike.length > 0, "an effect must be listed together with its cause")
  const merged = mergedByNodes(alike)
  const shown = merged.slice(0, SHOWN_MAX)
  const others = merged.slice(SHOWN_MAX)
  const shared = sharedAdvice(shown.map(({ condition }) => condition))
  const lines = shown.map((one) => lineOf(one.condition, textOf(one, ownText(one.condition, shared.length))))
  const omitted = countOf(alike) - alike.length
  const { condition: next } = others[0] ?? shown.at(-1)!
  if (others.length + omitted > 0) lines.push(lineOf(next, othersText(others, omitted)))
  return { code: alike[0]!.code, lines, advice: shared.join(" "), effects: byCode(effects).map(effectOf) }
}

/** Returns the causes, those with a problem among their lines or effects first. */
export function diagnosisOf(conditions: ReadonlyArray<Diagnosed>): ReadonlyArray<Cause> {
  const roots = new Set(conditions.flatMap(({ code, causedBy }) => (causedBy === undefined ? code : [])))
  // A caller may have left out the cause.
  const isEffect = ({ causedBy }: Diagnosed): boolean => causedBy !== undefined && roots.has(causedBy)
  const families = Map.groupBy(worstFirst(conditions), (one) => (isEffect(one) ? one.causedBy! : one.code))
  return Array.from(families.values(), (family) =>
    causeOf(
      family.filter((one) => !isEffect(one)),
      family.filter(isEffect)
    )
  )
}
