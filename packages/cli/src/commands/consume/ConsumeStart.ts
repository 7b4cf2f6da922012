/** `consume --from`: where reading starts in each partition. */

import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { StartAt } from "@chronik-effect/client/consume/TopicReader.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { readTime } from "../../args/Time.ts"

/** The smallest number with 13 digits, which is September 2001 in epoch milliseconds. */
const EPOCH_MS_MIN = 10 ** 12

const at = (timestampMs: number): StartAt => ({ _tag: "Time", timestampMs })

/** Parses `earliest`, `latest`, `42`, `-10`, `-1h` or `2026-12-18T10:00:00Z`. See `resolveEpochMs` for epoch milliseconds. */
export function startOf(text: string, nowMs: number = Date.now()): StartAt {
  const word = text.trim()
  if (word === "earliest" || word === "beginning") return at(Admin.EARLIEST)
  if (word === "latest" || word === "end") return at(Admin.LATEST)
  if (/^-\d{1,15}$/.test(word)) return { _tag: "Last", count: -Number(word) }
  if (/^\d{1,15}$/.test(word)) return { _tag: "Offset", offset: Number(word) }
  if (/^-.*[a-z]$/i.test(word)) {
    const agoMs = toConfigUnit("time.ms", word.slice(1))
    // Clamp the time to 0, because negative timestamps have special meanings in Kafka.
    if (/^\d+$/.test(agoMs)) return at(Math.max(0, nowMs - Number(agoMs)))
  } else if (/\b\d{4}\b/.test(word) && Number.isNaN(Number(word))) {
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
