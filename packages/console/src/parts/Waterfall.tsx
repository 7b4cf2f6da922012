/** The waterfall of one request: one bar per span, on a common time scale. */
import type { Item } from "../api/Calls.ts"
import { formatDuration } from "../model/Format.ts"

export type Trace = Item<"FollowTraces">
type Span = Trace["spans"][number]

const percent = (part: number): string => `${(part * 100).toFixed(3)}%`

const barOf = ({ fromMs, toMs }: Span, { durationMs }: Trace) => ({
  left: percent(fromMs / durationMs),
  width: percent((toMs - fromMs) / durationMs)
})

/** The last position for an axis tick. Beyond it there is no space for the label. */
const LAST_TICK = 0.9

/** Returns four to nine axis ticks, in round steps from 0. */
function ticksOf(durationMs: number): ReadonlyArray<number> {
  if (durationMs === 0) return []
  const rough = durationMs / 5
  const size = 10 ** Math.floor(Math.log10(rough))
  const step = [1, 2, 5, 10].map((factor) => factor * size).find((one) => one >= rough)!
  return Array.from({ length: Math.floor((durationMs * LAST_TICK) / step) + 1 }, (_, i) => i * step)
}

/** Gives each stage its own row. Repeated pauses of the same kind share a row. */
const rowsOf = ({ spans }: Trace): ReadonlyArray<ReadonlyArray<Span>> => [
  ...Map.groupBy(spans, (one) => (one.kind === "pause" ? `${one.name} ${one.node}` : one)).values()
]

function Row({ row, trace }: { readonly row: ReadonlyArray<Span>; readonly trace: Trace }) {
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
          <i key={one.fromMs} style={barOf(one, trace)} />
        ))}
      </span>
      <span class="took">{formatDuration(row.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0))}</span>
    </li>
  )
}

export function Waterfall({ trace }: { readonly trace: Trace }) {
  return (
    <div class="waterfall">
      <div class="scale" aria-hidden="true">
        <div>
          {ticksOf(trace.durationMs).map((mark) => (
            <span key={mark} style={{ left: percent(mark / trace.durationMs) }}>
              {mark === 0 ? "0" : formatDuration(mark)}
            </span>
          ))}
        </div>
      </div>
      <ol>
        {rowsOf(trace).map((row, i) => (
          <Row key={`${i}${row[0]!.name}`} row={row} trace={trace} />
        ))}
      </ol>
    </div>
  )
}

/** A one-line waterfall for comparing requests. `whole` is the duration of the longest request. */
export function Strip({ trace, whole }: { readonly trace: Trace; readonly whole: number }) {
  // Pauses are drawn on top of the stages that they prolonged.
  const drawn = ["stage", "pause"].flatMap((kind) => trace.spans.filter((one) => one.kind === kind))
  return (
    <span class="strip" aria-hidden="true">
      <span style={{ width: percent(trace.durationMs / whole) }}>
        {drawn.map((one, i) => (
          <i key={`${i}${one.name}`} class={one.kind} style={barOf(one, trace)} />
        ))}
      </span>
    </span>
  )
}
