/**
 * The disk interface: files, directories, and two other things that a WAL commit needs (a monotonic clock and zlib's
 * native CRC-32). Everything in `storage/` does its I/O through this service, so a simulated disk can lose, tear and
 * reject writes as a real disk can.
 *
 * Operations are synchronous and throw `DiskError`, because commits and reads of cached pages must not pay for a round
 * trip through the thread pool. Only `datasync` and the `…Later` operations use the pool, and they complete by
 * callback. This service deliberately knows nothing about segments, blocks or indexes, and never retries: after a
 * failed write or sync, the caller must fence itself (stop writing).
 *
 * Buffers belong to the caller. An implementation keeps no reference to them after the call returns (for `readLater`
 * and `writeLater`, after the callback).
 */
import { Context, Data, Effect } from "effect"

export type DiskOperation =
  | "open"
  | "read"
  | "write"
  | "allocate"
  | "truncate"
  | "datasync"
  | "close"
  | "rename"
  | "remove"
  | "list"
  | "stat"
  | "makeDirectory"
  | "syncDirectory"

/** An error from the operating system. `code` is its error code (`ENOSPC`, `EIO`, …), or `ESHORT` for a short write. */
export class DiskError extends Data.TaggedError("DiskError")<{
  readonly operation: DiskOperation
  readonly path: string
  readonly code: string
}> {
  override get message() {
    return `The disk operation "${this.operation}" failed on ${this.path}: ${this.code}.`
  }
}

/**
 * `create` creates or empties the file, `write` opens an existing file for reading and writing, and `read` opens it
 * read-only.
 */
export type OpenMode = "create" | "write" | "read"

export interface DiskFile {
  readonly path: string
  /**
   * Writes all of `bytes[start, start + length)` at `position`, or throws. A short write is an error and is never
   * retried.
   */
  readonly write: (bytes: Uint8Array, start: number, length: number, position: number) => void
  /**
   * Like `write`, but in the thread pool, for large writes that no client is waiting for. This keeps the copy into the
   * page cache and the kernel's dirty-page throttling off the event loop. The disk owns `bytes` until `done`, which is
   * called exactly once and never before `writeLater` returns.
   */
  readonly writeLater: (
    bytes: Uint8Array,
    start: number,
    length: number,
    position: number,
    done: (error: DiskError | undefined) => void
  ) => void
  /**
   * Reads up to `length` bytes and returns the number read, which is less than `length` only at the end of the file.
   */
  readonly read: (into: Uint8Array, at: number, length: number, position: number) => number
  /**
   * Like `read`, but in the thread pool, for data that is probably not in the page cache. The disk owns `into` until
   * `done`.
   */
  readonly readLater: (
    into: Uint8Array,
    at: number,
    length: number,
    position: number,
    done: (error: DiskError | undefined, bytesRead: number) => void
  ) => void
  /**
   * Sends bytes to a socket descriptor without copying, and returns the number sent. Available if `Disk.sendsFiles` is
   * true.
   */
  readonly sendTo?: (socket: number, position: number, length: number) => number
  /** Removes the synced bytes in [start, end) from the page cache. Returns false if the platform cannot do that. */
  readonly evict?: (start: number, end: number) => boolean
  /**
   * Fills [position, position + length) with zeros that occupy disk space, so that a later write there cannot run out
   * of space. That holds only if the file system overwrites in place (`Disk.overwriteInPlace`).
   */
  readonly allocate: (position: number, length: number) => void
  /** Like `allocate`, but in the thread pool, because growing a file may have to wait for the file system's journal. */
  readonly allocateLater: (position: number, length: number, done: (error: DiskError | undefined) => void) => void
  /** Runs fdatasync in the thread pool. `done` is called exactly once and never before `datasync` returns. */
  readonly datasync: (done: (error: DiskError | undefined) => void) => void
  /** Runs fdatasync on the calling thread. Use only at startup and shutdown. */
  readonly datasyncNow: () => void
  readonly truncate: (length: number) => void
  readonly size: () => number
  /** Idempotent. */
  readonly close: () => void
}

export interface DiskSpace {
  readonly totalBytes: number
  readonly usableBytes: number
}

/** `inode` and `createdMs` are set only if the file system keeps them across mounts. */
export interface FileIdentity {
  readonly device: string
  readonly inode?: string
  readonly createdMs?: number
}

