/**
 * Fills the record browser's page, and keeps it live. Each step is a short call that can be repeated, so a pause, a
 * hidden tab and a node's restart all continue at the same offsets.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks"
import { CallError, call, type Success } from "../api/Calls.ts"
import { errorOf } from "../api/Hooks.ts"
import type { RecordItem } from "./Decoders.ts"
import {
  type Cursor,
  coveredBy,
  cursorAt,
  limitOf,
  openPage,
  openUpdate,
  type Page,
  recordsOf,
  withScanned,
  withUpdate
} from "./Paging.ts"
import type { Matches } from "./RecordFilter.ts"
import type { Start } from "./View.ts"
import { LISTED_BYTES_MAX } from "./WholeRecord.ts"

const PAGE_RECORDS = 500
const POLL_MS = 500
const RETRY_MS = 2_000
const TYPING_MS = 200

export interface Query {
  readonly topic: string
  readonly start: Start
  readonly partition: number | undefined
  readonly search: string
  readonly matches: Matches | undefined
}

/** The start of a page other than the first. */
export interface Turn {
  readonly cursor: Cursor
  readonly backward: boolean
  readonly topicId: string
}

type Logs = Success<"RecordRanges">

export interface Loaded {
  readonly logs: Logs
  readonly page: Page<RecordItem>
  /** The new records that are being read. They join the page when they are complete. */
  readonly update?: { readonly logs: Logs; readonly page: Page<RecordItem> } | undefined
  /** Whether the page is still being filled for the first time. */
  readonly isFilling: boolean
}

export const isSearch = ({ search, matches }: Query): boolean => search !== "" || matches !== undefined

async function logsOf({ topic, partition }: Query, signal: AbortSignal, time?: { timeMs: number }): Promise<Logs> {
  const { topicId, ranges, missing, findings = [] } = await call("RecordRanges", { topic, ...time }, signal)
  const isChosen = (one: { readonly partition: number }) => one.partition === (partition ?? one.partition)
  const logs = {
    topicId,
    ranges: ranges.filter(isChosen),
    missing: missing.filter(isChosen),
    findings: findings.filter(({ reason }) => partition === undefined || reason.partition === partition)
  }
  if (logs.ranges.length === 0 && logs.missing[0]) throw new CallError("Unavailable", logs.missing[0].problem)
  return logs
}

/** Most transactions end within moments, so a live page shows only those that were also open at the previous poll. */
function withLastingFindings(logs: Logs, before: Logs): Logs {
  const endsBefore = new Map<unknown, number>(cursorAt(before.ranges, "endOffset"))
  const findings = logs.findings?.filter(({ reason }) => reason.offset === endsBefore.get(reason.partition))
  return { ...logs, findings }
}

async function cursorOf(query: Query, { ranges }: Logs, signal: AbortSignal): Promise<Cursor> {
  const { start } = query
  if (typeof start === "string") return cursorAt(ranges, start === "latest" ? "endOffset" : "startOffset")
  if ("offset" in start) return new Map(ranges.map(({ partition }) => [partition, start.offset]))
  const found = await logsOf(query, signal, start)
  const failed = found.missing.find((one) => ranges.some(({ partition }) => partition === one.partition))
  if (failed !== undefined) throw new CallError("Unavailable", failed.problem)
  return cursorAt(found.ranges, "startOffset")
}

async function open(query: Query, turn: Turn | undefined, signal: AbortSignal): Promise<Loaded> {
  const logs = await logsOf(query, signal)
  const { cursor, backward } =
    turn?.topicId === logs.topicId
      ? turn
      : { cursor: await cursorOf(query, logs, signal), backward: query.start === "latest" }
  const page = openPage<RecordItem>(logs.ranges, cursor, backward, PAGE_RECORDS)
  return { logs, page, isFilling: page.wanted.length > 0 }
}

async function scan(
  query: Query,
  { topicId }: Logs,
  page: Page<RecordItem>,
  signal: AbortSignal
): Promise<Page<RecordItem>> {
  const { topic, search, matches } = query
  if (page.wanted.length === 0) return page
  // The browser applies a filter, so it needs all records, with their whole values.
  const limits = matches === undefined && { limit: limitOf(page), valueBytesMax: LISTED_BYTES_MAX }
  const results = await call(
    "ScanRecords",
    { topic, topicId, ranges: page.wanted, backward: page.backward, search, readable: true, ...limits },
    signal
  )
  return withScanned(
    page,
    results.map((one) => ({ ...one, records: matches ? one.records.filter(matches) : one.records }))
  )
}

