/** The wording of a record's way, for the command line and the console. */
import { parseTraceparent } from "../base/Traceparent.ts"
import { plural } from "../text/Plural.ts"
import { elapsedText, sizeText } from "../text/Units.ts"
import type { TraceWays, Way, WayTime, WayWait } from "./WayRpcs.ts"
import { isExact } from "./WayTimes.ts"

/** Shorter waits are left out, unless they last. */
const SHOWN_MS_MIN = 5

export const TRACE_ID_RULE = "A trace ID has 32 hexadecimal digits. A whole traceparent also works."

/** Returns the trace id in a text that is one, or that is a whole `traceparent`. */
export function traceIdIn(text: string): string | undefined {
  const lower = text.trim().toLowerCase()
  return (parseTraceparent(lower) ?? parseTraceparent(`00-${lower}-0000000000000001-00`))?.traceId
}

export const placeText = ({ topic, partition, offset }: Pick<Way, "topic" | "partition" | "offset">): string =>
  `${topic}:${partition}:${offset}`

/** Formats a time of day. It gets any timestamp that a client has chosen. */
type DateText = (ms: number) => string

const STATES: Readonly<Record<string, string>> = {
  uncommitted: "is not durable yet",
  held: "is behind an open transaction",
  aborted: "was aborted",
  deleted: "is deleted",
  removed: "was removed by compaction, or is a gap of an import",
  marker: "is a transaction marker"
}

function waitText({ durationMs, isLowerBound, isOngoing, text }: WayWait): string {
  const time = durationMs === null ? "" : `${isLowerBound ? "at least " : ""}${elapsedText(durationMs)} `
  return `${time}${isOngoing && time !== "" ? "so far " : ""}for ${text}`
}

/** Returns a time relative to the way's first one. */
function timeText(time: WayTime, zeroMs: number): string {
  const { state, earliestMs, latestMs } = time
  const after = (ms: number): string => `${ms < zeroMs ? "-" : "+"}${elapsedText(Math.abs(ms - zeroMs))}`
  if (state === "pending") return "not yet"
  if (latestMs === null) return state === "passed" ? "time unknown" : state
  if (earliestMs === null) return `at most ${after(latestMs)}`
  return isExact(time) ? after(earliestMs) : `between ${after(earliestMs)} and ${after(latestMs)}`
}

export interface WayRow {
  readonly step: string
  readonly group: string | null
  readonly time: string
  readonly note: string
}

export interface WayView {
  readonly title: string
  /** Says what the times of the rows are relative to. */
  readonly origin: string
  readonly rows: ReadonlyArray<WayRow>
  /** Sentences, with the longest wait first. */
  readonly waits: ReadonlyArray<string>
}

export function wayView(way: Way, dateText: DateText): WayView {
  const steps = [
    ...(["created", "stored", "durable", "readable"] as const).map((step) => ({ step, group: null, at: way[step] })),
    ...way.groups.flatMap(({ group, fetched, committed }) => [
      { step: "fetched", group, at: fetched },
      { step: "committed", group, at: committed }
    ]),
    ...way.otherFetches.map((at) => ({ step: "fetched", group: null, at }))
  ]
  const zeroMs = steps.map(({ at }) => at.earliestMs ?? at.latestMs).find((ms) => ms !== null)
  const nodes = new Set(steps.flatMap(({ at }) => at.node ?? []))
  const clocks = nodes.size > 1 ? ` They are from the clocks of ${nodes.size} nodes.` : ""
  const waits = [
    ...way.waits.map((wait) => ({ wait, who: "Waited" })),
    ...way.groups.flatMap(({ group, waits }) => waits.map((wait) => ({ wait, who: `In group ${group}, waited` })))
  ]
  return {
    title: `Record ${placeText(way)} ${STATES[way.state] ?? ""}`.trimEnd(),
    origin: zeroMs === undefined ? "No time is known." : `Times count from ${dateText(zeroMs)}.${clocks}`,
    rows: steps.map(({ step, group, at }) => ({ step, group, time: timeText(at, zeroMs ?? 0), note: at.note })),
    waits: waits
      .filter(({ wait }) => wait.isOngoing || (wait.durationMs ?? SHOWN_MS_MIN) >= SHOWN_MS_MIN)
      .toSorted((a, b) => (b.wait.durationMs ?? 0) - (a.wait.durationMs ?? 0))
      .map(({ wait, who }) => `${who} ${waitText(wait)}.`)
  }
}

/** Says what a search for a trace id has found, and where it has looked. */
export const searchText = (
  { traceId, ways, searched }: typeof TraceWays.successSchema.Type,
  dateText: DateText
): string =>
  `Found ${ways.length === 0 ? "no record" : plural(ways.length, "record")} of trace ${traceId}. ` +
  `Searched ${sizeText(searched.bytes)} in ${plural(searched.topics, "topic")}, ` +
  `back to the timestamp ${dateText(searched.fromMs)}.`
