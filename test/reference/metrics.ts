/**
 * Renders the metrics reference from the `MetricPage` calls in the source. A scrape would not be enough: some metrics depend on the
 * host, and others have samples, and thus labels, only in a cluster or after a failure. A smoke test compares the result with a scrape.
 */
import { CONDITIONS } from "@chronik-effect/core/conditions/Conditions.ts"
import { PROBLEM_KINDS } from "@chronik-effect/core/model/Problem.ts"
import { parseAst } from "rolldown/parseAst"
import { read } from "../tidy/Documents.ts"
import { listFiles, type Node, walk } from "../tidy/Source.ts"
import { code, codes, page, prose, table } from "./markdown.ts"

export interface DeclaredMetric {
  readonly name: string
  readonly kind: string
  readonly help: string
  /** The label names, each with the values that the source spells out. */
  readonly labels: ReadonlyMap<string, ReadonlyArray<string>>
}

const nodesOf = (node: Node): ReadonlyArray<Node> => walk(node).map(([one]) => one)
const nameOf = (node: unknown): string => String((node as Node | undefined)?.name)

/** Returns the initializer of the variable that `identifier` refers to: the last one with that name before it. */
const initializer = (identifier: Node, file: ReadonlyArray<Node>): Node | undefined =>
  file.findLast(
    (one) => one.type === "VariableDeclarator" && nameOf(one.id) === identifier.name && one.end < identifier.start
  )?.init as Node | undefined

/** Evaluates literals, concatenations, templates and constants. */
function textOf(node: Node, file: ReadonlyArray<Node>): string {
  if (node.type === "Literal") return String(node.value)
  if (node.type === "BinaryExpression" && node.operator === "+")
    return textOf(node.left as Node, file) + textOf(node.right as Node, file)
  if (node.type === "TemplateLiteral") {
    const parts = (node.quasis as Array<Node>).map(({ value }) => (value as { cooked: string }).cooked)
    return String.raw({ raw: parts }, ...(node.expressions as Array<Node>).map((one) => textOf(one, file)))
  }
  const constant = node.type === "Identifier" ? initializer(node, file) : undefined
  if (constant === undefined)
    throw new Error(`A metric's name and help must be constant text, but one has a ${node.type}.`)
  return textOf(constant, file)
}

/** Returns the label properties of all `[{ label }, value]` pairs in an expression or, failing that, in the variable that it starts with. */
function labelProperties(samples: Node, file: ReadonlyArray<Node>): ReadonlyArray<Node> {
  const nodes = nodesOf(samples)
  const objects = nodes.flatMap(({ type, elements }) => {
    const [first] = type === "ArrayExpression" ? (elements as Array<Node>) : []
    return first?.type === "ObjectExpression" ? [first] : []
  })
  if (objects.length > 0) return objects.flatMap(({ properties }) => properties as Array<Node>)
  const variable = nodes.find(({ type }) => type === "Identifier")
  const source = variable === undefined ? undefined : initializer(variable, file)
  if (source === undefined)
    throw new Error("Cannot find a metric's labels. Write its samples as [{ label }, value] pairs.")
  return labelProperties(source, file)
}

/** Returns a file's exported variables, positioned before everything else. */
const exportsOf = (file: ReadonlyArray<Node>): ReadonlyArray<Node> =>
  file
    .flatMap(({ declaration }) => ((declaration as Node | undefined)?.declarations ?? []) as Array<Node>)
    .map((one) => ({ ...one, end: -1 }))

function metricsIn(file: ReadonlyArray<Node>): ReadonlyArray<DeclaredMetric> {
  return file.flatMap((call) => {
    const callee = call.type === "CallExpression" ? (call.callee as Node) : undefined
    const method = nameOf(callee?.property)
    if (nameOf(callee?.object) !== "page" || !["counter", "gauge", "labelled", "histograms"].includes(method)) return []
    const args = call.arguments as Array<Node>
    const text = (index: number) => textOf(args[index]!, file)
    const labels = new Map<string, Array<string>>()
    for (const { key, value } of args[3] === undefined ? [] : labelProperties(args[3], file)) {
      const literal = (value as Node).type === "Literal" ? [String((value as Node).value)] : []
      labels.set(nameOf(key), [...(labels.get(nameOf(key)) ?? []), ...literal])
    }
    if (method === "labelled") return [{ name: text(0), kind: text(1), help: text(2), labels }]
    return [{ name: text(0), kind: method === "histograms" ? "histogram" : method, help: text(1), labels }]
  })
}

export const declaredMetrics = (): ReadonlyArray<DeclaredMetric> => {
  const files = [...listFiles("packages/server/src/admin/metrics"), "packages/server/src/progress/GroupPairs.ts"].map(
    (path) =>
      // The walk reads all kinds of node through one loose type, instead of the parser's union.
      nodesOf(parseAst(read(path), { lang: "ts" }) as unknown as Node)
  )
  const shared = files.flatMap(exportsOf)
  return files.flatMap((file) => metricsIn([...shared, ...file])).sort((a, b) => (a.name < b.name ? -1 : 1))
}

const labelText = ([name, values]: readonly [string, ReadonlyArray<string>]): string =>
  code(name) + (values.length === 0 ? "" : ` (${codes(values)})`)

export const metricsPage = (): string =>
  page(
    "Metrics reference",
    "Each node serves these metrics at `/metrics` on its admin port, in the Prometheus text format. For scraping, alerts and the dashboard, see [Monitoring](../monitoring.md).",
    "A histogram has the usual `_bucket`, `_sum` and `_count` series. A metric with labels may have no series until there is something to report: for example, follower lag exists only in a cluster. The disk metrics and `process_open_fds` are omitted if the node cannot measure them.",
    table(
      ["Metric", "Type", "Labels", "Description"],
      declaredMetrics().map(({ name, kind, labels, help }) => [
        code(name),
        kind,
        Array.from(labels, labelText).join(", "),
        prose(help)
      ])
    ),
    "The per-topic metrics (`chronik_topic_*`) cover at most 100 topics. If a node has more, it selects the " +
      "busiest ones. To keep counters continuous, it does not replace a selected topic when another becomes busier.",
    "## Problem kinds",
    "The `kind` label of `chronik_node_problems` has the values below. [Troubleshooting](../troubleshooting.md) explains them, and every `code` of `chronik_conditions`.",
    PROBLEM_KINDS.map((kind) => `- ${code(kind)}: ${prose(CONDITIONS[kind].summary)}`).join("\n")
  )
