/** The requests page: traces of the slowest, failed or most recent requests, as waterfalls. */
import { useState } from "preact/hooks"
import { useCall, useStream } from "../api/Hooks.ts"
import { bytes, formatDuration, formatTime } from "../Format.ts"
import { Bar, Choice } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { lengthOfTrace, Strip, type Trace, Waterfall } from "../parts/Waterfall.tsx"

const POLL_MS = 5_000
const SHOWN = 50

type Order = "slowest" | "failed" | "last" | "live"

const ORDERS = [
  ["slowest", "Slowest in the last hour"],
  ["failed", "Failed in the last hour"],
  ["last", "Most recent"],
  ["live", "Live"]
] as const

const APIS = [
  "",
  "Produce",
  "Fetch",
  "Metadata",
  "CreateTopics",
  "JoinGroup",
  "SyncGroup",
  "OffsetCommit",
  "ConsumerGroupHeartbeat"
]
const API_CHOICES = APIS.map((api) => [api, api === "" ? "All requests" : api] as const)

export function RequestsPage() {
  const [order, setOrder] = useState<Order>("slowest")
  const [api, setApi] = useState("")
  const only = api === "" ? {} : { api }
  return (
    <>
      <header>
        <h1>Requests</h1>
        <p class="soft">Requests served by this node, and where their time went.</p>
      </header>
      <Bar>
        <Choice label="Show" value={order} options={ORDERS} onValue={setOrder} />
        <Choice label="API" value={api} options={API_CHOICES} onValue={setApi} />
      </Bar>
      {order === "live" ? <Live only={only} /> : <PolledTraces order={order} only={only} />}
    </>
  )
}

interface Only {
  readonly only: { readonly api?: string }
}

function PolledTraces({ order, only }: Only & { readonly order: Exclude<Order, "live"> }) {
  const { value, error } = useCall("Traces", { order, ...only, limit: SHOWN }, POLL_MS)
  return (
    <>
      <Problem error={error} />
      {value === undefined ? (
        error === undefined && <Waiting />
      ) : (
        <Traces traces={value} isFailed={order === "failed"} />
      )}
    </>
  )
}

function Live({ only }: Only) {
  const { items, error } = useStream("FollowTraces", only, SHOWN)
  return (
    <>
      <Problem error={error} />
      <Traces traces={items} isFailed={false} />
    </>
  )
}

function Traces({ traces, isFailed }: { readonly traces: ReadonlyArray<Trace>; readonly isFailed: boolean }) {
  // The expanded trace stays visible while the list around it changes.
  const [open, setOpen] = useState<Trace | undefined>(undefined)
  if (traces.length === 0) return <Empty>{isFailed ? "No failed requests." : "No requests yet."}</Empty>
  const whole = Math.max(...traces.map(lengthOfTrace))
  const shown = open === undefined || traces.some(({ id }) => id === open.id) ? traces : [open, ...traces]
  return (
    <ol class="traces">
      {shown.map((trace) => {
        const isOpen = trace.id === open?.id
        return (
          <li key={trace.id} class={isOpen ? "open" : ""}>
            <button type="button" data-row aria-expanded={isOpen} onClick={() => setOpen(isOpen ? undefined : trace)}>
              <span class="took">{formatDuration(trace.durationMs)}</span>
              <span class="api">{trace.api}</span>
              <Strip trace={trace} whole={whole} />
              <span class={trace.error === null ? "cause" : "cause bad"}>{trace.error ?? trace.cause}</span>
            </button>
            {isOpen && <TraceDetails trace={trace} />}
          </li>
        )
      })}
    </ol>
  )
}

function TraceDetails({ trace }: { readonly trace: Trace }) {
  const where =
    trace.topic === null ? undefined : `${trace.topic}${trace.partition === null ? "" : `-${trace.partition}`}`
  const facts = [
    formatTime(trace.atMs, true),
    where,
    trace.clientId === null ? undefined : `client ${trace.clientId}`,
    bytes(trace.requestBytes),
    trace.traceparent === null ? undefined : `trace ${trace.traceparent.split("-")[1]}`
  ]
  return (
    <div class="whole">
      <p class="soft">{facts.filter((fact) => fact !== undefined).join(" · ")}</p>
      <p>{trace.cause}</p>
      <Waterfall trace={trace} />
    </div>
  )
}
