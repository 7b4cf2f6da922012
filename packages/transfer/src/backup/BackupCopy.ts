/**
 * Copies the planned ranges of a backup into their files. The partitions of a page share their requests, and a few files
 * are written at a time.
 */

import { readOffsets, STABLE } from "@chronik-effect/client/admin/LogOffsets.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Feed, Reader } from "@chronik-effect/client/consume/Reader.ts"
import { CLOCK_PARTITION } from "@chronik-effect/client/jobs/JobTopics.ts"
import { REDRIVE_PREFIX, WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import { warnOf } from "../import/CopyReason.ts"
import { byUrgency } from "./BackupPlan.ts"
import { type BatchFile, openBatchFile } from "./BatchFile.ts"
import { CONCURRENCY } from "./FetchBatches.ts"
import { damaged } from "./Files.ts"
import {
  fileOf,
  hasPolicy,
  type Manifest,
  type PartitionFile,
  type SavedPartition,
  type SavedTopic
} from "./Manifest.ts"
import { toRecordBatches } from "./OldFormats.ts"
import type { Progress } from "./Progress.ts"

/** How often the backup of a compacted partition is extended to the partition's current end offset, at most. */
const CATCH_UPS_MAX = 8
const PAGE_PARTITIONS_MAX = 128
/** A page with many offsets needs only this many partitions, so that each gets large fetches. */
const PAGE_PARTITIONS_MIN = 16
const PAGE_OFFSETS = 100_000
/** The file of a partition with fewer offsets is cheap to open again. */
const SMALL_OFFSETS = 10_000
/** A resumed file with fewer bytes is read twice, so that its partition can share its fetches. */
const SMALL_BYTES = 64 * 1024

export const isCompacted = ({ inherited, configs }: SavedTopic): boolean =>
  hasPolicy({ ...inherited, ...configs }, "compact")

interface Task {
  readonly source: { readonly topic: string; readonly topicId: string; readonly partition: number }
  readonly range: SavedPartition
  readonly file: PartitionFile
  readonly waitingFrom: number | undefined
  /**
   * Whether to also copy the records after the planned end. Compaction may have removed a record before it was copied, in
   * favor of a newer record beyond that end, and the backup would then lose the key.
   */
  readonly catchesUp: boolean
}

interface Run {
  readonly client: KafkaClient
  readonly reader: Reader
  readonly progress: Progress
}

const offsetsIn = ({ range }: Task): number => range.endOffset - range.startOffset
const isSmall = (task: Task): boolean => offsetsIn(task) < SMALL_OFFSETS

/** Copies the records that `plan` lists into the partition files, and returns the manifest of the complete backup. */
export const copyTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  directory: string,
  plan: Manifest,
  progress: Progress
) {
  const tasks = plan.topics.map((topic, topicIndex) =>
    topic.partitions.map(
      (range, partition): Task => ({
        source: { topic: topic.name, topicId: topic.topicId, partition },
        range,
        file: fileOf(directory, plan, topicIndex, partition),
        waitingFrom: waitingFrom(plan, topic.name, partition, range),
        // A newer mark would hide a dead letter whose redriven job is beyond the planned end offsets.
        catchesUp: !topic.name.startsWith(REDRIVE_PREFIX) && isCompacted(topic)
      })
    )
  )
  const all = tasks.flat().sort((a, b) => byUrgency({ name: a.source.topic }, { name: b.source.topic }))
  progress.start(
    "Backing up",
    all.reduce((sum, task) => sum + offsetsIn(task), 0)
  )
  const reader = new Reader(client, yield* Effect.scope, { convert: toRecordBatches, skipsGap: false })
  const saved = new Map<Task, SavedPartition>()
  for (const page of pagesOf(all))
    for (const [task, copied] of yield* copyPage({ client, reader, progress }, page)) saved.set(task, copied)
  const topics = plan.topics.map((topic, at) => ({ ...topic, partitions: tasks[at]!.map((task) => saved.get(task)!) }))
  return { ...plan, complete: true, topics } satisfies Manifest as Manifest
}, Effect.scoped)

function* pagesOf(tasks: ReadonlyArray<Task>): Generator<ReadonlyArray<Task>> {
  let page: Array<Task> = []
  let offsets = 0
  for (const task of tasks) {
    page.push(task)
    offsets += offsetsIn(task)
    if (page.length < (offsets < PAGE_OFFSETS ? PAGE_PARTITIONS_MAX : PAGE_PARTITIONS_MIN)) continue
    yield page
    page = []
    offsets = 0
  }
  if (page.length > 0) yield page
}

