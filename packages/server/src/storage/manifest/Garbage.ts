/**
 * Removes the files, directories and file tails that the manifest no longer lists. Nothing else deletes listed bytes,
 * and they are deleted only after the edit that dropped them is proven (`Journal.proven`). A file that the node has not
 * claimed is set aside instead, and so is a directory that contains one.
 *
 * Files also wait for `file.delete.delay.ms`, which is only for people and tools that inspect them. The delay is
 * skipped when disk space is low. The list of garbage is not stored, because the next startup finds it again.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { DeadlineHeap } from "@chronik-effect/core/base/DeadlineHeap.ts"
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Queue } from "effect"
import { attemptDisk, type DiskError, diskCallback } from "../../io/disk/Disk.ts"
import { asIdle, withProgress } from "../../observe/Fibers.ts"
import { type StrayContext, setAside } from "../directory/Strays.ts"
import { parentOf } from "../segment/Names.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { SegmentFileHandles } from "../segment/SegmentFileHandles.ts"
import type { WalFailed } from "../wal/Wal.ts"
import type { Claims } from "./Claims.ts"
import type { Journal } from "./Journal.ts"

/** If less than this fraction of the disk is free, files are deleted without delay. */
const FREE_SHARE_MIN = 0.1

export interface GarbageParts extends StrayContext {
  readonly claims: Claims
  /** `<data directory>/topics`. */
  readonly directory: string
  readonly journal: Journal
  readonly handles: SegmentFileHandles
  readonly dataDirectory: string
  readonly monotonicMillis: () => number
}

/** A whole file or directory, or the bytes of a file from `from` on. */
interface Removal {
  readonly path: string
  readonly from?: number
  /** Segments in the directory `path`, which are removed first. Listing thousands of them would block the event loop. */
  readonly segments?: ReadonlyArray<SegmentFile>
  /** Whether only the segments are removed. */
  readonly keepsPath?: boolean
}

function* removedPaths(removals: ReadonlyArray<Removal>): Generator<string> {
  for (const { path, from, segments = [], keepsPath } of removals) {
    if (keepsPath === true) for (const { logPath } of segments) yield logPath
    else if (from === undefined) yield path
  }
}

export class Garbage {
  readonly #parts: GarbageParts
  readonly #waiting = new DeadlineHeap<Removal>()
  readonly #wakeUps: Queue.Queue<void>
  #removing = 0
  #isHurried = false

  constructor(parts: GarbageParts, wakeUps: Queue.Queue<void>) {
    this.#parts = parts
    this.#wakeUps = wakeUps
  }

  /** The number of removals that have not finished. */
  get size(): number {
    return this.#waiting.size + this.#removing
  }

  /** For a directory, pass the `segments` that it is known to have. */
  remove(path: string, delayMs = 0, segments: ReadonlyArray<SegmentFile> = []): void {
    this.#add({ path, segments }, delayMs)
  }

  /** Removes some segments of the directory `path`. */
  removeSegments(path: string, delayMs: number, segments: ReadonlyArray<SegmentFile>): void {
    if (segments.length > 0) this.#add({ path, segments, keepsPath: true }, delayMs)
  }

  /** Removes the bytes from `from` on. The file must be closed, so that it cannot grow again. */
  trim(path: string, from: number): void {
    this.#parts.claims.addTail(path)
    this.#add({ path, from }, 0)
  }

