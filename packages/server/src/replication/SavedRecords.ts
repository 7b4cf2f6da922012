/**
 * Saves the records that a follower is about to truncate (`SavedFiles`). The leader's append request waits here until
 * the file is durable. There are two folders:
 *
 * - `conflicts/`: some of the records were known to be committed. The log is not truncated until they are saved, and
 *   the node reports `records-conflict` for as long as the file exists.
 * - `truncated/`: the records were not known to be committed, as after most failovers, or an unclean election discarded
 *   them. A node cannot always know what was acknowledged, so these records are kept for a day, within a size limit. A
 *   failure to save them does not block the replica.
 */
import type { ProblemReason } from "@chronik-effect/core/conditions/ProblemConditions.ts"
import { ownedAppendRequest } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import { comparePositions } from "@chronik-effect/core/replication/OffsetAndEpoch.ts"
import type { Discard, SaveState } from "@chronik-effect/core/replication/Output.ts"
import { Effect, Queue } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { attemptDisk, DiskError } from "../io/disk/Disk.ts"
import { asIdle } from "../observe/Fibers.ts"
import { NodeHealth, type ProblemList } from "../observe/NodeHealth.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import type { StoreContext } from "../storage/log/StoreContext.ts"
import { sizeOnDisk } from "../storage/segment/FileCheck.ts"
import type { StorageError } from "../storage/segment/StorageError.ts"
import type { AppendQueue } from "./AppendQueue.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"
import { listSaved, removeUnfinished, saveRecords } from "./SavedFiles.ts"

export const CONFLICTS_FOLDER = "conflicts"
export const TRUNCATED_FOLDER = "truncated"

const TRUNCATED_BYTES_MAX = 2 ** 30
/** Charged for each file in addition to its size, which also limits the number of files. */
const FILE_BYTES = 16 * 1024
const TRUNCATED_KEPT_MS = 24 * 3_600_000
/**
 * The intervals between folder checks: the first while a conflict is reported, the second while there are only
 * truncated records.
 */
const CONFLICTS_CHECK_MS = 2_000
const TRUNCATED_CHECK_MS = 600_000
const SAVES_AT_ONCE = 8

export interface Save {
  readonly store: PartitionStore
  readonly discard: Discard
  request: AppendRequest<Uint8Array> | undefined
  state: SaveState
}

interface Parts {
  readonly context: StoreContext
  /** Completes when the stores hold everything that the replicas have written. */
  readonly written: Effect.Effect<void>
  /** Delivers an append request to its replica again. */
  readonly redeliver: (request: AppendRequest<Uint8Array>) => void
  readonly truncatedBytesMax: number
}

const KIND = "records-conflict"

export class SavedRecords {
  readonly #parts: Parts
  readonly #health: ProblemList
  /** The saves in progress, at most one per replica. */
  readonly #saves = new WeakMap<PartitionStore, Save>()
  readonly #queue: Queue.Queue<Save>
  /** Conflicts that could not be saved yet, with the error. */
  readonly #unsaved = new Map<PartitionStore, string>()
  /** The sizes of the files in `truncated/` by path, and the total that counts against the limit. */
  #sizes = new Map<string, number>()
  #truncatedBytes = 0

  constructor(parts: Parts, health: ProblemList, queue: Queue.Queue<Save>) {
    this.#parts = parts
    this.#health = health
    this.#queue = queue
  }

  /** See `ReplicaShell.save`. The request's bytes are borrowed. */
  save(store: PartitionStore, discard: Discard, request: AppendRequest<Uint8Array>): SaveState {
    if (discard.fromOffset === discard.end.offset) return "saved"
    const existing = this.#saves.get(store)
    if (existing !== undefined && existing.state !== "saving" && covers(existing.discard, discard)) {
      this.#saves.delete(store)
      return existing.state
    }
    if (existing?.state === "saving") existing.request = ownedAppendRequest(request)
    else {
      const save: Save = { store, discard, request: ownedAppendRequest(request), state: "saving" }
      this.#saves.set(store, save)
      Queue.offerUnsafe(this.#queue, save)
    }
    return "saving"
  }

  /** A single fiber alternates between saving and listing, so a listing never sees a file that is being written. */
  readonly run = Effect.forever(
    Effect.gen({ self: this }, function* (this: SavedRecords) {
      const checkMs = yield* this.#check()
      const next = Queue.takeAll(this.#queue)
      const saves = yield* checkMs === undefined
        ? next
        : asIdle(Effect.timeoutOrElse(next, { duration: checkMs, orElse: none }))
      yield* Effect.forEach(saves, (save) => this.#save(save), { concurrency: SAVES_AT_ONCE, discard: true })
    })
  )

  #save(save: Save): Effect.Effect<void> {
    const { store, discard } = save
    const { fromOffset, end, reason } = discard
    const { topic, partition } = store.identity
    const isConflict = reason === "committed"
    const what = `Offsets ${fromOffset} to ${end.offset - 1} of ${topic}-${partition}`
    const folder = this.#folder(isConflict ? CONFLICTS_FOLDER : TRUNCATED_FOLDER)
    const mayWrite = (bytes: number) => isConflict || this.#hasSpace(bytes)
    const saving = saveRecords(store, { folder, fromOffset, endOffset: end.offset, mayWrite })
    return Effect.matchEffect(Effect.andThen(this.#parts.written, saving), {
      onSuccess: ({ path }) => {
        this.#unsaved.delete(store)
        this.#finish(save, "saved")
        if (isConflict) return Effect.void
        const kept = `were truncated. A copy is kept in ${path} for 24 hours.`
        return reason === "unclean"
          ? Effect.logWarning(`${what}, which an unclean election discarded, ${kept}`)
          : Effect.logInfo(`${what}, which were not known to be committed, ${kept}`)
      },
      onFailure: (error) => {
        if (!isConflict) {
          this.#finish(save, "not-saved")
          return Effect.logWarning(`${what} were truncated without saving a copy. ${error.message}`)
        }
        // The leader resends its append request, which starts the next attempt.
        this.#saves.delete(store)
        // Each attempt writes a file with a new name. The cause names the folder, so that it stays the same.
        this.#unsaved.set(store, causeIn(folder, error))
        return Effect.void
      }
    })
  }

  /**
   * Charges the bytes against the size limit, and returns whether they fit. The next check replaces this estimate with
   * the actual sizes.
   */
  #hasSpace(bytes: number): boolean {
    this.#truncatedBytes += bytes + FILE_BYTES
    return this.#truncatedBytes <= this.#parts.truncatedBytesMax
  }

  #finish(save: Save, state: SaveState): void {
    const request = save.request!
    save.state = state
    save.request = undefined
    this.#parts.redeliver(request)
  }

