/**
 * Copies topics into a directory or a bucket.
 *
 * Each run fixes its offset ranges before it copies a record. The files are the only record of progress: a resumed backup keeps
 * the valid batches of each file and fetches from the end of the last one.
 */

import { dirname, join } from "node:path"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { lockDirectory } from "@chronik-effect/platform/files/DirectoryLock.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { FileSystem } from "effect/FileSystem"
import * as Scope from "effect/Scope"
import { orFileError } from "../errors/FileErrors.ts"
import { TransferError } from "../errors/TransferError.ts"
import { copyTopics, isCompacted } from "./BackupCopy.ts"
import { planBackup, type Selection } from "./BackupPlan.ts"
import { isBucket, useStore } from "./Bucket.ts"
import { DIRECTORY_MODE, syncDirectory } from "./Files.ts"
import { MANIFEST, type Manifest, readManifest, type SavedTopic, writeManifest } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { configsOfTopics } from "./TopicConfigs.ts"

const LOCK_FOLDER = "lock"
/** The entries that a directory may contain before it has a manifest. */
const LEFTOVERS = [LOCK_FOLDER, `${MANIFEST}.tmp`, "lost+found"]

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
  const current = yield* client.retry(() => client.metadata(null))
  if (current.clusterId !== unfinished.clusterId) return yield* cannotResume("it was started on another cluster")
  const ids = new Map(current.topics.map(({ name, topicId }) => [name, topicId]))
  const deleted = unfinished.topics.find(({ name, topicId }) => ids.get(name) !== topicId)
  if (deleted !== undefined) {
    const fate = ids.has(deleted.name) || (yield* seesWhole(client, "topics")) ? "deleted" : "deleted or hidden by ACLs"
    return yield* cannotResume(`topic ${deleted.name} has been ${fate} since it started`)
  }
  // The files may have a key whose tombstone compaction has removed since.
  const compacted = unfinished.topics.filter(isCompacted).map(({ name }) => name)
  for (const [at, configs] of (yield* configsOfTopics(client, compacted)).entries()) {
    const kept = configs.find(({ name }) => name === "delete.retention.ms")
    if (Date.now() - Date.parse(startedAt) > Number(kept?.value ?? 0))
      return yield* cannotResume(`it is older than the delete.retention.ms of topic ${compacted[at]}`)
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
