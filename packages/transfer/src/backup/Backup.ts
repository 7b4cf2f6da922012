/**
 * Copies topics into a directory or a bucket.
 *
 * Each run fixes its offset ranges before it copies a record. The files are the only record of progress: a resumed backup keeps
 * the valid batches of each file and fetches from the end of the last one.
 */

import { dirname, join } from "node:path"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { CLOCK_PARTITION } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { REDRIVE_PREFIX, WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { lockDirectory } from "@chronik-effect/platform/files/DirectoryLock.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { FileSystem } from "effect/FileSystem"
import * as Scope from "effect/Scope"
import { orFileError } from "../errors/FileErrors.ts"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { byUrgency, planBackup, type Selection } from "./BackupPlan.ts"
import { type BatchFile, openBatchFile } from "./BatchFile.ts"
import { isBucket, useStore } from "./Bucket.ts"
import { CONCURRENCY, fetchBatches } from "./FetchBatches.ts"
import { DIRECTORY_MODE, syncDirectory } from "./Files.ts"
import {
  fileOf,
  hasPolicy,
  MANIFEST,
  type Manifest,
  readManifest,
  type SavedPartition,
  type SavedTopic,
  writeManifest
} from "./Manifest.ts"
import type { Progress } from "./Progress.ts"

const LOCK_FOLDER = "lock"
/** The entries that a directory may contain before it has a manifest. */
const LEFTOVERS = [LOCK_FOLDER, `${MANIFEST}.tmp`, "lost+found"]
/**
 * The maximum number of times that the backup of a compacted partition is extended to the partition's current end
 * offset.
 */
const CATCH_UPS_MAX = 8

export interface BackupOptions extends Selection {
  /** A path, or the URL of a bucket. */
  readonly directory: string
}

export const backUp = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: BackupOptions,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError | TransferError, FileSystem | Scope.Scope> {
  const { directory } = options
  if (isBucket(directory)) return yield* backUpToBucket(client, options, progress)
  const fs = yield* FileSystem
  const orCannotWrite = orFileError("write", directory)
  yield* orCannotWrite(fs.makeDirectory(directory, { recursive: true, mode: DIRECTORY_MODE }))
  yield* readUnfinishedManifest(directory)
  const lock = yield* Scope.fork(yield* Effect.scope)
  yield* Effect.mapError(
    Scope.provide(lockDirectory(directory), lock),
    (error) =>
      new TransferError(
        error._tag === "DirectoryLocked"
          ? { _tag: "backup-locked", location: directory }
          : { _tag: "file-failed", path: directory, detail: error.message }
      )
  )
  const plan = yield* planOrResume(client, options, progress)
  progress.isResumable = true
  const manifest = yield* copyTopics(client, directory, plan, progress)
  yield* syncDirectory(directory)
  // A complete backup cannot be resumed, so a signal must not skip any of these steps.
  yield* Effect.uninterruptible(
    Effect.all([
      writeManifest(directory, manifest),
      syncDirectory(dirname(directory)),
      Scope.close(lock, Exit.void),
      orCannotWrite(fs.remove(join(directory, LOCK_FOLDER), { recursive: true, force: true }))
    ])
  )
  return manifest
}, Effect.scoped)

const backUpToBucket = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: BackupOptions,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError | TransferError, FileSystem> {
  const { directory } = options
  const plan = yield* planOrResume(client, options, progress)
  progress.isResumable = true
  const manifest = yield* copyTopics(client, directory, plan, progress)
  // A bucket has no lock.
  if (JSON.stringify(yield* readManifest(directory)) !== JSON.stringify(plan)) {
    progress.isResumable = false
    return yield* Effect.fail(new TransferError({ _tag: "backup-overwritten", location: directory }))
  }
  yield* writeManifest(directory, manifest)
  return manifest
})