async function advance(query: Query, loaded: Loaded, signal: AbortSignal): Promise<Loaded> {
  if (loaded.page.wanted.length > 0) {
    const page = await scan(query, loaded.logs, loaded.page, signal)
    return { ...loaded, page, isFilling: loaded.isFilling && page.wanted.length > 0 }
  }
  const logs = loaded.update?.logs ?? withLastingFindings(await logsOf(query, signal), loaded.logs)
  if (JSON.stringify(logs) === JSON.stringify(loaded.logs)) return loaded
  const seen = cursorAt(coveredBy(loaded.page), "endOffset")
  const isTruncated = logs.ranges.some(({ partition, endOffset }) => endOffset < (seen.get(partition) ?? 0))
  if (isTruncated || logs.topicId !== loaded.logs.topicId) return open(query, undefined, signal)
  const page = await scan(query, logs, loaded.update?.page ?? openUpdate(loaded.page, logs.ranges), signal)
  if (page.wanted.length > 0) return { ...loaded, update: { logs, page } }
  return { logs, page: withUpdate(loaded.page, page, logs.ranges), isFilling: false }
}

/** Reads one page after another, from the start position on. Every page has the logs as they were at the start. */
export async function* pagesOf(query: Query, signal: AbortSignal): AsyncGenerator<Pick<Loaded, "logs" | "page">> {
  const { logs, page: first } = await open(query, undefined, signal)
  const { backward, size } = first
  for (let page = first; ;) {
    while (page.wanted.length > 0) page = await scan(query, logs, page, signal)
    yield { logs, page }
    if (recordsOf(page).length < size) return
    page = openPage(logs.ranges, cursorAt(coveredBy(page), backward ? "startOffset" : "endOffset"), backward, size)
  }
}

export interface Browsing {
  readonly loaded?: Loaded | undefined
  readonly error?: CallError
}

/** The query and the turn must not change while the component is mounted. */
export function useBrowsing(query: Query, turn: Turn | undefined, isPaused: boolean): Browsing {
  const [state, setState] = useState<Browsing>({})
  const current = useRef<Loaded | undefined>(undefined)
  // A layout effect ends at once, so that no response changes the list after a pause.
  useLayoutEffect(() => {
    if (isPaused) return
    const controller = new AbortController()
    const { signal } = controller
    const isLive = query.start === "latest" && turn === undefined
    const isBusy = () => current.current?.page.wanted.length !== 0 || current.current.update !== undefined
    const whenVisible = () =>
      document.hidden ? document.addEventListener("visibilitychange", run, { once: true, signal }) : run()
    const show = (next: Browsing) => {
      signal.throwIfAborted()
      current.current = next.loaded
      setState((before) => (before.loaded === next.loaded && before.error === next.error ? before : next))
    }
    const run = async (): Promise<void> => {
      const startMs = performance.now()
      try {
        do
          show({
            loaded: await (current.current ? advance(query, current.current, signal) : open(query, turn, signal))
          })
        while (isBusy())
        // A topic that is costly to read is polled less often.
        if (isLive) timer = window.setTimeout(whenVisible, POLL_MS + Math.min(RETRY_MS, performance.now() - startMs))
      } catch (thrown) {
        if (signal.aborted) return
        const error = errorOf(thrown)
        const isPassing = error.tag === "Gone" || error.tag === "Unavailable"
        show({ error, loaded: isPassing && current.current ? { ...current.current, update: undefined } : undefined })
        if (isPassing || error.tag === "NotFound" || error.code === "OFFSET_OUT_OF_RANGE")
          timer = window.setTimeout(whenVisible, RETRY_MS)
      }
    }
    let timer = isLive || isBusy() ? window.setTimeout(run, isSearch(query) ? TYPING_MS : 0) : undefined
    return () => {
      controller.abort()
      window.clearTimeout(timer)
    }
  }, [isPaused])
  return state
}
