/** The jobs of the queue's crash test, and the checks on what its workers report. */

export const JOBS_TOPIC = "jobs"
export const JOBS_GROUP = "workers"
export const LOCK_MS = 3_000
export const DELIVERIES_MAX = 5
/** The first retry is a release. The others pass through a wait topic. */
export const RETRY = { delaysMs: [0, 1_100, 300, 300] } as const
/** It is also the name of its group. */
export const DELAYED_TOPIC = "delayed"

/** A job's number decides its kind: the first one whose period divides the number. */
const PERIODS = { crashes: 2_999, hangs: 997, slow: 211, throws: 101, rejects: 53, flaky: 13, plain: 1 } as const
type Kind = keyof typeof PERIODS
const POISON: ReadonlySet<Kind> = new Set(["crashes", "hangs", "throws", "rejects"])

export const kindOf = (job: number): Kind =>
  (Object.keys(PERIODS) as Array<Kind>).find((kind) => job % PERIODS[kind] === 0)!

export interface Times {
  readonly atMs: number
  /** For a handler's start: when its worker sent the fetch that delivered the job. */
  readonly fetchSentAtMs?: number
}

export interface JobEvent extends Times {
  /** A handler has started, returned or failed, or the broker has confirmed an acknowledgement. */
  readonly type: "started" | "returned" | "failed" | "accept" | "release" | "reject"
  /** `partition@offset`. */
  readonly record: string
  readonly job: number
  readonly attempt: number
  readonly pid: number
  /** Numbers the handler's calls in one process. */
  readonly call: number
}

/** A time in which a node was paused. */
export interface Pause {
  readonly fromMs: number
  readonly toMs: number
}

export interface DeadLetter {
  readonly record: string
  readonly job: number
  readonly attempt: number
}

const isFinal = ({ type }: JobEvent): boolean => type === "accept" || type === "reject"

/** Whether the job was copied for a retry, and its record accepted. */
const isCopied = ({ type, attempt }: JobEvent): boolean => type === "release" && attempt > 1

/**
 * Returns the positions of the confirmations that must belong to different records. Like Kafka, the broker confirms a late
 * acknowledgement of a record that another worker has finished, so two calls that overlap may have ended the same one.
 */
const distinctEnds = (events: ReadonlyArray<JobEvent>): ReadonlyArray<number> => {
  const ends: Array<number> = []
  for (const [at, event] of events.entries()) {
    const startedAt = events.findIndex(({ pid, call }) => pid === event.pid && call === event.call)
    if ((isFinal(event) || isCopied(event)) && startedAt > (ends.at(-1) ?? -1)) ends.push(at)
  }
  return ends
}

/** Returns how late each long retry was. A job that lost a lock or was copied twice may rightly run again at once. */
const retryLatenessMs = (events: ReadonlyArray<JobEvent>, copies: number): ReadonlyArray<number> => {
  const copied = events.filter(isCopied)
  if (copied.length !== copies) return []
  return copied.flatMap((confirmation) => {
    const { attempt } = confirmation
    const failed = events.find((one) => one.type === "failed" && one.attempt === attempt)
    const next = events.find((one) => one.type === "started" && one.attempt > attempt)
    if (next && events.indexOf(next) < events.indexOf(confirmation)) return []
    return failed && next ? [next.atMs - failed.atMs - RETRY.delaysMs[attempt - 1]!] : []
  })
}

type Event = JobEvent | DelayedEvent

/** Returns a job's last confirmation, if it has arrived, and the runs after it. */
const endOf = (events: ReadonlyArray<Event>, confirmedAt: number | undefined) => {
  const [confirmation, ...later] = confirmedAt === undefined || confirmedAt < 0 ? [] : events.slice(confirmedAt)
  return { confirmation, lateRuns: later.filter(({ type }) => type === "started") }
}

/** The job's record and each of its copies end once. */
const jobEndOf = (events: ReadonlyArray<JobEvent>, copies: number) => endOf(events, distinctEnds(events)[copies])

const delayedEndOf = (events: ReadonlyArray<DelayedEvent>) =>
  endOf(
    events,
    events.findIndex(({ type }) => type === "accept")
  )

/**
 * A fetch that is sent after a confirmation never gets the job. A paused leader may hold its response to one earlier
 * fetch, and send it after its successor's confirmation.
 */
const isRedelivered = ({ confirmation, lateRuns }: ReturnType<typeof endOf>, pauses: ReadonlyArray<Pause>): boolean => {
  if (confirmation === undefined || lateRuns.length === 0) return false
  const { atMs } = confirmation
  const wasPaused = pauses.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs)
  return !(wasPaused && lateRuns.length === 1 && lateRuns[0]!.fetchSentAtMs! <= atMs)
}