/** Returns the manifest of an interrupted backup, or undefined for an empty directory. Fails for any other directory. */
const readUnfinishedManifest = Effect.fnUntraced(function* (
  directory: string
): Effect.fn.Return<Manifest | undefined, TransferError, FileSystem> {
  const place = { location: directory, isBucket: isBucket(directory) }
  const manifest = yield* readManifest(directory)
  if (manifest?.complete === true)
    return yield* new TransferError({ _tag: "backup-exists", ...place, startedAt: manifest.startedAt })
  if (manifest !== undefined) return manifest
  const names = isBucket(directory)
    ? (yield* useStore(directory, (store) => store.list(""))).objects.map(({ key }) => key)
    : yield* FileSystem.use((fs) => fs.readDirectory(directory)).pipe(orFileError("read", directory))
  if (names.some((name) => !LEFTOVERS.includes(name)))
    return yield* new TransferError({ _tag: "location-not-empty", ...place })
})

/** Returns what `backUp` would copy, and writes nothing. */
export const checkBackup = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: BackupOptions,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError | TransferError, FileSystem> {
  const { directory } = options
  const exists =
    isBucket(directory) || (yield* FileSystem.use((fs) => fs.exists(directory)).pipe(orFileError("read", directory)))
  return yield* exists ? planOrResume(client, options, progress, true) : planBackup(client, options, progress)
})

const planOrResume = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: BackupOptions,
  progress: Progress,
  isDryRun: boolean = false
): Effect.fn.Return<Manifest, ClientError | TransferError, FileSystem> {
  const unfinished = yield* readUnfinishedManifest(options.directory)
  const plan = yield* unfinished
    ? planAgain(client, options, unfinished, progress)
    : planBackup(client, options, progress)
  if (!isDryRun) yield* writeManifest(options.directory, plan)
  return plan
})

/** A resumed backup has what a new one would have. It keeps what names its files: its start and the order of its topics. */
const planAgain = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: BackupOptions,
  unfinished: Manifest,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError | TransferError> {
  const { startedAt, selection } = unfinished
  const places = new Map(unfinished.topics.map(({ name }, index) => [name, index]))
  const cannotResume = (detail: string) =>
    new TransferError({ _tag: "backup-not-resumable", location: options.directory, detail })
  const isSame =
    selection.join() === [...new Set(options.topics)].sort().join() && unfinished.withGroups === options.withGroups
  if (!isSame || options.skipped?.some((name) => places.has(name)))
    return yield* cannotResume("it was started with other values of --topic, --skip-topic or --skip-groups")
  const current = yield* client.atAny(() => client.metadata(null))
  if (current.clusterId !== unfinished.clusterId) return yield* cannotResume("it was started on another cluster")
  const ids = new Map(current.topics.map(({ name, topicId }) => [name, topicId]))
  const deleted = unfinished.topics.find(({ name, topicId }) => ids.get(name) !== topicId)
  if (deleted !== undefined) {
    const fate = ids.has(deleted.name) || (yield* seesWhole(client, "topics")) ? "deleted" : "deleted or hidden by ACLs"
    return yield* cannotResume(`topic ${deleted.name} has been ${fate} since it started`)
  }
  // The files may have a key whose tombstone compaction has removed since.
  for (const { name } of unfinished.topics.filter(isCompacted)) {
    const kept = (yield* Admin.topicConfigs(client, name)).find((config) => config.name === "delete.retention.ms")
    if (Date.now() - Date.parse(startedAt) > Number(kept?.value ?? 0))
      return yield* cannotResume(`it is older than the delete.retention.ms of topic ${name}`)
  }
  const plan = yield* planBackup(
    client,
    { ...options, topics: selection.length > 0 ? [...places.keys()] : [] },
    progress
  )
  const placeOf = ({ name }: SavedTopic): number => places.get(name) ?? places.size
  const topics = plan.topics.toSorted((a, b) => placeOf(a) - placeOf(b))
  if (unfinished.topics.some(({ topicId }, index) => topics[index]?.topicId !== topicId))
    return yield* cannotResume("a topic has been deleted since it started")
  return { ...plan, startedAt, selection, topics }
})

const isCompacted = ({ inherited, configs }: SavedTopic): boolean => hasPolicy({ ...inherited, ...configs }, "compact")

