/** A line chart over time, drawn from the values that this page has sampled. */
import { useRef } from "preact/hooks"
import { formatTime } from "../model/Format.ts"

export interface Point {
  readonly atMs: number
  readonly value: number
}

const POINTS_MAX = 900
const WIDTH = 600

/** The samples since the page was opened. They are kept when the user navigates away and returns. */
const histories = new Map<string, Array<Point>>()
const HISTORIES_MAX = 200

/** Adds a sample and returns the whole history. Each timestamp is added only once. */
export function useHistory(name: string, value: number | undefined, atMs: number): ReadonlyArray<Point> {
  const last = useRef<unknown>(undefined)
  let history = histories.get(name)
  if (history === undefined) {
    history = []
    histories.set(name, history)
    if (histories.size > HISTORIES_MAX) histories.delete(histories.keys().next().value!)
  }
  if (value !== undefined && last.current !== atMs) {
    last.current = atMs
    if ((history.at(-1)?.atMs ?? 0) < atMs) history.push({ atMs, value })
    if (history.length > POINTS_MAX) history.shift()
  }
  return history
}

interface ChartProps {
  readonly points: ReadonlyArray<Point>
  readonly label: string
  readonly text: (value: number) => string
  readonly height?: number
  /** Whether to draw only the line, because the number is shown next to it. */
  readonly isSmall?: boolean
}

export function Chart({ points, label, text, height = 120, isSmall = false }: ChartProps) {
  const maxValue = Math.max(1e-9, ...points.map(({ value }) => value))
  const [from, to] = [points[0]?.atMs ?? 0, points.at(-1)?.atMs ?? 1]
  const place = ({ atMs, value }: Point) =>
    `${(((atMs - from) / Math.max(1, to - from)) * WIDTH).toFixed(1)},${(height - 2 - (value / maxValue) * (height - 6)).toFixed(1)}`
  const line = points.map(place).join(" ")
  return (
    <figure class={isSmall ? "chart small" : "chart"}>
      <svg viewBox={`0 0 ${WIDTH} ${height}`} preserveAspectRatio="none" role="img" aria-label={label}>
        {points.length > 1 && <polygon points={`0,${height} ${line} ${WIDTH},${height}`} />}
        {points.length > 1 && <polyline points={line} vector-effect="non-scaling-stroke" />}
      </svg>
      {!isSmall && (
        <figcaption>
          <span>
            {points.length > 1
              ? `since ${formatTime(from)}, when this page took its first sample`
              : "The chart appears with the next sample."}
          </span>
          <span>{points.length > 1 && `max ${text(maxValue)}`}</span>
        </figcaption>
      )}
    </figure>
  )
}
