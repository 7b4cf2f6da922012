/** A record's way from its producer to each group's commit, for one record or for the records of a trace. */
import type { Way } from "@chronik-effect/core/admin/WayRpcs.ts"
import { searchText, TRACE_ID_RULE, traceIdIn, wayView } from "@chronik-effect/core/admin/WayText.ts"
import { useState } from "preact/hooks"
import { useCall } from "../api/Hooks.ts"
import { formatTime } from "../model/Format.ts"
import { currentQuery, goTo, hrefOf, type Route } from "../model/Route.ts"
import { Choice, Search } from "../parts/Fields.tsx"
import { Findings, Problem, Waiting } from "../parts/Notes.tsx"
import { Table } from "../parts/Table.tsx"
import { useTopicId } from "../records/TopicId.ts"
import { recordLink } from "../records/View.ts"
import { withVisibleControls } from "../text/Bytes.ts"

const HOUR_MS = 3_600_000
const HOURS = [
  ["1", "Last hour"],
  ["24", "Last day"],
  ["168", "Last week"]
] as const
type Hours = (typeof HOURS)[number][0]

const dateText = (ms: number): string => formatTime(ms, true)

const Gaps = ({ gaps }: { readonly gaps: ReadonlyArray<string> }) => (
  <Findings findings={gaps.map((message) => ({ message }))} />
)

/** It differs for the record of a topic that was created again, so that the section reads the topic's id again. */
const keyOf = ({ topic, partition, offset, created }: Way): string =>
  [topic, partition, offset, created.latestMs].join()

function WaySection({ way }: { readonly way: Way }) {
  const [topicId, linkedTopicId] = [useTopicId(way.topic), currentQuery().get("topicId")]
  if (topicId !== undefined && linkedTopicId !== null && linkedTopicId !== topicId)
    return (
      <p class="problem" role="alert">
        The link names a record of an earlier topic with this name, which has been deleted.
      </p>
    )
  const { title, origin, rows, waits } = wayView(way, dateText)
  const traceId = traceIdIn(way.traceparent ?? "")
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {waits.map((wait) => (
        <p key={wait}>{withVisibleControls(wait)}</p>
      ))}
      <Table columns={["Step", "Group", "Time", "Note"]}>
        {rows.map(({ step, group, time, note }, at) => (
          <tr key={at}>
            <td>{step}</td>
            <td>{group !== null && <a href={hrefOf("groups", group)}>{withVisibleControls(group)}</a>}</td>
            <td>{time}</td>
            <td>{withVisibleControls(note)}</td>
          </tr>
        ))}
      </Table>
      <p class="soft">{origin}</p>
      <Gaps gaps={way.gaps} />
      <p class="tools">
        <a href={recordLink(way, topicId)}>Show the record</a>
        {traceId !== undefined && <a href={hrefOf("ways", traceId)}>All records of its trace</a>}
      </p>
    </section>
  )
}

/** A way reads the log and asks every node, so it is loaded only on request. */
const Reload = ({ onClick }: { readonly onClick: () => void }) => (
  <button type="button" onClick={onClick}>
    Reload
  </button>
)

function OfRecord(place: Pick<Way, "topic" | "partition" | "offset">) {
  const { value, error, refresh } = useCall("RecordWay", place)
  return (
    <>
      <Problem error={error} />
      {value === undefined ? error === undefined && <Waiting /> : <WaySection key={keyOf(value)} way={value} />}
      <Reload onClick={refresh} />
    </>
  )
}

function OfTrace({ traceId }: { readonly traceId: string }) {
  const [hours, setHours] = useState<Hours>("1")
  const { value, error, refresh } = useCall("TraceWays", { traceId, sinceMs: Number(hours) * HOUR_MS })
  return (
    <>
      <p class="tools">
        <Choice label="Search in" value={hours} options={HOURS} onValue={setHours} />
        <Reload onClick={refresh} />
      </p>
      <Problem error={error} />
      {value === undefined ? error === undefined && <Waiting /> : <p>{searchText(value, dateText)}</p>}
      <Gaps gaps={value?.gaps ?? []} />
      {value?.ways.map((way) => (
        <WaySection key={keyOf(way)} way={way} />
      ))}
    </>
  )
}

function TraceIdForm({ traceId }: { readonly traceId: string }) {
  const [text, setText] = useState(traceId)
  const [isWrong, setWrong] = useState(false)
  const submit = (event: Event): void => {
    event.preventDefault()
    const found = traceIdIn(text)
    setWrong(found === undefined)
    if (found !== undefined) goTo("ways", found)
  }
  return (
    <form onSubmit={submit}>
      <div class="bar">
        <Search label="Trace ID" hint="Trace ID or traceparent" value={text} onValue={setText} />
        <button type="submit">Find its records</button>
      </div>
      {isWrong && (
        <p class="problem" role="alert">
          {TRACE_ID_RULE}
        </p>
      )}
    </form>
  )
}

/** The route is empty, a trace id, or a topic, a partition and an offset. */
export function WayPage({ place: [name, partition, offset] }: { readonly place: Route }) {
  const traceId = offset === undefined ? name : undefined
  return (
    <>
      <header>
        <h1>A record's way</h1>
        <p class="soft">When a record was stored, fetched and committed, and what it waited for.</p>
      </header>
      <TraceIdForm key={traceId} traceId={traceId ?? ""} />
      {traceId !== undefined && <OfTrace traceId={traceId} />}
      {offset !== undefined && <OfRecord topic={name!} partition={Number(partition)} offset={Number(offset)} />}
    </>
  )
}
