/**
 * The records of a topic: live, searched, or from a place on.
 *
 * What is in a record is text for this page: it is put into text nodes and nowhere else.
 */
import { useMemo, useState } from "preact/hooks"
import type { Item, Payload } from "../api/Calls.ts"
import { useStream } from "../api/Hooks.ts"
import { Bar, Choice, Search } from "../parts/Fields.tsx"
import { Empty, Problem } from "../parts/Notes.tsx"
import { bytes, clock, many } from "../Words.ts"

const KEPT = 500
/** Of each partition: shown before what comes, and looked through where something is searched. */
const BEFORE = 50
const SEARCHED = 100_000
const VALUE_BYTES_MAX = 64 * 1024
/** Of a value, in its row. */
const PREVIEW = 400

type RecordItem = Item<"Records">
type Begin = "live" | "beginning" | "hour" | "day"

const AGO_MS = { hour: 3_600_000, day: 86_400_000 }

const BEGINS = [
  ["live", "Newest, live"],
  ["beginning", "From the beginning"],
  ["hour", "From an hour ago"],
  ["day", "From a day ago"]
] as const

function payloadOf(topic: string, begin: Begin, search: string, partition: string): Payload<"Records"> {
  const common = {
    topic,
    valueBytesMax: VALUE_BYTES_MAX,
    ...(search === "" ? {} : { search }),
    ...(partition === "" ? {} : { partitions: [Number(partition)] })
  }
  if (begin === "live") return { ...common, follow: true, from: { last: search === "" ? BEFORE : SEARCHED } }
  return { ...common, limit: KEPT, from: begin === "beginning" ? "earliest" : { timeMs: Date.now() - AGO_MS[begin] } }
}

export function Records({ topic, partitions }: { readonly topic: string; readonly partitions: number }) {
  const [begin, setBegin] = useState<Begin>("live")
  const [search, setSearch] = useState("")
  const [partition, setPartition] = useState("")
  const payload = useMemo(() => payloadOf(topic, begin, search, partition), [topic, begin, search, partition])
  const { items, state, error } = useStream("Records", payload, KEPT)
  // Live the newest is on top; whoever begins somewhere reads on from there.
  const shown = begin === "live" ? items : items.toReversed()
  const choices = [
    ["", "All partitions"] as const,
    ...Array.from({ length: partitions }, (_, i) => [`${i}`, `Partition ${i}`] as const)
  ]
  return (
    <>
      <Bar>
        <Search label="Search keys, values and headers" value={search} onValue={setSearch} />
        <Choice label="Where to begin" value={begin} options={BEGINS} onValue={setBegin} />
        {partitions > 1 && <Choice label="Partition" value={partition} options={choices} onValue={setPartition} />}
        <span class="soft" role="status">
          {begin === "live" && state === "open" ? <span class="live">live</span> : many(items.length, "record")}
        </span>
      </Bar>
      <Problem error={error} />
      {shown.length === 0 ? (
        <Nothing search={search} isOpen={state === "open"} isLive={begin === "live"} />
      ) : (
        <ol class="records">
          {shown.map((record) => (
            <Row key={`${record.partition}:${record.offset}`} record={record} />
          ))}
        </ol>
      )}
      {begin !== "live" && items.length === KEPT && (
        <p class="soft">These are the first {KEPT}. Search, or choose a partition, to see others.</p>
      )}
    </>
  )
}

function Nothing({
  search,
  isOpen,
  isLive
}: {
  readonly search: string
  readonly isOpen: boolean
  readonly isLive: boolean
}) {
  if (search !== "")
    return <Empty>{isOpen ? `Looking for “${search}”; nothing yet.` : `No record has “${search}”.`}</Empty>
  if (isLive) return <Empty>No records yet. The next one appears here the moment it is committed.</Empty>
  return <Empty>{isOpen ? "Reading…" : "No records from there on."}</Empty>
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
        <time>{clock(record.timestampMs, true)}</time>
        <span class="offset">{`${record.partition}:${record.offset}`}</span>
        <span class={record.key === null ? "key none" : "key"}>
          {record.key === null ? "–" : textOf(record, "key")}
        </span>
        <span class={record.value === null || isBinary ? "value none" : "value"}>
          {isBinary ? `${bytes(record.valueBytes)} that are no text` : textOf(record, "value").slice(0, PREVIEW)}
        </span>
      </button>
      {isOpen && <Whole record={record} />}
    </li>
  )
}

/** JSON is laid out; everything else stays as it is. */
const laidOut = (text: string): string => {
  if (!/^\s*[[{]/.test(text)) return text
  try {
    return JSON.stringify(JSON.parse(text), undefined, 2)
  } catch {
    return text
  }
}

/** A number that JavaScript cannot hold would be shown as another one. */
const hasLargeNumbers = (text: string): boolean => /\d{16}/.test(text)

function Whole({ record }: { readonly record: RecordItem }) {
  const value = textOf(record, "value")
  const isCut = record.value !== null && record.valueBytes > VALUE_BYTES_MAX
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
      <pre>{hasLargeNumbers(value) ? value : laidOut(value)}</pre>
      <p class="soft">
        {bytes(record.valueBytes)}
        {record.base64 === undefined ? "" : `; ${record.base64.join(" and ")} shown in base64`}
        {isCut ? `; only the first ${bytes(VALUE_BYTES_MAX)} are shown` : ""}
      </p>
    </div>
  )
}
