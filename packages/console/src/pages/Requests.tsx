/** The requests page: the requests in flight, and the traces of finished requests as waterfalls. */
import { foldSameWaits, intendedWaitText, rankOf, recordAgeText } from "@chronik-effect/core/admin/TraceTime.ts"
import { useEffect, useState } from "preact/hooks"
import type { Payload } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { bytes, formatDuration, formatTime } from "../model/Format.ts"
import { currentQuery, hrefOf, replaceQuery } from "../model/Route.ts"
import { Bar, Choice } from "../parts/Fields.tsx"
import { InFlight } from "../parts/InFlight.tsx"
import { Empty, NodeProblems, Problem, Waiting } from "../parts/Notes.tsx"
import { Strip, type Trace, Waterfall } from "../parts/Waterfall.tsx"

const POLL_MS = 5_000
const LIVE_POLL_MS = 500
const SHOWN = 50

type Order = "slowest" | "failed" | "last" | "live" | "in-flight"

const ORDERS = [
  ["slowest", "Slowest in the last hour"],
  ["failed", "Failed in the last hour"],
  ["last", "Most recent"],
  ["live", "Live"],
  ["in-flight", "In flight"]
] as const

const APIS = [
  "",
  "Produce",
  "Fetch",
  "ShareFetch",
  "Metadata",
  "CreateTopics",
  "JoinGroup",
  "SyncGroup",
  "OffsetCommit",
  "ConsumerGroupHeartbeat"
] as const
const API_CHOICES = APIS.map((api) => [api, api === "" ? "All requests" : api] as const)

/** A choice that is kept in the address, so that it survives a reload. The first option is the default. */
function useChoice<A extends string>(name: string, options: ReadonlyArray<readonly [A, string]>) {
  const fallback = options[0]![0]
  const read = () => options.find(([one]) => one === currentQuery().get(name))?.[0] ?? fallback
  const [value, setValue] = useState(read)
  useEffect(() => {
    const changed = () => setValue(read())
    addEventListener("hashchange", changed)
    return () => removeEventListener("hashchange", changed)
  }, [])
  const choose = (chosen: A): void => {
    const query = currentQuery()
    if (chosen === fallback) query.delete(name)
    else query.set(name, chosen)
    replaceQuery(query)
    setValue(chosen)
  }
  return [value, choose] as const
}

export function RequestsPage() {
  const [order, setOrder] = useChoice<Order>("show", ORDERS)
  const [api, setApi] = useChoice("api", API_CHOICES)
  const only = api === "" ? {} : { api }
  return (
    <>
      <header>
        <h1>Requests</h1>
        <p class="soft">Requests served by all nodes, and where their time went.</p>
      </header>
      <Bar>
        <Choice label="Show" value={order} options={ORDERS} onValue={setOrder} />
        <Choice label="API" value={api} options={API_CHOICES} onValue={setApi} />
        <a href={hrefOf("ways")}>Find a record by its trace ID</a>
      </Bar>
      {order === "in-flight" ? <InFlight only={only} /> : <PolledTraces order={order} only={only} />}
    </>
  )
}

interface Only {
  readonly only: Pick<Payload<"Traces">, "api">
}

function PolledTraces({ order, only }: Only & { readonly order: Exclude<Order, "in-flight"> }) {
  const asked = { order: order === "live" ? "last" : order, ...only, limit: SHOWN }
  const { value, error } = useCall("ClusterTraces", asked, order === "live" ? LIVE_POLL_MS : POLL_MS)
  return (
    <>
      <Problem error={error} />
      <NodeProblems nodes={value?.missing} />
      {value === undefined ? (
        error === undefined && <Waiting />
      ) : (
        <Traces traces={value.traces} order={order} only={only} />
      )}
      {value?.gaps?.map(({ problem }) => (
        <p key={problem} class="soft gap">
          {problem}
        </p>
      ))}
      {value?.traces.length === SHOWN && <p class="soft">The list ends after {SHOWN} requests.</p>}
    </>
  )
}

function Traces({ traces, order, only }: Only & { readonly traces: ReadonlyArray<Trace>; readonly order: Order }) {
  // The expanded trace stays visible while the list around it changes.
  const [open, setOpen] = useState<Trace | undefined>(undefined)
  if (traces.length === 0) return <Empty>{order === "failed" ? "No failed requests." : "No requests yet."}</Empty>
  const whole = Math.max(...traces.map(({ durationMs }) => durationMs))
  const rows = order === "slowest" ? foldSameWaits(traces) : traces.map((trace) => ({ trace, others: 0 }))
  const isListed = open === undefined || rows.some(({ trace }) => trace.id === open.id)
  const shown = isListed ? rows : [{ trace: open, others: 0 }, ...rows]
  return (
    <ol class="traces">
      {shown.map(({ trace, others }) => {
        const isOpen = trace.id === open?.id
        return (
          <li key={trace.id} class={isOpen ? "open" : ""}>
            <button type="button" data-row aria-expanded={isOpen} onClick={() => setOpen(isOpen ? undefined : trace)}>
              <span class="took">{formatDuration(rankOf(trace, only.api))}</span>
              <span class="api">{others === 0 ? trace.api : `${trace.api} ×${others + 1}`}</span>
              <span class="soft">node {trace.node}</span>
              <span class="who">
                {trace.topic}
                {trace.topic !== null && " · "}
                <span class="soft">{trace.clientId || "(unnamed)"}</span>
              </span>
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
  const waited = intendedWaitText(trace, formatDuration)
  const age = recordAgeText(trace.recordAgeMs, formatDuration)
  const facts = [
    formatTime(trace.atMs, true),
    where,
    trace.clientId === null ? undefined : `client ${trace.clientId}`,
    bytes(trace.requestBytes),
    waited && `${formatDuration(trace.latencyMs)} plus ${waited}`,
    trace.answer && `${trace.answer} (an answer, not a failure)`,
    trace.traceparent === null ? undefined : `trace ${trace.traceparent.split("-")[1]}`
  ]
  return (
    <div class="whole">
      <p class="soft">{facts.filter((fact) => fact !== undefined).join(" · ")}</p>
      <p>{trace.cause}</p>
      {age !== undefined && <p>{age}</p>}
      <Waterfall trace={trace} />
    </div>
  )
}
