/** Lists a group's waiting jobs and dead jobs. It only reads, and the limit bounds how much. */

import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Need } from "@chronik-effect/core/security/Denial.ts"
import { searchFor } from "@chronik-effect/core/text/Search.ts"
import * as Effect from "effect/Effect"
import { explainDenial } from "../admin/Denials.ts"
import { seesWhole } from "../admin/Visibility.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { openTransactionsIn } from "../consume/OpenTransactions.ts"
import { deadLetterNameOf, findDeadLetterTopic, findJobGroup, type JobGroup, waitingIn } from "../jobs/GroupTopics.ts"
import { type Content, type History, splitHistory, splitWait } from "../jobs/JobHeaders.ts"
import { isJobId, jobIdOf, shownIdOf, storedIdOf } from "../jobs/JobId.ts"
import { retryTopicOf, waitTopicOf } from "../jobs/JobTopics.ts"
import { rangesOf, scan } from "../jobs/Pages.ts"
import { grantsOf, isDenial } from "../jobs/TaskAdvice.ts"
import { WaitTimes } from "../jobs/WaitTimes.ts"
import { sizeOf } from "../produce/BatchingProducer.ts"
import { letterOf, Originals } from "./Letters.ts"
import { loadMarks } from "./RedriveLog.ts"

const LIMIT = 100
export const LIMIT_MAX = 10_000
const SCAN_BYTES_PER_JOB = 64 * 1024
/** Limits the letters that are kept in memory, and the original records that are read, to find the ids of jobs. */
const LOOKUP_BYTES_MAX = 32 * 1024 * 1024
const PREVIEW_BYTES = 1_000

export interface ListedJob {
  /** Null if a delayed job has no id yet, or if the id is only in an original record that was not read. */
  readonly jobId: string | null
  readonly topic: string
  /** The first 1,000 bytes as text. */
  readonly key: string | null
  readonly value: string | null
  readonly attempts: number
  readonly error: string | null
}

export interface JobList {
  readonly waiting: {
    readonly count: number
    readonly jobs: ReadonlyArray<ListedJob & { readonly dueAtMs: number }>
  }
  readonly dead: {
    readonly topic: string | null
    readonly count: number
    /** With a search: how many of the `count` jobs match. */
    readonly matches?: number
    /** Whether all letters were read and searched. Otherwise `count` and `matches` are lower bounds. */
    readonly isComplete: boolean
    readonly jobs: ReadonlyArray<
      ListedJob & { readonly id: string; readonly failedAtMs: number; readonly stack: string | null }
    >
  }
  /** What the lists leave out, apart from the limit on their length. Absent if there is nothing. */
  readonly findings?: ReadonlyArray<Finding>
}

const SENTENCES: Sentences<
  { readonly _tag: "waiting-jobs-unread"; readonly topic: string } | { readonly _tag: "job-topics-may-be-hidden" }
> = {
  "job-topics-may-be-hidden": () =>
    "If the group also reads topics that ACLs hide from you, their waiting jobs are not counted.",
  "waiting-jobs-unread": ({ topic }) =>
    `Only a part of ${topic} was read, so jobs that are not listed may be due earlier. A higher limit reads more of it.`
}

const decoder = new TextDecoder()

const previewOf = (bytes: Uint8Array | null): string | null =>
  bytes && decoder.decode(bytes.subarray(0, PREVIEW_BYTES)) + (bytes.length > PREVIEW_BYTES ? "…" : "")

const listed = (uuid: string | null, topic: string, content: Content, history: History | undefined): ListedJob => ({
  jobId: uuid && shownIdOf(uuid, content),
  topic,
  key: previewOf(content.key),
  value: previewOf(content.value),
  attempts: history?.attempts ?? 0,
  error: history?.error ?? null
})

/** Inserts a job into a list that keeps the `limit` earliest ones. */
function keepEarliest<A>(jobs: Array<A>, job: A, limit: number, timeOf: (job: A) => number): void {
  jobs.splice(jobs.findLastIndex((one) => timeOf(one) <= timeOf(job)) + 1, 0, job)
  if (jobs.length > limit) jobs.pop()
}

const scanBytesOf = (limit: number): number => Math.max(limit, LIMIT) * SCAN_BYTES_PER_JOB

const listWaiting = Effect.fnUntraced(function* (client: KafkaClient, { name, topics }: JobGroup, limit: number) {
  const jobs: Array<JobList["waiting"]["jobs"][number]> = []
  const findings: Array<Finding> = []
  let count = 0
  for (const topic of topics) {
    for (const destination of [topic, retryTopicOf(name, topic)]) {
      const waiting = yield* waitingIn(client, waitTopicOf(destination))
      if (waiting.count === 0) continue
      count += waiting.count
      if (waiting.undecided > 0) findings.push(...(yield* openTransactionsIn(client, waitTopicOf(destination))))
      const times = new WaitTimes()
      yield* scan(client, waiting.clock, (record) => times.add(record), scanBytesOf(limit))
      const isComplete = yield* scan(
        client,
        waiting.jobs,
        (record, range) => {
          const { content, wait } = splitWait(record)
          const history = destination === topic ? undefined : splitHistory(content)?.history
          const place = { ...range, offset: record.offset, timestamp: record.timestamp }
          const jobId = history ? jobIdOf(history, content) : (storedIdOf({ ...place, topic }, content) ?? null)
          const job = { ...listed(jobId, topic, content, history), dueAtMs: times.endOf(wait) }
          keepEarliest(jobs, job, limit, ({ dueAtMs }) => dueAtMs)
        },
        scanBytesOf(limit)
      )
      if (!isComplete)
        findings.push(findingOf("unknown", SENTENCES, { _tag: "waiting-jobs-unread", topic: waitTopicOf(destination) }))
    }
  }
  if (!(yield* seesWhole(client, "topics")))
    findings.push(findingOf("unknown", SENTENCES, { _tag: "job-topics-may-be-hidden" }))
  return { count, jobs, findings }
})