export class Disk extends Context.Service<
  Disk,
  {
    readonly open: (path: string, mode: OpenMode) => DiskFile
    readonly exists: (path: string) => boolean
    /** Returns a time that is not before the file's last write, or undefined if the file is missing. */
    readonly changedMillis?: (path: string) => number | undefined
    /** Returns what tells a directory from its copies, or undefined if it is missing. */
    readonly identify?: (path: string) => FileIdentity | undefined
    /** Returns the sorted names (not paths) in a directory. Returns an empty array if the directory does not exist. */
    readonly list: (path: string) => ReadonlyArray<string>
    /**
     * Creates a directory and its parents, unless it exists. Without `mode`, users outside the owner's group have no
     * access.
     */
    readonly makeDirectory: (path: string, mode?: number) => void
    /** Turns off copy-on-write for the files that are created in a directory from now on, if the file system can. */
    readonly overwriteInPlace?: (directory: string) => void
    /** Returns bytes that no file system can compress or deduplicate. A disk without it stores zeros at their full size. */
    readonly incompressible?: (length: number) => Uint8Array
    readonly rename: (from: string, to: string) => void
    /** Removes a file, or a directory with its contents. Does nothing if the path does not exist. */
    readonly remove: (path: string) => void
    /**
     * Like `remove`, but in the thread pool, because freeing the blocks of a large file takes long. `onProgress` is called
     * whenever a part of such a file is gone.
     */
    readonly removeLater: (path: string, done: (error: DiskError | undefined) => void, onProgress?: () => void) => void
    /** Makes the creations, renames and removals in a directory survive a crash. Runs on the calling thread. */
    readonly syncDirectory: (path: string) => void
    readonly syncDirectoryLater: (path: string, done: (error: DiskError | undefined) => void) => void
    readonly sendsFiles?: () => boolean
    /** Joins path parts with the platform's separator. */
    readonly join: (...parts: ReadonlyArray<string>) => string
    /** Returns the total and usable bytes of the file system that contains `path`, or undefined if they are unknown. */
    readonly space: (path: string) => DiskSpace | undefined
    /** Returns the absolute path, for messages to users who have a different working directory. */
    readonly absolute: (path: string) => string
    /** Returns monotonic microseconds, used to timestamp commits. On a real disk this is `performance.now() * 1000`. */
    readonly nowMicros: () => number
    /** Computes zlib's native CRC-32. `seed` is the CRC of the preceding bytes. */
    readonly crc32: (bytes: Uint8Array, seed?: number) => number
  }
>()("chronik/Disk") {}

/** Reads an entire small file. */
export const readWhole = (disk: Disk["Service"], path: string): Uint8Array => {
  const file = disk.open(path, "read")
  try {
    const bytes = new Uint8Array(file.size())
    return bytes.subarray(0, file.read(bytes, 0, bytes.length, 0))
  } finally {
    file.close()
  }
}

/**
 * Replaces a small file so that a crash leaves either the old or the new version: write a temporary file, sync it,
 * rename it, sync the directory.
 */
export const writeWhole = (disk: Disk["Service"], directory: string, name: string, bytes: Uint8Array): void => {
  const temporary = disk.join(directory, `${name}.tmp`)
  const file = disk.open(temporary, "create")
  try {
    file.write(bytes, 0, bytes.length, 0)
    file.datasyncNow()
  } finally {
    file.close()
  }
  disk.rename(temporary, disk.join(directory, name))
  disk.syncDirectory(directory)
}

/**
 * Like `writeWhole`, but in the thread pool, so a slow disk does not block the event loop. It is uninterruptible,
 * because another writer must not find the temporary file still in use.
 */
export const writeWholeLater = (
  disk: Disk["Service"],
  directory: string,
  name: string,
  bytes: Uint8Array
): Effect.Effect<void, DiskError> => {
  const temporary = disk.join(directory, `${name}.tmp`)
  return Effect.acquireUseRelease(
    attemptDisk(() => disk.open(temporary, "create")),
    (file) =>
      Effect.andThen(
        diskCallback((done) => file.writeLater(bytes, 0, bytes.length, 0, done)),
        diskCallback((done) => file.datasync(done))
      ),
    (file) => Effect.sync(() => file.close())
  ).pipe(
    Effect.andThen(attemptDisk(() => disk.rename(temporary, disk.join(directory, name)))),
    Effect.andThen(diskCallback((done) => disk.syncDirectoryLater(directory, done))),
    Effect.uninterruptible
  )
}

/** Turns a thrown `DiskError` into a typed failure. Any other exception remains a defect. */
export const attemptDisk = <A>(run: () => A): Effect.Effect<A, DiskError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      return error instanceof DiskError ? Effect.fail(error) : Effect.die(error)
    }
  })

/** Wraps a thread pool operation. It is uninterruptible, because a descriptor must not be closed while it is in use. */
export const diskCallback = (
  start: (done: (error: DiskError | undefined) => void) => void
): Effect.Effect<void, DiskError> =>
  Effect.uninterruptible(
    Effect.callback<void, DiskError>((resume) =>
      start((error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
    )
  )