  /** Checks both folders. Returns the time until the next check, or undefined if there is nothing to watch. */
  #check(): Effect.Effect<number | undefined> {
    return attemptDisk(() => {
      const hasConflicts = this.#reportConflicts()
      const hasTruncated = this.#expireTruncated()
      return hasConflicts ? CONFLICTS_CHECK_MS : hasTruncated ? TRUNCATED_CHECK_MS : undefined
    }).pipe(
      Effect.catch(({ message }) =>
        Effect.as(
          Effect.logWarning(`Cannot check the saved files of truncated records. ${message}`),
          TRUNCATED_CHECK_MS
        )
      )
    )
  }

  #reportConflicts(): boolean {
    const { disk } = this.#parts.context
    const folder = this.#folder(CONFLICTS_FOLDER)
    const problems = new Map<string, ProblemReason>()
    const saved = Map.groupBy(listSaved(disk, folder), (file) => `${file.topic}/${file.partition}`)
    for (const [key, files] of saved) {
      const { topic, partition, path } = files[0]!
      const firstFile = disk.absolute(path)
      problems.set(key, { _tag: KIND, topic, partition, state: "saved", firstFile, files: files.length })
    }
    for (const [{ identity, deleted }, cause] of this.#unsaved) {
      const { topic, partition } = identity
      if (!deleted) problems.set(`${topic}/${partition}`, { _tag: KIND, topic, partition, state: "unsaved", cause })
    }
    for (const store of this.#unsaved.keys()) if (store.deleted) this.#unsaved.delete(store)
    for (const problem of this.#health.all) {
      if (problem.kind === KIND && !problems.has(`${problem.topic}/${problem.partition}`)) this.#health.clear(problem)
    }
    for (const problem of problems.values()) this.#health.raise(problem)
    removeUnfinished(this.#parts.context, folder)
    return problems.size > 0
  }

  #expireTruncated(): boolean {
    const { disk, nowMillis } = this.#parts.context
    const folder = this.#folder(TRUNCATED_FOLDER)
    removeUnfinished(this.#parts.context, folder)
    const sizes = new Map<string, number>()
    for (const { path, savedMillis } of listSaved(disk, folder)) {
      if (nowMillis() - savedMillis > TRUNCATED_KEPT_MS) {
        this.#parts.context.inform(`Deleting ${path}, because its truncated records have expired.`)
        disk.remove(path)
      } else sizes.set(path, this.#sizes.get(path) ?? sizeOnDisk(disk, path))
    }
    this.#sizes = sizes
    this.#truncatedBytes = [...sizes.values()].reduce((sum, size) => sum + size + FILE_BYTES, 0)
    return sizes.size > 0
  }

  #folder(name: string): string {
    const { disk, dataDirectory } = this.#parts.context
    return disk.join(dataDirectory, name)
  }
}

const none = () => Effect.succeed<ReadonlyArray<Save>>([])

/**
 * Returns whether a save covers the wanted range. Comparing the end positions is enough, because logs that end at the
 * same epoch and offset are identical.
 */
const covers = (saved: Discard, wanted: Discard): boolean =>
  saved.fromOffset <= wanted.fromOffset &&
  comparePositions(saved.end, wanted.end) === 0 &&
  saved.reason === wanted.reason

const causeIn = (folder: string, error: DiskError | StorageError): string =>
  error._tag === "DiskError"
    ? new DiskError({ operation: error.operation, path: folder, code: error.code }).message
    : error.message

export const makeSavedRecords = Effect.fnUntraced(function* (
  context: StoreContext,
  { written }: ReplicaWrites,
  frames: AppendQueue
) {
  const parts: Parts = {
    context,
    written,
    redeliver: (request) => frames.receive(request),
    truncatedBytesMax: TRUNCATED_BYTES_MAX
  }
  const saved = new SavedRecords(parts, yield* NodeHealth, yield* Queue.unbounded<Save>())
  const waits = { queue: "records to save", time: "the next check of saved records" }
  yield* supervise({ name: "saved records", part: "partitions", waits, restart: withBackoff }, saved.run)
  return saved
})