type DeadJob = JobList["dead"]["jobs"][number]

/** A dead job, with its letter if its id has yet to be read from the original record. */
interface Found {
  readonly job: DeadJob
  readonly incomplete: ReadRecord | undefined
}

/** Ids and topics must match as a whole, because a short text would be part of many by chance. */
function jobSearch(search: string): (job: DeadJob, content: Content) => boolean {
  const has = searchFor(search)
  return ({ id, jobId, topic, error }, { key, value }) =>
    [id, jobId, topic].includes(search) ||
    has(error ?? "") ||
    [key, value].some((bytes) => bytes !== null && has(decoder.decode(bytes)))
}

const listDead = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: JobGroup,
  topic: string,
  { limit = LIMIT, id: wantedId, search = wantedId ?? "", isLatest = false }: ListOptions
) {
  const marks = yield* loadMarks(client, group.name, topic)
  const originals = new Originals(client, group)
  const isId = wantedId !== undefined
  const isWanted = isId ? ({ id, jobId }: DeadJob) => [id, jobId].includes(search) : jobSearch(search)
  const kept: Array<Found> = []
  /** The jobs whose unknown id may be the one that the search names. */
  const unnamed: Array<Found> = []
  let count = 0
  let matches = 0
  let readBytes = 0
  let isSearched = true
  const keep = (found: Found): void => {
    matches++
    keepEarliest(kept, found, isLatest ? limit + 1 : limit, ({ job }) => job.failedAtMs)
    if (kept.length > limit) kept.shift()
  }
  const isRead = yield* scan(
    client,
    (yield* rangesOf(client, topic)).flatMap((range) => marks.remaining(range)),
    (record, { partition }) => {
      const letter = letterOf(group, record)
      if (letter === undefined) return
      count++
      readBytes += sizeOf(record)
      const { content, history, original, stack = null } = letter
      const fields = listed(original ? null : jobIdOf(history, content), history.topic, content, history)
      const job = { id: `${partition}:${record.offset}`, ...fields, failedAtMs: record.timestamp, stack }
      const incomplete = original && readBytes < LOOKUP_BYTES_MAX ? record : undefined
      if (isWanted(job, content)) keep({ job, incomplete })
      else if (original && (isId || isJobId(search))) {
        if (incomplete) unnamed.push({ job, incomplete })
        else isSearched = false
      }
    },
    scanBytesOf(isId ? LIMIT_MAX : limit)
  )
  /** Returns undefined if the limits allow no lookup. */
  const named = ({ job, incomplete }: Found): Effect.Effect<DeadJob | undefined, ClientError> =>
    incomplete === undefined || originals.readBytes >= LOOKUP_BYTES_MAX
      ? Effect.undefined
      : Effect.map(originals.idsOf(incomplete, letterOf(group, incomplete)!), ([jobId = null]) => ({ ...job, jobId }))
  for (const found of unnamed) {
    const job = yield* named(found)
    isSearched &&= job !== undefined
    if (job?.jobId === search) keep({ job, incomplete: undefined })
  }
  const jobs = yield* Effect.forEach(kept, (found) => Effect.map(named(found), (job) => job ?? found.job))
  return { topic, count, ...(search !== "" && { matches }), isComplete: isRead && isSearched, jobs }
})

interface ListOptions {
  readonly limit?: number | undefined
  /** Selects the dead jobs to list. */
  readonly search?: string | undefined
  /** Selects the dead jobs by the id of the job or of its letter. It replaces `search`. */
  readonly id?: string | undefined
  readonly deadLetter?: string | undefined
  /** Whether the limit keeps the latest dead jobs instead of the earliest. */
  readonly isLatest?: boolean
}

/** A listing needs the reading part of a redrive. Read on a group would also allow changes. */
const needsOf = ({ name, topics }: JobGroup, deadLetter: string): ReadonlyArray<Need> =>
  grantsOf({ task: "redrive", topics, group: name, deadLetter }).filter(
    ({ resourceType, operation }) =>
      operation === Operation.DESCRIBE || (operation === Operation.READ && resourceType === ResourceType.TOPIC)
  )

export const listJobs = (
  client: KafkaClient,
  name: string,
  options: ListOptions = {}
): Effect.Effect<JobList, ClientError> =>
  Effect.flatMap(findJobGroup(client, name), (group) =>
    Effect.catchIf(
      jobsOf(client, group, options),
      isDenial,
      Effect.fnUntraced(function* (error) {
        const deadLetter = options.deadLetter ?? (yield* deadLetterNameOf(client, name))
        return yield* yield* explainDenial(client, needsOf(group, deadLetter), error)
      })
    )
  )

const jobsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: JobGroup,
  options: ListOptions
): Effect.fn.Return<JobList, ClientError> {
  const { limit = LIMIT, deadLetter } = options
  const topic = yield* findDeadLetterTopic(client, group.name, deadLetter)
  const { findings: unread, ...waiting } = yield* listWaiting(client, group, limit)
  const hidden = topic === undefined ? [] : yield* openTransactionsIn(client, topic)
  const dead =
    topic === undefined
      ? { topic: null, count: 0, isComplete: true, jobs: [] }
      : yield* listDead(client, group, topic, options)
  const findings = [...unread, ...hidden]
  return {
    waiting,
    dead: { ...dead, isComplete: dead.isComplete && hidden.length === 0 },
    ...(findings.length > 0 && { findings })
  }
})
