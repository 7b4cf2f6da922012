/**
 * Files of records that a follower truncated: `FOLDER/<topic>/<partition>.<first offset>-<last offset>.<Unix time in
 * ms>.log`.
 *
 * A file holds whole record batches in Kafka's segment format, exactly as they were in the log. It is written as
 * `….tmp`, synced and renamed.
 */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { Effect } from "effect"
import { attemptDisk, type Disk, type DiskFile, diskCallback } from "../io/disk/Disk.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import type { StoreContext } from "../storage/log/StoreContext.ts"
import { StorageError } from "../storage/segment/StorageError.ts"

const NAME = /^(\d+)\.\d+-\d+\.(\d+)\.log$/
const CHUNK_BYTES = 1 << 20

export interface SavedFile {
  readonly path: string
  readonly topic: string
  readonly partition: number
  readonly savedMillis: number
}

/** Lists the saved files, ignoring others such as an operator's notes. Throws `DiskError`. */
export const listSaved = (disk: Disk["Service"], folder: string): ReadonlyArray<SavedFile> =>
  disk.list(folder).flatMap((topic) =>
    disk.list(disk.join(folder, topic)).flatMap((name) => {
      const [, partition, millis] = NAME.exec(name) ?? []
      const path = disk.join(folder, topic, name)
      return partition === undefined ? [] : [{ path, topic, partition: Number(partition), savedMillis: Number(millis) }]
    })
  )

/** Removes unfinished files. Call it only while no file is being written. Throws `DiskError`. */
export const removeUnfinished = ({ disk, inform }: Pick<StoreContext, "disk" | "inform">, folder: string): void => {
  for (const topic of disk.list(folder)) {
    for (const name of disk.list(disk.join(folder, topic))) {
      if (!name.endsWith(".tmp") || !NAME.test(name.slice(0, -".tmp".length))) continue
      inform(`Deleting the unfinished file ${disk.join(folder, topic, name)}`)
      disk.remove(disk.join(folder, topic, name))
    }
  }
}

export interface SaveOptions {
  readonly folder: string
  readonly fromOffset: number
  readonly endOffset: number
  /** Called before each chunk is written. Return false to fail the save. */
  readonly mayWrite: (bytes: number) => boolean
}

/** Saves the records to a file, which is durable when this completes. */
export const saveRecords = Effect.fnUntraced(function* (store: PartitionStore, options: SaveOptions) {
  const { disk, dataDirectory, nowMillis } = store.context
  const { topic, partition } = store.identity
  const { folder, fromOffset, endOffset } = options
  const directory = disk.join(folder, topic)
  const savedMillis = Math.floor(nowMillis())
  const path = disk.join(directory, `${partition}.${fromOffset}-${endOffset - 1}.${savedMillis}.log`)
  const temporary = `${path}.tmp`
  yield* attemptDisk(() => disk.makeDirectory(directory))
  yield* Effect.acquireUseRelease(
    attemptDisk(() => disk.open(temporary, "create")),
    (file) => copy(store, file, options),
    (file) => Effect.sync(() => file.close())
  ).pipe(Effect.tapError(() => attemptDisk(() => disk.remove(temporary))))
  yield* attemptDisk(() => disk.rename(temporary, path))
  for (const parent of [directory, folder, dataDirectory]) {
    yield* diskCallback((done) => disk.syncDirectoryLater(parent, done))
  }
  return { path, topic, partition, savedMillis } satisfies SavedFile
})

const copy = Effect.fnUntraced(function* (store: PartitionStore, file: DiskFile, options: SaveOptions) {
  const { fromOffset, endOffset, mayWrite } = options
  let position = 0
  for (let offset = fromOffset; offset < endOffset;) {
    const { bytes, nextOffset } = yield* readChunk(store, offset, endOffset)
    if (bytes.length === 0) return yield* new StorageError({ path: file.path, reason: { _tag: "log-changed" } })
    if (!mayWrite(bytes.length)) return yield* new StorageError({ path: file.path, reason: { _tag: "folder-full" } })
    yield* diskCallback((done) => file.writeLater(bytes, 0, bytes.length, position, done))
    position += bytes.length
    offset = nextOffset
  }
  yield* diskCallback((done) => file.datasync(done))
})

const readChunk = Effect.fnUntraced(function* (store: PartitionStore, offset: number, endOffset: number) {
  const warm = yield* Effect.try({
    try: () => store.read(offset, endOffset, CHUNK_BYTES, true),
    catch: (error) => {
      if (error instanceof StorageError) return error
      throw error
    }
  })
  const { slices, leases, nextOffset } = warm.cold === undefined ? warm : yield* store.readCold(warm.cold)
  const bytes = concatBytes(slices)
  for (const lease of leases) lease.release()
  return { bytes, nextOffset }
})