/** Copies the records that `plan` lists into the partition files, and returns the manifest of the complete backup. */
export const copyTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  directory: string,
  plan: Manifest,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError> {
  const ranges = plan.topics.flatMap(({ partitions }) => partitions)
  progress.start(
    "Backing up",
    ranges.reduce((sum, { startOffset, endOffset }) => sum + endOffset - startOffset, 0)
  )
  const topics = [...plan.topics]
  for (const [topicIndex, topic] of [...plan.topics.entries()].sort(([, a], [, b]) => byUrgency(a, b))) {
    // A newer mark would hide a dead letter whose redriven job is beyond the planned end offsets.
    const catchesUp = !topic.name.startsWith(REDRIVE_PREFIX) && isCompacted(topic)
    const copy = (range: SavedPartition, partition: number) =>
      Effect.flatMap(openBatchFile(fileOf(directory, plan, topicIndex, partition), "write"), (file) =>
        copyPartition(
          {
            client,
            source: { topic: topic.name, topicId: topic.topicId, partition },
            file,
            progress,
            waitingFrom: waitingFrom(plan, topic.name, partition, range)
          },
          range,
          catchesUp
        )
      ).pipe(Effect.scoped)
    const partitions = yield* Effect.forEach(topic.partitions, copy, { concurrency: CONCURRENCY })
    topics[topicIndex] = { ...topic, partitions }
  }
  return { ...plan, complete: true, topics }
})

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

interface Copy {
  readonly waitingFrom: number | undefined
  readonly client: KafkaClient
  readonly source: ProduceTarget
  readonly file: BatchFile
  readonly progress: Progress
}

/** The copies of such jobs are beyond the planned end offsets. */
const jobsMissed = (topic: string): ClientError =>
  clientError(
    "unsupported",
    `The backup would lack waiting jobs, because the queue has moved them out of ${topic} since the backup began.`
  )

const copyPartition = Effect.fnUntraced(function* (
  copy: Copy,
  { startOffset, endOffset }: SavedPartition,
  catchesUp: boolean
): Effect.fn.Return<SavedPartition, ClientError> {
  const { client, source, file, progress } = copy
  if (startOffset > (copy.waitingFrom ?? startOffset)) return yield* jobsMissed(source.topic)
  let offset = startOffset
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
  let copied = yield* extend(copy, { startOffset, endOffset: offset }, endOffset)
  // For a compacted topic, also copy the records after the planned end. Compaction may have removed a record before it
  // was copied, in favor of a newer record beyond that end, and the backup would then lose the key.
  for (let round = 0; catchesUp && round < CATCH_UPS_MAX; round++) {
    const currentEnd = yield* Admin.lastStableOffset(client, source.topic, source.partition)
    if (currentEnd <= copied.endOffset) break
    copied = yield* extend(copy, copied, currentEnd)
  }
  yield* file.flush()
  return { ...copied, bytes: file.position, sha256: file.sha256 }
})

/**
 * Copies the offsets from the end of `copied` up to `end`, and returns the range that the file then has. If the cluster
 * deletes records meanwhile, the range starts after them, as the log does, so that it never has a hole.
 */
const extend = Effect.fnUntraced(function* (
  copy: Copy,
  copied: SavedPartition,
  end: number
): Effect.fn.Return<SavedPartition, ClientError> {
  let { startOffset, endOffset } = copied
  while (endOffset < end) {
    const from = endOffset
    const read = yield* Effect.result(fetchBatches(copy.client, copy.source, from, end))
    if (read._tag === "Success") {
      yield* copy.file.append(read.success.batches)
      endOffset = read.success.nextOffset
    } else {
      startOffset = yield* skipDeleted(copy, from, end, read.failure)
      endOffset = startOffset
    }
    copy.progress.advance(endOffset - from)
  }
  return { startOffset, endOffset }
})

/**
 * If retention has deleted the records at `offset`, warns and returns the offset to continue at. Fails with `error`
 * otherwise.
 */
const skipDeleted = Effect.fnUntraced(function* (
  { client, source: { topic, partition }, progress, waitingFrom }: Copy,
  offset: number,
  endOffset: number,
  error: ClientError
): Effect.fn.Return<number, ClientError> {
  if (error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) return yield* error
  const next = Math.min(endOffset, yield* Admin.listOffset(client, topic, partition, Admin.EARLIEST))
  if (next <= offset) return yield* error
  if (waitingFrom !== undefined) return next <= waitingFrom ? next : yield* jobsMissed(topic)
  warnOf(progress, { _tag: "deleted-before-backup", topic, partition, firstOffset: offset, lastOffset: next - 1 })
  return next
})
