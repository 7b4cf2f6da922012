/** The jobs of the queue's crash test, and the checks on what its workers report. */

export const JOBS_TOPIC = "jobs"
export const JOBS_GROUP = "workers"
export const LOCK_MS = 3_000
export const DELIVERIES_MAX = 5

/** A job's number decides its kind: the first one whose period divides the number. */
const PERIODS = { crashes: 2_999, hangs: 997, slow: 211, throws: 101, rejects: 53, flaky: 13, plain: 1 } as const
type Kind = keyof typeof PERIODS
const POISON: ReadonlySet<Kind> = new Set(["crashes", "hangs", "throws", "rejects"])

export const kindOf = (job: number): Kind =>
  (Object.keys(PERIODS) as Array<Kind>).find((kind) => job % PERIODS[kind] === 0)!

export interface JobEvent {
  /** A handler has started or returned, or the broker has confirmed an acknowledgement. */
  readonly type: "started" | "returned" | "accept" | "release" | "reject"
  /** `partition@offset`. */
  readonly record: string
  readonly job: number
  readonly attempt: number
  readonly pid: number
}

export interface DeadLetter {
  readonly record: string
  readonly job: number
  readonly attempt: number
}

const isFinal = ({ type }: JobEvent): boolean => type === "accept" || type === "reject"

const problemOf = (
  job: number,
  events: ReadonlyArray<JobEvent>,
  letters: ReadonlyArray<DeadLetter>
): string | undefined => {
  const confirmedAt = events.findIndex(isFinal)
  if (confirmedAt >= 0 && events.findLastIndex(({ type }) => type === "started") > confirmedAt)
    return "was delivered after its acknowledgement was confirmed"
  if ([...events, ...letters].some((one) => one.job !== job)) return "has changed its value"
  if (events.some(({ attempt }) => attempt > DELIVERIES_MAX)) return "exceeded the delivery limit"
  if (kindOf(job) !== "rejects" && letters.some(({ attempt }) => attempt < DELIVERIES_MAX))
    return "became a dead letter before the delivery limit"
  // A kill can lose the confirmation of an acceptance that took effect.
  if (letters.length === 0 && !events.some(({ type }) => type === "returned"))
    return "is neither accepted nor a dead letter"
  return undefined
}

/** Checks every record of a group that has no lag, and returns totals. `events` must be in the order of time. */
export const checkJobs = (
  jobs: ReadonlyMap<string, number>,
  events: ReadonlyArray<JobEvent>,
  deadLetters: ReadonlyArray<DeadLetter>
): Readonly<Record<string, number>> => {
  const eventsOf = Map.groupBy(events, ({ record }) => record)
  const lettersOf = Map.groupBy(deadLetters, ({ record }) => record)
  const totals = { records: jobs.size, accepted: 0, acceptedUnconfirmed: 0, deadPoison: 0, deadOthers: 0 }
  for (const record of [...eventsOf.keys(), ...lettersOf.keys()])
    if (!jobs.has(record)) throw new Error(`${record} was delivered, but is not in the log`)
  for (const [record, job] of jobs) {
    const [own, letters] = [eventsOf.get(record) ?? [], lettersOf.get(record) ?? []]
    const problem = problemOf(job, own, letters)
    if (problem !== undefined)
      throw new Error(`job ${job} at ${record} ${problem}: ${JSON.stringify([...own, ...letters])}`)
    if (letters.length > 0) totals[POISON.has(kindOf(job)) ? "deadPoison" : "deadOthers"]++
    else totals[own.some(isFinal) ? "accepted" : "acceptedUnconfirmed"]++
  }
  const deliveries = events.filter(({ type }) => type === "started").length
  return { ...totals, deliveries, duplicateDeadLetters: deadLetters.length - lettersOf.size }
}
