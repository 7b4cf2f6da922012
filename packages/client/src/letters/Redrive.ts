/**
 * Sends a group's dead jobs to its retry topics, with fresh attempts, or discards them. Both mark the letters, which stay
 * in their topic. Letters that arrive meanwhile are left for the next call.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Page } from "../consume/Page.ts"
import { deadLetterNameOf, findDeadLetterTopic, findJobGroup, type JobGroup, notFound } from "../jobs/GroupTopics.ts"
import { isPlace } from "../jobs/JobId.ts"
import { type Range, rangesOf } from "../jobs/Pages.ts"
import { isDenial, withTaskAdvice } from "../jobs/TaskAdvice.ts"
import { releaseFinishedLetters } from "./FinishedLetters.ts"
import { walkPages } from "./LetterPages.ts"
import { letterOf, Originals } from "./Letters.ts"
import type { Redriven } from "./RedriveMachine.ts"
import { RedriveShell } from "./RedriveShell.ts"
import type { Action } from "./RoundReader.ts"

/** Removes leading zeros from a partition and an offset. */
const plainId = (id: string): string => (isPlace(id) ? id.split(":").map(Number).join(":") : id)

/**
 * Returns the letters that a list of ids names, and fails if one id names none. An id is a letter's partition and offset,
 * or the id of a job, which has a letter for each death.
 */
const findLetters = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: JobGroup,
  all: ReadonlyArray<Required<Range>>,
  list: string
): Effect.fn.Return<Array<Range>, ClientError> {
  const ids = new Set(list.split(",").map(plainId))
  const missing = new Set(ids)
  const hasJobId = ![...ids].every(isPlace)
  const places = [...ids].flatMap((id) => (isPlace(id) ? [id.split(":").map(Number)] : []))
  const originals = new Originals(client, group)
  const offsetsIn = Map.groupBy(
    places.toSorted((a, b) => a[1]! - b[1]!),
    ([partition]) => partition
  )
  const nextFrom = ({ partition, end }: Range, from: number): number =>
    hasJobId ? from : (offsetsIn.get(partition)?.find(([, offset]) => offset! >= from)?.[1] ?? end)
  const found = new Map(all.map(({ partition }) => [partition, [] as Array<Range>]))
  const visit = Effect.fnUntraced(function* ({ records, end }: Page, range: Range) {
    const own = found.get(range.partition)!
    for (const record of records) {
      const letter = letterOf(group, record)
      if (letter === undefined) continue
      const jobIds = hasJobId ? yield* originals.idsOf(record, letter) : []
      const names = [`${range.partition}:${record.offset}`, ...jobIds]
      if (!names.some((name) => ids.has(name))) continue
      for (const name of names) missing.delete(name)
      // Each range takes a fetch, so adjacent letters share one.
      const start = own.at(-1)?.end === record.offset ? own.pop()!.from : record.offset
      own.push({ ...range, from: start, end: record.offset + 1 })
    }
    return nextFrom(range, end)
  })
  const unread = all.map((range) => ({ ...range, from: nextFrom(range, range.from) }))
  yield* walkPages(client, unread, visit)
  const [id] = missing
  if (id === undefined) return [...found.values()].flat()
  const advice = `Use a job's id, or a partition and an offset in ${all[0]?.topic}, such as 0:12.`
  return yield* notFound(ErrorCode.RESOURCE_NOT_FOUND, `Group ${group.name} has no dead job "${id}". ${advice}`)
})

interface Choice {
  /** A job's id, or the partition and the offset of its dead letter. Commas separate several. Default: all dead jobs. */
  readonly id?: string | undefined
  /** Default: the group's dead-letter topic. */
  readonly deadLetter?: string | undefined
}

interface Selection extends Choice {
  readonly all?: boolean | undefined
  /** Spares the letters from these offsets on, by partition. */
  readonly endOffsets?: ReadonlyArray<number> | undefined
}

export interface Letters {
  readonly group: JobGroup
  readonly topic: string
  readonly topicId: string
  readonly ranges: ReadonlyArray<Range>
  readonly endOffsets: ReadonlyArray<number>
}

