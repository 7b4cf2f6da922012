/** Determines how far an earlier restore of a backup got. It changes nothing in the cluster. */

import { END, PAGED, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import { topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { type Feed, Reader } from "@chronik-effect/client/consume/Reader.ts"
import { REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { TransferError } from "../errors/TransferError.ts"
import { isOpenRestore } from "../import/ImportState.ts"
import { openBatchFile, RecordCursor } from "./BatchFile.ts"
import { CONCURRENCY } from "./FetchBatches.ts"
import { toRecordBatches } from "./OldFormats.ts"
import type { Progress } from "./Progress.ts"
import { checkSource, type Marked, type Review, type TopicPlan, topicConflict } from "./RestorePlan.ts"
import { pagesOf, type Remainder } from "./RestoreRecords.ts"
import { reviewEach } from "./ReviewEach.ts"
import type { VerifiedTopic } from "./Verify.ts"

type Failure = ClientError | TransferError
type Topic = VerifiedTopic & Marked
export type Earlier = Pick<TopicPlan, "state" | "restored">

/** What a topic's offsets and configs show. */
interface Survey extends Earlier {
  readonly topic: Topic
  /** Whether that holds only if its records are those of the backup. */
  readonly needsComparison: boolean
}

/** A partition whose records below `offset` must be those of the backup. */
interface Comparison extends Remainder {
  readonly survey: Survey
}

const differs = ({ savedName, name }: Topic, partition: number): TransferError =>
  topicConflict(savedName, name, `partition ${partition} does not match the backup`)

const surveyTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: Topic,
  isContinued: boolean
): Effect.fn.Return<Survey, Failure> {
  const { name, savedName, partitions } = topic
  const count = topic.existing!.partitions.length
  yield* checkSource(topic)
  if (count !== partitions.length)
    return yield* topicConflict(savedName, name, `its partition count is ${count}, not ${partitions.length}`)
  const places = partitions.map((_, partition) => ({ topic: name, partition }))
  const ends = (yield* readOffsets(client, places, { end: END }, PAGED)).map(({ end }) => end)
  if (topic.current !== undefined || ends.every((end) => end === 0))
    return { topic, state: "unfinished", restored: ends, needsComparison: false }
  const isUnfinished = isOpenRestore(yield* topicConfigs(client, name))
  // An earlier run may also have appended the job queue's translated marks.
  const mayHaveMore = name.startsWith(REDRIVE_PREFIX) || (isContinued && !isUnfinished)
  const restored = mayHaveMore ? ends.map((end, at) => Math.min(end, partitions[at]!.records)) : ends
  const other = partitions.findIndex(({ records }, at) =>
    isUnfinished ? restored[at]! > records : restored[at] !== records
  )
  if (other >= 0) return yield* differs(topic, other)
  return { topic, state: isUnfinished ? "unfinished" : "restored", restored, needsComparison: true }
})

const isSameRecord = (a: RecordReader, b: RecordReader): boolean =>
  a.timestamp === b.timestamp && Buffer.compare(a.content(), b.content()) === 0

/** Fails unless the partition has the backup's records. */
const compare = Effect.fnUntraced(function* (
  { survey, target, saved, offset: endOffset }: Comparison,
  feed: Feed,
  progress: Progress
): Effect.fn.Return<void, Failure, Scope.Scope> {
  const cursor = new RecordCursor(yield* openBatchFile(saved.file, "read"), saved.startOffset)
  let equal = 0
  for (let offset = 0; offset < endOffset;) {
    const { batches, nextOffset } = yield* feed.take
    for (const batch of batches) {
      const found = recordsOf(batch, 0)
      if (!("next" in found)) return yield* found
      while (found.next()) {
        if (found.offset < offset) continue
        if (cursor.index + 1 < found.offset) yield* cursor.skipTo(found.offset)
        const expected = cursor.next() ?? (yield* cursor.more())
        if (expected === undefined || !isSameRecord(expected, found))
          return yield* differs(survey.topic, target.partition)
        equal++
      }
    }
    progress.advance(Math.min(nextOffset, endOffset) - offset)
    offset = nextOffset
  }
  // An unfinished restore must have every record below its end offset. After a finished restore, compaction and
  // retention may have removed some.
  if (survey.state === "unfinished" ? equal < endOffset : equal === 0)
    return yield* differs(survey.topic, target.partition)
}, Effect.scoped)

/** Returns the topics that have met an obstacle. Each reports only its first. */
const compareAll = Effect.fnUntraced(function* (
  client: KafkaClient,
  surveys: ReadonlyArray<Survey>,
  { progress, obstacles }: Review
): Effect.fn.Return<ReadonlySet<Survey>, Failure, Scope.Scope> {
  const failed = new Set<Survey>()
  if (surveys.length === 0) return failed
  const all = surveys.flatMap((survey) => {
    const { name: topic, existing, partitions } = survey.topic
    return partitions.flatMap((saved, partition): Comparison | [] => {
      const offset = survey.restored[partition]!
      return offset > 0 ? { survey, target: { topic, topicId: existing!.topicId, partition }, saved, offset } : []
    })
  })
  progress.start(
    `Comparing ${surveys.length === 1 ? surveys[0]!.topic.name : `${surveys.length} topics`}`,
    all.reduce((sum, { offset }) => sum + offset, 0)
  )
  const reader = new Reader(client, yield* Effect.scope, { convert: toRecordBatches, skipsGap: false })
  const check = Effect.fnUntraced(function* ({ one, feed }: { one: Comparison; feed: Feed }) {
    const result = failed.has(one.survey) ? undefined : yield* Effect.result(compare(one, feed, progress))
    feed.close()
    if (result?._tag !== "Failure" || failed.has(one.survey)) return
    failed.add(one.survey)
    yield* obstacles.check(Effect.fail(result.failure))
  })
  for (const page of pagesOf(all)) {
    const feeds = page
      .filter(({ survey }) => !failed.has(survey))
      .map((one) => ({ one, feed: reader.open({ ...one.target, from: 0, end: one.offset }) }))
    yield* Effect.forEach(feeds, check, { concurrency: CONCURRENCY, discard: true })
  }
  return failed
}, Effect.scoped)

/**
 * An existing topic is an obstacle unless it is empty, or holds exactly what an earlier restore of this backup has written.
 * If this run continues that restore (`isContinued`), producers may since have added records to the topics that it has
 * finished. Returns the other existing topics.
 */
export const checkExistingTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<Topic>,
  isContinued: boolean,
  review: Review
): Effect.fn.Return<ReadonlyMap<Topic, Earlier>, Failure> {
  const existing = topics.filter((topic) => topic.existing !== undefined)
  const found = yield* reviewEach(existing, review, (topic, { obstacles }) =>
    obstacles.check(surveyTopic(client, topic, isContinued))
  )
  const surveys = found.filter((one) => one !== undefined)
  const failed = yield* compareAll(
    client,
    surveys.filter(({ needsComparison }) => needsComparison),
    review
  )
  return new Map(
    surveys.filter((one) => !failed.has(one)).map(({ topic, state, restored }) => [topic, { state, restored }])
  )
})
