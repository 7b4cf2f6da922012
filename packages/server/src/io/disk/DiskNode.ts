/**
 * The real disk: implements the `Disk` service with `node:fs`.
 *
 * Writes, and reads of cached pages, are plain system calls on the event loop (80 µs per MiB). Syncs and cold reads run
 * in the thread pool. A short synchronous write is continued until it is complete or the kernel returns an error. This
 * module deliberately caches nothing and never retries a failed write or sync.
 */
import * as fs from "node:fs"
import * as path from "node:path"
import { crc32 } from "node:zlib"
import { removeTree, removeTreeLater, renameFile } from "@chronik-effect/platform/files/BusyFiles.ts"
import { syncDirectory, syncDirectoryLater } from "@chronik-effect/platform/files/DirectorySync.ts"
import { makeDirectory } from "@chronik-effect/platform/files/MakeDirectory.ts"
import { fromCLibrary } from "@chronik-effect/platform/runtime/CLibrary.ts"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Layer } from "effect"
import { overwriteInPlace } from "./CopyOnWrite.ts"
import { Disk, DiskError, type DiskFile, type DiskOperation, type DiskSpace, type OpenMode } from "./Disk.ts"
import { identifyDirectory } from "./FileIdentity.ts"
import { FileSyncs } from "./FileSyncs.ts"
import { sendFile } from "./SendFile.ts"

const ZEROES = new Uint8Array(1 << 20)

const POSIX_FADV_DONTNEED = 4
const fadvise = fromCLibrary(
  (ffi) =>
    ffi.dlopen(null, { posix_fadvise: { arguments: ["i32", "i64", "i64", "i32"], return: "i32" } }).functions
      .posix_fadvise
)

const diskError = (operation: DiskOperation, at: string, cause: unknown) =>
  new DiskError({ operation, path: at, code: codeOf(cause) ?? String(cause) })

const attempt = <A>(operation: DiskOperation, at: string, run: () => A): A => {
  try {
    return run()
  } catch (cause) {
    throw diskError(operation, at, cause)
  }
}

/** An open file. Its callbacks pass only numbers and errors, so a successful write allocates nothing. */
class NodeDiskFile implements DiskFile {
  readonly path: string
  #descriptor: number
  #syncs: FileSyncs | undefined

  constructor(at: string, descriptor: number) {
    this.path = at
    this.#descriptor = descriptor
  }

  write(bytes: Uint8Array, start: number, length: number, position: number): void {
    this.#write("write", bytes, start, length, position)
  }

  #write(operation: DiskOperation, bytes: Uint8Array, start: number, length: number, position: number): void {
    let written = 0
    try {
      while (written < length) {
        const n = fs.writeSync(this.#descriptor, bytes, start + written, length - written, position + written)
        if (n === 0) break
        written += n
      }
    } catch (cause) {
      throw diskError(operation, this.path, cause)
    }
    if (written < length) throw new DiskError({ operation, path: this.path, code: "ESHORT" })
  }