const copyPage = Effect.fnUntraced(function* (
  run: Run,
  page: ReadonlyArray<Task>
): Effect.fn.Return<ReadonlyMap<Task, SavedPartition>, ClientError> {
  const saved = new Map<Task, SavedPartition>()
  const copy = (task: Task, options: CopyOptions) =>
    Effect.map(copyPartition(run, task, options), (copied) => saved.set(task, copied))
  const feeds = page.map((task) => feedOf(run, task, task.range.startOffset, task.range.endOffset))
  yield* Effect.forEach(
    page,
    (task, at) => copy(task, { feed: feeds[at], catchUps: task.catchesUp && !isSmall(task) ? CATCH_UPS_MAX : 0 }),
    { concurrency: CONCURRENCY, discard: true }
  )
  // The small partitions continue together. Returns those that had more to copy.
  const extendAll = (tasks: ReadonlyArray<Task>, ends: ReadonlyArray<number>) => {
    const behind = tasks.flatMap((task, at) => {
      const [earlier, end] = [saved.get(task)!, ends[at]!]
      const feed = feedOf(run, task, earlier.endOffset, end)
      return feed === undefined ? [] : { task, options: { feed, earlier, end, catchUps: 0 } }
    })
    return Effect.forEach(behind, ({ task, options }) => Effect.as(copy(task, options), task), {
      concurrency: CONCURRENCY
    })
  }
  const small = page.filter(isSmall)
  yield* extendAll(
    small,
    small.map(({ range }) => range.endOffset)
  )
  let growing: ReadonlyArray<Task> = small.filter(({ catchesUp }) => catchesUp)
  for (let round = 0; round < CATCH_UPS_MAX && growing.length > 0; round++) {
    const sources = growing.map(({ source }) => source)
    const ends = (yield* readOffsets(run.client, sources, { end: STABLE })).map(({ end }) => end)
    growing = yield* extendAll(growing, ends)
  }
  return saved
})

const feedOf = ({ reader }: Run, { source }: Task, from: number, end: number): Feed | undefined =>
  from < end ? reader.open({ ...source, from, end }) : undefined

/** Returns the offset of the first job that waited in a queue's wait topic when the backup began. */
function waitingFrom(
  { offsets }: Manifest,
  topic: string,
  partition: number,
  range: SavedPartition
): number | undefined {
  if (!topic.startsWith(WAIT_PREFIX) || partition === CLOCK_PARTITION) return undefined
  return offsets.find((one) => one.group === topic && one.partition === partition)?.offset ?? range.startOffset
}

/** The copies of such jobs are beyond the planned end offsets. */
const jobsMissed = (topic: string): ClientError =>
  clientError(
    "unsupported",
    `The backup would lack waiting jobs, because the queue has moved them out of ${topic} since the backup began.`
  )

interface CopyOptions {
  /** It starts where this run has got to. An earlier run may have got further. */
  readonly feed?: Feed | undefined
  /** What this run has copied already, and up to where it continues. */
  readonly earlier?: SavedPartition
  readonly end?: number
  readonly catchUps: number
}

const copyPartition = Effect.fnUntraced(function* (run: Run, task: Task, options: CopyOptions) {
  const { client, progress } = run
  const { source, range } = task
  const { earlier, end = range.endOffset, catchUps } = options
  const { startOffset } = earlier ?? range
  if (startOffset > (task.waitingFrom ?? startOffset)) return yield* jobsMissed(source.topic)
  const file = yield* openBatchFile(task.file, "write")
  let offset = earlier?.endOffset ?? startOffset
  for (;;) {
    const batch = file.read() ?? (yield* file.retry(() => file.read()))
    if (batch === undefined) break
    // The cluster may have deleted what an earlier run has copied.
    const next = Math.max(offset, RecordBatch.endOffset(batch, 0))
    progress.advance(next - offset)
    offset = next
    // Lets the event loop handle signals and responses.
    yield* Effect.yieldNow
  }
  file.truncate()
  if (earlier !== undefined && file.sha256 !== earlier.sha256)
    throw damaged(file.path, "has changed since this backup wrote it")
  const isResumed = offset > (earlier?.endOffset ?? startOffset)
  if (isResumed) options.feed?.close()
  const copy = { run, task, file }
  let copied: SavedPartition = { startOffset, endOffset: offset }
  const continuesWithPage = isResumed && earlier === undefined && isSmall(task) && file.position < SMALL_BYTES
  if (!continuesWithPage) copied = yield* extend(copy, copied, end, isResumed ? undefined : options.feed)
  for (let round = 0; round < catchUps; round++) {
    const [log] = yield* readOffsets(client, [source], { end: STABLE })
    if (log!.end <= copied.endOffset) break
    copied = yield* extend(copy, copied, log!.end)
  }
  yield* file.flush()
  return { ...copied, bytes: file.position, sha256: file.sha256 }
}, Effect.scoped)

/**
 * Copies the offsets from the end of `copied` up to `end`, and returns the range that the file then has. If the cluster
 * deletes records meanwhile, the range starts after them, as the log does, so that it never has a hole.
 */
const extend = Effect.fnUntraced(function* (
  { run, task, file }: { readonly run: Run; readonly task: Task; readonly file: BatchFile },
  copied: SavedPartition,
  end: number,
  feed: Feed | undefined = feedOf(run, task, copied.endOffset, end)
): Effect.fn.Return<SavedPartition, ClientError> {
  const { topic, partition } = task.source
  let { startOffset, endOffset } = copied
  while (endOffset < end) {
    const read = yield* feed!.take
    const next = Math.min(end, read.nextOffset)
    if (read.state !== "deleted") yield* file.append(read.batches)
    else {
      if (task.waitingFrom === undefined)
        warnOf(run.progress, {
          _tag: "deleted-before-backup",
          topic,
          partition,
          firstOffset: endOffset,
          lastOffset: next - 1
        })
      else if (next > task.waitingFrom) return yield* jobsMissed(topic)
      startOffset = next
    }
    run.progress.advance(next - endOffset)
    endOffset = next
  }
  return { startOffset, endOffset }
})
