/**
 * Deletes files and directories that no log needs any more. They are deleted after `file.delete.delay.ms`, one at a
 * time, in the thread pool.
 *
 * The delay is only for people and tools that inspect the files; the broker's own readers keep their files open. The
 * delay is therefore skipped when disk space is low. It is also skipped at shutdown, because a clean startup does not
 * list the partition directories and would never find the leftovers.
 *
 * A crash loses the list of pending deletions. The next startup finds these files again: each either has a suffix such
 * as `.deleted`, or holds only offsets below its log's start offset.
 */
import { DeadlineHeap } from "@chronik-effect/core/base/DeadlineHeap.ts"
import { Effect, Queue } from "effect"
import { type Disk, type DiskError, diskCallback } from "../../io/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { Wal, WalFailed } from "../wal/Wal.ts"
import { DELETED_SUFFIX } from "./DirectoryName.ts"
import type { SegmentFileHandles } from "./SegmentFileHandles.ts"
import type { Segments } from "./Segments.ts"
import { markStart } from "./StartMarker.ts"

/** If less than this fraction of the disk is free, files are deleted without delay. */
const FREE_SHARE_MIN = 0.1

export interface RemovalParts {
  readonly disk: Disk["Service"]
  readonly wal: Wal["Service"]
  readonly handles: SegmentFileHandles
  readonly dataDirectory: string
  readonly monotonicMillis: () => number
}

interface Removal {
  readonly path: string
  /**
   * The log that the file belonged to. If that log is abandoned (removed from this node), the path must not be deleted:
   * the file was removed with the log's directory, and another log may now use the same path.
   */
  readonly of: Segments | undefined
}

/**
 * Returns the logs whose start offset is not recorded in the WAL, each with the offset below which its files are
 * deleted.
 */
const unrecordedLogStarts = (due: ReadonlyArray<Removal>): ReadonlyMap<Segments, number> =>
  new Map(due.flatMap(({ of }) => (of?.isStartUnnoted ? [[of, of.removedBelow]] : [])))

export class Removals {
  readonly #parts: RemovalParts
  readonly #waiting = new DeadlineHeap<Removal>()
  readonly #wakeUps: Queue.Queue<void>
  #isHurried = false

  constructor(parts: RemovalParts, wakeUps: Queue.Queue<void>) {
    this.#parts = parts
    this.#wakeUps = wakeUps
  }

  get size(): number {
    return this.#waiting.size
  }

  later(path: string, delayMs: number, of?: Removal["of"]): void {
    this.#waiting.add(this.#parts.monotonicMillis() + delayMs, { path, of })
    Queue.offerUnsafe(this.#wakeUps, undefined)
  }

  /** Deletes all waiting files now, because disk space is needed. */
  hurry(): void {
    if (this.#waiting.size === 0) return
    this.#isHurried = true
    Queue.offerUnsafe(this.#wakeUps, undefined)
  }

  /**
   * Deletes all waiting files on the calling thread, at shutdown. Directories of deleted topics are left for the next
   * startup, which finds them. Throws `DiskError`.
   */
  finishNow(): void {
    const { disk, handles } = this.#parts
    const due = this.#popDue(Number.POSITIVE_INFINITY)
    for (const [log, offset] of unrecordedLogStarts(due)) if (markStart(log, offset)) disk.syncDirectory(log.directory)
    for (const { path, of } of due) {
      if (of?.isAbandoned || disk.list(path).length > 0) continue
      handles.close(path)
      disk.remove(path)
    }
  }

  /** The fiber's main loop. */
  readonly run: Effect.Effect<never, WalFailed> = Effect.suspend(() => this.#loop())

  readonly #loop = Effect.fnUntraced(function* (this: Removals) {
    while (true) {
      const now = this.#parts.monotonicMillis()
      const due = this.#popDue(this.#isHurried || this.#isSpaceLow() ? Number.POSITIVE_INFINITY : now)
      this.#isHurried = false
      if (due.length > 0) {
        yield* this.#removeAll(due)
        continue
      }
      const woken = Queue.take(this.#wakeUps)
      const next = this.#waiting.nextDeadline()
      if (next === Number.POSITIVE_INFINITY) yield* woken
      else yield* asIdle(Effect.raceFirst(Effect.sleep(Math.max(1, Math.ceil(next - now))), woken))
    }
  })

  #popDue(now: number): Array<Removal> {
    const due: Array<Removal> = []
    for (let one = this.#waiting.popExpired(now); one !== undefined; one = this.#waiting.popExpired(now)) due.push(one)
    return due
  }

  #isSpaceLow(): boolean {
    if (this.#waiting.size === 0) return false
    const space = this.#parts.disk.space(this.#parts.dataDirectory)
    return space !== undefined && space.usableBytes < space.totalBytes * FREE_SHARE_MIN
  }

  /** Waits until the WAL is durable, then deletes the files. The next startup retries any deletion that fails. */
  readonly #removeAll = Effect.fnUntraced(function* (this: Removals, due: ReadonlyArray<Removal>) {
    // A log whose start offset is not in the WAL needs a start marker (see `StartMarker.ts`). Find those logs before
    // waiting for the WAL sync. A later check would miss a start offset that is written during the wait, although that
    // offset may not be durable when the files are deleted.
    const unrecorded = unrecordedLogStarts(due)
    yield* this.#parts.wal.awaitDurable
    for (const [log, offset] of unrecorded) {
      if (!markStart(log, offset)) continue
      yield* diskCallback((done) => this.#parts.disk.syncDirectoryLater(log.directory, done)).pipe(
        Effect.catch(({ message }) => Effect.logWarning(`Cannot sync the log start in ${log.directory}. ${message}`))
      )
    }
    for (const { path, of } of due) {
      if (of?.isAbandoned) {
        this.#parts.handles.close(path)
        continue
      }
      yield* this.#remove(path).pipe(
        Effect.catchTag("DiskError", (error) =>
          Effect.logWarning(`Cannot remove ${path}; the next start will try again: ${error.message}`)
        )
      )
    }
  })

  readonly #remove = Effect.fnUntraced(function* (this: Removals, path: string): Effect.fn.Return<void, DiskError> {
    const { disk, handles } = this.#parts
    const attempt = <A>(run: () => A) => Effect.try({ try: run, catch: (error) => error as DiskError })
    if (!(yield* attempt(() => disk.exists(path)))) return
    const names = path.endsWith(DELETED_SUFFIX) ? yield* attempt(() => disk.list(path)) : []
    for (const name of names) yield* this.#remove(disk.join(path, name))
    handles.close(path)
    yield* Effect.callback<void, DiskError>((resume) =>
      disk.removeLater(path, (error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
    )
  })
}
