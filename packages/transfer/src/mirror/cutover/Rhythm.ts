/** Judges from a topic's last batches, and from what `mirror` has seen, whether its producers may only be pausing. It is pure. */
import type { Activity } from "../records/Activity.ts"

/** A batch in the source. */
export interface Write {
  readonly partition: number
  /** Negative unless the producer is idempotent. */
  readonly producerId: number
  readonly timestamp: number
  /** Whether compaction has removed a later batch, so that a pause after this one may never have happened. */
  readonly isThinned?: boolean
}

interface Pauses {
  /** At least `COMMON_COUNT` pauses are this long. */
  readonly commonMs: number
  /** The longest pause that was no outage. Zero unless the writes pause repeatedly. */
  readonly usualMs: number
}

/** The writes of one producer, or of several that cannot be told apart. */
interface Rhythm extends Pauses {
  readonly lastTimestamp: number
  readonly longestMs: number
  /** Whether the writes are too few or too close together to show a rhythm. */
  readonly isBrief: boolean
  /** Writes without a producer id can hide a slower producer between them. */
  readonly isAnonymous: boolean
}

export interface History {
  readonly rhythms: ReadonlyArray<Rhythm>
  /** Whether it lacks writes of the last `LOOKBACK_MS` before a partition's end, or their times. */
  readonly isPartial: boolean
}

/** What a topic needs. Both times count from the start of the cutover. */
export interface Silence {
  readonly waitMs: number
  /** After this time, nothing suggests that a producer still runs. */
  readonly conclusiveMs: number
}

export const WAIT_MS_MAX = 60_000
/** It holds three of the longest pauses that a cutover waits for. */
export const LOOKBACK_MS = 3 * WAIT_MS_MAX
/** A producer without a known rhythm may be running for this long after its last write. */
const RECENT_MS = 15 * 60_000
/** A timestamp this close to the last change that was seen counts as the time of its write. */
const SKEW_MS_MAX = 60_000
/** The default idle time covers shorter gaps. */
const PAUSE_MS_MIN = 1_000
const WRITES_MIN = 4
const GAPS_MIN = 12
/** One or two long pauses may have been outages. */
const COMMON_COUNT = 3
/** A rolling restart causes more. So common pauses also fill this share of the time, or else occur this often. */
const COMMON_SHARE = 0.2
const FREQUENT_COUNT = 6
/** An irregular producer also has pauses that exceed the common ones by up to this factor. */
const SPREAD = { slow: 3, busy: 1.5 }
const MARGIN = 1.5

function pausesOf(gapsMs: ReadonlyArray<number>): Pauses {
  const sorted = gapsMs.toSorted((a, b) => b - a)
  for (let count = COMMON_COUNT; (sorted[count - 1] ?? 0) >= PAUSE_MS_MIN; count++) {
    const commonMs = sorted[count - 1]!
    const isSlow = count * commonMs >= COMMON_SHARE * sorted.reduce((sum, ms) => sum + Math.min(ms, commonMs), 0)
    if (isSlow || count === FREQUENT_COUNT)
      return { commonMs, usualMs: sorted.find((ms) => ms <= SPREAD[isSlow ? "slow" : "busy"] * commonMs)! }
  }
  return { commonMs: 0, usualMs: 0 }
}

function rhythmOf(writes: ReadonlyArray<Write>): Rhythm {
  const times = [...new Set(writes.map(({ timestamp }) => timestamp))].sort((a, b) => b - a)
  const lastTimestamp = times[0]!
  const gapsMs = times
    .slice(1)
    .map((time, at) => (at < GAPS_MIN || times[at]! >= lastTimestamp - LOOKBACK_MS ? times[at]! - time : 0))
  const intact = new Set(writes.filter(({ isThinned }) => !isThinned).map(({ timestamp }) => timestamp))
  return {
    lastTimestamp,
    ...pausesOf(gapsMs.filter((_, at) => intact.has(times[at + 1]!))),
    longestMs: gapsMs.reduce((longest, ms) => Math.max(longest, ms), 0),
    isAnonymous: writes.some(({ producerId }) => producerId < 0),
    isBrief: times.length < WRITES_MIN || lastTimestamp - times.at(-1)! < WAIT_MS_MAX
  }
}

/** A busy producer must not hide a slow one, so writes are told apart by their producer, or else by their partition. */
export function historyOf(writes: ReadonlyArray<Write>, isPartial: boolean): History {
  const timed = writes.filter(({ timestamp }) => Number.isSafeInteger(timestamp) && timestamp > 0)
  const series = Map.groupBy(timed, ({ producerId, partition }) => (producerId < 0 ? -1 - partition : producerId))
  const all = Array.from(series.values(), (own) => ({ own, rhythm: rhythmOf(own) }))
  const standsAlone = ({ isBrief, usualMs }: Rhythm): boolean => !isBrief || usualMs > 0
  // A scheduled job has another producer id in each run, and a producer without an id may change its partition.
  const pools = [
    all.flatMap(({ own, rhythm }) => (standsAlone(rhythm) ? [] : own)),
    timed.filter(({ producerId }) => producerId < 0)
  ]
  return {
    rhythms: [
      ...all.map(({ rhythm }) => rhythm).filter(standsAlone),
      ...pools.filter((pool) => pool.length > 0).map(rhythmOf)
    ],
    isPartial: isPartial || timed.length < writes.length
  }
}

/** The topic's end must not have changed since `startMs`. */
export function silenceOf({ rhythms, isPartial }: History, activity: Activity | undefined, startMs: number): Silence {
  const seen = activity ?? { total: 0, sinceMs: startMs, pausesMs: [] }
  // Only this silence is certain. Timestamps come from other clocks, and may be the times of events.
  const watchedMs = Math.max(0, startMs - seen.sinceMs)
  const newest = rhythms.reduce((time, { lastTimestamp }) => Math.max(time, lastTimestamp), 0)
  // If `mirror` saw the last write arrive, that sets the producers' clock.
  const producersNow = seen.pausesMs.length > 0 ? Math.min(startMs, newest + watchedMs) : startMs
  let waitMs = 0
  let conclusiveMs = Math.max(MARGIN * Math.max(0, ...seen.pausesMs), isPartial ? RECENT_MS : 0) - watchedMs
  // It also waits if only the margin, or the longer ones of irregular pauses, exceed the limit.
  const waitFor = ({ usualMs, commonMs }: Pauses, silentMs: number): void => {
    if (commonMs - silentMs <= WAIT_MS_MAX)
      waitMs = Math.max(waitMs, Math.min(WAIT_MS_MAX, MARGIN * usualMs - silentMs))
  }
  waitFor(pausesOf(seen.pausesMs), watchedMs)
  for (const rhythm of rhythms) {
    const { lastTimestamp, usualMs, longestMs, isBrief, isAnonymous } = rhythm
    // Old events show how often they happened, but their producer may write them more slowly.
    const isCurrent = Math.abs(seen.sinceMs - lastTimestamp) <= SKEW_MS_MAX
    const ageMs = Math.max(watchedMs, producersNow - lastTimestamp)
    waitFor(rhythm, MARGIN * usualMs - watchedMs <= WAIT_MS_MAX ? watchedMs : ageMs)
    const pauseMs = Math.max(MARGIN * longestMs, isBrief || isAnonymous || !isCurrent ? RECENT_MS : 0)
    conclusiveMs = Math.max(conclusiveMs, pauseMs - watchedMs)
  }
  return { waitMs, conclusiveMs: Math.max(waitMs, conclusiveMs) }
}
