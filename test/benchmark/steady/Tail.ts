/**
 * Explains the slow requests of a run with the brokers' own traces. A node keeps only eight slow requests per API and
 * minute, so the traces are followed during the run. The nodes build traces only for the slow requests.
 */
import { connectAdmin, type Trace } from "@chronik-effect/admin/promises.ts"

export interface SlowRequest {
  /** The table cells with the API, the cause and the longest stage. */
  readonly group: string
  readonly atMs: number
  readonly latencyMs: number
}

const REQUESTS_MAX = 1_000_000

function summarize({ api, atMs, cause, spans, durationMs, latencyMs = durationMs }: Trace): SlowRequest {
  const [longest] = spans
    .filter(({ kind, name }) => kind === "stage" && name !== "wait")
    .sort((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs))
  const label = cause.replace(/: (up to )?[\d.]+ ms.*$/, "").replace(/\d+/g, "N")
  return { group: `${api} | ${label} | ${longest?.name ?? ""}`, atMs, latencyMs }
}

/** Collects the slow Produce and Fetch requests of all nodes until `signal` is aborted. */
export async function followSlowRequests(
  adminPort: number,
  slowerThanMs: number,
  signal: AbortSignal
): Promise<ReadonlyArray<SlowRequest>> {
  const admin = connectAdmin({ address: `127.0.0.1:${adminPort}` })
  const requests: Array<SlowRequest> = []
  try {
    for await (const { traces, missing } of admin.followClusterTraces({ slowerThanMs, signal })) {
      for (const { problem } of missing) console.warn(`Traces are missing. ${problem}`)
      requests.push(...traces.filter(({ api }) => api === "Produce" || api === "Fetch").map(summarize))
      if (requests.length > REQUESTS_MAX) throw new Error("There are too many slow requests. Raise --slow-ms.")
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
  return requests
}

/** Returns a Markdown table. One stall delays many requests, so it also counts the seconds in which a cause occurred. */
export function renderTail(requests: ReadonlyArray<SlowRequest>, beganMs: number): string {
  if (requests.length === 0) return "None."
  const slowestFirst = requests.toSorted((a, b) => b.latencyMs - a.latencyMs)
  const secondOf = ({ atMs }: SlowRequest): number => Math.floor((atMs - beganMs) / 1_000)
  const rows = [...Map.groupBy(slowestFirst, ({ group }) => group)].map(([group, all]) => [
    group,
    all.length,
    new Set(all.map(secondOf)).size,
    all[0]!.latencyMs.toFixed(1),
    secondOf(all[0]!)
  ])
  const header = ["API", "Cause", "Stage", "Requests", "Seconds affected", "Worst, ms", "Worst at, s"]
  return [header, header.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n")
}
