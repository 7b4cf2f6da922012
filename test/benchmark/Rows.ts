/**
 * The workloads of the comparison. Each row is one run of a load generator, which prints its results as `name=value`.
 */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { FETCH_PARTITIONS, TOPICS } from "./Candidates.ts"
import type { Generators } from "./Host.ts"

export interface ProduceRow {
  readonly kind: "produce"
  readonly title: string
  readonly connections: number
  readonly inFlight: number
  readonly recordBytes: number
  readonly records: number
  /** The number of partitions of the topic. */
  readonly partitions: 1 | 64 | 1_000
}

export interface FetchRow {
  readonly kind: "fetch"
  readonly title: string
  readonly connections: number
  readonly bytes: number
}

export interface EndToEndRow {
  readonly kind: "e2e"
  readonly title: string
  readonly recordBytes: number
  readonly count: number
}

export type Row = ProduceRow | FetchRow | EndToEndRow

const produce = (
  title: string,
  connections: number,
  inFlight: number,
  recordBytes: number,
  records: number,
  partitions: ProduceRow["partitions"] = 64
): ProduceRow => ({ kind: "produce", title, connections, inFlight, recordBytes, records, partitions })

/** A produce title gives connections x requests in flight, and then the contents of a batch. */
export const ROWS: ReadonlyArray<Row> = [
  produce("produce 1 x 1, 100 B", 1, 1, 100, 1),
  produce("produce 16 x 1, 100 B", 16, 1, 100, 1),
  produce("produce 64 x 1, 100 B", 64, 1, 100, 1),
  produce("produce 256 x 1, 100 B", 256, 1, 100, 1),
  produce("produce 64 x 5, 100 x 100 B", 64, 5, 100, 100),
  produce("produce 64 x 5, 16 x 1 KiB", 64, 5, 1_024, 16),
  produce("produce 16 x 1, 1 MiB", 16, 1, 1_024, 1_000),
  produce("produce 64 x 1, 100 B, 1 partition", 64, 1, 100, 1, 1),
  produce("produce 64 x 1, 100 B, 1,000 partitions", 64, 1, 100, 1, 1_000),
  { kind: "fetch", title: "fetch 16, 1 MiB responses", connections: 16, bytes: 1 << 20 },
  { kind: "fetch", title: "fetch 16, 64 KiB responses", connections: 16, bytes: 1 << 16 },
  { kind: "fetch", title: "fetch 1, 1 MiB responses", connections: 1, bytes: 1 << 20 },
  { kind: "e2e", title: "end to end, 100 B", recordBytes: 100, count: 3_000 }
]

const STANDARD_CLUSTER_ROWS = [
  "produce 64 x 1, 100 B",
  "produce 64 x 5, 100 x 100 B",
  "produce 16 x 1, 1 MiB",
  "end to end, 100 B"
]
const CLUSTER_ROWS = [...STANDARD_CLUSTER_ROWS, "produce 1 x 1, 100 B"]
const STANDARD_ROWS = [...CLUSTER_ROWS, "fetch 16, 1 MiB responses"]

/** Returns the usual rows or, with `all`, every row that can run on this number of nodes. */
export function rowsFor(nodes: number, all: boolean): ReadonlyArray<Row> {
  if (nodes === 1) return ROWS.filter(({ title }) => all || STANDARD_ROWS.includes(title))
  return ROWS.filter(({ title }) => (all ? CLUSTER_ROWS : STANDARD_CLUSTER_ROWS).includes(title))
}

/** The figures a generator prints as `name=value`. */
export type Figures = Readonly<Record<string, number>>

const run = promisify(execFile)

export function parseFigures(text: string): Figures {
  const figures: Record<string, number> = {}
  for (const [, name, value] of text.matchAll(/(\w+)=(-?[\d.]+)/g)) figures[name!] = Number(value)
  return figures
}

async function figures(command: string, args: ReadonlyArray<string | number>, limitMs: number): Promise<Figures> {
  try {
    const { stdout } = await run(command, args.map(String), { timeout: limitMs })
    return parseFigures(stdout)
  } catch (error) {
    // A generator exits with 1 if responses had errors, and prints how many. A crash counts as one error.
    const { stdout } = error as { stdout?: string }
    const printed = parseFigures(stdout ?? "")
    return { ...printed, errors: Math.max(1, printed.errors ?? 0) }
  }
}

const topicOf = (partitions: ProduceRow["partitions"]): string =>
  partitions === 1 ? TOPICS.one : partitions === 64 ? TOPICS.bench : TOPICS.thousand

export interface Run {
  readonly generators: Generators
  readonly port: number
  readonly seconds: number
  readonly warmUpSeconds: number
  /** Replaces the row's topic. */
  readonly topic?: string | undefined
}

export function measure(row: Row, options: Run): Promise<Figures> {
  const { generators, port, seconds, warmUpSeconds, topic } = options
  const limitMs = 1_000 * (seconds + warmUpSeconds) + 60_000
  switch (row.kind) {
    case "produce": {
      const load = [row.connections, row.inFlight, row.recordBytes, row.records]
      const args = [port, ...load, seconds, warmUpSeconds, row.partitions, topic ?? topicOf(row.partitions)]
      return figures(generators.produce, args, limitMs)
    }
    case "fetch": {
      const args = ["read", port, row.connections, FETCH_PARTITIONS, row.bytes, seconds, TOPICS.fetch]
      return figures(generators.fetch, args, limitMs)
    }
    case "e2e":
      return figures(generators.fetch, ["e2e", port, row.recordBytes, row.count, TOPICS.endToEnd], limitMs)
  }
}

const FILL_MB = 2_000
const FILL_STEP_SECONDS = 0.2

/**
 * Writes the same amount of 64 KiB batches to each broker. The amount matters, because a reader waits 100 ms at the end of
 * its partition before it starts again.
 */
export async function fillFetchTopic(generators: Generators, port: number): Promise<void> {
  const args = [port, 16, 1, 1_000, 64, FILL_STEP_SECONDS, 0, FETCH_PARTITIONS, TOPICS.fetch]
  for (let filled = 0; filled < FILL_MB;) {
    const { MBps = 0, errors } = await figures(generators.produce, args, 60_000)
    if (errors !== 0) throw new Error(`The broker on port ${port} rejected the records for the fetch rows.`)
    filled += MBps * FILL_STEP_SECONDS
  }
}

/** Returns the figure by which a row is compared. */
export function headline(row: Row): { readonly name: string; readonly label: string } {
  if (row.kind === "e2e" || (row.kind === "produce" && row.connections === 1)) {
    return { name: "p50us", label: "p50, µs" }
  }
  if (row.kind === "produce" && row.records === 1) return { name: "req_s", label: "requests/s" }
  return { name: "MBps", label: "MB/s" }
}
