/**
 * How long partitions were unavailable, by kind of fault, separately for the partitions that the faulty node led and
 * for all others.
 */
const EDGES_MS = [10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000]

export interface Outage {
  readonly kind: string
  readonly led: boolean
  readonly ms: number
}

export class Outages {
  readonly all: Array<Outage> = []

  add(kind: string, led: boolean, ms: number): void {
    this.all.push({ kind, led, ms })
  }

  of(led: boolean, kind?: string): ReadonlyArray<number> {
    return this.all.filter((one) => one.led === led && (kind ?? one.kind) === one.kind).map(({ ms }) => ms)
  }

  /** Returns a line per kind of fault, with the count in each bucket, p50, p99 and the maximum. */
  table(): string {
    const head = ["", "", ...EDGES_MS.map((ms) => `<=${ms}`), "more", "p50", "p99", "max"]
    const lines = [head]
    for (const kind of new Set(this.all.map((one) => one.kind))) {
      for (const led of [true, false]) {
        const silences = this.of(led, kind)
        if (silences.length === 0) continue
        const counts = [...EDGES_MS, Number.POSITIVE_INFINITY].map((edge, i) =>
          String(silences.filter((ms) => ms <= edge && ms > (EDGES_MS[i - 1] ?? -1)).length)
        )
        const quantiles = [0.5, 0.99, 1].map((part) => quantile(silences, part).toFixed(0))
        lines.push([kind, led ? "led by node" : "led elsewhere", ...counts, ...quantiles])
      }
    }
    return lines
      .map(
        ([kind, where, ...cells]) =>
          `${kind!.padEnd(26)}${where!.padEnd(14)}${cells.map((c) => c.padStart(7)).join("")}`
      )
      .join("\n")
  }
}

export const quantile = (values: ReadonlyArray<number>, part: number): number => {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? Number.NaN
}
