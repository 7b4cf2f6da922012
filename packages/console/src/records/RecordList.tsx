/** One page of records, with its range, the progress of its search, and the buttons that pause and turn it. */
import { useMemo, useState } from "preact/hooks"
import { count, formatTime, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar } from "../parts/Fields.tsx"
import { Empty, Problem } from "../parts/Notes.tsx"
import { isSearch, type Loaded, type Query, type Turn, useBrowsing } from "./Browsing.ts"
import type { Decoders, RecordItem } from "./Decoders.ts"
import { Export } from "./Export.tsx"
import { Hidden } from "./Hidden.tsx"
import { coveredBy, cursorAt, offsetsIn, recordsOf } from "./Paging.ts"
import { RecordRow, type RowProps } from "./RecordRow.tsx"
import type { Resending } from "./Resend.tsx"

/** A live search says that it is behind if it has this many new offsets left. */
const BEHIND_OFFSETS = 100_000

interface Props {
  readonly query: Query
  readonly decoders: Decoders
  /** The record to open, as `partition:offset`, or "". */
  readonly linked: string
  /** The id that the topic had when the link was made, or "". */
  readonly linkedTopicId: string
  readonly hasTier: boolean
  readonly resending: Resending
}

interface PageProps extends Props {
  readonly turn: Turn | undefined
  readonly onTurn: (turn: Turn | undefined) => void
}

const idOf = ({ partition, offset }: RecordItem): string => `${partition}:${offset}`

export function RecordList(props: Props) {
  const [{ turn, turns }, setTurn] = useState<{ turn?: Turn | undefined; turns: number }>({ turns: 0 })
  const onTurn = (next: Turn | undefined) => setTurn({ turn: next, turns: turns + 1 })
  return <RecordPage key={turns} {...props} linked={turn ? "" : props.linked} turn={turn} onTurn={onTurn} />
}

function RecordPage(props: PageProps) {
  const { query, decoders, linked, turn } = props
  const [isStopped, setStopped] = useState(false)
  const [isExporting, setExporting] = useState(false)
  const [opened, setOpened] = useState<ReadonlyArray<string>>(linked === "" ? [] : [linked])
  const isPaused = isStopped || isExporting || opened.some((id) => id !== linked)
  const { loaded, error } = useBrowsing(query, turn, isPaused)
  // A search shows its matches as it finds them. Other pages would only flicker.
  const page = loaded?.isFilling && !isSearch(query) ? undefined : loaded?.page
  const records = useMemo(() => (page === undefined ? [] : recordsOf(page)), [page])
  const isNewestFirst = query.start === "latest"
  const isLive = isNewestFirst && turn === undefined
  const isFilling = loaded?.isFilling !== false
  const toggle = (id: string) => setOpened(opened.includes(id) ? opened.filter((one) => one !== id) : [...opened, id])
  const togglePause = () => {
    setStopped(!isPaused)
    setOpened([])
  }
  if (loaded !== undefined && ![loaded.logs.topicId, ""].includes(props.linkedTopicId)) return <Replaced {...props} />
  const pause = isStopped || isExporting ? "paused" : "paused while a record is open"
  const state = error !== undefined ? "interrupted" : isPaused ? pause : activityOf(query, loaded)
  return (
    <>
      <Bar>
        <Turns {...props} loaded={loaded} isFollowing={isLive && !isPaused} />
        {(isLive || (isFilling && isSearch(query))) && (
          <button type="button" onClick={togglePause}>
            {isPaused ? "Resume" : "Pause"}
          </button>
        )}
        <button type="button" disabled={records.length === 0} onClick={() => setExporting(true)}>
          Export
        </button>
        <span class="soft">
          {page !== undefined && summaryOf(records)}
          <span role="status" class={state === "live" && isLive ? "activity live" : "activity"}>
            {(isLive || isFilling) && state}
          </span>
        </span>
      </Bar>
      {loaded !== undefined && isSearch(query) && <Progress {...loaded} />}
      <Problem error={error} />
      {loaded !== undefined && <Missing {...loaded} />}
      {linked !== "" && !isFilling && !records.some((record) => idOf(record) === linked) && (
        <p class="problem">There is no committed record at {linked}. It may have been deleted or compacted.</p>
      )}
      {records.length === 0 ? (
        error === undefined && <Empty>{emptyText(props, isFilling, isPartial(loaded))}</Empty>
      ) : (
        <Rows
          records={isNewestFirst ? records.toReversed() : records}
          decoders={decoders}
          resending={{ ...props.resending, topicId: loaded?.logs.topicId }}
          opened={opened}
          onToggle={toggle}
        />
      )}
      {isExporting && <Export {...props} findings={loaded?.logs.findings} onClose={() => setExporting(false)} />}
    </>
  )
}

const Replaced = ({ query: { topic }, linked }: Props) => (
  <p class="problem" role="alert">
    The link names the record {linked} of an earlier topic with this name, which has been deleted.{" "}
    <a href={hrefOf("topics", topic)}>Show the records of the new topic</a>
  </p>
)

interface RowsProps extends Omit<RowProps, "record"> {
  readonly records: ReadonlyArray<RecordItem>
  readonly opened: ReadonlyArray<string>
  readonly onToggle: (id: string) => void
}

