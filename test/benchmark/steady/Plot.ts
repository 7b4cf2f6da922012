/** Draws end-to-end latency against rate as an SVG, with one panel per percentile and logarithmic axes. */

import { median } from "../Numbers.ts"
import { HEADINGS, type Rounds } from "../Report.ts"

type Scale = (value: number) => number

const PERCENTILES = ["p50", "p99"]
/** Okabe and Ito's colors, which color-blind readers can tell apart. */
const COLORS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7"]
const [WIDTH, HEIGHT, TOP, BOTTOM, LEFT, PANEL, GAP] = [800, 380, 70, 290, 60, 325, 70]

const logScale =
  (min: number, max: number, from: number, to: number): Scale =>
  (value) =>
    Math.round(from + (to - from) * (min === max ? 0.5 : Math.log(value / min) / Math.log(max / min)))

const text = (x: number, y: number, anchor: string, content: string | number): string =>
  `<text x="${x}" y="${y}" text-anchor="${anchor}">${content.toLocaleString("en-US")}</text>`

const gridLine = (path: string): string => `<path d="${path}" stroke="#e2e2e2"/>`

function curve(points: ReadonlyArray<readonly [number, number]>, color: string): string {
  const dots = points.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3.5"/>`).join("")
  return `<g fill="${color}"><path d="M${points.join(" ")}" fill="none" stroke="${color}" stroke-width="2"/>${dots}</g>`
}

/** Returns the part of the series 0.1, 0.3, 1, 3, … that encloses the values. */
function ticksAround(values: ReadonlyArray<number>): ReadonlyArray<number> {
  const all = Array.from({ length: 9 }, (_, i) => 10 ** (i - 2)).flatMap((power) => [power, 3 * power])
  return all.slice(
    all.findLastIndex((tick) => tick <= Math.min(...values)),
    all.findIndex((tick) => tick > Math.max(...values)) + 1
  )
}

export function renderPlot(title: string, byRate: ReadonlyMap<number, Rounds>): string {
  const rates = [...byRate.keys()].sort((a, b) => a - b)
  const names = Object.keys(HEADINGS).filter((name) => name in byRate.get(rates[0]!)!)
  const latencies = (name: string, percentile: string): ReadonlyArray<number> =>
    rates.map((rate) => median(byRate.get(rate)![name]!.map((figures) => figures[`e2e_${percentile}`]!)))
  const ticks = ticksAround(names.flatMap((name) => PERCENTILES.flatMap((percentile) => latencies(name, percentile))))
  const y = logScale(ticks[0]!, ticks.at(-1)!, BOTTOM, TOP)
  const panels = PERCENTILES.flatMap((percentile, panel) => {
    const left = LEFT + panel * (PANEL + GAP)
    const xs = rates.map(logScale(rates[0]!, rates.at(-1)!, left + 15, left + PANEL - 15))
    const labels = rates.map((rate) => (rate < 1_000 ? rate : `${rate / 1_000}k`))
    return [
      text(left, TOP - 12, "start", `End-to-end ${percentile}, ms`),
      text(left + PANEL / 2, BOTTOM + 40, "middle", "Records per second"),
      ...ticks.map((tick) => gridLine(`M${left} ${y(tick)}h${PANEL}`) + text(left - 8, y(tick) + 4, "end", tick)),
      ...xs.map((x, i) => gridLine(`M${x} ${TOP}V${BOTTOM}`) + text(x, BOTTOM + 19, "middle", labels[i]!)),
      ...names.map((name, i) =>
        curve(
          latencies(name, percentile).map((ms, j) => [xs[j]!, y(ms)]),
          COLORS[i]!
        )
      )
    ]
  })
  const legend = names.map((name, i) => {
    const x = LEFT + 160 * i
    return `<path d="M${x} ${HEIGHT - 22}h22" stroke="${COLORS[i]}" stroke-width="3"/>${text(x + 28, HEIGHT - 18, "start", HEADINGS[name]!)}`
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13">`,
    `<title>${title}</title><rect width="${WIDTH}" height="${HEIGHT}" fill="#fff"/>`,
    `<g font-size="15" font-weight="bold">${text(LEFT, 28, "start", title)}</g>`,
    ...panels,
    ...legend,
    "</svg>\n"
  ].join("\n")
}
