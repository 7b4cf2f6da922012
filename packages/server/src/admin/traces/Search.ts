/** Searches one node's flight recorder, and says which requests the search can no longer see. */
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { isClient, TRACES_MAX, waitsForGroup } from "@chronik-effect/core/admin/ClientFilter.ts"
import type { TraceGap } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { elapsedText } from "@chronik-effect/core/text/Units.ts"
import { DateTime } from "effect"
import type { Kept, Recorded, Recorder, RowFilter } from "../../observe/Recorder.ts"
import { At, endOf, latencyMicros, MINUTE_MICROS, MINUTES, startOf } from "../../observe/Rows.ts"

/** A search, with the key of its API. */
export interface Search extends Omit<Input<"Traces">, "limit" | "everywhere"> {
  readonly key?: number | undefined
}

const durationMicros = (row: Float64Array): number => endOf(row) - startOf(row)
const rankFor = ({ api }: Search) => (waitsForGroup(api) ? durationMicros : latencyMicros)
const sinceOf = ({ sinceMs = Infinity }: Search, nowMicros: number): number => nowMicros - sinceMs * 1_000

/** Applies the filters other than the order and the age. */
export const filterOf = (search: Search): RowFilter => {
  const { key, topic, clientId, slowerThanMs = 0 } = search
  const rank = rankFor(search)
  return (row, client, rowTopic) =>
    (key === undefined || row[At.apiKey] === key) &&
    (slowerThanMs === 0 || rank(row) >= slowerThanMs * 1_000) &&
    (topic === undefined || rowTopic === topic) &&
    isClient(clientId, client)
}

/** A search for the failures of one client or topic also finds its answers, such as those about a misspelled topic. */
const keptFor = ({ order = "slowest", api, topic, clientId }: Search): ReadonlyArray<Kept> => {
  if (order === "slowest") return [waitsForGroup(api) ? "long" : "slow"]
  if (order === "last") return []
  return topic === undefined && clientId === undefined ? ["failed"] : ["failed", "answered"]
}

/** Ranks the ring by its raw rows first, because reading a row in full costs much more. */
const topOfRing = (recorder: Recorder, isWanted: RowFilter, rank: (row: Float64Array) => number) => {
  const ranks: Array<number> = []
  recorder.last(recorder.count, (row, client, topic) => {
    if (isWanted(row, client, topic)) ranks.push(rank(row))
    return false
  })
  const enough = ranks.sort((a, b) => b - a)[TRACES_MAX - 1] ?? -Infinity
  return recorder.last(recorder.count, (row, client, topic) => rank(row) >= enough && isWanted(row, client, topic))
}

/** Returns the recorded requests that match, in the search's order. */
export function requestsOf(recorder: Recorder, search: Search, nowMicros: number): ReadonlyArray<Recorded> {
  const [matches, sinceMicros, kinds] = [filterOf(search), sinceOf(search, nowMicros), keptFor(search)]
  const isFailed = search.order === "failed"
  // The second row of a request repeats its error code.
  const hasFailed = (row: Float64Array) =>
    row[At.released] === 0 && (row[At.errorCode] !== 0 || (row[At.answerCode] !== 0 && kinds.includes("answered")))
  const isWanted: RowFilter = (row, client, topic) =>
    row[At.received]! >= sinceMicros && (!isFailed || hasFailed(row)) && matches(row, client, topic)
  if (search.order === "last") return recorder.last(recorder.count, isWanted)
  const rank = isFailed ? startOf : rankFor(search)
  const kept = kinds
    .flatMap((kind) => recorder.kept(kind, search.key, nowMicros))
    .filter(({ row, clientId, topic }) => isWanted(row, clientId, topic))
  return [...new Set([...topOfRing(recorder, isWanted, rank), ...kept])].sort((a, b) => rank(b.row) - rank(a.row))
}

export function gapOf(gap: Omit<TraceGap, "problem">, order: Search["order"]): TraceGap {
  const { node, reason, beforeMs, latencyMsMax } = gap
  const before = `from before ${DateTime.formatIso(DateTime.makeUnsafe(beforeMs)).slice(11, 19)} UTC`
  const which = order === "failed" ? "failed requests" : "requests"
  const bound = latencyMsMax === null ? "" : ` of up to ${elapsedText(latencyMsMax)}`
  const problems: Readonly<Record<string, string>> = {
    dropped: `Node ${node} no longer keeps ${order === "last" ? "the" : "all"} ${which}${bound} ${before}.`,
    restarted: `Node ${node} no longer has the ${which} ${before}, when it restarted.`,
    expired: `Node ${node} no longer keeps all ${which} ${before}, because they are about an hour old or older.`,
    unknown: `Node ${node} runs an older release, which does not say what it no longer keeps.`
  }
  return { ...gap, problem: problems[reason]! }
}

interface Moment {
  readonly node: number
  readonly nowMicros: number
  readonly nowMs: number
  readonly hasRestarted: boolean
}

/** Returns what the search cannot see. A gap may be reported although none of its requests would have matched. */
export function gapsOf(recorder: Recorder, search: Search, moment: Moment): ReadonlyArray<TraceGap> {
  const { node, nowMicros, nowMs, hasRestarted } = moment
  const { order = "slowest", sinceMs, slowerThanMs = 0 } = search
  const hourMicros = (Math.floor(nowMicros / MINUTE_MICROS) - MINUTES + 1) * MINUTE_MICROS
  const sinceMicros = sinceMs === undefined && order !== "last" ? hourMicros : sinceOf(search, nowMicros)
  const gap = (reason: TraceGap["reason"], beforeMicros: number, latencyMsMax: number | null = null) =>
    beforeMicros > sinceMicros && (latencyMsMax === null || latencyMsMax >= slowerThanMs)
      ? [gapOf({ node, reason, beforeMs: nowMs - (nowMicros - beforeMicros) / 1_000, latencyMsMax }, order)]
      : []
  const restart = hasRestarted ? gap("restarted", recorder.startedMicros) : []
  const ringMicros = recorder.overwrittenUntilMicros
  if (ringMicros === undefined) return restart
  if (order === "last") return gap("dropped", ringMicros)
  const expiry = recorder.startedMicros < hourMicros ? gap("expired", Math.min(hourMicros, ringMicros)) : restart
  const cuts = keptFor(search)
    .flatMap((kind) => recorder.cuts(kind, search.key, nowMicros))
    .filter(({ fromMicros }) => fromMicros < ringMicros && fromMicros + MINUTE_MICROS > sinceMicros)
    // The ring still has the failures that ended after its oldest request.
    .filter(({ scoreMax }) => order === "slowest" || -scoreMax <= ringMicros)
  if (cuts.length === 0) return expiry
  const beforeMicros = Math.min(ringMicros, Math.max(...cuts.map(({ fromMicros }) => fromMicros)) + MINUTE_MICROS)
  const boundMs = order === "slowest" ? Math.max(...cuts.map(({ scoreMax }) => scoreMax)) / 1_000 : null
  return [...gap("dropped", beforeMicros, boundMs), ...expiry]
}
