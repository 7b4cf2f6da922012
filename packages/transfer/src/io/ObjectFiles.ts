/**
 * The files of an object store in a directory, which may be a network mount that several nodes share. A key is a relative
 * path. No call is synchronous, and each method uses one pool thread at a time.
 */

import * as fs from "node:fs/promises"
import { basename, dirname, join, resolve } from "node:path"
import { syncDirectoryLater } from "@chronik-effect/platform/files/DirectorySync.ts"
import { tooLarge } from "@chronik-effect/platform/files/WholeFile.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Effect, Semaphore } from "effect"
import { FolderNames, ifPresent } from "./FolderNames.ts"

/** Files are written in this folder, and renamed when they are durable. */
const INCOMPLETE = ".incomplete"
const UNLISTED: ReadonlySet<string> = new Set([INCOMPLETE, "lost+found"])
/** The folders that `core/archive/Names.ts` calls shards. */
const SHARD = /^\d{9}$/
/** The paths that an archive may have. Others, such as a NAS's `@eaDir`, need not be readable. */
const OWN_PATH = /^([0-9a-f]{9,16}|timelines)(\/[0-9a-z][\w.-]*)*$/
const DURABLE_FOLDERS_MAX = 1_000
/** The most that one read of any store returns. */
export const OBJECT_BYTES_MAX: number = 1024 * 1024 * 1024
/** An incomplete file of this age belongs to no running write, on any node. */
const ABANDONED_MS = 3_600_000

const syncFolder = (path: string): Promise<void> =>
  new Promise((done, fail) => syncDirectoryLater(path, (cause) => (cause === null ? done() : fail(cause))))

const removeIfEmpty = (folder: string): Promise<void> =>
  fs.rmdir(folder).catch((cause) => {
    if (!["ENOTEMPTY", "EEXIST", "ENOENT", "EBUSY"].includes(codeOf(cause) ?? "")) throw cause
  })

/** A call to a hung mount keeps its pool thread. All stores together get two, so that the WAL always finds one. */
const threads = Semaphore.makeUnsafe(2)

/** Runs a method when a thread is free. An abort ends only the wait, because nothing can cancel a system call. */
export const inTurn = <A>(signal: AbortSignal, call: (signal: AbortSignal) => Promise<A>): Promise<A> =>
  // The call has its own fiber, which keeps the permit after the caller has given up.
  Effect.runPromise(threads.withPermit(Effect.uninterruptible(Effect.promise(() => call(signal)))), { signal })

export class ObjectFiles {
  readonly root: string
  readonly #names = new FolderNames()
  readonly #durableFolders = new Set<string>()
  #nextCleanupMs = 0

  constructor(path: string) {
    this.root = resolve(path)
  }

  /** After an abort, the chunks may have changed, so the file is discarded. */
  async write(key: string, chunks: ReadonlyArray<Uint8Array>, signal: AbortSignal): Promise<void> {
    const path = join(this.root, key)
    const temporary = join(this.root, INCOMPLETE, crypto.randomUUID())
    await this.#makeFolder(dirname(temporary))
    await this.#makeFolder(dirname(path))
    await this.#removeAbandoned()
    const file = await fs.open(temporary, "wx", 0o600)
    try {
      try {
        let { bytesWritten } = await file.writev(chunks)
        // A full disk first causes a short write, and only the next write fails.
        for (const chunk of chunks) {
          if (bytesWritten < chunk.length) await file.writeFile(chunk.subarray(bytesWritten))
          bytesWritten = Math.max(0, bytesWritten - chunk.length)
        }
        await file.sync()
      } finally {
        await file.close()
      }
      signal.throwIfAborted()
      await this.#names.add(path, () => this.#publish(temporary, path))
    } catch (cause) {
      await ifPresent(fs.unlink(temporary))
      throw cause
    }
    await syncFolder(dirname(path))
    // Another node may have removed the shard and created it again, without having synced it yet.
    if (SHARD.test(basename(dirname(path)))) await syncFolder(dirname(dirname(path)))
  }

