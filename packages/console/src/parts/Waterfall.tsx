/** The waterfall of one request: one bar per span, on a common time scale. */
import type { Item } from "../api/Calls.ts"
import { formatDuration } from "../Format.ts"

export type Trace = Item<"FollowTraces">
type Span = Trace["spans"][number]

/**
 * The time range to draw, in milliseconds since the request was read. It starts below 0 if the request waited in the
 * socket buffer.
 */
interface Range {
  readonly from: number
  readonly to: number
}

/**
 * Returns the time range of a trace. A pause (a stall of the node) may extend beyond the request on both sides; only
 * the overlap is drawn.
 */
const rangeOf = ({ durationMs, spans }: Trace): Range => {
  const steps = spans.filter(({ kind }) => kind !== "pause")
  return {
    from: Math.min(0, ...steps.map(({ fromMs }) => fromMs)),
    to: Math.max(durationMs, ...steps.map(({ toMs }) => toMs), 1e-3)
  }
}

export const lengthOfTrace = (trace: Trace): number => {
  const { from, to } = rangeOf(trace)
  return to - from
}

const percent = (part: number): string => `${(part * 100).toFixed(3)}%`

const placeOf = (atMs: number, { from, to }: Range): number => Math.min(1, Math.max(0, (atMs - from) / (to - from)))

const barOf = ({ fromMs, toMs }: Span, range: Range) => {
  const left = placeOf(fromMs, range)
  return { left: percent(left), width: percent(placeOf(toMs, range) - left) }
}

/** The last position for an axis tick. Beyond it there is no space for the label. */
const LAST_TICK = 0.9

/** Returns four to nine axis ticks, in round steps from 0. */
function ticksOf(range: Range): ReadonlyArray<number> {
  const rough = (range.to - range.from) / 5
  const size = 10 ** Math.floor(Math.log10(rough))
  const step = [1, 2, 5, 10].map((factor) => factor * size).find((one) => one >= rough)!
  const marks = Array.from({ length: Math.floor(range.to / step) + 1 }, (_, i) => i * step)
  return marks.filter((mark) => placeOf(mark, range) <= LAST_TICK)
}

/** Gives each stage its own row. Repeated pauses of the same kind share a row. */
const rowsOf = ({ spans }: Trace): ReadonlyArray<ReadonlyArray<Span>> => [
  ...Map.groupBy(spans, (one) => (one.kind === "pause" ? `${one.name} ${one.node}` : one)).values()
]

function Row({
  row,
  trace,
  range
}: {
  readonly row: ReadonlyArray<Span>
  readonly trace: Trace
  readonly range: Range
}) {
  const { kind, text, by, node } = row[0]!
  return (
    <li class={kind}>
      <span class="what">
        {text}
        <small>
          {by}
          {node !== trace.node && ` · node ${node}`}
          {row.length > 1 && ` · ${row.length} times`}
        </small>
      </span>
      <span class="track">
        {row.map((one) => (
          <i key={one.fromMs} style={barOf(one, range)} />
        ))}
      </span>
      <span class="took">{formatDuration(row.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0))}</span>
    </li>
  )
}

export function Waterfall({ trace }: { readonly trace: Trace }) {
  const range = rangeOf(trace)
  return (
    <div class="waterfall">
      <div class="scale" aria-hidden="true">
        <div>
          {ticksOf(range).map((mark) => (
            <span key={mark} style={{ left: percent(placeOf(mark, range)) }}>
              {mark === 0 ? "0" : formatDuration(mark)}
            </span>
          ))}
        </div>
      </div>
      <ol>
        {rowsOf(trace).map((row, i) => (
          <Row key={`${i}${row[0]!.name}`} row={row} trace={trace} range={range} />
        ))}
      </ol>
    </div>
  )
}

/** A one-line waterfall for comparing requests. `whole` is the duration of the longest request. */
export function Strip({ trace, whole }: { readonly trace: Trace; readonly whole: number }) {
  const range = rangeOf(trace)
  // Pauses are drawn on top of the stages that they prolonged.
  const drawn = ["stage", "pause"].flatMap((kind) => trace.spans.filter((one) => one.kind === kind))
  return (
    <span class="strip" aria-hidden="true">
      <span style={{ width: percent(lengthOfTrace(trace) / whole) }}>
        {drawn.map((one, i) => (
          <i key={`${i}${one.name}`} class={one.kind} style={barOf(one, range)} />
        ))}
      </span>
    </span>
  )
}
