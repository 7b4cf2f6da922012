/**
 * The record browser of a topic: live tail, search, and reading from a start position.
 *
 * Record contents are untrusted, so they are rendered only as text nodes.
 */
import { useMemo, useState } from "preact/hooks"
import type { Payload } from "../api/Calls.ts"
import { useStream } from "../api/Hooks.ts"
import { isToday, plural } from "../Format.ts"
import { Bar, Choice, Search } from "../parts/Fields.tsx"
import { Empty, Problem } from "../parts/Notes.tsx"
import { DECODERS, type Decoders, type Part } from "./Decoders.ts"
import { Export } from "./Export.tsx"
import { filterOf } from "./RecordFilter.ts"
import { RecordRow } from "./RecordRow.tsx"
import { LISTED_BYTES_MAX, UNLIMITED_BYTES } from "./WholeRecord.ts"

const RECORDS_MAX = 500
/** Per partition in live mode: the number of earlier records to show, and the number to scan when searching. */
const LIVE_BACKLOG = 50
const LIVE_SEARCH_BACKLOG = 100_000

const AGO_MS = { hour: 3_600_000, day: 86_400_000 }

const START_POSITIONS = [
  ["live", "Newest, live"],
  ["beginning", "From the beginning"],
  ["hour", "From an hour ago"],
  ["day", "From a day ago"],
  ["time", "From a time"],
  ["offset", "From an offset"]
] as const

interface Start {
  readonly kind: (typeof START_POSITIONS)[number][0]
  /** The text of the time or the offset. */
  readonly detail: string
}

/** Returns undefined while the time or the offset is missing or invalid. */
function fromOf({ kind, detail }: Start, isSearching: boolean): Payload<"Records">["from"] {
  if (kind === "live") return { last: isSearching ? LIVE_SEARCH_BACKLOG : LIVE_BACKLOG }
  if (kind === "beginning") return "earliest"
  // The other pages print offsets with commas.
  const digits = detail.replaceAll(",", "").trim()
  if (kind === "offset") return /^\d{1,15}$/.test(digits) ? { offset: Number(digits) } : undefined
  const timeMs = kind === "time" ? new Date(detail).getTime() : Date.now() - AGO_MS[kind]
  // Negative times have special meanings in Kafka's protocol.
  return Number.isNaN(timeMs) ? undefined : { timeMs: Math.max(0, timeMs) }
}

/** The browser applies a filter, so it needs all records, with their whole values. */
function payloadOf(
  topic: string,
  start: Start,
  search: string,
  partition: string,
  isFiltered: boolean
): Payload<"Records"> | undefined {
  const from = fromOf(start, search !== "" || isFiltered)
  if (from === undefined) return undefined
  return {
    topic,
    from,
    valueBytesMax: isFiltered ? UNLIMITED_BYTES : LISTED_BYTES_MAX,
    ...(search === "" ? {} : { search }),
    ...(partition === "" ? {} : { partitions: [Number(partition)] }),
    ...(start.kind === "live" ? { follow: true } : isFiltered ? {} : { limit: RECORDS_MAX })
  }
}

function useRecords(topic: string, start: Start, search: string, partition: string, filter: string) {
  const { payload, selection, problem } = useMemo(() => {
    const { matches, problem } = filterOf(filter)
    const limit = start.kind === "live" ? Number.POSITIVE_INFINITY : RECORDS_MAX
    const payload =
      problem === undefined ? payloadOf(topic, start, search, partition, matches !== undefined) : undefined
    return { payload, selection: matches && { matches, limit }, problem }
  }, [topic, start, search, partition, filter])
  return { payload, problem, matches: selection?.matches, ...useStream("Records", payload, RECORDS_MAX, selection) }
}

interface Props {
  readonly topic: string
  readonly partitions: number
  readonly hasTier: boolean
}