const problemOf = (
  job: number,
  events: ReadonlyArray<JobEvent>,
  letters: ReadonlyArray<DeadLetter>,
  copies: number,
  pauses: ReadonlyArray<Pause>
): string | undefined => {
  if (isRedelivered(jobEndOf(events, copies), pauses)) return "was delivered after its acknowledgement was confirmed"
  if ([...events, ...letters].some((one) => one.job !== job)) return "has changed its value"
  if (retryLatenessMs(events, copies).some((ms) => ms < 0)) return "was retried early"
  // A copy has a delivery count of its own.
  const attemptsMax = DELIVERIES_MAX + (copies > 0 ? RETRY.delaysMs.length : 0)
  if (events.some(({ attempt }) => attempt > attemptsMax)) return "exceeded the delivery limit"
  if (kindOf(job) !== "rejects" && letters.some(({ attempt }) => attempt < DELIVERIES_MAX))
    return "became a dead letter before the delivery limit"
  // A kill can lose the confirmation of an acceptance that took effect.
  if (letters.length === 0 && !events.some(({ type }) => type === "returned"))
    return "is neither accepted nor a dead letter"
  return undefined
}

/**
 * Checks every record of a group that has no lag, and returns totals. `events` must be in the order of time. `retried`
 * has the original record of each copy in the retry topic.
 */
export const checkJobs = (
  jobs: ReadonlyMap<string, number>,
  events: ReadonlyArray<JobEvent>,
  deadLetters: ReadonlyArray<DeadLetter>,
  retried: ReadonlyArray<string>,
  pauses: ReadonlyArray<Pause> = []
): Readonly<Record<string, number>> => {
  const eventsOf = Map.groupBy(events, ({ record }) => record)
  const lettersOf = Map.groupBy(deadLetters, ({ record }) => record)
  const copiesOf = Map.groupBy(retried, (record) => record)
  const totals = {
    records: jobs.size,
    accepted: 0,
    acceptedUnconfirmed: 0,
    deadPoison: 0,
    deadOthers: 0,
    timedRetries: 0,
    lateDeliveries: 0
  }
  for (const record of [...eventsOf.keys(), ...lettersOf.keys()])
    if (!jobs.has(record)) throw new Error(`${record} was delivered, but is not in the log`)
  for (const [record, job] of jobs) {
    const [own, letters] = [eventsOf.get(record) ?? [], lettersOf.get(record) ?? []]
    const copies = copiesOf.get(record)?.length ?? 0
    totals.timedRetries += retryLatenessMs(own, copies).length
    totals.lateDeliveries += jobEndOf(own, copies).lateRuns.length
    const problem = problemOf(job, own, letters, copies, pauses)
    if (problem !== undefined)
      throw new Error(`job ${job} at ${record} ${problem}: ${JSON.stringify([...own, ...letters])}`)
    if (letters.length > 0) totals[POISON.has(kindOf(job)) ? "deadPoison" : "deadOthers"]++
    else totals[own.some(isFinal) ? "accepted" : "acceptedUnconfirmed"]++
  }
  const deliveries = events.filter(({ type }) => type === "started").length
  return { ...totals, retries: retried.length, deliveries, duplicateDeadLetters: deadLetters.length - lettersOf.size }
}

export interface DelayedJob {
  readonly id: number
  readonly dueMs: number
}

export interface DelayedEvent extends DelayedJob, Times {
  /** A handler has started, or the broker has confirmed an outcome. */
  readonly type: "started" | "accept" | "release" | "reject"
  readonly jobId: string
  readonly offset: number
}

const delayedProblemOf = (
  events: ReadonlyArray<DelayedEvent>,
  jobId: string | undefined,
  pauses: ReadonlyArray<Pause>
): string | undefined => {
  const first = events[0]!
  if (first.atMs < first.dueMs) return `started ${first.dueMs - first.atMs} ms early`
  if (events.some(({ offset }) => offset !== first.offset)) return "was moved twice"
  if (events.some((event) => event.jobId !== (jobId ?? first.jobId))) return "has changed its id"
  return isRedelivered(delayedEndOf(events), pauses) ? "ran again after its acceptance was confirmed" : undefined
}

/**
 * Checks that each job in `sent`, which has their ids, has run or is in `dead`, and that none was early. A job may repeat
 * only if a fault kept its worker from completing it. Returns totals.
 */
export const checkDelayed = (
  sent: ReadonlyMap<number, string>,
  events: ReadonlyArray<DelayedEvent>,
  dead: ReadonlyArray<DelayedJob>,
  pauses: ReadonlyArray<Pause> = []
): Readonly<Record<string, number>> => {
  let lateDelayedDeliveries = 0
  for (const [id, own] of Map.groupBy(events, (event) => event.id)) {
    lateDelayedDeliveries += delayedEndOf(own).lateRuns.length
    const problem = delayedProblemOf(own, sent.get(id), pauses)
    if (problem !== undefined) throw new Error(`delayed job ${id} ${problem}: ${JSON.stringify(own)}`)
  }
  const starts = events.filter(({ type }) => type === "started")
  const ended = new Set([...starts, ...dead].map(({ id }) => id))
  const lost = [...sent.keys()].filter((id) => !ended.has(id))
  if (lost.length > 0) throw new Error(`${lost.length} delayed jobs are lost, such as ${lost[0]}`)
  return {
    delayed: sent.size,
    delayedDead: dead.length,
    delayedRepeats: starts.length + dead.length - ended.size,
    lateDelayedDeliveries,
    latenessMsMax: starts.reduce((ms, { atMs, dueMs }) => Math.max(ms, atMs - dueMs), 0)
  }
}
