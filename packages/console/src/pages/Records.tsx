/**
 * The record browser of a topic: live tail, search, and reading from a start position.
 *
 * Record contents are untrusted, so they are rendered only as text nodes.
 */
import { useMemo, useState } from "preact/hooks"
import type { Item, Payload } from "../api/Calls.ts"
import { useStream } from "../api/Hooks.ts"
import { bytes, formatTime, plural } from "../Format.ts"
import { Bar, Choice, Search } from "../parts/Fields.tsx"
import { Empty, Problem } from "../parts/Notes.tsx"

const RECORDS_MAX = 500
/** Per partition in live mode: the number of earlier records to show, and the number to scan when searching. */
const LIVE_BACKLOG = 50
const LIVE_SEARCH_BACKLOG = 100_000
const VALUE_BYTES_MAX = 64 * 1024
/** The number of characters of a value that its row shows. */
const PREVIEW_LENGTH = 400

type RecordItem = Item<"Records">
type StartPosition = "live" | "beginning" | "hour" | "day"

const AGO_MS = { hour: 3_600_000, day: 86_400_000 }

const START_POSITIONS = [
  ["live", "Newest, live"],
  ["beginning", "From the beginning"],
  ["hour", "From an hour ago"],
  ["day", "From a day ago"]
] as const

function payloadOf(topic: string, begin: StartPosition, search: string, partition: string): Payload<"Records"> {
  const common = {
    topic,
    valueBytesMax: VALUE_BYTES_MAX,
    ...(search === "" ? {} : { search }),
    ...(partition === "" ? {} : { partitions: [Number(partition)] })
  }
  if (begin === "live")
    return { ...common, follow: true, from: { last: search === "" ? LIVE_BACKLOG : LIVE_SEARCH_BACKLOG } }
  return {
    ...common,
    limit: RECORDS_MAX,
    from: begin === "beginning" ? "earliest" : { timeMs: Date.now() - AGO_MS[begin] }
  }
}

export function Records({ topic, partitions }: { readonly topic: string; readonly partitions: number }) {
  const [begin, setBegin] = useState<StartPosition>("live")
  const [search, setSearch] = useState("")
  const [partition, setPartition] = useState("")
  const payload = useMemo(() => payloadOf(topic, begin, search, partition), [topic, begin, search, partition])
  const { items, state, error } = useStream("Records", payload, RECORDS_MAX)
  // Live mode shows the newest record first. The other modes show records in order from the start position.
  const shown = begin === "live" ? items : items.toReversed()
  const choices = [
    ["", "All partitions"] as const,
    ...Array.from({ length: partitions }, (_, i) => [`${i}`, `Partition ${i}`] as const)
  ]
  return (
    <>
      <Bar>
        <Search label="Search keys, values and headers" value={search} onValue={setSearch} />
        <Choice label="Start position" value={begin} options={START_POSITIONS} onValue={setBegin} />
        {partitions > 1 && <Choice label="Partition" value={partition} options={choices} onValue={setPartition} />}
        <span class="soft" role="status">
          {begin === "live" && state === "open" ? <span class="live">live</span> : plural(items.length, "record")}
        </span>
      </Bar>
      <Problem error={error} />
      {shown.length === 0 ? (
        <NoRecords search={search} isOpen={state === "open"} isLive={begin === "live"} />
      ) : (
        <ol class="records">
          {shown.map((record) => (
            <Row key={`${record.partition}:${record.offset}`} record={record} />
          ))}
        </ol>
      )}
      {begin !== "live" && items.length === RECORDS_MAX && (
        <p class="soft">Showing the first {RECORDS_MAX}. Search or select a partition to see other records.</p>
      )}
    </>
  )
}

function NoRecords({
  search,
  isOpen,
  isLive
}: {
  readonly search: string
  readonly isOpen: boolean
  readonly isLive: boolean
}) {
  if (search !== "")
    return <Empty>{isOpen ? `Searching for “${search}”. No matches yet.` : `No record contains “${search}”.`}</Empty>
  if (isLive) return <Empty>No records yet. New records appear here as soon as they are committed.</Empty>
  return <Empty>{isOpen ? "Reading…" : "No records from this position on."}</Empty>
}

const textOf = (record: RecordItem, part: "key" | "value"): string => {
  const text = record[part]
  return text === null ? "null" : text
}

function Row({ record }: { readonly record: RecordItem }) {
  const [isOpen, setOpen] = useState(false)
  const isBinary = record.base64?.includes("value") === true
  return (
    <li class={isOpen ? "open" : ""}>
      <button type="button" data-row aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <time>{formatTime(record.timestampMs, true)}</time>
        <span class="offset">{`${record.partition}:${record.offset}`}</span>
        <span class={record.key === null ? "key none" : "key"}>
          {record.key === null ? "–" : textOf(record, "key")}
        </span>
        <span class={record.value === null || isBinary ? "value none" : "value"}>
          {isBinary ? `binary, ${bytes(record.valueBytes)}` : textOf(record, "value").slice(0, PREVIEW_LENGTH)}
        </span>
      </button>
      {isOpen && <RecordDetails record={record} />}
    </li>
  )
}

/** Pretty-prints JSON, and leaves other text unchanged. */
const prettyPrinted = (text: string): string => {
  if (!/^\s*[[{]/.test(text)) return text
  try {
    return JSON.stringify(JSON.parse(text), undefined, 2)
  } catch {
    return text
  }
}

/**
 * Whether the text may contain a number that is too large for JavaScript. Pretty-printing would round such a number.
 */
const hasLargeNumbers = (text: string): boolean => /\d{16}/.test(text)

function RecordDetails({ record }: { readonly record: RecordItem }) {
  const value = textOf(record, "value")
  const isTruncated = record.value !== null && record.valueBytes > VALUE_BYTES_MAX
  return (
    <div class="whole">
      <dl>
        <div>
          <dt>key</dt>
          <dd>{textOf(record, "key")}</dd>
        </div>
        {record.headers.map((header, i) => (
          <div key={`${i}${header.name}`}>
            <dt>{header.name}</dt>
            <dd>{header.valueBase64 === undefined ? (header.value ?? "null") : `${header.valueBase64} (base64)`}</dd>
          </div>
        ))}
      </dl>
      <pre>{hasLargeNumbers(value) ? value : prettyPrinted(value)}</pre>
      <p class="soft">
        {bytes(record.valueBytes)}
        {record.base64 === undefined ? "" : `; ${record.base64.join(" and ")} shown in base64`}
        {isTruncated ? `; only the first ${bytes(VALUE_BYTES_MAX)} are shown` : ""}
      </p>
    </div>
  )
}