  writeLater(
    bytes: Uint8Array,
    start: number,
    length: number,
    position: number,
    done: (error: DiskError | undefined) => void
  ): void {
    fs.write(this.#descriptor, bytes, start, length, position, (cause, written) => {
      if (cause !== null) done(diskError("write", this.path, cause))
      else done(written < length ? new DiskError({ operation: "write", path: this.path, code: "ESHORT" }) : undefined)
    })
  }

  read(into: Uint8Array, at: number, length: number, position: number): number {
    let bytesSoFar = 0
    try {
      while (bytesSoFar < length) {
        const n = fs.readSync(this.#descriptor, into, at + bytesSoFar, length - bytesSoFar, position + bytesSoFar)
        if (n === 0) break
        bytesSoFar += n
      }
    } catch (cause) {
      throw diskError("read", this.path, cause)
    }
    return bytesSoFar
  }

  readLater(
    into: Uint8Array,
    at: number,
    length: number,
    position: number,
    done: (error: DiskError | undefined, bytesRead: number) => void
  ): void {
    const next = (bytesSoFar: number): void =>
      fs.read(this.#descriptor, into, at + bytesSoFar, length - bytesSoFar, position + bytesSoFar, (cause, n) => {
        if (cause !== null) done(diskError("read", this.path, cause), 0)
        else if (n === 0 || bytesSoFar + n === length) done(undefined, bytesSoFar + n)
        else next(bytesSoFar + n)
      })
    next(0)
  }

  sendTo(socket: number, position: number, length: number): number {
    return sendFile()?.(socket, this.#descriptor, position, length) ?? 0
  }

  evict(start: number, end: number): boolean {
    // A length of 0 would mean the whole file.
    return end > start && fadvise()?.(this.#descriptor, BigInt(start), BigInt(end - start), POSIX_FADV_DONTNEED) === 0
  }

  allocate(position: number, length: number): void {
    // Write real zeros instead of using a hole or fallocate, because the first overwrite of an unwritten extent goes
    // through the journal.
    for (let done = 0; done < length; done += ZEROES.length) {
      this.#write("allocate", ZEROES, 0, Math.min(ZEROES.length, length - done), position + done)
    }
  }

  allocateLater(position: number, length: number, done: (error: DiskError | undefined) => void): void {
    const next = (from: number): void => {
      if (from === length) return done(undefined)
      fs.write(
        this.#descriptor,
        ZEROES,
        0,
        Math.min(ZEROES.length, length - from),
        position + from,
        (cause, written) => {
          if (cause !== null) done(diskError("allocate", this.path, cause))
          else if (written === 0) done(new DiskError({ operation: "allocate", path: this.path, code: "ESHORT" }))
          else next(from + written)
        }
      )
    }
    next(0)
  }

  datasync(done: (error: DiskError | undefined) => void): void {
    this.#syncs ??= new FileSyncs(this.#descriptor)
    this.#syncs.sync((cause) => done(cause === null ? undefined : diskError("datasync", this.path, cause)))
  }

  datasyncNow(): void {
    attempt("datasync", this.path, () => fs.fdatasyncSync(this.#descriptor))
  }

  truncate(length: number): void {
    attempt("truncate", this.path, () => fs.ftruncateSync(this.#descriptor, length))
  }

  size(): number {
    return attempt("stat", this.path, () => fs.fstatSync(this.#descriptor).size)
  }

  close(): void {
    if (this.#descriptor < 0) return
    const descriptor = this.#descriptor
    this.#descriptor = -1
    this.#syncs = undefined
    attempt("close", this.path, () => fs.closeSync(descriptor))
  }
}

const FLAGS: Record<OpenMode, string> = { create: "w+", write: "r+", read: "r" }

/**
 * A large file is truncated in steps of this size before it is unlinked, so that no system call holds the file system's
 * journal for long.
 */
const UNLINK_STEP_BYTES = 128 * 1024 * 1024

/** Truncates a file step by step, then calls `then` even if that failed. Only the unlink has to succeed. */
const truncateInSteps = (at: string, bytes: number, then: () => void, onProgress?: () => void): void => {
  onProgress?.()
  if (bytes <= UNLINK_STEP_BYTES) return then()
  // Truncate only at page boundaries. Truncating within a page would zero the rest of that page, which a socket may
  // still have to send.
  const left = (Math.ceil(bytes / UNLINK_STEP_BYTES) - 1) * UNLINK_STEP_BYTES
  fs.truncate(at, left, (cause) => (cause === null ? truncateInSteps(at, left, then, onProgress) : then()))
}

/** Blocks are counted in fragments. `bsize` is the best size of a transfer, which virtiofs gives as 1 MiB. */
export const spaceFrom = (stats: Pick<fs.StatsFs, "bsize" | "frsize" | "blocks" | "bavail">): DiskSpace => {
  // Node reports `frsize` from version 26.1.
  const blockBytes = stats.frsize || stats.bsize
  return { totalBytes: stats.blocks * blockBytes, usableBytes: stats.bavail * blockBytes }
}

export const disk: Disk["Service"] = Disk.of({
  open: (at, mode) => attempt("open", at, () => new NodeDiskFile(at, fs.openSync(at, FLAGS[mode]))),
  exists: (at) => fs.existsSync(at),
  changedMillis: (at) => {
    const stats = fs.existsSync(at) ? attempt("open", at, () => fs.statSync(at)) : undefined
    // A tool that copies files may set any modification time, but cannot set the time of the last status change.
    return stats && Math.ceil(Math.max(stats.mtimeMs, stats.ctimeMs))
  },
  identify: (at) => (fs.existsSync(at) ? attempt("stat", at, () => identifyDirectory(at)) : undefined),
  list: (at) => {
    try {
      return fs.readdirSync(at).sort()
    } catch (cause) {
      if (["ENOENT", "ENOTDIR"].includes(codeOf(cause) ?? "")) return []
      throw diskError("list", at, cause)
    }
  },
  makeDirectory: (at, mode) => attempt("makeDirectory", at, () => makeDirectory(at, mode)),
  overwriteInPlace: (at) => attempt("open", at, () => overwriteInPlace(at)),
  incompressible: (length) => process.getBuiltinModule("node:crypto").randomBytes(length),
  rename: (from, to) => attempt("rename", from, () => renameFile(from, to)),
  remove: (at) => attempt("remove", at, () => removeTree(at)),
  removeLater: (at, done, onProgress) => {
    const remove = () =>
      removeTreeLater(at, (cause) => done(cause === null ? undefined : diskError("remove", at, cause)))
    // Truncating through a hard or symbolic link would destroy the file under its other name, such as a backup.
    fs.lstat(at, (cause, stats) =>
      cause === null && stats.isFile() && stats.nlink === 1
        ? truncateInSteps(at, stats.size, remove, onProgress)
        : remove()
    )
  },
  syncDirectory: (at) => attempt("syncDirectory", at, () => syncDirectory(at)),
  syncDirectoryLater: (at, done) =>
    syncDirectoryLater(at, (cause) => done(cause === null ? undefined : diskError("syncDirectory", at, cause))),
  space: (at) => {
    try {
      return spaceFrom(fs.statfsSync(at))
    } catch {
      // A file system that does not report its size is not an error: the protocol has a value for "unknown".
      return undefined
    }
  },
  sendsFiles: () => sendFile() !== undefined,
  absolute: (at) => path.resolve(at),
  join: (...parts) => path.join(...parts),
  nowMicros: () => performance.now() * 1000,
  crc32: (bytes, seed) => crc32(bytes, seed)
})

export const layer: Layer.Layer<Disk> = Layer.succeed(Disk, disk)