export function Records({ topic, partitions, hasTier }: Props) {
  const [start, setStart] = useState<Start>({ kind: "live", detail: "" })
  const [search, setSearch] = useState("")
  const [filter, setFilter] = useState("")
  const [partition, setPartition] = useState("")
  const [decoders, setDecoders] = useState<Decoders>({ key: "automatic", value: "automatic" })
  const [isExporting, setExporting] = useState(false)
  const { payload, problem, matches, items, state, error } = useRecords(topic, start, search, partition, filter)
  const isLive = start.kind === "live"
  const isFollowing = isLive && state === "open" && payload !== undefined
  // Live mode shows the newest record first. The other modes show records in order from the start position.
  const shown = isLive ? items : items.toReversed()
  const choices = [
    ["", "All partitions"] as const,
    ...Array.from({ length: partitions }, (_, i) => [`${i}`, `Partition ${i}`] as const)
  ]
  const readOn = () => setStart({ kind: "offset", detail: String(items[0]!.offset + 1) })
  return (
    <>
      <Bar>
        <Search label="Search keys, values and headers" value={search} onValue={setSearch} />
        <StartChoice start={start} onStart={setStart} />
        {partitions > 1 && <Choice label="Partition" value={partition} options={choices} onValue={setPartition} />}
      </Bar>
      <Bar>
        <Search label="Filter" hint="Filter, such as value.total > 100" value={filter} onValue={setFilter} />
        <DecoderChoice part="key" decoders={decoders} onDecoders={setDecoders} />
        <DecoderChoice part="value" decoders={decoders} onDecoders={setDecoders} />
        <button type="button" disabled={items.length === 0} onClick={() => setExporting(true)}>
          Export
        </button>
        <span class="soft" role="status">
          {isFollowing ? <span class="live">live</span> : plural(items.length, "record")}
        </span>
      </Bar>
      <Problem error={error} />
      {shown.length === 0 ? (
        <Empty>
          {problem ??
            (payload === undefined
              ? promptOf(start)
              : emptyText(search, matches !== undefined, state === "open", isLive, hasTier))}
        </Empty>
      ) : (
        <ol class={shown.every(({ timestampMs }) => isToday(timestampMs)) ? "records" : "records dated"}>
          {shown.map((record) => (
            <RecordRow key={`${record.partition}:${record.offset}`} record={record} decoders={decoders} />
          ))}
        </ol>
      )}
      {!isLive && items.length === RECORDS_MAX && (
        <FirstOnly onNext={partitions === 1 || partition !== "" ? readOn : undefined} />
      )}
      {isExporting && payload !== undefined && (
        <Export
          payload={payload}
          matches={matches}
          listed={isLive ? items.toReversed() : undefined}
          decoders={decoders}
          onClose={() => setExporting(false)}
        />
      )}
    </>
  )
}

const promptOf = ({ kind }: Start): string =>
  kind === "time" ? "Enter a date and a time, in your time zone." : "Enter an offset: a whole number, 0 or more."

function emptyText(search: string, isFiltered: boolean, isOpen: boolean, isLive: boolean, hasTier: boolean): string {
  if (isFiltered) return isOpen ? "No record matches the filter yet." : "No record matches the filter."
  if (search !== "") return isOpen ? `Searching for “${search}”. No matches yet.` : `No record contains “${search}”.`
  if (hasTier && isOpen) return "Waiting for records. If old ones do not appear, check the archive on the Cluster page."
  if (isLive) return "No records yet. New records appear here as soon as they are committed."
  return isOpen ? "Reading…" : "No records from this position on."
}

/** One offset can continue only one partition. */
const FirstOnly = ({ onNext }: { readonly onNext: (() => void) | undefined }) => (
  <p class="more">
    Showing the first {RECORDS_MAX}.{" "}
    {onNext === undefined ? (
      "Search or select a partition to see other records."
    ) : (
      <button type="button" onClick={onNext}>
        Next records
      </button>
    )}
  </p>
)

function StartChoice({
  start: { kind, detail },
  onStart
}: {
  readonly start: Start
  readonly onStart: (start: Start) => void
}) {
  const onInput = (event: { currentTarget: HTMLInputElement }) => onStart({ kind, detail: event.currentTarget.value })
  return (
    <>
      <Choice
        label="Start position"
        value={kind}
        options={START_POSITIONS}
        onValue={(next) => onStart({ kind: next, detail: "" })}
      />
      {kind === "time" && (
        <input type="datetime-local" step={1} aria-label="Start time" value={detail} onInput={onInput} />
      )}
      {kind === "offset" && (
        <input
          inputMode="numeric"
          size={12}
          aria-label="Start offset"
          placeholder="Offset"
          value={detail}
          onInput={onInput}
        />
      )}
    </>
  )
}

interface DecoderProps {
  readonly part: Part
  readonly decoders: Decoders
  readonly onDecoders: (decoders: Decoders) => void
}

function DecoderChoice({ part, decoders, onDecoders }: DecoderProps) {
  const title = part === "key" ? "Key" : "Value"
  return (
    <Choice
      label={`${title} decoder`}
      value={decoders[part]}
      options={DECODERS.map((decoder) => [decoder, `${title}: ${decoder}`] as const)}
      onValue={(decoder) => onDecoders({ ...decoders, [part]: decoder })}
    />
  )
}
