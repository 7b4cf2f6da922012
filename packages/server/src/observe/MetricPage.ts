/**
 * Writes metrics in the Prometheus text exposition format, version 0.0.4.
 *
 * The caller chooses names, units and suffixes: base units (seconds, bytes), and `_total` for counters.
 */
import type { Histogram } from "./Histogram.ts"

export const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"

export type Labels = Readonly<Record<string, string | number>>

type Kind = "counter" | "gauge" | "histogram"

/**
 * One sample. For a histogram, `value` is the number of observations, and `buckets` are cumulative; the last bucket is
 * unbounded.
 */
export interface Sample {
  readonly labels: Labels
  readonly value: number
  readonly sum?: number
  readonly buckets?: ReadonlyArray<{ readonly atMost: number; readonly count: number }>
}

export interface Family {
  readonly name: string
  readonly kind: Kind
  readonly help: string
  readonly samples: ReadonlyArray<Sample>
}

const escapeHelp = (text: string): string => text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n")
const escapeValue = (text: string): string => escapeHelp(text).replaceAll('"', '\\"')

const labelled = (labels: Labels): string => {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escapeValue(String(value))}"`)
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`
}

const numberText = (value: number): string =>
  value === Number.POSITIVE_INFINITY ? "+Inf" : value === Number.NEGATIVE_INFINITY ? "-Inf" : String(value)

export class MetricPage {
  readonly #families = new Map<string, Family>()

  counter(name: string, help: string, value: number): void {
    this.#family(name, "counter", help, [{ labels: {}, value }])
  }

  gauge(name: string, help: string, value: number): void {
    this.#family(name, "gauge", help, [{ labels: {}, value }])
  }

  /** Adds a metric family with labels. Without samples, its HELP and TYPE lines are still written. */
  labelled(
    name: string,
    kind: "counter" | "gauge",
    help: string,
    samples: Iterable<readonly [labels: Labels, value: number]>
  ): void {
    this.#family(
      name,
      kind,
      help,
      Array.from(samples, ([labels, value]) => ({ labels, value }))
    )
  }

  /**
   * Adds a histogram family. `scale` converts recorded values to the metric's unit, such as 1e-6 from microseconds to
   * seconds.
   */
  histograms(
    name: string,
    help: string,
    scale: number,
    samples: Iterable<readonly [labels: Labels, histogram: Histogram]>
  ): void {
    this.#family(
      name,
      "histogram",
      help,
      Array.from(samples, ([labels, histogram]) => histogramSample(labels, histogram, scale))
    )
  }

  /** The families, in the order in which they were added. */
  get families(): ReadonlyArray<Family> {
    return [...this.#families.values()]
  }

  /** The names of all families, in the same order. */
  get names(): ReadonlySet<string> {
    return new Set(this.#families.keys())
  }

  text(): string {
    return `${this.families.flatMap(linesOf).join("\n")}\n`
  }

  #family(name: string, kind: Kind, help: string, samples: ReadonlyArray<Sample>): void {
    if (this.#families.has(name)) throw new Error(`The metric ${name} is written twice.`)
    this.#families.set(name, { name, kind, help, samples })
  }
}

const histogramSample = (labels: Labels, histogram: Histogram, scale: number): Sample => {
  const buckets: Array<{ readonly atMost: number; readonly count: number }> = []
  let count = 0
  histogram.counts.forEach((each, i) => {
    count += each
    // Round the bound, because 2^i microseconds is not a round number of seconds. Six digits are enough to keep the
    // bounds distinct.
    buckets.push({ atMost: Number((histogram.boundAt(i) * scale).toPrecision(6)), count })
  })
  return { labels, value: count, sum: histogram.sum * scale, buckets }
}

const linesOf = ({ name, kind, help, samples }: Family): ReadonlyArray<string> => [
  `# HELP ${name} ${escapeHelp(help)}`,
  `# TYPE ${name} ${kind}`,
  ...samples.flatMap((sample) => sampleLines(name, sample))
]

const sampleLines = (name: string, { labels, value, sum, buckets }: Sample): ReadonlyArray<string> => {
  const line = (suffix: string, of: Labels, number: number) => `${name}${suffix}${labelled(of)} ${numberText(number)}`
  if (buckets === undefined) return [line("", labels, value)]
  return [
    ...buckets.map(({ atMost, count }) => line("_bucket", { ...labels, le: numberText(atMost) }, count)),
    line("_sum", labels, sum ?? 0),
    line("_count", labels, value)
  ]
}