  /** Returns undefined if the file does not exist. */
  async read(key: string, position = 0, bytes = Number.POSITIVE_INFINITY): Promise<Uint8Array | undefined> {
    await using file = await ifPresent(fs.open(join(this.root, key), "r"))
    if (file === undefined) return undefined
    const length = Math.max(0, Math.min(bytes, (await file.stat()).size - position))
    if (length > OBJECT_BYTES_MAX) throw tooLarge(OBJECT_BYTES_MAX)
    const buffer = Buffer.allocUnsafeSlow(length)
    countGarbage(buffer.length)
    let filled = 0
    while (filled < buffer.length) {
      const { bytesRead } = await file.read(buffer, filled, buffer.length - filled, position + filled)
      if (bytesRead === 0) break
      filled += bytesRead
    }
    return new Uint8Array(buffer.buffer, 0, filled)
  }

  /** Returns the first `count` files below `prefix` whose keys are greater than `after`. */
  async list(prefix: string, after: string, count: number): Promise<Array<{ key: string; bytes: number }>> {
    const isInside = after.startsWith(prefix)
    if (!isInside && after > prefix) return []
    // The folder `a` precedes the file `a-b`, but its keys follow it.
    const first = isInside ? after.slice(prefix.length).replace(/[ -/].*/s, "") : ""
    const found: Array<{ key: string; bytes: number }> = []
    const sorted = (): typeof found => found.sort((a, b) => (a.key < b.key ? -1 : 1))
    for (const name of await this.#names.from(resolve(this.root, prefix), first)) {
      const key = prefix + name
      if (found.length >= count && sorted()[count - 1]!.key < key) break
      try {
        const stats = UNLISTED.has(name) ? undefined : await ifPresent(fs.stat(join(this.root, key)))
        if (stats?.isDirectory()) {
          const earlier = found.filter((one) => one.key < key).length
          found.push(...(await this.list(`${key}/`, after, count - earlier)))
        } else if (stats?.isFile() && key > after) found.push({ key, bytes: stats.size })
      } catch (cause) {
        if (OWN_PATH.test(key) || !["EACCES", "EPERM", "ELOOP"].includes(codeOf(cause) ?? "")) throw cause
      }
    }
    return sorted().slice(0, count)
  }

  /** The deletions are durable on return, so that a power loss keeps the order of two calls. */
  async remove(keys: ReadonlyArray<string>, signal: AbortSignal): Promise<void> {
    const paths = keys.map((key) => join(this.root, key))
    for (const path of paths) {
      signal.throwIfAborted()
      await ifPresent(fs.unlink(path))
    }
    for (const folder of new Set(paths.map((path) => dirname(path)))) {
      await ifPresent(syncFolder(folder))
      if (SHARD.test(basename(folder))) await removeIfEmpty(folder)
    }
  }

  /** A sweeper may have removed the file's shard since the write began. */
  async #publish(temporary: string, path: string): Promise<void> {
    try {
      await fs.rename(temporary, path)
    } catch (cause) {
      if (codeOf(cause) !== "ENOENT" || (await ifPresent(fs.stat(temporary))) === undefined) throw cause
      await this.#makeFolder(dirname(path))
      await fs.rename(temporary, path)
    }
  }

  async #makeFolder(path: string): Promise<void> {
    const exists = (await ifPresent(fs.stat(path))) !== undefined
    // Another writer may have created a folder of the store without having synced it yet.
    if (exists && (path.length <= this.root.length || this.#durableFolders.has(path))) return
    if (dirname(path) !== path) await this.#makeFolder(dirname(path))
    await fs.mkdir(path, 0o700).catch((cause) => {
      if (codeOf(cause) !== "EEXIST") throw cause
    })
    await syncFolder(dirname(path))
    if (this.#durableFolders.size >= DURABLE_FOLDERS_MAX) this.#durableFolders.clear()
    this.#durableFolders.add(path)
  }

  async #removeAbandoned(): Promise<void> {
    if (Date.now() < this.#nextCleanupMs) return
    this.#nextCleanupMs = Date.now() + ABANDONED_MS
    for (const name of await fs.readdir(join(this.root, INCOMPLETE))) {
      const path = join(this.root, INCOMPLETE, name)
      const stats = await ifPresent(fs.stat(path))
      const isOurs = /^[\da-f-]{36}$/.test(name)
      if (isOurs && stats !== undefined && stats.mtimeMs < Date.now() - ABANDONED_MS) await ifPresent(fs.unlink(path))
    }
  }
}
