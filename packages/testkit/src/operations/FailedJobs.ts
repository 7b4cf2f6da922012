/** Reads the last error of each dead or retrying job for a report, because the kit does not see the workers of other threads. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { splitHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { jobIdOf, shownIdOf } from "@chronik-effect/client/jobs/JobId.ts"
import { scan } from "@chronik-effect/client/jobs/Pages.ts"
import { type ListedJob, listJobs } from "@chronik-effect/client/letters/JobList.ts"
import { Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { type GroupView, retryTopicsOf, viewGroup } from "./Groups.ts"
import { counted } from "./Text.ts"

const JOBS_MAX = 1_000
const SCAN_BYTES_MAX = 8 * 1024 * 1024
const ERRORS_MAX = 3
const FRAMES_MAX = 3
const LINES_MAX = 12

type FailedJob = Pick<ListedJob, "jobId" | "topic" | "attempts" | "error"> & { readonly stack?: string | null }

/** Returns the retries that are due, and so no longer in a wait topic. */
const dueRetries = Effect.fnUntraced(function* (client: KafkaClient, view: GroupView) {
  const topics = retryTopicsOf(view)
  const ranges = view.positions
    .filter(({ topic, lag }) => topics.includes(topic) && lag > 0)
    .map(({ topic, partition, committed, end }) => ({ topic, partition, from: committed ?? 0, end }))
  const jobs: Array<FailedJob> = []
  yield* scan(
    client,
    ranges,
    (record) => {
      const split = splitHistory(record)
      // A redriven job has no attempts.
      if (split && split.history.attempts > 0)
        jobs.push({ ...split.history, jobId: shownIdOf(jobIdOf(split.history, split.content), split.content) })
    },
    SCAN_BYTES_MAX
  )
  return jobs
})

/** Returns an error with the application's first frames of each stack trace. */
function errorLines({ error, stack }: FailedJob): ReadonlyArray<string> {
  const text = error ?? ""
  const whole = stack?.includes(text) ? stack : [text, stack].filter(Boolean).join("\n")
  let frames = 0
  return whole
    .split("\n")
    .filter((line) => !/^\s+at .*(node_modules|\bnode:)/.test(line))
    .filter((line) => {
      frames = /^\s+at /.test(line) ? frames + 1 : 0
      return frames <= FRAMES_MAX
    })
    .slice(0, LINES_MAX)
}

/** Describes each distinct error once. `jobs` are in the order of their failures, and the latest error comes first. */
function describe(state: string, jobs: ReadonlyArray<FailedJob>): ReadonlyArray<string> {
  const alike = [...Map.groupBy(jobs.toReversed(), ({ error }) => error).values()]
  const lines = alike.slice(0, ERRORS_MAX).flatMap((same) => {
    const job = same[0]!
    const example = `${same.length === 1 ? "" : "such as "}${job.jobId ?? "a job"} of ${job.topic}`
    return [
      `${counted(same.length, `${state} job`)}, ${example}, after ${counted(job.attempts, "attempt")}:`,
      ...errorLines(job).map((line) => `  ${line}`)
    ]
  })
  const others = alike.slice(ERRORS_MAX).flat().length
  return others === 0 ? lines : [...lines, `and ${counted(others, `${state} job`)} with other errors`]
}

/** The failed jobs that a group's topics have. */
export interface StoredFailures {
  readonly dead: ReadonlyArray<FailedJob>
  readonly retrying: ReadonlyArray<FailedJob>
  readonly isWhole: boolean
}

const NONE: StoredFailures = { dead: [], retrying: [], isWhole: true }

export const storedFailures = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  group: string
): Effect.fn.Return<StoredFailures, ClientError> {
  const view = yield* viewGroup(client, harness, group)
  if (view?.group.type !== "share") return NONE
  const due = yield* dueRetries(client, view)
  const { waiting, dead } = yield* listJobs(client, group, { limit: JOBS_MAX, isLatest: true })
  const isWhole = dead.isComplete && dead.count <= JOBS_MAX && waiting.count <= JOBS_MAX
  return { dead: dead.jobs, retrying: [...due, ...waiting.jobs].filter(({ error }) => error !== null), isWhole }
})

/** Returns no lines if a group has no failed job. */
export function failedJobLines(stored: StoredFailures): ReadonlyArray<string> {
  // A job that moves on meanwhile is found in several places. The later one counts.
  const byId = (jobs: ReadonlyArray<FailedJob>) => new Map(jobs.map((job) => [job.jobId ?? job, job]))
  const [dead, retrying] = [byId(stored.dead), byId(stored.retrying)]
  for (const id of dead.keys()) retrying.delete(id)
  const lines = [...describe("dead", [...dead.values()]), ...describe("retrying", [...retrying.values()])]
  return stored.isWhole || lines.length === 0 ? lines : [...lines, "Some jobs were not read."]
}
