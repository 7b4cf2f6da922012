/** The record browser's settings. They are kept in the URL, so that the address bar always links to the current search. */
import { useLayoutEffect, useState } from "preact/hooks"
import { currentQuery, hrefOf, replaceQuery } from "../model/Route.ts"
import { DECODERS, type Decoders, type RecordItem } from "./Decoders.ts"

export const START_POSITIONS = [
  ["live", "Newest, live"],
  ["beginning", "From the beginning"],
  ["hour", "From an hour ago"],
  ["day", "From a day ago"],
  ["time", "From a time"],
  ["offset", "From an offset"]
] as const

export interface View extends Decoders {
  readonly from: (typeof START_POSITIONS)[number][0]
  /** The text of the local time or the offset. */
  readonly at: string
  readonly partition: string
  readonly search: string
  readonly filter: string
  /** The linked record, as `partition:offset`. */
  readonly record: string
  /** The id of the linked record's topic, if the link has it. A topic that is created again gets a new id. */
  readonly topicId: string
}

export type Start = "latest" | "earliest" | { readonly offset: number } | { readonly timeMs: number }

const AGO_MS = { hour: 3_600_000, day: 86_400_000 }

/** Returns undefined while the time or the offset is missing or invalid. */
export function startOf({ from, at }: View): Start | undefined {
  if (from === "live") return "latest"
  if (from === "beginning") return "earliest"
  // The other pages print offsets with commas.
  const digits = at.replaceAll(",", "").trim()
  if (from === "offset") return /^\d{1,15}$/.test(digits) ? { offset: Number(digits) } : undefined
  const timeMs = from === "time" ? new Date(at).getTime() : Date.now() - AGO_MS[from]
  // Negative times have special meanings in Kafka's protocol.
  return Number.isNaN(timeMs) ? undefined : { timeMs: Math.max(0, timeMs) }
}

/** `toJSON` returns null for an invalid date. */
const localTimeOf = (date: Date): string =>
  new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) ?? ""

function viewOf(query: URLSearchParams): View {
  const text = (name: keyof View): string => query.get(name) ?? ""
  const decoder = (part: keyof Decoders) => DECODERS.find((one) => one === text(part)) ?? "automatic"
  const record = text("record")
  const common = { key: decoder("key"), value: decoder("value"), record, topicId: record && text("topicId") }
  const [partition = "", offset = ""] = common.record.split(":")
  if (common.record !== "") return { ...common, from: "offset", at: offset, partition, search: "", filter: "" }
  const from = START_POSITIONS.find(([one]) => one === text("from"))?.[0] ?? "live"
  const at = from === "time" ? localTimeOf(new Date(text("at"))) : text("at")
  return { ...common, from, at, partition: text("partition"), search: text("search"), filter: text("filter") }
}

/** Leaves out what `viewOf` would supply. A time is in UTC, so that a link means the same in every time zone. */
export function settingsOf(view: View): URLSearchParams {
  const implied = new Map(Object.entries({ ...viewOf(new URLSearchParams({ record: view.record })), record: "" }))
  const at = view.from === "time" ? (new Date(view.at).toJSON() ?? "") : view.at
  return new URLSearchParams(Object.entries({ ...view, at }).filter(([name, value]) => value !== implied.get(name)))
}

/** Links to a record of the topic with this id. */
export function recordLink(
  { topic, partition, offset }: Pick<RecordItem, "topic" | "partition" | "offset">,
  topicId: string | undefined,
  decoders?: Decoders
): string {
  const chosen = (["key", "value"] as const).filter((part) => decoders !== undefined && decoders[part] !== "automatic")
  return [
    `${hrefOf("topics", topic)}?record=${partition}:${offset}`,
    ...chosen.map((part) => `${part}=${decoders![part]}`),
    ...(topicId === undefined ? [] : [`topicId=${encodeURIComponent(topicId)}`])
  ].join("&")
}

export function useView(): readonly [View, (change: Partial<View>) => void] {
  const [view, setView] = useState(() => viewOf(currentQuery()))
  useLayoutEffect(() => {
    const changed = () => setView(viewOf(currentQuery()))
    addEventListener("hashchange", changed)
    return () => removeEventListener("hashchange", changed)
  }, [])
  const change = (changed: Partial<View>) => {
    const { record = "" } = changed
    const next = { ...view, ...changed, record, topicId: record && view.topicId }
    setView(next)
    replaceQuery(settingsOf(next))
  }
  return [view, change]
}