  /** Removes a directory that was never listed, on the calling thread. Throws `DiskError`. */
  removeFolderNow(name: string): void {
    const { disk, directory, claims } = this.#parts
    const path = disk.join(directory, name)
    for (const entry of this.#claimedIn(path)) disk.remove(entry)
    if (disk.list(path).length > 0) setAside(this.#parts, directory, name)
    else disk.remove(path)
    disk.syncDirectory(directory)
    atOnce(claims.releasing([path]))
  }

  /** Deletes all waiting files now, because disk space is needed. */
  hurry(): void {
    this.#isHurried = this.#waiting.size > 0
    Queue.offerUnsafe(this.#wakeUps, undefined)
  }

  /** The fiber's main loop. */
  readonly run: Effect.Effect<never, WalFailed> = Effect.gen({ self: this }, function* (this: Garbage) {
    while (true) {
      const now = this.#parts.monotonicMillis()
      const due = this.#popDue(this.#isHurried || this.#isSpaceLow() ? Number.POSITIVE_INFINITY : now)
      this.#isHurried = false
      this.#removing = due.length
      if (due.length > 0) {
        yield* this.#parts.journal.proven
        for (const removal of due) {
          const { segments = [], keepsPath = false } = removal
          for (const segment of segments) {
            segment.markRemoved()
            // An unclaimed file is set aside together with its directory, if that is removed too.
            for (const path of segment.paths)
              if (keepsPath || this.#parts.claims.has(path)) yield* this.#tryRemove({ path })
          }
          if (!keepsPath) yield* this.#tryRemove(removal)
        }
        yield* Effect.catch(this.#release(due), ({ message }) =>
          Effect.logWarning(`Deleted files may return after a power loss; the next start would remove them: ${message}`)
        )
        continue
      }
      const woken = Queue.take(this.#wakeUps)
      const next = this.#waiting.nextDeadline()
      if (next === Number.POSITIVE_INFINITY) yield* asIdle(woken)
      else yield* asIdle(Effect.raceFirst(Effect.sleep(Math.max(1, Math.ceil(next - now))), woken))
    }
  })

  #tryRemove(removal: Removal): Effect.Effect<void> {
    return Effect.catch(Effect.andThen(pace, this.#remove(removal)), ({ message: cause }) => {
      const { path } = removal
      this.#parts.left?.undeleted.set(path, cause)
      return Effect.logWarning(conditionOf({ _tag: "files-not-deleted", paths: [path], hasMore: false, cause }).message)
    })
  }

  #add(removal: Removal, delayMs: number): void {
    assert(parentOf(removal.path).startsWith(this.#parts.directory), "garbage must be inside the topics folder")
    this.#waiting.add(this.#parts.monotonicMillis() + delayMs, removal)
    Queue.offerUnsafe(this.#wakeUps, undefined)
  }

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

  /**
   * Removes a directory's files one at a time, so that freeing their blocks does not delay the WAL's syncs. It lists
   * only that directory, because an entry may be a symbolic link to files that are not the broker's.
   */
  readonly #remove = Effect.fnUntraced(function* (
    this: Garbage,
    { path, from }: Removal
  ): Effect.fn.Return<void, DiskError> {
    const { disk, handles, claims, directory } = this.#parts
    if (from === undefined) handles.close(path)
    if (!(yield* attemptDisk(() => disk.exists(path)))) return
    if (from !== undefined) {
      return yield* attemptDisk(() => {
        if (handles.get(path).size() > from) handles.get(path).truncate(from)
      })
    }
    const parent = parentOf(path)
    for (const entry of parent === directory ? yield* attemptDisk(() => this.#claimedIn(path)) : []) {
      handles.close(entry)
      yield* this.#unlink(entry)
    }
    const isOwn = parent === directory ? (yield* attemptDisk(() => disk.list(path))).length === 0 : claims.has(path)
    if (isOwn) yield* this.#unlink(path)
    else yield* attemptDisk(() => setAside(this.#parts, parent, path.slice(parent.length + 1)))
  })

  #unlink(path: string): Effect.Effect<void, DiskError> {
    return withProgress((onProgress) => diskCallback((done) => this.#parts.disk.removeLater(path, done, onProgress)))
  }

  /** Throws `DiskError`. */
  #claimedIn(folder: string): ReadonlyArray<string> {
    const { disk, claims } = this.#parts
    return disk
      .list(folder)
      .map((name) => disk.join(folder, name))
      .filter((path) => claims.has(path))
  }

  /** Makes the removals durable, and then releases their claims. */
  readonly #release = Effect.fnUntraced(function* (
    this: Garbage,
    removals: ReadonlyArray<Removal>
  ): Effect.fn.Return<void, DiskError> {
    const { disk, claims } = this.#parts
    const whole = removals.filter(({ from }) => from === undefined)
    for (const parent of new Set(whole.map(({ path, keepsPath }) => (keepsPath === true ? path : parentOf(path))))) {
      if (disk.exists(parent)) yield* diskCallback((done) => disk.syncDirectoryLater(parent, done))
    }
    yield* inSlices(claims.releasing(removedPaths(removals)))
  })
}
