/** The settings of a node's archive, and of a restore from one. */
import { isTimelineId } from "@chronik-effect/core/archive/Names.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeConfig.ts"
import { readTime } from "../args/Time.ts"
import { usage } from "../CliFailure.ts"
import type { Resolution } from "./Resolution.ts"
import type { Setting } from "./Setting.ts"

export function readPointTime(text: string, where: string): number {
  const ms = readTime(text.trim(), where)
  if (ms === undefined) throw usage(`${where} must be a time, such as 2026-01-31T14:05:00Z, but is "${text}".`)
  return ms
}

export function readTimeline(text: string, where: string): string {
  if (isTimelineId(text.trim())) return text.trim()
  throw usage(`${where} must be a timeline's id, but is "${text}". "archive status LOCATION" lists the timelines.`)
}

export const ARCHIVE_SETTINGS: ReadonlyArray<Setting> = [
  {
    name: "archive",
    value: "LOCATION",
    doc: "Keep a continuous backup in s3://bucket/prefix or in a directory, the same on all nodes",
    show: ({ archive }) => archive ?? "",
    read: (text, _where, draft) => {
      draft.archive = text
    }
  },
  {
    name: "restore-from",
    value: "LOCATION",
    doc: "Start a new cluster from this archive, with the same offsets",
    show: ({ restore }) => restore?.from ?? "",
    read: (text, _where, draft) => {
      draft.restore = { ...draft.restore, from: text }
    }
  },
  {
    name: "restore-at",
    value: "TIME",
    doc: "Restore the state as of this time, such as 2026-01-31T14:05:00Z",
    fallback: "the newest point",
    show: ({ restore }) => (restore?.atMs === undefined ? "" : new Date(restore.atMs).toISOString()),
    read: (text, where, draft) => {
      draft.restore = { ...draft.restore, atMs: readPointTime(text, where) }
    }
  },
  {
    name: "restore-timeline",
    value: "ID",
    doc: "Timeline to restore, if the archive has the histories of several clusters",
    show: ({ restore }) => restore?.timeline ?? "",
    read: (text, where, draft) => {
      draft.restore = { ...draft.restore, timeline: readTimeline(text, where) }
    }
  }
]

export function archiveOf({ draft: { restore }, problems }: Resolution): Pick<NodeConfigValues, "restore"> {
  if (restore?.from !== undefined) return { restore: { ...restore, from: restore.from } }
  if (restore !== undefined) problems.push("--restore-at and --restore-timeline need --restore-from.")
  return {}
}
