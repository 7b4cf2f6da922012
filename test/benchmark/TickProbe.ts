/**
 * Is preloaded into a broker, and measures its ticks as `LongestTick.ts` does. Each SIGUSR2 writes a `TickReport` for the
 * time since the last one to the file `$TICK_REPORTS/PID`. With `TICK_PROFILE`, the report says where the time went.
 */
import { renameSync, writeFileSync } from "node:fs"
import type { Profiler } from "node:inspector"
import { Session } from "node:inspector/promises"
import { usedMs } from "./LongestTick.ts"

export interface TickReport {
  readonly longestMs: number
  /** The longest tick if garbage collection is left out, and the most garbage collection in one tick. */
  readonly withoutGcMs: number
  readonly gcMs: number
  /** The stacks with the most samples in the tick of `withoutGcMs`. */
  readonly stacks: ReadonlyArray<string>
}

/** In `performance.now()`. */
interface Span {
  readonly from: number
  readonly to: number
}

const STACKS = 6
const FRAMES = 6

const stacksIn = (
  { nodes, samples = [], timeDeltas = [], startTime }: Profiler.Profile,
  { from, to }: Span
): Array<string> => {
  const names = new Map(nodes.map(({ id, callFrame }) => [id, callFrame.functionName]))
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id] as const)))
  const framesOf = (id: number | undefined): Array<string> =>
    id === undefined ? [] : [names.get(id)!, ...framesOf(parents.get(id))]
  let at = startTime / 1e3 - (Number(process.hrtime.bigint()) / 1e6 - performance.now())
  const inside = samples.filter((_, i) => {
    at += timeDeltas[i]! / 1e3
    return from <= at && at <= to
  })
  return [...Map.groupBy(inside, (id) => framesOf(id).filter(Boolean).slice(0, FRAMES).join(" < "))]
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, STACKS)
    .map(([stack, { length }]) => `${Math.round((100 * length) / inside.length)} % ${stack}`)
}

const directory = process.env.TICK_REPORTS
if (directory !== undefined) {
  delete process.env.TICK_REPORTS
  const session = process.env.TICK_PROFILE === undefined ? undefined : new Session()
  session?.connect()
  await session?.post("Profiler.enable")
  await session?.post("Profiler.start")
  const ticks: Array<Span & { readonly ms: number }> = []
  const collections: Array<Span> = []
  new PerformanceObserver((list) => {
    for (const { startTime, duration } of list.getEntries())
      collections.push({ from: startTime, to: startTime + duration })
  }).observe({ entryTypes: ["gc"] })
  let [from, used] = [performance.now(), usedMs()]
  setInterval(() => {
    const [to, ms] = [performance.now(), usedMs() - used]
    if (ms >= 1 || ticks.length === 0) ticks.push({ from, to, ms })
    from = to
    used += ms
  }, 1).unref()
  process.on("SIGUSR2", async () => {
    const all = ticks.splice(0).map((tick) => {
      const own = collections.filter((one) => one.from >= tick.from && one.from < tick.to)
      // Node times a collection by the clock, so its CPU time is estimated from its share of the tick.
      const gcMs = (tick.ms * own.reduce((sum, one) => sum + one.to - one.from, 0)) / (tick.to - tick.from)
      return { ...tick, gcMs, restMs: tick.ms - gcMs }
    })
    const worst = (key: "ms" | "gcMs" | "restMs") => all.reduce((a, b) => (b[key] > a[key] ? b : a))
    const stacks = session ? stacksIn((await session.post("Profiler.stop")).profile, worst("restMs")) : []
    await session?.post("Profiler.start")
    const report: TickReport = {
      longestMs: worst("ms").ms,
      withoutGcMs: worst("restMs").restMs,
      gcMs: worst("gcMs").gcMs,
      stacks
    }
    writeFileSync(`${directory}/${process.pid}.tmp`, JSON.stringify(report))
    renameSync(`${directory}/${process.pid}.tmp`, `${directory}/${process.pid}`)
    collections.length = 0
    from = performance.now()
    used = usedMs()
  })
}
