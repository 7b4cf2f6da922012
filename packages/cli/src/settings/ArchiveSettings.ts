/** The settings of a node's archive, and of a restore from one. */
import { existsSync, realpathSync } from "node:fs"
import { basename, dirname, join, resolve, sep } from "node:path"
import { isTimelineId } from "@chronik-effect/core/archive/Names.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { LOOPBACK } from "@chronik-effect/core/config/ListenerConfig.ts"
import { localPath } from "@chronik-effect/platform/input/LocalPath.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { archiveConfigIn } from "@chronik-effect/server/config/BrokerSettings.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { isUrl, parseLocation } from "@chronik-effect/transfer/objects/Location.ts"
import * as Result from "effect/Result"
import { readTime } from "../args/Time.ts"
import type { Setting } from "./Draft.ts"
import { expandHome } from "./Environment.ts"
import type { Resolution } from "./Resolution.ts"
import { readSwitch } from "./Switch.ts"

/** No error repeats the text, because it may contain a credential. */
export function readLocation(text: string, where: string): string {
  const location = /^\s*file:/i.test(text) ? localPath(text, where) : text.trim()
  if (/^(true|false|on|off|yes|no|none|0|1)$/i.test(location))
    throw usage(`${where} is not a switch. Set it to s3://BUCKET/PREFIX or to a directory.`)
  const parsed = parseLocation(location)
  if (Result.isFailure(parsed)) throw usage(`${where} is invalid. ${parsed.failure}`)
  return location
}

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
    doc: 'Keep a continuous backup in s3://bucket/prefix or in a directory, the same on all nodes. "off" confirms that a cluster no longer has one',
    show: ({ archive, isArchiveOff }) => archive ?? (isArchiveOff ? "off" : ""),
    read: (text, where, draft) => {
      draft.isArchiveOff = /^(off|false)$/i.test(text.trim())
      draft.archive = draft.isArchiveOff ? undefined : readLocation(text, where)
    }
  },
  {
    name: "restore-from",
    value: "LOCATION",
    doc: "Start a new cluster from this archive, with the same offsets",
    show: ({ restore }) => restore?.from ?? "",
    read: (text, where, draft) => {
      draft.restore = { ...draft.restore, from: readLocation(text, where) }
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
  },
  {
    name: "restore-skip-damaged",
    doc: "Restore without the batches that are damaged or missing in the archive, and log their offsets",
    show: ({ restore }) => String(restore?.skipsDamaged ?? false),
    read: (text, where, draft) => {
      const { skipsDamaged: _overridden, ...others } = draft.restore ?? {}
      draft.restore = readSwitch(text, where) ? { ...others, skipsDamaged: true } : others
    }
  }
]

/** Resolves the links in the part of the path that exists. */
const realPath = (path: string): string => {
  if (existsSync(path)) return realpathSync(path)
  return dirname(path) === path ? path : join(realPath(dirname(path)), basename(path))
}

/** Checks the settings after all sources have been read, and makes their paths absolute. */
export function archiveOf(
  { archive, isArchiveOff, broker, dataDir, durability, peers = [] }: NodeConfigValues,
  { draft: { restore }, environment, problems, warnings }: Resolution
): Pick<NodeConfigValues, "archive" | "restore"> {
  const locate = (location: string, flag: string): string => {
    if (isUrl(location)) return location
    const path = resolve(expandHome(location, environment.env))
    if (durability !== "ephemeral" && (realPath(path) + sep).startsWith(realPath(resolve(dataDir)) + sep))
      problems.push(
        `${flag} ${path} is inside the data directory, and would be lost with it. Use another disk or a bucket.`
      )
    if (peers.length > 1 && !peers.every(({ host }) => LOOPBACK.test(host)))
      warnings.push(`${flag} is a directory, so all nodes must mount the same shared file system at ${path}.`)
    return path
  }
  const config = archiveConfigIn(broker)
  if (config !== undefined && archive === undefined && isArchiveOff !== true)
    problems.push(`${config} is set, but nothing is archived without --archive. Set that to a location, or to "off".`)
  for (const name of ["log.local.retention.ms", "log.local.retention.bytes"])
    if (archive === undefined && Number(broker.get(name)) >= 0)
      warnings.push(`${name} has no effect without --archive, because it applies only to tiered topics.`)
  if (restore?.from === undefined && Object.keys(restore ?? {}).length > 0)
    problems.push(
      "--restore-skip-damaged, --restore-at and --restore-timeline need --restore-from. Set it to the archive's location."
    )
  if (restore?.skipsDamaged)
    warnings.push("Remove --restore-skip-damaged after this restore, or the next one also drops what it cannot read.")
  if (archive !== undefined && booleanOf(broker.get("archive.read.only") ?? "false"))
    warnings.push(
      "With archive.read.only, nothing is backed up or offloaded. Set it to false unless this is a rehearsal."
    )
  return {
    ...(archive !== undefined && { archive: locate(archive, "--archive") }),
    ...(restore?.from !== undefined && { restore: { ...restore, from: locate(restore.from, "--restore-from") } })
  }
}