const Rows = ({ records, opened, onToggle, ...row }: RowsProps) => (
  <div class="record-list">
    <div class="record-headings">
      <span>Time</span>
      <span>Partition:offset</span>
      <span>Key</span>
      <span>Value</span>
    </div>
    <ol class="records">
      {records.map((record) => {
        const id = idOf(record)
        return (
          <RecordRow key={id} {...row} record={record} isOpen={opened.includes(id)} onToggle={() => onToggle(id)} />
        )
      })}
    </ol>
  </div>
)

function activityOf(query: Query, loaded: Loaded | undefined): string {
  if (loaded?.isFilling !== false) return isSearch(query) ? "searching" : "reading"
  return isSearch(query) && offsetsIn(loaded.update?.page.wanted ?? []) > BEHIND_OFFSETS
    ? "searching new records"
    : "live"
}

function summaryOf(records: ReadonlyArray<RecordItem>): string {
  const times = records.map(({ timestampMs }) => timestampMs)
  const span = new Set(records.length === 0 ? [] : [formatTime(Math.min(...times)), formatTime(Math.max(...times))])
  return [plural(records.length, "record"), [...span].join(" to ")].filter(Boolean).join(", ")
}

/** Counts the offsets on either side of the page. */
function besideOf({ logs, page }: Loaded): { readonly older: number; readonly newer: number } {
  const covered = new Map(coveredBy(page).map((range) => [range.partition, range]))
  return {
    older: offsetsIn(logs.ranges.map((log) => ({ ...log, endOffset: covered.get(log.partition)!.startOffset }))),
    newer: offsetsIn(logs.ranges.map((log) => ({ ...log, startOffset: covered.get(log.partition)!.endOffset })))
  }
}

function Turns({
  query,
  turn,
  onTurn,
  loaded,
  isFollowing
}: PageProps & { readonly loaded: Loaded | undefined; readonly isFollowing: boolean }) {
  const ready = loaded?.isFilling === false ? loaded : undefined
  const { older = 0, newer = 0 } = ready === undefined ? {} : besideOf(ready)
  const go = ({ page, logs }: Loaded, backward: boolean) => {
    // A partition that is unavailable keeps its earlier offset.
    const cursor = new Map([
      ...(turn?.cursor ?? []),
      ...cursorAt(coveredBy(page), backward ? "startOffset" : "endOffset")
    ])
    onTurn({ cursor, backward, topicId: logs.topicId })
  }
  // Records may have arrived since the live view was paused.
  const hasNewer = newer > 0 || (ready !== undefined && query.start === "latest" && turn === undefined && !isFollowing)
  return (
    <>
      <button type="button" disabled={older === 0} onClick={() => ready && go(ready, true)}>
        Older
      </button>
      <button type="button" disabled={!hasNewer} onClick={() => ready && go(ready, false)}>
        Newer
      </button>
      {turn !== undefined && (
        <button type="button" onClick={() => onTurn(undefined)}>
          {query.start === "latest" ? "Back to live" : "Back to the start"}
        </button>
      )}
    </>
  )
}

function Progress(loaded: Loaded) {
  const { logs, page, isFilling } = loaded
  const { older, newer } = besideOf(loaded)
  const total = offsetsIn(logs.ranges)
  const done = total - older - newer
  const where =
    logs.ranges.length === 1 ? `partition ${logs.ranges[0]!.partition}` : plural(logs.ranges.length, "partition")
  const rest = [older > 0 && `${count(older)} older`, newer > 0 && `${count(newer)} newer`]
    .filter(Boolean)
    .join(" and ")
  return (
    <p class="more searched">
      {isFilling && <progress aria-label="Progress" value={done} max={done + (page.backward ? older : newer)} />}
      Searched {count(done)} of {plural(total, isPartial(loaded) ? "readable offset" : "offset")} in {where},{" "}
      {page.backward ? "newest" : "oldest"} first.
      {!isFilling && rest !== "" && ` Other pages cover the rest: ${rest}.`}
    </p>
  )
}

const Missing = ({ logs: { missing, findings } }: Loaded) => (
  <>
    {missing[0] !== undefined && (
      <p class="problem" role="alert">
        The list is incomplete, because {plural(missing.length, "partition is", "partitions are")} unavailable.{" "}
        {missing[0].problem}
      </p>
    )}
    <Hidden findings={findings} />
  </>
)

const isPartial = (loaded: Loaded | undefined): boolean =>
  loaded !== undefined && (loaded.logs.missing.length > 0 || Boolean(loaded.logs.findings?.length))

function emptyText({ query, turn, hasTier }: PageProps, isFilling: boolean, isPart: boolean): string {
  if (isFilling && isSearch(query)) return "No matches yet."
  if (isFilling)
    return hasTier ? "Reading… If old records do not appear, check the archive on the Cluster page." : "Reading…"
  if (isPart) return `The part that can be read has no ${isSearch(query) ? "matches" : "records"} here.`
  if (turn !== undefined)
    return `There are no ${turn.backward ? "older" : "newer"} ${isSearch(query) ? "matches" : "records"}.`
  if (query.matches !== undefined) return "No record matches the filter."
  if (query.search !== "") return `No record in this range contains “${query.search}”.`
  if (query.start === "latest") return "No records yet. New records appear here as soon as they are committed."
  return "No records from this position on."
}