/** Adds the command that grants all that a redrive needs to a denial. */
const advising =
  (client: KafkaClient, group: JobGroup, choice: Choice) =>
  <A, R>(step: Effect.Effect<A, ClientError, R>): Effect.Effect<A, ClientError, R> =>
    Effect.catchIf(
      step,
      isDenial,
      Effect.fnUntraced(function* (error) {
        const { name, topics } = group
        const deadLetter = choice.deadLetter ?? (yield* deadLetterNameOf(client, name))
        return yield* withTaskAdvice(
          { principal: client.principal, task: "redrive", topics, group: name, deadLetter },
          error
        )
      })
    )

/** Returns where the selected letters are, including those that are marked already. */
export const selectLetters = (
  client: KafkaClient,
  name: string,
  selection: Selection
): Effect.Effect<Letters, ClientError> =>
  findJobGroup(client, name).pipe(
    advising(client, { name, topics: [] }, selection),
    Effect.flatMap((group) => lettersOf(client, group, selection).pipe(advising(client, group, selection)))
  )

const lettersOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: JobGroup,
  { id, deadLetter, endOffsets }: Selection
): Effect.fn.Return<Letters, ClientError> {
  const { name } = group
  const topic = yield* findDeadLetterTopic(client, name, deadLetter)
  if (topic === undefined) {
    const message = `Group ${name} has no dead-letter topic. If only its workers know that topic, specify it.`
    return yield* notFound(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
  }
  const { topicId } = yield* client.retry(() => client.placement(topic))
  const all = (yield* rangesOf(client, topic)).map((range) => {
    const end = endOffsets ? Math.min(range.end, endOffsets[range.partition] ?? 0) : range.end
    return { ...range, end: Math.max(range.from, end) }
  })
  const ranges = id === undefined ? all : yield* findLetters(client, group, all, id)
  return { group, topic, topicId, ranges, endOffsets: all.map(({ end }) => end) }
})

/** The errors with which a full disk rejects records and transactions. */
const DISK_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE
])

function withDiskAdvice(action: Action, error: ClientError): ClientError {
  if (!DISK_ERRORS.has(error.code)) return error
  const advice = `A ${action} writes records. If a disk is full, first delete a topic or lower its retention.bytes.`
  return error.with({ message: `${error.message} (${advice})` })
}

const run = Effect.fnUntraced(function* (client: KafkaClient, action: Action, name: string, selection: Selection) {
  const { group, topic, topicId, ranges } = yield* selectLetters(client, name, selection)
  const shell = new RedriveShell(client, { action, group, topic, topicId, ranges }, yield* Effect.scope)
  const result = yield* shell.run.pipe(
    Effect.mapError((error) => withDiskAdvice(action, error)),
    advising(client, group, selection)
  )
  yield* releaseFinishedLetters(client, topic)
  return result
}, Effect.scoped)

const turns = new WeakMap<KafkaClient, Semaphore.Semaphore>()

/** A client's calls take turns here, which is quicker than in the marks' log. */
function inTurn<A>(client: KafkaClient, work: Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
  return turns.getOrInsertComputed(client, () => Semaphore.makeUnsafe(1)).withPermits(1)(work)
}

/** Redrives the named dead jobs, or all that the group has now. */
export const redrive = (
  client: KafkaClient,
  group: string,
  options: Choice = {}
): Effect.Effect<Redriven, ClientError> => inTurn(client, run(client, "redrive", group, options))

/** A missing id must never discard all jobs. */
export const selectsOneOrAll = ({ id, all }: Selection): boolean => (id === undefined) === (all === true)

/** Discards the named dead jobs, or all that the group has now. */
export function discard(
  client: KafkaClient,
  group: string,
  options: Selection
): Effect.Effect<{ readonly discarded: number }, ClientError> {
  assert(selectsOneOrAll(options), "the caller of a discard has checked its selection")
  return Effect.map(inTurn(client, run(client, "discard", group, options)), ({ redriven }) => ({ discarded: redriven }))
}
