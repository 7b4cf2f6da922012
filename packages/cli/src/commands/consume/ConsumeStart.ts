/** `consume --from`: where reading starts in each partition. */

import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { StartAt } from "@chronik-effect/client/consume/FirstOffsets.ts"
import { listed } from "@chronik-effect/plans/engine/Wording.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { readTime, readTimeAgo } from "../../args/Time.ts"

/** The smallest number with 13 digits, which is September 2001 in epoch milliseconds. */
const EPOCH_MS_MIN = 10 ** 12
/** A number with ten digits may be a time in epoch seconds. */
const EPOCH_SECONDS = /^\d{10}$/
/** A time that is closer than this may only come from a clock that is ahead. */
const CLOCK_SKEW_MS = 60_000

const at = (timestampMs: number): StartAt => ({ _tag: "Time", timestampMs })

/** Parses `earliest`, `latest`, `42`, `-10`, `-1h` or `2026-12-18T10:00:00Z`. See `resolveEpochMs` for epoch milliseconds. */
export function startOf(text: string, nowMs: number = Date.now()): StartAt {
  const word = text.trim()
  if (word === "earliest" || word === "beginning") return at(Admin.EARLIEST)
  if (word === "latest" || word === "end") return at(Admin.LATEST)
  if (/^-\d{1,15}$/.test(word)) return { _tag: "Last", count: -Number(word) }
  if (/^\d{1,15}$/.test(word)) return { _tag: "Offset", offset: Number(word) }
  const earlierMs = readTimeAgo(word, "--from", nowMs)
  if (earlierMs !== undefined) return at(earlierMs)
  if (/\b\d{4}\b/.test(word) && Number.isNaN(Number(word)) && !/^-.*[a-z]$/i.test(word)) {
    const ms = readTime(word, "--from")
    if (ms !== undefined) return at(ms)
  }
  throw usage(
    `--from must be earliest, latest, an offset, -N, a relative time (-1h), an ISO 8601 time (2026-12-18T10:00:00Z) or epoch milliseconds, but is "${text}".`
  )
}

/** Treats a number with 13 or more digits as epoch milliseconds, unless the topic's offsets are that large too. */
export const resolveEpochMs = (start: StartAt, endOffsets: Iterable<number>): StartAt =>
  start._tag === "Offset" && start.offset >= EPOCH_MS_MIN && [...endOffsets].every((end) => end < EPOCH_MS_MIN)
    ? at(start.offset)
    : start

/** Where reading starts in one partition. */
export interface Start {
  readonly partition: number
  readonly offset: number
  /** Whether that is a group's committed offset. */
  readonly isCommitted: boolean
  /** Whether a time has led to the start of a log that has lost its first records. */
  readonly followsDeleted: boolean
}

/** Returns a warning for each way in which reading starts elsewhere than `--from` says. Offset 0 means the first record. */
export function startWarnings(
  topic: string,
  from: StartAt,
  starts: ReadonlyArray<Start>,
  nowMs: number = Date.now()
): ReadonlyArray<string> {
  if ((from._tag === "Time" && from.timestampMs < 0) || (from._tag === "Offset" && from.offset === 0)) return []
  const say = (some: ReadonlyArray<Start>, why: string, advice = ""): ReadonlyArray<string> => {
    const places = some.map(({ partition, offset }) => `offset ${offset} of ${topic}-${partition}`)
    return some.length === 0 ? [] : [`${why}, so reading starts at ${listed(places)}.${advice}`]
  }
  const own = starts.filter(({ isCommitted }) => !isCommitted)
  const overridden = say(
    starts.filter(({ isCommitted, offset }) => isCommitted && !(from._tag === "Offset" && from.offset === offset)),
    "The group's committed offsets take precedence over --from",
    ' To change them, use "group reset".'
  )
  if (from._tag === "Last") return overridden
  if (from._tag === "Time") {
    if (from.timestampMs > nowMs + CLOCK_SKEW_MS)
      return [...overridden, ...say(own, "The time of --from is in the future")]
    const cut = own.filter(({ followsDeleted }) => followsDeleted)
    return [
      ...overridden,
      ...say(cut, "The log has no record from before --from, and its first records have been deleted")
    ]
  }
  const asked = from.offset
  const later = own.filter(({ offset }) => offset > asked)
  const earlier = own.filter(({ offset }) => offset < asked)
  const asTime = EPOCH_SECONDS.test(String(asked))
    ? ` If you meant a time in epoch seconds, write it as ${new Date(asked * 1_000).toISOString()}.`
    : ""
  return [
    ...overridden,
    ...say(later, `Offset ${asked} has been deleted`),
    ...say(earlier, `Offset ${asked} is beyond the end`, asTime)
  ]
}
