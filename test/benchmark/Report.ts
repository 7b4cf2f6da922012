/**
 * Formats the results of `npm run bench -- peers`: as text while it runs, and as one Markdown table at the end.
 */
import { KAFKA_VERSION } from "../kafka/Jars.ts"
import { BASELINE, BEFORE, KAFKA, KAFKA_FSYNC, OURS } from "./Candidates.ts"
import { format, median } from "./Numbers.ts"
import type { Figures } from "./Rows.ts"

/** The figures of each round, by candidate. */
export type Rounds = Record<string, Array<Figures>>

/** A figure to report. */
export interface Line {
  /** The key in `Figures`. */
  readonly name: string
  readonly label: string
  /** Reports the mean instead of the median. */
  readonly mean?: boolean
  /** Adds each candidate's figure divided by that of chronik-effect. */
  readonly ratio?: boolean
}

/** How long each candidate needed the row's load before it was measured. */
export const WARM_UP_LINE: Line = { name: "warmUp", label: "warm-up, s" }

export interface Result {
  readonly nodes: number
  readonly title: string
  readonly lines: ReadonlyArray<Line>
  readonly rounds: Rounds
}

export const HEADINGS: Readonly<Record<string, string>> = {
  [OURS]: OURS,
  [BEFORE]: "Before",
  [KAFKA]: `Kafka ${KAFKA_VERSION}`,
  [KAFKA_FSYNC]: "Kafka with fsync",
  [BASELINE]: "Baseline",
  mirrormaker: "MirrorMaker 2",
  bullmq: "BullMQ",
  "pg-boss": "pg-boss",
  platformatic: "Platformatic",
  kafkajs: "KafkaJS",
  confluent: "Confluent"
}

const LEGEND = `Each figure is the median of the rounds unless it is labeled as a mean. The minimum and the maximum are in parentheses.
A figure after × is the ratio to ${OURS}. CPU time and memory are summed over all nodes. The main thread is the leader's.`

const sum = (values: ReadonlyArray<number>): number => values.reduce((total, value) => total + value, 0)

const withSpread = (center: number, values: ReadonlyArray<number>): string =>
  new Set(values).size === 1
    ? format(center)
    : `${format(center)} (${format(Math.min(...values))}–${format(Math.max(...values))})`

export const errorsOf = (figures: ReadonlyArray<Figures>): number => sum(figures.map(({ errors }) => errors ?? 0))

/** Returns the text for one figure of one candidate, which is empty if the figure was not measured. */
function cell({ rounds }: Result, line: Line, candidate: string): string {
  const errors = errorsOf(rounds[candidate] ?? [])
  if (errors > 0) return `failed requests: ${errors}`
  const valuesOf = (name: string): ReadonlyArray<number> =>
    (rounds[name] ?? []).map((figures) => figures[line.name] ?? Number.NaN)
  const [values, ours] = [valuesOf(candidate), valuesOf(OURS)]
  if (!values.some(Number.isFinite)) return ""
  const text = withSpread(line.mean ? sum(values) / values.length : median(values), values)
  if (!line.ratio || candidate === OURS) return text
  // Ratios within a round cancel changes in the host's speed.
  const ratios = values.map((value, round) => value / ours[round]!)
  return `${text}, × ${withSpread(line.mean ? sum(values) / sum(ours) : median(ratios), ratios)}`
}

export function renderText(result: Result): string {
  const lines = result.lines.flatMap((line) =>
    Object.keys(HEADINGS).flatMap((name) => {
      const text = cell(result, line, name)
      return text === "" ? [] : [`  ${line.label.padEnd(32)}${name.padEnd(16)}${text}`]
    })
  )
  return [result.title, ...lines].join("\n")
}

/** Returns a table with a column for each candidate that was measured, and its legend. */
export function renderMarkdown(results: ReadonlyArray<Result>): string {
  const names = Object.keys(HEADINGS).filter((name) => results.some(({ rounds }) => name in rounds))
  const header = ["Workload", "Figure", ...names.map((name) => HEADINGS[name])]
  const rows = results.flatMap((result, i) => {
    const section = [result.nodes === 1 ? "**One node**" : "**Three nodes**", "", ...names.map(() => "")]
    const measured = result.lines.filter((line) => names.some((name) => cell(result, line, name) !== ""))
    const lines = measured.map((line, j) => [
      j === 0 ? result.title : "",
      line.label,
      ...names.map((name) => cell(result, line, name))
    ])
    return result.nodes === results[i - 1]?.nodes ? lines : [section, ...lines]
  })
  const table = [header, header.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`)
  return `${table.join("\n")}\n\n${LEGEND}`
}
