/**
 * Tracks the rebuild of a node after its data directory was damaged. The node reports `directory-damaged`, and deletes
 * its old files once all of its replicas count toward their quorums again.
 *
 * The rebuild note, a file named `refill.<old directory id>.json`, lists the logs to wait for. Old files without such a
 * note are never deleted, and are reported as `old-files-kept`.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { rebuildState } from "@chronik-effect/core/metadata/Rebuild.ts"
import { Effect, Queue, Schema } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { attemptDisk, Disk, type DiskError, readWhole, writeWhole } from "../io/disk/Disk.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { asIdle } from "../observe/Fibers.ts"
import { deriveConditions, NodeHealth } from "../observe/NodeHealth.ts"
import { damagedName, deleteDamaged } from "../storage/directory/DamagedFiles.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"
import { incarnationIn } from "../storage/segment/Names.ts"

const RebuildNote = Schema.Struct({
  damage: Schema.String,
  clusterId: Schema.String,
  offset: Schema.Int,
  streams: Schema.Array(Schema.Int)
})
type RebuildNote = typeof RebuildNote.Type

const NOTE = /^refill\.(.+)\.json$/
const noteName = (directoryId: string): string => `refill.${directoryId}.json`

/** Writes the note durably. */
export const writeRebuildNote = (
  directory: string,
  directoryId: string,
  note: RebuildNote
): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) =>
    attemptDisk(() =>
      writeWhole(disk, directory, noteName(directoryId), new TextEncoder().encode(`${JSON.stringify(note)}\n`))
    )
  )

/**
 * Tracks every rebuild that has a note. Call it after the node has registered, because until then its metadata may be
 * older than the notes.
 */
export const trackRebuilds = Effect.fnUntraced(function* (directory: string) {
  const disk = yield* Disk
  const health = yield* NodeHealth
  const { directoryId } = yield* NodeIdentity
  const names = yield* attemptDisk(() => disk.list(directory))
  // Skip a note with the current directory id. It comes from a startup that crashed before it replaced the directory.
  const oldIds = names.flatMap((name) => NOTE.exec(name)?.[1] ?? []).filter((id) => id !== directoryId)
  const oldFiles = names.filter((name) => name.endsWith(".damaged")).map((name) => disk.join(directory, name))
  if (oldIds.length === 0) return yield* reportOldFiles(oldFiles)
  const each = oldIds.map((id) =>
    Effect.catch(trackRebuild(directory, id), ({ message }) =>
      Effect.logWarning(
        `Cannot clean up after the rebuild. ${message} When the cluster is healthy, delete ` +
          `${filesOf(disk, directory, id)} and ${noteName(id)} with "chronik-effect directory delete".`
      )
    )
  )
  yield* supervise(
    { name: "rebuild", part: "log", waits: { queue: "a metadata change" }, restart: "never" },
    Effect.andThen(
      asIdle(Effect.all(each, { concurrency: "unbounded" })),
      Effect.andThen(
        reportOldFiles(oldFiles),
        Effect.sync(() => health.clear({ kind: "directory-damaged" }))
      )
    )
  )
})

/** Reports those of the paths that still exist. The operator deletes them from another process. */
const reportOldFiles = Effect.fnUntraced(function* (candidates: ReadonlyArray<string>) {
  const disk = yield* Disk
  const kept = candidates.filter((path) => disk.exists(path))
  if (kept.length === 0) return
  yield* Effect.logWarning(conditionOf({ _tag: "old-files-kept", paths: kept }).message)
  yield* deriveConditions(() => {
    const paths = kept.filter((path) => disk.exists(path))
    return paths.length === 0 ? [] : [{ _tag: "old-files-kept", paths }]
  })
})

const filesOf = (disk: Disk["Service"], directory: string, oldId: string): string =>
  disk.join(directory, damagedName("*", oldId))

const trackRebuild = Effect.fnUntraced(function* (directory: string, oldId: string) {
  const disk = yield* Disk
  const health = yield* NodeHealth
  const path = disk.join(directory, noteName(oldId))
  const text = new TextDecoder().decode(yield* attemptDisk(() => readWhole(disk, path)))
  const note = yield* Schema.decodeUnknownEffect(Schema.fromJsonString(RebuildNote))(text)
  health.raise({ _tag: "directory-damaged", cause: note.damage, oldFiles: filesOf(disk, directory, oldId) })
  const logIds = new Set(note.streams)
  const keys = new Set<string | undefined>()
  for (const { topicId, partitions } of (yield* MetadataStore).image().topics()) {
    for (const { partition, logId } of partitions) if (logIds.has(logId)) keys.add(`${partition}.${topicId}`)
  }
  const isCopied = (name: string): boolean => keys.has(incarnationIn(name)?.key)
  if ((yield* awaitEnd(note)) === "whole") yield* deleteDamaged(directory, oldId, isCopied)
  yield* attemptDisk(() => {
    disk.remove(path)
    disk.syncDirectory(directory)
  })
})

const awaitEnd = Effect.fnUntraced(function* (note: RebuildNote) {
  const metadata = yield* MetadataStore
  const { nodeId: node, directoryId } = yield* NodeIdentity
  // A different cluster id means that `cluster recover` has removed the nodes that the replicas were to be copied from.
  if (metadata.image().clusterId !== note.clusterId) return "source-lost"
  const changes = yield* Queue.sliding<void>(1)
  yield* Effect.acquireRelease(
    Effect.sync(() => metadata.subscribe(() => void Queue.offerUnsafe(changes, undefined))),
    Effect.sync
  )
  const streams = new Set(note.streams)
  while (true) {
    const state = rebuildState(metadata.image(), { node, directoryId }, streams, note.offset)
    if (state !== "copying") return state
    yield* Queue.take(changes)
  }
}, Effect.scoped)
