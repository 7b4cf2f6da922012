/** The throughput and latency tiles of the whole cluster. */
import { useMemo, useRef } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { bytes, formatDuration, plural, short } from "../model/Format.ts"
import { ratesOf } from "../model/Rates.ts"
import { Chart, useHistory } from "./Chart.tsx"

const POLL_MS = 2_000

interface TileProps {
  readonly name: string
  readonly value: number | undefined
  readonly atMs: number
  readonly text: (value: number) => string
}

function Tile({ name, value, atMs, text }: TileProps) {
  const points = useHistory(`pulse ${name}`, value, atMs)
  return (
    <div>
      <h2>{name}</h2>
      <p>{value === undefined ? "–" : text(value)}</p>
      <Chart points={points} label={`${name} over time`} text={text} height={36} isSmall />
    </div>
  )
}

const perSecond = (unit: (value: number) => string) => (value: number) => `${unit(value)}/s`

export function Throughput() {
  const { value, error } = useCall("Throughput", undefined, POLL_MS)
  const previous = useRef<Success<"Throughput"> | undefined>(undefined)
  const [latest, atMs] = useMemo(() => {
    const before = previous.current
    previous.current = value
    return [before && value && ratesOf(before.nodes, value.nodes), Date.now()] as const
  }, [value])
  if (error?.tag === "Forbidden") return null
  const rates = error === undefined ? latest : undefined
  const { nodes = [], missing = [] } = value ?? {}
  const [covered, all] = [rates?.nodes ?? nodes.length, nodes.length + missing.length]
  return (
    <section aria-label="Throughput">
      <div class="pulse">
        <Tile name="Records in" value={rates?.recordsIn} atMs={atMs} text={perSecond(short)} />
        <Tile name="Bytes in" value={rates?.bytesIn} atMs={atMs} text={perSecond(bytes)} />
        <Tile name="Bytes out" value={rates?.bytesOut} atMs={atMs} text={perSecond(bytes)} />
        <Tile name="Produce p99" value={rates?.produceP99Ms} atMs={atMs} text={formatDuration} />
      </div>
      {covered < all ? (
        <p class="warn">
          These figures cover only {covered} of {plural(all, "node")}. {missing.map(({ problem }) => problem).join(" ")}
        </p>
      ) : (
        all > 1 && <p class="note">These figures cover all {all} nodes.</p>
      )}
    </section>
  )
}
